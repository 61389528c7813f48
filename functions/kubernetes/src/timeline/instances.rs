//! Lists the objects that had the same name, one after the other.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::RangeInclusive;

use super::Timeline;
use super::assessment::Relevance;
use super::changes::{ObjectChange, ObjectChangeKind};
use super::incidents::IncidentScope;
use crate::decoding::id::HashId;

/// One of the objects that had a name, in its last state.
#[derive(Debug, Clone)]
pub(crate) struct ObjectInstance {
    /// The revision that wrote this state or, if that is unknown, that removed the previous
    /// instance.
    pub(crate) written: i64,
    /// The start revision of the deletion's root cause. For an instance that outlasts the timeline,
    /// this is the revision after its end.
    pub(crate) deleted: i64,
    /// The revisions of the incident that contains the deletion.
    pub(crate) incident: RangeInclusive<i64>,
    /// The last revision at which the instance can have been written.
    pub(crate) last_revision: i64,
    pub(crate) content_hash: u64,
    /// The bound volume, if the object is a claim.
    pub(crate) volume: Option<String>,
    /// Whether a later instance had the same contents at some time, as after an undelete.
    pub(crate) was_carried_on: bool,
}

impl Timeline {
    /// Returns the instances of each of these keys that was deleted, oldest first, including one
    /// that outlasts the timeline. Omits churn.
    pub(crate) fn instances(&self, keys: &HashSet<HashId>) -> HashMap<HashId, Vec<ObjectInstance>> {
        let assessment = self.assess();
        let incident_ends: BTreeMap<i64, i64> = self
            .incidents_in(&assessment, IncidentScope::Deletions, &(0..=i64::MAX))
            .iter()
            .map(|incident| (*incident.revisions.start(), *incident.revisions.end()))
            .collect();
        let writes = self.writes_by_key(keys);
        let mut instances = HashMap::<HashId, Vec<ObjectInstance>>::new();
        let mut last_removals = HashMap::new();
        for assessed in &assessment.deletions {
            let deletion = assessed.deletion;
            if !keys.contains(&deletion.key) {
                continue;
            }
            let last_revision = deletion.finished.unwrap_or(self.end);
            let previous_removal = last_removals.insert(deletion.key, last_revision);
            let (Some(contents), Some(deleted), Relevance::Notable) = (
                &deletion.contents,
                assessed.cause.started,
                assessed.relevance,
            ) else {
                continue;
            };
            let writes = writes.get(&deletion.key).map_or(&[][..], Vec::as_slice);
            let last_write = writes.iter().rfind(|write| write.revision < deleted);
            let written = last_write.map(|write| write.revision).max(previous_removal);
            let incident = incident_ends.range(..=deleted).next_back();
            let (start, end) = incident.map_or((deleted, deleted), |(start, end)| (*start, *end));
            let instance = ObjectInstance {
                written: written.unwrap_or_default(),
                deleted,
                incident: start..=end.max(deleted),
                last_revision,
                content_hash: contents.hash,
                volume: contents.volume.clone(),
                was_carried_on: writes.iter().any(|write| {
                    write.revision > last_revision && write.content_hash == Some(contents.hash)
                }),
            };
            instances.entry(deletion.key).or_default().push(instance);
        }
        for (key, instances) in &mut instances {
            let last_write = writes.get(key).and_then(|writes| writes.last());
            let recreation = last_write.filter(|write| write.revision > last_removals[key]);
            instances.extend(recreation.and_then(|write| self.surviving_instance(write)));
        }
        instances
    }

    /// Returns the creations and changes of each of these keys, oldest first.
    fn writes_by_key(&self, keys: &HashSet<HashId>) -> HashMap<HashId, Vec<&ObjectChange>> {
        let mut writes = HashMap::<HashId, Vec<_>>::new();
        for recorded in &self.changes {
            let is_write = matches!(
                recorded.change.kind,
                ObjectChangeKind::Created | ObjectChangeKind::Changed
            );
            if is_write && keys.contains(&recorded.key) {
                let writes = writes.entry(recorded.key).or_default();
                writes.push(&recorded.change);
            }
        }
        writes
    }

    fn surviving_instance(&self, last_write: &ObjectChange) -> Option<ObjectInstance> {
        Some(ObjectInstance {
            written: last_write.revision,
            deleted: self.end + 1,
            incident: self.end + 1..=self.end + 1,
            last_revision: self.end,
            content_hash: last_write.content_hash?,
            volume: None,
            was_carried_on: false,
        })
    }
}
