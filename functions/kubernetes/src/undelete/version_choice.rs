//! Finds the other versions that the operator could mean, if a name that a plan writes was deleted
//! with different contents. A Secret that was regenerated after its deletion, and one that was
//! rotated by recreating it, leave the same history, so only the operator can choose.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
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
    /// The objects that it has another version of.
    pub objects: BTreeSet<ObjectIdentity>,
    /// The last point in time at which all of these versions are known to have been in use.
    pub moment: Moment,
    /// How to restore them.
    pub source: VersionSource,
    /// Whether it starts after the deletion of another object that the plan writes.
    pub skips_objects: bool,
    /// The volumes of the claims among these versions.
    pub volumes: Vec<String>,
}

/// Where an alternative's versions are found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionSource {
    /// They were deleted before the plan's versions, in the incident with these revisions.
    EarlierIncident(RangeInclusive<i64>),
    /// The plan's time range restores them if it starts at this later revision.
    LaterStart(i64),
    /// They are later than the plan's versions, which come from no time range.
    LaterMoment,
    /// This recovery point has them, and the history with their deletion is gone.
    Point(Timestamp),
}

impl OtherVersion {
    /// Returns whether these versions were deleted before the plan's.
    #[must_use]
    pub fn is_earlier(&self) -> bool {
        matches!(
            self.source,
            VersionSource::EarlierIncident(_) | VersionSource::Point(_)
        )
    }
}

/// An object in an earlier recovery point, with the name but not the UID of one that a plan writes.
#[derive(Debug, Clone)]
pub struct Namesake {
    /// The plan's object.
    id: ObjectId,
    content_hash: u64,
    volume: Option<String>,
    point: Timestamp,
    revision: i64,
}

/// Another version of one object.
struct Candidate<'t> {
    id: ObjectId,
    timeline: &'t Timeline,
    instance: ObjectInstance,
    /// Whether it was deleted before the plan's version was.
    is_earlier: bool,
    /// The first revision of the widest sensible time range that restores this version.
    since_revision: i64,
}

impl UndeletePlan {
    /// Returns the choice that this plan would otherwise make for the operator. `timelines` must be
    /// newest first, with no restore of etcd between them. Only deletions that start within
    /// `revisions` count. `namesakes` must be newest first too.
    pub fn version_choice(
        &self,
        timelines: &[&Timeline],
        revisions: &RangeInclusive<i64>,
        namesakes: &[Namesake],
    ) -> Result<Option<VersionChoice>, DataError> {
        let writes = self.writes_of_deleted_objects();
        let keys: HashSet<_> = writes.keys().map(|id| self.catalog[*id].key).collect();
        let mut by_timeline = Vec::new();
        for timeline in timelines.iter().rev() {
            by_timeline.push((*timeline, timeline.instances(&keys)));
        }

        let mut namesakes_by_id = BTreeMap::<ObjectId, Vec<&Namesake>>::new();
        for namesake in namesakes {
            namesakes_by_id
                .entry(namesake.id)
                .or_default()
                .push(namesake);
        }

        let mut objects = BTreeSet::new();
        let mut planned = None;
        let mut candidates = Vec::new();
        let mut by_point = BTreeMap::<Timestamp, Vec<&Namesake>>::new();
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
            // The history knows more about the versions that it has.
            let mut seen: HashSet<u64> = instances.iter().map(|(_, it)| it.content_hash).collect();
            let mut in_points = namesakes_by_id.remove(&id).unwrap_or_default();
            in_points.retain(|namesake| seen.insert(namesake.content_hash));
            if !others.is_empty() || !in_points.is_empty() {
                objects.insert(write.identity.clone());
                planned = planned.or(write.point_in_time);
            }
            candidates.extend(others);
            for namesake in in_points {
                by_point.entry(namesake.point).or_default().push(namesake);
            }
        }
        if objects.is_empty() {
            return Ok(None);
        }
        let mut others: Vec<OtherVersion> = by_point
            .values()
            .map(|it| self.version_in_point(it))
            .collect();
        others.extend(self.group(candidates, &objects));
        Ok(Some(VersionChoice {
            objects,
            planned,
            others,
        }))
    }

    /// Returns when each Secret and claim to restore was created, if that was since this time. Such
    /// an object may have replaced the one that the operator wants.
    pub fn creations_since(&self, since: Timestamp) -> Result<BTreeSet<Timestamp>, DataError> {
        Ok(self.recent_objects(since)?.into_values().collect())
    }

    /// Returns the objects with other contents that had the names of those Secrets and claims in the
    /// recovery point with this time. `earlier` is a plan from that point.
    pub fn namesakes_in(
        &self,
        earlier: &Self,
        point: Timestamp,
        since: Timestamp,
    ) -> Result<Vec<Namesake>, DataError> {
        let recent = self.recent_objects(since)?.into_keys();
        let by_key: HashMap<_, _> = recent.map(|id| (self.catalog[id].key, id)).collect();
        let mut namesakes = Vec::new();
        for other in earlier.catalog.loaded() {
            let object = &earlier.catalog[other];
            let Some(&id) = by_key.get(&object.key) else {
                continue;
            };
            let contents = earlier.catalog.read_or_null(other)?;
            let volume = contents["spec"]["volumeName"].as_str().map(str::to_owned);
            let content_hash = hash_user_content(&object.identity.kind, contents);
            if object.uid != self.catalog[id].uid && content_hash != self.content_hash(id)? {
                namesakes.push(Namesake {
                    id,
                    content_hash,
                    volume,
                    point,
                    revision: earlier.revision(),
                });
            }
        }
        Ok(namesakes)
    }

    fn recent_objects(&self, since: Timestamp) -> Result<BTreeMap<ObjectId, Timestamp>, DataError> {
        let mut recent = BTreeMap::new();
        for id in self.writes_of_deleted_objects().into_keys() {
            if self.catalog[id].is_secret_or_claim() {
                let created = self.catalog.metadata(id)?.creation_timestamp;
                let created = created.and_then(|time| time.parse::<Timestamp>().ok());
                recent.extend(created.filter(|time| *time >= since).map(|time| (id, time)));
            }
        }
        Ok(recent)
    }

    fn content_hash(&self, id: ObjectId) -> Result<u64, DataError> {
        let contents = self.catalog.read_or_null(id)?;
        Ok(hash_user_content(&self.catalog[id].identity.kind, contents))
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
        let mut seen = HashSet::from([self.content_hash(id)?]);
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
                since_revision = since_revision.max(*instance.incident.start());
            }
            if seen.insert(instance.content_hash) {
                others.push(Candidate {
                    id,
                    timeline,
                    instance: (*instance).clone(),
                    is_earlier,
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
        let last_of_incidents = instances().map(|it| *it.incident.end()).max();
        let source = if group.iter().all(|candidate| candidate.is_earlier) {
            let last = last_of_incidents.unwrap_or(since_revision);
            VersionSource::EarlierIncident(since_revision..=last)
        } else if has_planned_range {
            VersionSource::LaterStart(since_revision)
        } else {
            VersionSource::LaterMoment
        };
        OtherVersion {
            objects: self.identities(group.iter().map(|candidate| candidate.id)),
            moment: timeline
                .clock()
                .moment(first_deletion.unwrap_or(since_revision) - 1),
            source,
            skips_objects: self.writes.values().any(is_skipped),
            volumes: instances()
                .filter_map(|instance| instance.volume.clone())
                .collect(),
        }
    }

    /// `namesakes` are of one recovery point, and not empty.
    fn version_in_point(&self, namesakes: &[&Namesake]) -> OtherVersion {
        let Namesake {
            point, revision, ..
        } = *namesakes[0];
        OtherVersion {
            objects: self.identities(namesakes.iter().map(|namesake| namesake.id)),
            skips_objects: false,
            moment: Moment {
                revision,
                as_of: Some(point),
            },
            source: VersionSource::Point(point),
            volumes: namesakes
                .iter()
                .filter_map(|it| it.volume.clone())
                .collect(),
        }
    }

    fn identities(&self, ids: impl Iterator<Item = ObjectId>) -> BTreeSet<ObjectIdentity> {
        ids.map(|id| self.writes[&id].identity.clone()).collect()
    }
}
