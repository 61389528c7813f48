//! Gives the objects out, one after the other, in the order in which `kubectl apply` can take them.

use etcd_backup_core::contract::warning::Warning;
use serde_json::{Map, Value};

use super::head::Head;
use super::index::Index;
use super::manifest::{Keep, is_retained, manifest, volume_of};
use super::notes::{Note, Notes, nothing};
use super::object::{Kind, Stored};
use super::origin::{items, left_out, left_out_by_content};
use super::walk::Entry;
use super::{definition, keys, names};
use etcd_backup_etcd::files::Fault;

/// What an operator gets of the objects that were found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Form {
    /// Secrets too.
    pub secrets: bool,
    /// Everything, and as it was stored.
    pub as_stored: bool,
}

/// An object.
pub type Object = Map<String, Value>;

impl Index {
    /// Passes on each object, and says what is not among them. Only one object is in memory at a
    /// time.
    pub fn get<E: From<Fault>>(
        &self,
        form: Form,
        mut take: impl FnMut(Object) -> Result<(), E>,
    ) -> Result<Vec<Warning>, E> {
        // There may be a million, so only their places are sorted.
        let entries = self.entries.as_slice();
        let mut places: Vec<usize> = (0..entries.len())
            .filter(|at| self.group(&entries[*at]).is_of_objects())
            .collect();
        if places.is_empty() {
            return Ok(vec![nothing()]);
        }
        let ranks: Vec<_> = self.groups.iter().map(|group| group.kind.rank()).collect();
        places.sort_unstable_by_key(|at| {
            entries.get_index(*at).map(|(key, entry)| {
                let group = self.group(entry);
                (
                    ranks[entry.group as usize],
                    &group.kind,
                    &group.folder.namespace,
                    keys::split(key).1,
                    key,
                )
            })
        });
        let (mut notes, mut last_kind) = (Notes::default(), None);
        for (key, entry) in places.into_iter().filter_map(|at| entries.get_index(at)) {
            let (head, kind) = (self.head(key, entry), &self.group(entry).kind);
            let name = || {
                if kind.is_known() {
                    head.identity.to_string()
                } else {
                    String::from_utf8_lossy(key).into()
                }
            };
            // The objects of a kind follow each other, so its definition is read once.
            let status = match last_kind {
                Some((last, status)) if last == kind => status,
                _ => last_kind.insert((kind, self.has_plain_status(entry)?)).1,
            };
            let keep = Keep {
                status,
                ..Keep::default()
            };
            if let Some(Value::Object(object)) =
                self.object(&head, entry, (form, keep), &mut |note| {
                    notes.add(note, kind, name())
                })?
            {
                take(object)?;
            }
        }
        Ok(notes.warnings())
    }

    /// Whether it is a custom object whose status is a field like any other, which no controller
    /// may write again.
    fn has_plain_status(&self, entry: &Entry) -> Result<bool, Fault> {
        let group = self.group(entry);
        Ok(self
            .definition(&group.folder)?
            .is_some_and(|it| !definition::has_status(&it, &group.kind.api_version)))
    }

    /// The object, unless it is left out. If its head shows that, it is not even read.
    fn object(
        &self,
        head: &Head,
        entry: &Entry,
        (form, mut keep): (Form, Keep),
        note: &mut dyn FnMut(Note),
    ) -> Result<Option<Value>, Fault> {
        let kind = &head.identity.kind;
        let is_chosen = form.as_stored || self.wanted.name.is_some();
        if head.is_leaving && !head.is_owned {
            note(Note::Leaving);
        }
        let read = match left_out(head).filter(|_| !is_chosen) {
            _ if kind.kind == "Secret" && !form.secrets => Err(Note::Secret),
            Some(why) => Err(Note::LeftOut(why)),
            None => self.stored(entry)?.map_err(Note::Unread),
        };
        let read = read.and_then(|stored| {
            match left_out_by_content(kind, &stored.object).filter(|_| !is_chosen) {
                // Without metadata it has no head that says so.
                _ if stored.object["kind"] == "Secret" && !form.secrets => Err(Note::Secret),
                Some(why) => Err(Note::LeftOut(why)),
                None => Ok(stored),
            }
        });
        let Ok(Stored { object, unknown }) = read.map_err(&mut *note) else {
            return Ok(None);
        };
        unknown
            .into_iter()
            .map(Note::UnknownField)
            .for_each(&mut *note);
        if form.as_stored {
            return Ok(Some(object));
        }
        if let Some(name) =
            volume_of(&object).filter(|_| kind.built_in() == "PersistentVolumeClaim")
        {
            keep.volume = self.volume(name)?.is_none_or(|volume| is_retained(&volume));
        }
        if ["managedFields", "ownerReferences"]
            .iter()
            .any(|list| !items(&object["metadata"][list]).is_empty())
        {
            note(Note::Managed);
        }
        let (object, loss) = manifest(kind, object, keep);
        loss.map(Note::Lost)
            .into_iter()
            .chain(obstacles(kind, &object, entry))
            .for_each(note);
        Ok(Some(object))
    }
}

/// Why a plain `kubectl apply` may refuse a manifest.
fn obstacles(kind: &Kind, manifest: &Value, entry: &Entry) -> impl Iterator<Item = Note> + use<> {
    /// kubectl copies the object into an annotation, and an object has room for 256 KiB of them.
    const LARGE: usize = 250_000;
    /// JSON has names where protobuf has numbers, but it is never this many times as long.
    const LONGER: usize = 32;
    let version = manifest
        .get("apiVersion")
        .and_then(Value::as_str)
        .and_then(|it| it.rsplit('/').next());
    let is_early =
        version.is_some_and(|version| version.contains("alpha") || version.contains("beta"));
    let may_be_large = entry.bytes as usize > LARGE / LONGER;
    let is_large =
        may_be_large && serde_json::to_vec(manifest).is_ok_and(|json| json.len() > LARGE);
    let early = (is_early && names::of_object(&kind.api_version, &kind.kind).is_some())
        .then(|| Note::EarlyVersion(kind.api_version.clone()));
    early.into_iter().chain(is_large.then_some(Note::Large))
}
