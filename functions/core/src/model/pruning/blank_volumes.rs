//! Keeps every point for a while after a quorum of the members gets blank volumes.
//!
//! The lost volumes may have been restored from any point, even one that had expired. If no backup
//! recorded that restore, nothing shows which point the operator wants.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;

use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::point::recovery_point::{PointState, RecoveryPoint};
use crate::model::point::retention::REPLACEMENT_RETENTION;
use crate::model::raft::quorum;
use crate::model::raft::verdict::Verdict;

/// The last day's points stay up to this much longer, and so expire one by one. All at once, they
/// would exceed `MAX_PRUNE` for long enough to raise the backlog alarm.
const RELEASE_PERIOD: SignedDuration = SignedDuration::from_hours(24);

/// An etcd cluster's volumes, which may include blank ones that have no snapshot.
pub(super) struct ListedVolumes<'a> {
    pub live: &'a [(Member, &'a Volume)],
    pub retired: &'a [&'a Volume],
}

/// Returns the points that existed when a quorum got blank volumes, until `newest_usable` is 30 days
/// later.
pub(super) fn held_points(
    newest_first: &[RecoveryPoint],
    volumes: &ListedVolumes<'_>,
    current_slot: Slot,
    newest_usable: Option<Slot>,
) -> Vec<Slot> {
    let mut events = find_events(newest_first, volumes.live, current_slot);
    let mut held = points_still_held(&events, newest_first, newest_usable);
    // An earlier event ends a hold sooner, and a node could forge a retired volume's tags.
    events.extend(find_retired_events(newest_first, volumes.retired));
    held.extend(points_still_held(&events, newest_first, newest_usable));
    held
}

/// Returns the points whose hold has not ended. Only the first event after a point counts, or a
/// cluster that is recreated daily would keep all its points.
fn points_still_held(
    events: &BTreeSet<Slot>,
    newest_first: &[RecoveryPoint],
    newest_usable: Option<Slot>,
) -> Vec<Slot> {
    let mut held = Vec::new();
    for point in newest_first {
        let next_event = events.iter().find(|event| **event > point.slot);
        // The last event's own point stays too, because it dates that event.
        let Some(&event) = next_event.or(events.get(&point.slot)) else {
            continue;
        };
        // The backups of volumes on which etcd never starts must not pile up.
        let newest = if may_have_quorum(point) {
            newest_usable
        } else {
            Some(newest_first[0].slot)
        };
        let has_ended = newest.is_some_and(|newest| {
            newest.since(event) >= REPLACEMENT_RETENTION
                && newest.since(point.slot) >= REPLACEMENT_RETENTION + RELEASE_PERIOD
        });
        if !has_ended {
            held.push(point.slot);
        }
    }
    held
}

fn may_have_quorum(point: &RecoveryPoint) -> bool {
    let snapshots = point.started_snapshots().into_values();
    let intact = snapshots.filter(|it| it.verdict() != Some(Verdict::Corrupt));
    intact.count() >= quorum(point.expected_members().len())
}

/// Returns each slot in which a quorum of the members first has new blank volumes.
fn find_events(
    newest_first: &[RecoveryPoint],
    live: &[(Member, &Volume)],
    current_slot: Slot,
) -> BTreeSet<Slot> {
    let mut events = BTreeSet::new();
    let mut known: BTreeSet<&VolumeId> = BTreeSet::new();
    // Those since the last complete point, because kops may create the volumes in several runs.
    let mut blank_members: BTreeSet<&Member> = BTreeSet::new();
    // kops also creates a cluster's first volumes blank.
    let mut has_backup = false;
    for point in newest_first.iter().rev() {
        for snapshot in &point.snapshots {
            let is_new = known.insert(&snapshot.volume.id);
            if has_backup && is_new && snapshot.volume.created_blank {
                blank_members.insert(&snapshot.member_ref.member);
            }
        }
        let quorum = quorum(point.expected_members().len());
        if blank_members.len() >= quorum {
            events.insert(point.slot);
            blank_members.clear();
        } else if !blank_members.is_empty() && point.state() == PointState::Complete {
            blank_members.clear();
        }
        has_backup |= point.snapshots.len() >= quorum;
    }

    let mut members = BTreeSet::new();
    for (member, volume) in live {
        members.insert(member);
        if has_backup && !known.contains(&volume.id) && volume.was_created_blank() {
            blank_members.insert(member);
        }
    }
    if !members.is_empty() && blank_members.len() >= quorum(members.len()) {
        events.insert(current_slot);
    }
    events
}

/// Returns when each quorum of blank volumes was created that a restore retired before any snapshot.
fn find_retired_events(newest_first: &[RecoveryPoint], retired: &[&Volume]) -> Vec<Slot> {
    let has_snapshot = |volume: &Volume| {
        let mut snapshots = newest_first.iter().flat_map(|point| &point.snapshots);
        snapshots.any(|it| it.volume.id == volume.id)
    };
    let mut by_restore: BTreeMap<&str, Vec<Slot>> = BTreeMap::new();
    for volume in retired {
        if let Some(restore) = volume.role().as_replaced().and_then(|it| it.restore)
            && volume.was_created_blank()
            && !has_snapshot(volume)
        {
            let created = Slot::at(volume.created);
            by_restore.entry(restore).or_default().push(created);
        }
    }
    let mut events = Vec::new();
    for created in by_restore.into_values() {
        if let Some(&event) = created.iter().max()
            && let Some(before) = newest_first.iter().find(|point| point.slot < event)
            && created.len() >= quorum(before.expected_members().len())
        {
            events.push(event);
        }
    }
    events
}
