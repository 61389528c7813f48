//! Finds the other versions that the operator could mean, if a name that a plan writes was deleted
//! with different contents. A Secret that was regenerated after its deletion, and one that was
//! rotated by recreating it, leave the same history, so only the operator can choose.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::RangeInclusive;

use etcd_backup_contract::objects::Moment;
use etcd_backup_etcd::files::DataError;
use jiff::Timestamp;

use super::catalog::ObjectId;
use super::plan::UndeletePlan;
use super::write::{PlannedWrite, WriteAction};
use crate::kinds::identity::ObjectIdentity;
use crate::timeline::{ObjectInstance, Timeline, hash_user_content};

/// The versions between which the operator must choose.
#[derive(Debug, Clone)]
pub struct VersionChoice {
    /// The objects that have more than one version.
    pub objects: BTreeSet<ObjectIdentity>,
    /// A point in time at which the plan's own version was in use, if it reverts a time range.
    pub planned: Option<Moment>,
    /// The alternatives to the plan, oldest first.
    pub others: Vec<OtherVersion>,
}

/// An alternative to a plan, which restores another version of one or more objects.
#[derive(Debug, Clone)]
pub struct OtherVersion {
    /// The last point in time at which all of these versions were in use.
    pub moment: Moment,
    /// The first revision of a time range that restores them. `None` if the plan reverts no time
    /// range, or a gap separates them from it.
    pub since_revision: Option<i64>,
    /// Whether that range starts after the deletion of another object that the plan restores.
    pub skips_deletions: bool,
    /// The volumes of the claims among these versions.
    pub volumes: Vec<String>,
}

/// Another version of one object.
struct Candidate<'t> {
    timeline: &'t Timeline,
    instance: ObjectInstance,
    /// The first revision of the widest sensible time range that restores this version.
    since_revision: i64,
}

impl UndeletePlan {
    /// Returns the choice that this plan would otherwise make for the operator. `timelines` must be
    /// newest first, with no restore of etcd between them. Only deletions that start within
    /// `revisions` count.
    pub fn version_choice(
        &self,
        timelines: &[&Timeline],
        revisions: &RangeInclusive<i64>,
    ) -> Result<Option<VersionChoice>, DataError> {
        let writes = self.writes_of_deleted_objects();
        let keys: HashSet<_> = writes.keys().map(|id| self.catalog[*id].key).collect();
        let mut by_timeline = Vec::new();
        for timeline in timelines.iter().rev() {
            by_timeline.push((*timeline, timeline.instances(&keys)));
        }

        let mut objects = BTreeSet::new();
        let mut planned = None;
        let mut candidates = Vec::new();
        for (id, write) in writes {
            let mut instances = Vec::new();
            for (index, (timeline, by_key)) in by_timeline.iter().enumerate() {
                // An instance that outlasts the whole history was deleted if the name is now free.
                let is_newest = index + 1 == by_timeline.len();
                let is_gone = is_newest && write.action == WriteAction::Create;
                for instance in by_key.get(&self.catalog[id].key).into_iter().flatten() {
                    if is_gone || timeline.revision_range().contains(&instance.deleted) {
                        instances.push((*timeline, instance));
                    }
                }
            }
            let others = self.other_instances(id, &instances, revisions)?;
            if !others.is_empty() {
                objects.insert(write.identity.clone());
                planned = planned.or(write.point_in_time);
                candidates.extend(others);
            }
        }
        if candidates.is_empty() {
            return Ok(None);
        }
        Ok(Some(VersionChoice {
            others: self.group(candidates, &objects),
            objects,
            planned,
        }))
    }

    /// Returns when the oldest of the Secrets and claims to restore was created, among those
    /// created since this time. Such an object may have replaced the one that the operator wants.
    pub fn oldest_creation_since(&self, since: Timestamp) -> Result<Option<Timestamp>, DataError> {
        let mut times = Vec::new();
        for id in self.writes_of_deleted_objects().into_keys() {
            if self.catalog[id].is_secret_or_claim() {
                let created = self.catalog.metadata(id)?.creation_timestamp;
                times.extend(created.and_then(|time| time.parse::<Timestamp>().ok()));
            }
        }
        Ok(times.into_iter().filter(|time| *time >= since).min())
    }

    /// Returns the writes that bring back a deleted object. Omits Pods, Jobs and Helm's records,
    /// whose names are reused in normal operation, and objects that an earlier run has written.
    fn writes_of_deleted_objects(&self) -> BTreeMap<ObjectId, &PlannedWrite> {
        let mut writes = BTreeMap::new();
        for (id, write) in &self.writes {
            let object = &self.catalog[*id];
            let still_exists = write.uid.as_ref() == Some(&object.uid);
            let has_reused_name = matches!(object.identity.kind.built_in_name(), "Pod" | "Job")
                || object.helm_record().is_some();
            if !write.action.is_resume() && !still_exists && !has_reused_name {
                writes.insert(*id, write);
            }
        }
        writes
    }

    /// Returns the latest instance for each content other than the planned one. `instances` must be
    /// oldest first.
    fn other_instances<'t>(
        &self,
        id: ObjectId,
        instances: &[(&'t Timeline, &ObjectInstance)],
        revisions: &RangeInclusive<i64>,
    ) -> Result<Vec<Candidate<'t>>, DataError> {
        if instances.is_empty() {
            return Ok(Vec::new());
        }
        let object = &self.catalog[id];
        let planned =
            instances.partition_point(|(_, instance)| instance.last_revision < object.revision());
        let contents = self.catalog.read_or_null(id)?;
        let mut seen = HashSet::from([hash_user_content(&object.identity.kind, contents)]);
        let mut others = Vec::new();
        for (index, (timeline, instance)) in instances.iter().enumerate().rev() {
            let is_earlier = index < planned;
            let is_superseded = is_earlier && instance.was_carried_on;
            if index == planned || is_superseded || !revisions.contains(&instance.deleted) {
                continue;
            }
            // An earlier version comes back with the rest of its incident. For a later one, the
            // plan's range is shortened as little as possible.
            let mut since_revision = instance.written + 1;
            if is_earlier {
                since_revision = since_revision.max(instance.incident);
            }
            if seen.insert(instance.content_hash) {
                others.push(Candidate {
                    timeline,
                    instance: (*instance).clone(),
                    since_revision: since_revision.min(instance.deleted),
                });
            }
        }
        Ok(others)
    }

    /// Merges the versions that were in use at the same time, so that a namespace that was deleted
    /// twice has two answers, however many objects differ.
    fn group(
        &self,
        mut candidates: Vec<Candidate<'_>>,
        objects: &BTreeSet<ObjectIdentity>,
    ) -> Vec<OtherVersion> {
        candidates.sort_by_key(|candidate| Reverse(candidate.since_revision));
        let mut groups = Vec::<Vec<Candidate<'_>>>::new();
        for candidate in candidates {
            match groups.last_mut() {
                Some(group) if group[0].since_revision <= candidate.instance.deleted => {
                    group.push(candidate);
                }
                _ => groups.push(vec![candidate]),
            }
        }
        let oldest_first = groups.iter().rev();
        oldest_first
            .map(|group| self.other_version(group, objects))
            .collect()
    }

    fn other_version(
        &self,
        group: &[Candidate<'_>],
        objects: &BTreeSet<ObjectIdentity>,
    ) -> OtherVersion {
        let (timeline, since_revision) = (group[0].timeline, group[0].since_revision);
        let instances = || group.iter().map(|candidate| &candidate.instance);
        let first_deletion = instances().map(|instance| instance.deleted).min();
        let has_planned_range = self
            .catalog
            .range_revert
            .as_ref()
            .is_some_and(|range| timeline.revision_range().contains(&(range.first - 1)));
        let is_skipped = |write: &PlannedWrite| {
            let moment = write.point_in_time;
            !objects.contains(&write.identity)
                && moment.is_some_and(|moment| moment.revision + 1 < since_revision)
        };
        OtherVersion {
            moment: timeline
                .clock()
                .moment(first_deletion.unwrap_or(since_revision) - 1),
            since_revision: has_planned_range.then_some(since_revision),
            skips_deletions: self.writes.values().any(is_skipped),
            volumes: instances()
                .filter_map(|instance| instance.volume.clone())
                .collect(),
        }
    }
}
