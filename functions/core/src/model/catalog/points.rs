//! Decides which members of each recovery point are worth restoring.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::point::Verdict;
use jiff::{SignedDuration, Timestamp};

use super::entry::{DataEntry, DataNeed, MemberSource};
use crate::model::ec2::ids::{Member, SnapshotId};
use crate::model::ec2::volume::Volume;
use crate::model::point::continuity;
use crate::model::point::divergence::Divergences;
use crate::model::point::recovery_point::{PointState, RecoveryPoint, position};
use crate::model::point::startable::known_flaw;
use crate::model::point::survivor::is_survivor_point;
use crate::model::raft::quorum;
use crate::model::raft::startup::StartupAssessment;
use crate::model::snapshot::ManagedSnapshot;

/// How long a pending snapshot is awaited before the other members' count without it.
const MAX_PENDING_WAIT: SignedDuration = SignedDuration::from_mins(30);

type Snapshots<'a> = BTreeMap<&'a Member, &'a ManagedSnapshot>;

/// Returns the entries for one cluster's points, newest first.
pub(super) fn entries(
    points: &[RecoveryPoint],
    volumes: &[Volume],
    now: Timestamp,
    discarded_at: impl Fn(&RecoveryPoint) -> Option<Timestamp>,
) -> Vec<DataEntry> {
    let divergences = Divergences::find(points, volumes);
    let after_damage = snapshots_after_damage(points);
    let mut entries = Vec::new();
    for (point, lineage) in points.iter().zip(continuity::trace(points)) {
        if is_survivor_point(point) {
            continue;
        }
        let mut usable = point.selected_snapshots();
        let last_start = usable.values().map(|snapshot| snapshot.started).max();
        usable.retain(|member, snapshot| {
            !snapshot.archived
                && !snapshot.is_corrupt()
                && !lineage.strays.contains(member)
                && divergences.of_snapshot(&snapshot.id).is_none()
        });
        let need = assess(point, &mut usable, now);
        let source = |snapshot: &ManagedSnapshot| MemberSource {
            snapshot: snapshot.id.clone(),
            zone: Some(snapshot.volume.zone.clone()),
        };
        entries.push(DataEntry {
            time: point.slot.time(),
            last_start: last_start.unwrap_or(point.slot.time()),
            point: Some(point.slot),
            snapshots: point
                .all_snapshots()
                .map(|snapshot| snapshot.id.clone())
                .collect(),
            member_count: point.expected_members().len(),
            need,
            flaw: known_flaw(point),
            is_degraded: usable
                .values()
                .any(|snapshot| snapshot.verdict() == Some(Verdict::Degraded)),
            is_shrunk: point.shrunk,
            follows_damage: usable
                .values()
                .filter(|snapshot| !after_damage.contains(&snapshot.id))
                .count()
                < quorum(point.expected_members().len()),
            continuity: lineage.continuity,
            discarded_at: discarded_at(point),
            members: usable
                .into_iter()
                .map(|(member, snapshot)| (member.clone(), source(snapshot)))
                .collect(),
        });
    }
    entries
}

/// Returns what the point needs, and narrows `usable` to the members that can start together.
fn assess(point: &RecoveryPoint, usable: &mut Snapshots<'_>, now: Timestamp) -> DataNeed {
    let expected = point.expected_members().len();
    let has_quorum = usable.len() >= quorum(expected) && point.defect().is_none();
    if point.state() == PointState::Pending
        && (!has_quorum || now.duration_since(point.started()) < MAX_PENDING_WAIT)
    {
        return DataNeed::Waiting;
    }
    if !has_quorum {
        let is_corrupt = point.is_corrupt() && !point.has_outdated_verdict();
        return if is_corrupt {
            DataNeed::Corrupt
        } else {
            DataNeed::Quorum
        };
    }
    // A verdict from an earlier release may lack the position that orders several members.
    let lacks_position = |snapshot: &ManagedSnapshot| {
        expected > 1 && snapshot.position().is_none() && !is_unsupported(snapshot)
    };
    if usable
        .values()
        .any(|snapshot| snapshot.needs_verdict() || lacks_position(snapshot))
    {
        return DataNeed::Verification;
    }

    let mut startable = usable.clone();
    startable.retain(|_, snapshot| {
        !is_unsupported(snapshot)
            && snapshot
                .position()
                .is_none_or(|position| position.can_start)
    });
    let positions = startable
        .iter()
        .map(|(member, snapshot)| (*member, position(Some(snapshot))));
    match StartupAssessment::assess(expected, positions) {
        StartupAssessment::Ordered(_) => {}
        StartupAssessment::Inconsistent(contradiction) => {
            startable.retain(|member, _| contradiction.consistent.quorum.contains(member));
            if startable.is_empty() {
                return DataNeed::Quorum;
            }
        }
        StartupAssessment::Unknown { .. } if usable.values().copied().any(is_unsupported) => {
            return DataNeed::Override;
        }
        StartupAssessment::Unknown { .. } | StartupAssessment::NoMajority(_) => {
            return DataNeed::Repair;
        }
    }
    *usable = startable;
    DataNeed::Nothing
}

fn is_unsupported(snapshot: &ManagedSnapshot) -> bool {
    snapshot.verdict() == Some(Verdict::Unsupported)
}

/// Returns the unverified snapshots whose volume's last verdict was `corrupt`.
fn snapshots_after_damage(points: &[RecoveryPoint]) -> BTreeSet<&SnapshotId> {
    let mut damaged_volumes = BTreeSet::new();
    let mut snapshots = BTreeSet::new();
    for snapshot in points.iter().rev().flat_map(|point| &point.snapshots) {
        let volume = &snapshot.volume.id;
        if snapshot.is_corrupt() {
            damaged_volumes.insert(volume);
        } else if !snapshot.needs_verdict() {
            damaged_volumes.remove(volume);
        } else if damaged_volumes.contains(volume) {
            snapshots.insert(&snapshot.id);
        }
    }
    snapshots
}
