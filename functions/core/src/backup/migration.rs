//! Takes over the recovery points of version 0.1.
//!
//! Their snapshots have all tags of the volume, also those of kops, with which a cluster's masters
//! may change and delete them. So they do not count. A migration writes today's marks, and then
//! removes kops' tags.
//!
//! Masters could also have made such snapshots, or changed their tags. So a point is taken over
//! only if it is whole, and if nothing contradicts it: neither what EC2 alone writes, see
//! [`crate::model::snapshot::provenance`], nor the other snapshots. A run has one slot, and alone makes a
//! whole point; a volume is of one member, and a member has one volume at a time.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::backup::Observed;
use crate::contract::backup::{MigrationAnswer, Outcome, TakenOver};
use crate::contract::point::PointState;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Lineage, SnapshotId, VolumeId, Zone};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Membership, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::point::recovery_point::{Flaw, RecoveryPoint, group};
use crate::model::snapshot::marks::{Description, Marks, Named, digest, etcd_cluster_digest, pack};
use crate::model::snapshot::provenance::{Doubt, Doubtful, Provenance, provenance};
use crate::model::snapshot::{OurSnapshot, Snapshot};

/// What a migration will do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MigrationPlan {
    /// The points to take over, the newest first.
    pub points: Vec<FormerPoint>,
    /// What is left out, and why.
    pub warnings: Vec<Warning>,
}

/// A recovery point to take over.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FormerPoint {
    /// Its etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// Its time.
    pub slot: Slot,
    /// Its snapshots that are not yet taken over.
    pub snapshots: Vec<Change>,
}

/// How the tags of a snapshot change. All snapshots of a point get their new tags before one of
/// them loses its old ones: until then, `backup` deletes nothing of the etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// The tags to write.
    pub write: Tags,
    /// The keys of the tags to remove then.
    pub remove: BTreeSet<String>,
}

/// Decides a migration. `former` are the snapshots of version 0.1; others among them do not matter.
#[must_use]
pub fn plan(former: &[Snapshot], observed: &Observed, scope: &Scope) -> MigrationPlan {
    let mut warnings = observed.unreadable.clone();
    let is_meant = |one: &Doubtful| {
        one.etcd_cluster
            .as_ref()
            .is_none_or(|one| scope.contains(one))
    };
    let unnamed = observed
        .snapshots
        .doubtful
        .iter()
        .filter(|one| one.doubt == Doubt::FormerChanged && is_meant(one));
    warnings.extend(unnamed.map(Doubtful::warning));
    let (mut all, mut changes) = (observed.snapshots.ours.clone(), BTreeMap::new());
    for snapshot in former {
        let Provenance::Doubtful(doubtful) = provenance(snapshot) else {
            continue;
        };
        match change(snapshot) {
            _ if doubtful.doubt != Doubt::Former => {}
            Ok((ours, change)) => {
                all.push(ours);
                changes.insert(snapshot.id.clone(), change);
            }
            Err(why) if is_meant(&doubtful) => {
                let message = format!("{} is left out: {why}", snapshot.id);
                warnings.push(Warning {
                    message: message.into(),
                    ..doubtful.warning()
                });
            }
            Err(_) => {}
        }
    }
    let history = History::of(&all, observed);
    let mut points = Vec::new();
    for (etcd_cluster, its_points) in group(all.clone()) {
        for point in its_points.iter().filter(|_| scope.contains(&etcd_cluster)) {
            if !point
                .snapshots
                .iter()
                .any(|one| changes.contains_key(&one.id))
            {
                continue;
            }
            let mut leave_out = |what: &str, why: &str| {
                let message = format!(
                    "{what} of {} of {etcd_cluster} is left out: {why}",
                    point.slot
                );
                warnings.push(etcd_cluster.warning(WarningType::SnapshotDoubtful, message));
            };
            match history.genuine(point) {
                Ok(genuine) => {
                    let snapshots: Vec<Change> = genuine
                        .iter()
                        .filter_map(|one| changes.remove(*one))
                        .collect();
                    for one in point
                        .snapshots
                        .iter()
                        .filter(|one| changes.contains_key(&one.id))
                    {
                        leave_out(
                            one.id.as_str(),
                            "the snapshots of another run are a whole recovery point",
                        );
                    }
                    if !snapshots.is_empty() {
                        points.push(FormerPoint {
                            etcd_cluster: etcd_cluster.clone(),
                            slot: point.slot,
                            snapshots,
                        });
                    }
                }
                Err(why) => leave_out("the recovery point", &why),
            }
        }
    }
    points.sort_by(|a, b| {
        b.slot
            .cmp(&a.slot)
            .then_with(|| a.etcd_cluster.cmp(&b.etcd_cluster))
    });
    warnings.extend(pin_the_newest_sound(&mut points, former));
    let taken_over: BTreeSet<&EtcdClusterId> =
        points.iter().map(|point| &point.etcd_cluster).collect();
    warnings.extend(history.replacements(|etcd_cluster| taken_over.contains(etcd_cluster)));
    MigrationPlan { points, warnings }
}

/// The verdicts of version 0.1 do not count any more, and it kept the newest sound point under
/// every policy. So that point gets a pin, until `verify` has read newer ones and the operator
/// removes it.
fn pin_the_newest_sound(points: &mut [FormerPoint], former: &[Snapshot]) -> Vec<Warning> {
    let tags: BTreeMap<&SnapshotId, &Tags> =
        former.iter().map(|one| (&one.id, &one.tags)).collect();
    let has = |change: &Change, key, value: &str| {
        tags.get(&change.snapshot)
            .and_then(|tags| tags.get(key))
            .is_some_and(|found| found.starts_with(value))
    };
    let (mut seen, mut warnings) = (BTreeSet::new(), Vec::new());
    for point in points {
        let is_sound = point
            .snapshots
            .iter()
            .all(|change| has(change, tags::VERIFIED, "ok "));
        let is_pinned = point
            .snapshots
            .iter()
            .any(|change| has(change, tags::KEEP, ""));
        if !is_sound || !seen.insert(point.etcd_cluster.clone()) || is_pinned {
            continue;
        }
        for change in &mut point.snapshots {
            change
                .write
                .insert(tags::KEEP.to_owned(), "true".to_owned());
        }
        let message = format!(
            "{}: `verify` has to read the recovery points anew. That of {} is the newest that \
             version 0.1 found sound, so it gets the tag `{}`, and no run deletes it. Remove the \
             tag when a newer point is `ok`",
            point.etcd_cluster,
            point.slot,
            tags::KEEP
        );
        warnings.push(
            point
                .etcd_cluster
                .warning(WarningType::NotExamined, message),
        );
    }
    warnings
}

impl MigrationPlan {
    /// The answer: to a dry run, or to a migration that has taken these points over.
    #[must_use]
    pub fn answer(self, outcome: Outcome) -> MigrationAnswer {
        let taken_over = |point: FormerPoint| TakenOver {
            cluster: point.etcd_cluster.cluster.to_string(),
            etcd_cluster: point.etcd_cluster.name.to_string(),
            recovery_point: point.slot.time(),
            snapshots: point
                .snapshots
                .into_iter()
                .map(|one| one.snapshot.to_string())
                .collect(),
        };
        MigrationAnswer {
            outcome,
            recovery_points: self.points.into_iter().map(taken_over).collect(),
            warnings: self.warnings,
        }
    }
}

/// What the snapshot becomes, and how its tags change. The error says why it cannot be taken over.
fn change(snapshot: &Snapshot) -> Result<(OurSnapshot, Change), String> {
    let originals = tags::originals(&snapshot.tags);
    let named = Named::by(&originals).ok_or("it has several etcd tags")?;
    let mut write = pack(&originals);
    let of_kops = [
        (tags::SNAPSHOT_CLUSTER, named.cluster),
        (tags::SNAPSHOT_ETCD_CLUSTER, named.etcd_cluster),
        (tags::SNAPSHOT_MEMBER, named.member),
    ];
    let kept = [tags::RECOVERY_POINT, tags::VOLUME, tags::TRIGGER];
    let kept = kept.map(|key| (key, snapshot.tags.get(key).map(String::as_str)));
    let marks = of_kops
        .into_iter()
        .chain(kept)
        .filter_map(|(key, value)| Some((key.to_owned(), value?.to_owned())));
    write.extend(marks);
    let etcd_cluster = Marks::read(&write)
        .map_err(|unmarked| unmarked.to_string())?
        .lineage
        .etcd_cluster;
    let description = Description {
        request: String::new(),
        etcd_cluster: etcd_cluster_digest(&etcd_cluster),
        marks: digest(&write),
        accepts_members: false,
    };
    write.insert(tags::MIGRATED.to_owned(), description.rest());
    // Masters could have written a verdict, and more packed tags.
    let is_removed = |key: &String| {
        let is_packed = key.starts_with(tags::ORIGINALS_PREFIX) && !write.contains_key(key);
        tags::gives_rights(key) || key == tags::VERIFIED || is_packed
    };
    let remove: BTreeSet<String> = snapshot
        .tags
        .keys()
        .filter(|key| is_removed(key))
        .cloned()
        .collect();
    let mut after = snapshot.clone();
    after.tags.extend(write.clone());
    // One more may be needed for a pin.
    let over = (tags::count(after.tags.keys()) + 1).saturating_sub(tags::MOST);
    if over > 0 {
        return Err(format!(
            "it would have too many tags for a moment. Remove custom tags from it: {over}"
        ));
    }
    after.tags.retain(|key, _| !remove.contains(key));
    match provenance(&after) {
        Provenance::Ours(ours) => Ok((
            *ours,
            Change {
                snapshot: snapshot.id.clone(),
                write,
                remove,
            },
        )),
        Provenance::Doubtful(doubtful) => Err(doubtful.doubt.to_string()),
        Provenance::Copy | Provenance::Foreign => Err("this account did not take it".to_owned()),
    }
}

/// What the snapshots say about each other.
struct History<'a> {
    /// The slot of each run.
    slots: BTreeMap<&'a str, Slot>,
    /// The member that each volume belongs to. Newer snapshots decide before those of version 0.1.
    members: BTreeMap<&'a VolumeId, &'a Lineage>,
    /// The zone of each volume, which never changes. The volumes themselves decide first.
    zones: BTreeMap<&'a VolumeId, &'a Zone>,
    /// The first and the last snapshot of each volume, by member.
    spans: BTreeMap<&'a Lineage, BTreeMap<&'a VolumeId, (Timestamp, Timestamp)>>,
    /// Volumes that certainly are the member's own: those of newer snapshots, and live ones without
    /// a rival.
    believed: BTreeSet<&'a VolumeId>,
}

impl<'a> History<'a> {
    fn of(all: &'a [OurSnapshot], observed: &'a Observed) -> Self {
        let mut spans: BTreeMap<&Lineage, BTreeMap<&VolumeId, (Timestamp, Timestamp)>> =
            BTreeMap::new();
        for one in all {
            let span = spans
                .entry(&one.lineage)
                .or_default()
                .entry(&one.volume.id)
                .or_insert((one.started, one.started));
            *span = (span.0.min(one.started), span.1.max(one.started));
        }
        let newer = &observed.snapshots.ours;
        let members =
            |of: &'a [OurSnapshot]| agreed(of.iter().map(|one| (&one.volume.id, &*one.lineage)));
        let zones =
            |of: &'a [OurSnapshot]| agreed(of.iter().map(|one| (&one.volume.id, &one.volume.zone)));
        let living = observed
            .volumes
            .iter()
            .map(|volume| (&volume.id, &volume.zone));
        Self {
            slots: agreed(all.iter().map(|one| (one.request.as_str(), one.slot))),
            members: members(all).into_iter().chain(members(newer)).collect(),
            zones: zones(all)
                .into_iter()
                .chain(zones(newer))
                .chain(living)
                .collect(),
            spans,
            believed: newer
                .iter()
                .map(|one| &one.volume.id)
                .chain(without_rival(&observed.volumes))
                .collect(),
        }
    }

    /// The snapshots of the first run that made a whole point. Masters can add snapshots of another
    /// run. The error says why there is no such run.
    fn genuine<'p>(&self, point: &'p RecoveryPoint) -> Result<BTreeSet<&'p SnapshotId>, String> {
        let mut runs: BTreeMap<&str, Vec<&OurSnapshot>> = BTreeMap::new();
        for one in &point.snapshots {
            runs.entry(&one.request).or_default().push(one);
        }
        let mut runs: Vec<Vec<&OurSnapshot>> = runs.into_values().collect();
        runs.sort_by_key(|run| run.iter().map(|one| one.started).min());
        let mut doubts = Vec::new();
        for run in runs {
            match self.doubt(&RecoveryPoint::new(
                point.slot,
                run.iter().map(|one| (*one).clone()).collect(),
            )) {
                None => return Ok(run.iter().map(|one| &one.id).collect()),
                Some(why) => doubts.push(why),
            }
        }
        Err(doubts.join("; "))
    }

    /// Why the snapshots of a run must not be taken over, if there is a reason.
    fn doubt(&self, point: &RecoveryPoint) -> Option<String> {
        if let Some(flaw @ (Flaw::Contested(_) | Flaw::Crowded(_))) = point.flaw() {
            return Some(flaw.to_string());
        }
        if let Some(why) = point
            .snapshots
            .iter()
            .find_map(|one| self.contradiction(one))
        {
            return Some(why);
        }
        (point.state() == PointState::Partial)
            .then(|| "not every member has a snapshot that counts".to_owned())
    }

    fn contradiction(&self, one: &OurSnapshot) -> Option<String> {
        let OurSnapshot {
            id,
            slot,
            lineage,
            volume,
            ..
        } = one;
        if self.slots.get(one.request.as_str()) != Some(slot) {
            return Some(format!(
                "the tag `{}` of {id} contradicts the other snapshots of its run",
                tags::RECOVERY_POINT
            ));
        }
        if self.members.get(&volume.id) != Some(&&**lineage) {
            return Some(format!(
                "{id} says that {} is of {lineage}, but other snapshots of it do not",
                volume.id
            ));
        }
        if self.zones.get(&volume.id) != Some(&&volume.zone) {
            return Some(format!(
                "the tag `{}` of {id} names another zone than that of {}",
                tags::VOLUME,
                volume.id
            ));
        }
        let spans = self.spans.get(&**lineage)?;
        let (first, _) = spans.get(&volume.id)?;
        let still_had = |(other, (begun, ended)): &(&&VolumeId, &(Timestamp, Timestamp))| {
            begun < first && (first < ended || self.believed.contains(**other))
        };
        let (other, _) = spans.iter().find(still_had)?;
        (!self.believed.contains(&volume.id)).then(|| {
            format!(
                "{id} is of {}, but {lineage} still had {other} when that one appeared",
                volume.id
            )
        })
    }

    /// Warnings about members that had several volumes. Nothing but the operator's memory proves
    /// that the later ones are genuine.
    fn replacements(&self, is_meant: impl Fn(&EtcdClusterId) -> bool) -> Vec<Warning> {
        let mut warnings = Vec::new();
        for (lineage, volumes) in self
            .spans
            .iter()
            .filter(|(lineage, _)| is_meant(&lineage.etcd_cluster))
        {
            let Some(oldest) = volumes.values().map(|(first, _)| *first).min() else {
                continue;
            };
            for (volume, (first, _)) in volumes
                .iter()
                .filter(|(id, (first, _))| *first > oldest && !self.believed.contains(*id))
            {
                let message = format!(
                    "{lineage} has snapshots of {volume} since {first}, and of another volume \
                     before. If nobody replaced its volume then, somebody has forged them: do not \
                     restore them"
                );
                warnings.push(lineage.warning(WarningType::VolumeReplaced, message));
            }
        }
        warnings
    }
}

/// What most say about each key. Where two values are equally frequent, nothing is agreed.
fn agreed<K: Ord, V: Ord>(said: impl Iterator<Item = (K, V)>) -> BTreeMap<K, V> {
    let mut counts: BTreeMap<K, BTreeMap<V, usize>> = BTreeMap::new();
    for (key, value) in said {
        *counts.entry(key).or_default().entry(value).or_default() += 1;
    }
    let most = |(key, counts): (K, BTreeMap<V, usize>)| {
        let highest = counts.values().max().copied()?;
        let mut values = counts.into_iter().filter(|(_, count)| *count == highest);
        let (value, _) = values.next()?;
        values.next().is_none().then_some((key, value))
    };
    counts.into_iter().filter_map(most).collect()
}

/// The volumes that alone claim their member.
fn without_rival(volumes: &[Volume]) -> Vec<&VolumeId> {
    let mut claims: BTreeMap<(EtcdClusterId, String), Vec<&VolumeId>> = BTreeMap::new();
    for volume in volumes.iter().filter(|volume| !volume.is_leaving()) {
        let Some(named) = Named::by(&volume.tags) else {
            continue;
        };
        let member = named.member.and_then(|value| Membership::parse(value).ok());
        let Some((etcd_cluster, member)) = named.etcd_cluster().zip(member) else {
            continue;
        };
        claims
            .entry((etcd_cluster, member.member.to_string()))
            .or_default()
            .push(&volume.id);
    }
    claims
        .into_values()
        .filter(|volumes| volumes.len() == 1)
        .flatten()
        .collect()
}

#[cfg(test)]
mod tests;
