//! The answers about objects.

use std::collections::BTreeMap;

use etcd_backup_core::contract::objects::{Counted, Differences, List, Named};
use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_core::ec2::printable;
use serde_json::{Map, Value};

use super::manifest::{LeftOut, Loss, left_out, manifest, order};
use super::{Count, Found, Identity, Kind, Stored, Wanted, names};

/// What an operator gets of the objects that were found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Form {
    /// Secrets too.
    pub secrets: bool,
    /// Everything, and as it was stored.
    pub as_stored: bool,
}

/// The objects as a `List`, in the order in which `kubectl apply` can take them, and what is not in it.
#[must_use]
pub fn list_of(found: Vec<Found>, wanted: &Wanted, form: Form) -> (List, Vec<Warning>) {
    let (mut items, mut notes) = (Vec::new(), Notes::default());
    let is_nothing = found.is_empty();
    for Found { key, head, stored } in found {
        let (object, unknown) = match stored {
            Stored::Object(object, unknown) => (object, unknown),
            Stored::Unknown(kind) => {
                notes.add(Note::UnknownKind(kind), key);
                continue;
            }
            Stored::Encrypted(by) => {
                notes.add(Note::Encrypted(by), key);
                continue;
            }
            Stored::Malformed | Stored::Other => {
                notes.add(Note::Malformed, key);
                continue;
            }
        };
        for field in unknown {
            notes.add(Note::UnknownField(field), head.identity.to_string());
        }
        if head.is_leaving && !head.is_owned {
            notes.add(Note::Leaving, head.identity.to_string());
        }
        if object["kind"] == "Secret" && !form.secrets {
            notes.add(Note::Secret, head.identity.to_string());
        } else if form.as_stored {
            items.push((head.identity, object));
        } else if let Some(why) = left_out(&head, &object).filter(|_| wanted.name.is_none()) {
            if head.identity.kind.built_in() == "PersistentVolumeClaim" {
                notes.add(Note::Lost(Loss::VolumeData), head.identity.to_string());
            }
            notes.add(Note::LeftOut(why), head.identity.to_string());
        } else {
            let (object, loss) = manifest(&head.identity.kind, object);
            for note in loss.map(Note::Lost).into_iter().chain(obstacles(&head.identity.kind, &object)) {
                notes.add(note, head.identity.to_string());
            }
            items.push((head.identity, object));
        }
    }
    items.sort_by(|(one, _), (other, _)| order(one).cmp(&order(other)));
    let items = items.into_iter().map(|(_, object)| object).collect();
    let warnings = if is_nothing { vec![nothing()] } else { notes.warnings() };
    (List { api_version: "v1".to_owned(), kind: "List".to_owned(), items }, warnings)
}

/// The warning that a name may be mistyped.
#[must_use]
pub fn nothing() -> Warning {
    let message =
        "no object was found. Check `namespace`, `kind` and `name`: a `list` of the objects shows what there is";
    Warning::new(WarningType::ObjectsLeftOut, message)
}

/// Why a plain `kubectl apply` may refuse a manifest.
fn obstacles(kind: &Kind, manifest: &Map<String, Value>) -> impl Iterator<Item = Note> + use<> {
    /// kubectl copies the object into an annotation, and an object has room for 256 KiB of them.
    const LARGE: usize = 250_000;
    let version = manifest.get("apiVersion").and_then(Value::as_str).and_then(|it| it.rsplit('/').next());
    let is_early = version.is_some_and(|version| version.contains("alpha") || version.contains("beta"));
    let is_large = serde_json::to_vec(manifest).is_ok_and(|json| json.len() > LARGE);
    let early = (is_early && names::of_object(&kind.api_version, &kind.kind).is_some())
        .then(|| Note::EarlyVersion(kind.api_version.clone()));
    early.into_iter().chain(is_large.then_some(Note::Large))
}

/// Something that an operator should know about several objects.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Note {
    Leaving,
    Encrypted(String),
    Malformed,
    UnknownKind(Kind),
    UnknownField(String),
    Lost(Loss),
    EarlyVersion(String),
    Large,
    Secret,
    LeftOut(LeftOut),
}

#[derive(Default)]
struct Notes(BTreeMap<Note, Vec<String>>);

impl Notes {
    fn add(&mut self, note: Note, object: String) {
        self.0.entry(note).or_default().push(object);
    }

    fn warnings(self) -> Vec<Warning> {
        let warning = |(note, mut objects): (Note, Vec<String>)| {
            // Only the first ones are named, and nobody misses an Event.
            objects.sort_by_key(|object| object.starts_with("Event "));
            note.warning(&objects)
        };
        self.0.into_iter().map(warning).collect()
    }
}

impl Note {
    fn warning(&self, objects: &[String]) -> Warning {
        let which = printable::list(objects);
        let (kind, message) = match self {
            Self::Leaving => (
                WarningType::ObjectsIncomplete,
                format!("already being deleted, so take an earlier recovery point or file for what they held: {which}"),
            ),
            Self::EarlyVersion(version) => (
                WarningType::ObjectsIncomplete,
                format!(
                    "stored as {version}; if your API server no longer takes that, use the plugin `kubectl convert`: {which}"
                ),
            ),
            Self::Large => (
                WarningType::ObjectsIncomplete,
                format!("so large that only `kubectl apply --server-side` takes them: {which}"),
            ),
            Self::Encrypted(by) => (
                WarningType::ObjectsLeftOut,
                format!("encrypted at rest ({by}), so that only an API server with that key can read it: {which}"),
            ),
            Self::Malformed => (WarningType::ObjectsLeftOut, format!("cannot be read: {which}")),
            Self::UnknownKind(kind) => {
                (WarningType::ObjectsLeftOut, format!("{kind} is of a kind that this version cannot read: {which}"))
            }
            Self::UnknownField(field) => (
                WarningType::ObjectsIncomplete,
                format!("a newer Kubernetes has written {field}, which is missing here: {which}"),
            ),
            Self::Lost(Loss::VolumeData) => (
                WarningType::ObjectsIncomplete,
                format!("the data of the volume do not come back with its claim, which gets a new volume: {which}"),
            ),
            Self::Lost(Loss::Address) => (
                WarningType::ObjectsIncomplete,
                format!("a load balancer's address and the ports on the nodes may change: {which}"),
            ),
            Self::Secret => (WarningType::ObjectsLeftOut, format!("Secrets are only returned with `secrets`: {which}")),
            Self::LeftOut(LeftOut::Owned) => {
                (WarningType::ObjectsLeftOut, format!("made again by their owners, or ask for them by `name`: {which}"))
            }
            Self::LeftOut(LeftOut::Finished) => (
                WarningType::ObjectsLeftOut,
                format!("these had finished, and would run again; if one should, ask for it by `name`: {which}"),
            ),
            Self::LeftOut(LeftOut::MadeByCluster) => (
                WarningType::ObjectsLeftOut,
                format!("a cluster makes these itself; if you made or changed one, ask for it by `name`: {which}"),
            ),
        };
        Warning::new(kind, message)
    }
}

impl From<Identity> for Named {
    fn from(Identity { kind, namespace, name }: Identity) -> Self {
        Self { api_version: kind.api_version, kind: kind.kind, namespace, name }
    }
}

/// The rows of a list.
#[must_use]
pub fn counted(counts: BTreeMap<(Kind, Option<String>), Count>) -> Vec<Counted> {
    let row = |((kind, namespace), count): ((Kind, Option<String>), Count)| Counted {
        api_version: kind.api_version,
        kind: kind.kind,
        namespace,
        count: count.objects,
        bytes: count.bytes,
    };
    counts.into_iter().map(row).collect()
}

/// The differences, by name.
#[must_use]
pub fn named(differences: super::Differences, warnings: Vec<Warning>) -> Differences {
    let named = |list: Vec<Identity>| list.into_iter().map(Named::from).collect();
    Differences {
        added: named(differences.added),
        removed: named(differences.removed),
        changed: named(differences.changed),
        warnings,
    }
}
