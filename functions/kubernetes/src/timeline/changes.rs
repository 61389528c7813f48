//! Notes the writes of the wanted objects, and keeps what each has changed.

use std::collections::{BTreeMap, HashMap};

use etcd_backup_etcd::files::DataError;
use etcd_backup_etcd::history::{KeyVersion, Place};
use jiff::Timestamp;
use memchr::memmem;

use super::choice::ObjectChooser;
use super::churn::Likeness;
use super::reread::{Object, Rereader, hash_of};
use super::routine;
use crate::decoding::fingerprint::fingerprint;
use crate::decoding::id::Id;
use crate::decoding::metadata::RELEASE_NAMESPACE;
use crate::index::ChangePlaces;
use crate::kinds::identity::Identity;
use crate::manifest::clean::written;
use crate::manifest::edit::{ChangedField, Edit, Meaning, REPLICAS, Side, id_of_manager};
use crate::selection::wanted::Wanted;

/// The most ordinary fields that are kept of one change. A new schema of a CRD has thousands.
pub(super) const MOST_FIELDS: usize = 100;
/// The most writes of one history whose changes are kept. Each change takes about 650 bytes. The
/// writes of Pods, Nodes, Leases and Events do not count. The benchmark's hour of 100 nodes has
/// about 10,000 other writes.
pub(super) const MOST_WRITES: usize = 500_000;

/// What happened to an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum What {
    /// The object with the wanted name was there at the start of what was read. `revision` is that
    /// start.
    Existed,
    /// It was created.
    Created,
    /// More was changed than its status, and what the cluster notes in it.
    Changed,
    /// It got its `deletionTimestamp`.
    DeletionBegun,
    /// It is gone.
    Deleted,
}

/// One change of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectChange {
    /// The object.
    pub object: Identity,
    /// The revision of the change.
    pub revision: i64,
    /// `None` without a clock.
    pub time: Option<Timestamp>,
    /// What happened.
    pub what: What,
    /// Equal for two versions in which people have written the same. `None` if it is gone.
    pub contents: Option<u64>,
    /// The fields that were changed, if the object can be read.
    pub(crate) fields: Vec<ChangedField>,
    /// The field manager that has changed them, if that is known.
    pub manager: Option<String>,
    /// Whether it is routine.
    pub is_routine: bool,
}

/// A change before its judgement. So far, it is routine only if the object itself shows that.
pub(super) struct KeptChange {
    pub(super) change: ObjectChange,
    pub(super) key: Id,
    pub(super) likeness: Option<Likeness>,
    /// Where its two versions stand. A creation and a deletion have only one.
    pub(super) places: Option<ChangePlaces>,
}

/// Collects the writes during a pass through a history.
pub(super) struct Watch<'w> {
    wanted: &'w Wanted,
    start: i64,
    /// The objects with the wanted name at the start, by their keys.
    at_start: BTreeMap<Id, Place>,
    /// `None` once there were too many.
    writes: Option<Vec<Write>>,
}

/// A write of an object that may be wanted. A place is `None` where the object does not exist.
struct Write {
    key: Id,
    revision: i64,
    before: Option<Place>,
    after: Option<Place>,
}

impl<'w> Watch<'w> {
    /// `start` is the first revision of the history.
    pub(super) fn new(wanted: &'w Wanted, start: i64) -> Self {
        Self {
            wanted,
            start,
            at_start: BTreeMap::new(),
            writes: Some(Vec::new()),
        }
    }

    /// `before` is the version that this one replaces.
    pub(super) fn visit(&mut self, version: KeyVersion<'_>, before: Option<Place>) {
        let is_at_start = version.revision <= self.start;
        if is_at_start && self.wanted.name.is_none() {
            return;
        }
        if self.writes.is_none() || !self.may_be_wanted(version) {
            return;
        }
        let key = Id::of(version.key);
        let after = version.value.map(|_| version.place);
        if !is_at_start {
            self.add(Write {
                key,
                revision: version.revision,
                before,
                after,
            });
        } else if let Some(place) = after {
            self.at_start.insert(key, place);
        } else {
            self.at_start.remove(&key);
        }
    }

    fn add(&mut self, write: Write) {
        match &mut self.writes {
            Some(writes) if writes.len() < MOST_WRITES => writes.push(write),
            _ => self.writes = None,
        }
    }

    /// A namespace also has what its releases of Helm have elsewhere. A tombstone cannot show that.
    fn may_be_wanted(&self, version: KeyVersion<'_>) -> bool {
        let may_be_of_release = || {
            version.value.is_none_or(|value| {
                let value = self.wanted.keys.open(version.key, value);
                memmem::find(&value, RELEASE_NAMESPACE.as_bytes()).is_some()
            })
        };
        self.wanted.may_be(version.key) || (self.wanted.name.is_none() && may_be_of_release())
    }

    /// The changes of the wanted objects, oldest first, and without their times. `None` if there
    /// were too many writes.
    pub(super) fn finish(
        self,
        rereader: &Rereader<'_>,
        choice: &mut ObjectChooser<'_>,
    ) -> Result<Option<Vec<KeptChange>>, DataError> {
        let Some(writes) = self.writes else {
            return Ok(None);
        };
        let mut changes = Vec::new();
        for place in self.at_start.into_values() {
            if let Some(object) = rereader.object(place)?
                && choice.wants(&object)?
            {
                changes.push(KeptChange::of(&object, self.start, What::Existed));
            }
        }
        let mut fingerprints = HashMap::new();
        for write in writes {
            if !write.has_more_than_status(rereader, &mut fingerprints)? {
                continue;
            }
            let read = |place: Option<Place>| place.map_or(Ok(None), |at| rereader.object(at));
            let (before, after) = (read(write.before)?, read(write.after)?);
            // A change of its labels can take an object into the selection, or out of it.
            let mut is_wanted = false;
            for object in before.iter().chain(&after) {
                is_wanted = is_wanted || choice.wants(object)?;
            }
            if is_wanted && let Some(mut kept) = KeptChange::between(before, after, write.revision)
            {
                kept.places = write
                    .before
                    .zip(write.after)
                    .map(|(before, after)| ChangePlaces {
                        start_of_history: self.start,
                        before,
                        after,
                    });
                changes.push(kept);
            }
        }
        Ok(Some(changes))
    }
}

impl Write {
    /// Most writes only change a status, and this shows that without decoding the object.
    /// `fingerprints` has the last one of each key.
    fn has_more_than_status(
        &self,
        rereader: &Rereader<'_>,
        fingerprints: &mut HashMap<Id, u64>,
    ) -> Result<bool, DataError> {
        let known = fingerprints.remove(&self.key);
        let (Some(before), Some(after)) = (self.before, self.after) else {
            return Ok(true);
        };
        let before = match known {
            Some(known) => known,
            None => fingerprint(&rereader.value(before)?),
        };
        let after = fingerprint(&rereader.value(after)?);
        fingerprints.insert(self.key, after);
        Ok(before != after)
    }
}

impl ObjectChange {
    /// Whether it sets the replicas, and is known not to come from a controller.
    pub(super) fn is_scaled_by_client(&self) -> bool {
        self.fields.iter().any(|field| {
            field.name == REPLICAS && field.manager.is_some() && !field.is_by_controller
        })
    }

    /// Whether this field manager is known to have made it.
    pub(crate) fn is_by(&self, manager: &str) -> bool {
        self.manager.as_deref().map(id_of_manager) == Some(id_of_manager(manager))
    }
}

impl KeptChange {
    /// `None` if people would call the versions equal.
    fn between(before: Option<Object>, after: Option<Object>, revision: i64) -> Option<Self> {
        match (before, after) {
            (None, None) => None,
            (None, Some(after)) => Some(Self::of(&after, revision, What::Created)),
            (Some(before), None) => Some(Self::of(&before, revision, What::Deleted)),
            (Some(before), Some(after)) if after.is_leaving() && !before.is_leaving() => {
                Some(Self::of(&after, revision, What::DeletionBegun))
            }
            (Some(before), Some(after)) => Self::edited(&before, &after, revision),
        }
    }

    fn edited(before: &Object, after: &Object, revision: i64) -> Option<Self> {
        let (old, new) = (before.contents(), after.contents());
        // Each write of an object that cannot be read is a change.
        let mut kept = if old.is_null() || new.is_null() {
            Self::of(after, revision, What::Changed)
        } else {
            let old = Side {
                whole: &old,
                written: &written(&before.identity.kind, old.clone()),
            };
            let new = Side {
                whole: &new,
                written: &written(&after.identity.kind, new.clone()),
            };
            let edit = Edit::between(&after.identity.kind, old, new);
            if edit.fields.is_empty() {
                return None;
            }
            let contents = Some(hash_of(new.written));
            let mut kept = Self::with_contents(after, revision, What::Changed, contents);
            kept.change.fields = shortened(edit.fields);
            kept.change.manager = edit.manager;
            kept
        };
        kept.change.is_routine = after.is_leaving()
            || (routine::is_kept_by_cluster(before) && routine::is_kept_by_cluster(after));
        Some(kept)
    }

    fn of(object: &Object, revision: i64, what: What) -> Self {
        let contents = (what != What::Deleted).then(|| object.hash_of_contents());
        Self::with_contents(object, revision, what, contents)
    }

    fn with_contents(object: &Object, revision: i64, what: What, contents: Option<u64>) -> Self {
        Self {
            change: ObjectChange {
                object: object.identity.clone(),
                revision,
                time: None,
                what,
                contents,
                fields: Vec::new(),
                manager: None,
                is_routine: what == What::Created && routine::is_created_routinely(object),
            },
            key: Id::of(&object.key),
            likeness: object.likeness(),
            places: None,
        }
    }
}

/// All fields that a period may leave alone, and the first of the others.
fn shortened(mut fields: Vec<ChangedField>) -> Vec<ChangedField> {
    let mut ordinary = 0;
    fields.retain(|field| {
        if field.is_by_controller || field.meaning != Meaning::Other {
            return true;
        }
        ordinary += 1;
        ordinary <= MOST_FIELDS
    });
    fields.shrink_to_fit();
    fields
}
