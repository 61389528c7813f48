//! Generates random backup histories of one etcd cluster, with points in every state, duplicate
//! snapshots, skew, pins, verdicts, and replaced volumes and data.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use SnapshotState::{Completed, Error, Other, Pending};
use jiff::{SignedDuration, Timestamp};
use proptest::prelude::*;

use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::fixtures::{MEMBERS, managed_snapshot, ok_verdict_tag};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};

/// A snapshot of one member: its state, and its start in milliseconds after the slot.
type SnapshotSpec = (SnapshotState, i64);

/// The parameters of one generated recovery point.
#[derive(Debug, Clone)]
struct PointSpec {
    /// Hours since the previous point.
    gap_hours: i64,
    /// The snapshots of each member.
    members: Vec<Vec<SnapshotSpec>>,
    /// The index of the pinned snapshot, if any.
    pinned: Option<usize>,
    /// The verdicts to assign to the snapshots, cycled as needed.
    verdicts: Vec<Option<&'static str>>,
    /// The member whose volume is replaced from here on, and the new volume.
    replaced: Option<(usize, u8)>,
    /// The cluster id and the revision that the members' etcd has from here on.
    etcd: Option<(u8, u64)>,
}

/// Generates the recovery points, newest first, of an etcd cluster with a random member count.
fn histories() -> impl Strategy<Value = Vec<RecoveryPoint>> {
    (1..=MEMBERS.len())
        .prop_flat_map(|members| prop::collection::vec(point_specs(members), 1..25))
        .prop_map(build_points)
}

fn point_specs(members: usize) -> impl Strategy<Value = PointSpec> {
    let gap_hours =
        prop_oneof![6 => Just(1_i64), 3 => 2..30_i64, 2 => 30..400_i64, 1 => 400..3000_i64];
    let pinned = prop::option::weighted(0.1, 0..6_usize);
    let replaced = prop::option::weighted(0.1, (0..members, 0..3_u8));
    let etcd = prop::option::weighted(0.2, (1..4_u8, 1..200_u64));
    let members = prop::collection::vec(snapshot_specs(), members);
    (gap_hours, members, pinned, verdict_lists(), replaced, etcd).prop_map(
        |(gap_hours, members, pinned, verdicts, replaced, etcd)| PointSpec {
            gap_hours,
            members,
            pinned,
            verdicts,
            replaced,
            etcd,
        },
    )
}

/// Generates verdict lists, weighted toward unverified and all-`ok` points.
fn verdict_lists() -> impl Strategy<Value = Vec<Option<&'static str>>> {
    let any = prop::sample::select(vec![
        None,
        Some("ok"),
        Some("degraded"),
        Some("unsupported"),
        Some("corrupt"),
    ]);
    prop_oneof![5 => Just(vec![None]), 2 => Just(vec![Some("ok")]), 1 => Just(vec![Some("corrupt")]),
        2 => prop::collection::vec(any, 1..4)]
}

/// Generates one member's snapshots for a slot, usually a single completed one.
fn snapshot_specs() -> impl Strategy<Value = Vec<SnapshotSpec>> {
    // Some delays exceed the allowed skew of five seconds. Some are equal, to produce sets with the
    // same skew.
    let delay = || prop_oneof![3 => Just(0_i64), 6 => 0..60_i64, 2 => 0..15_000_i64];
    let state =
        prop_oneof![4 => Just(Completed), 1 => Just(Pending), 1 => Just(Error), 1 => Just(Other)];
    prop_oneof![
        20 => delay().prop_map(|delay| vec![(Completed, delay)]),
        1 => Just(Vec::new()),
        1 => Just(vec![(Pending, 0)]),
        1 => Just(vec![(Error, 0)]),
        1 => Just(vec![(Other, 0)]),
        3 => prop::collection::vec((state, delay()), 2..4),
    ]
}

fn build_points(specs: Vec<PointSpec>) -> Vec<RecoveryPoint> {
    let mut volumes: Vec<String> = MEMBERS
        .iter()
        .map(|member| format!("vol-{member}0"))
        .collect();
    let mut time: Timestamp = "2026-02-27T20:00:00Z".parse().expect("a time");
    let mut etcd = (1, 100);
    let mut points = Vec::new();
    for spec in specs {
        time += SignedDuration::from_hours(spec.gap_hours);
        if let Some((member, generation)) = spec.replaced {
            volumes[member] = format!("vol-{}{generation}", MEMBERS[member]);
        }
        etcd = spec.etcd.unwrap_or(etcd);
        let snapshots = build_snapshots(time, &spec, &volumes, etcd);
        if !snapshots.is_empty() {
            points.push(RecoveryPoint::new(Slot::at(time), snapshots));
        }
    }
    points.reverse();
    points
}

fn build_snapshots(
    time: Timestamp,
    spec: &PointSpec,
    volumes: &[String],
    (cluster, revision): (u8, u64),
) -> Vec<ManagedSnapshot> {
    let mut snapshots = Vec::new();
    for (member, member_specs) in spec.members.iter().enumerate() {
        for (index, &(state, delay)) in member_specs.iter().enumerate() {
            let mut snapshot = managed_snapshot(&time.to_string(), MEMBERS[member], state);
            snapshot.id = SnapshotId::parse(&format!("{}-{index}", snapshot.id)).expect("an id");
            let members = &MEMBERS[..spec.members.len()];
            Arc::make_mut(&mut snapshot.members)
                .retain(|member| members.contains(&member.as_str()));
            Arc::make_mut(&mut snapshot.volume).id =
                VolumeId::parse(&volumes[member]).expect("an id");
            snapshot.started += SignedDuration::from_millis(delay);
            snapshots.push(snapshot);
        }
    }
    for (snapshot, verdict) in snapshots.iter_mut().zip(spec.verdicts.iter().cycle()) {
        let tag = verdict.map(|verdict| match verdict {
            "ok" => ok_verdict_tag(snapshot.member_ref.member.as_str(), revision, revision)
                .replace("cluster=c1", &format!("cluster=c{cluster}")),
            other => other.to_owned(),
        });
        snapshot.verified = tag.map(Into::into);
    }
    let pinned = spec.pinned.and_then(|n| snapshots.get_mut(n));
    if let Some(snapshot) = pinned {
        snapshot.pinned = true;
    }
    snapshots
}

/// The input to a backup run: the existing recovery points and the run's slot.
#[derive(Clone)]
pub(crate) struct RunInput {
    /// The existing recovery points, newest first.
    pub points: Vec<RecoveryPoint>,
    pub slot: Slot,
}

/// Prints one line per point, to keep proptest failures readable.
impl fmt::Debug for RunInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "a run of slot {}", self.slot)?;
        for point in &self.points {
            write!(f, "  {}:", point.slot)?;
            for snapshot in &point.snapshots {
                let delay = snapshot
                    .started
                    .duration_since(point.slot.time())
                    .as_millis();
                let pinned = if snapshot.pinned { " pinned" } else { "" };
                let verified = snapshot.verified.as_deref().unwrap_or_default();
                write!(
                    f,
                    " {} of {} {:?}+{delay}{pinned} {verified},",
                    snapshot.member_ref.member, snapshot.volume.id, snapshot.state
                )?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

/// Generates a run for the hour after the latest point, or for an existing point's slot (a repeated
/// or late delivery).
pub(crate) fn run_inputs() -> impl Strategy<Value = RunInput> {
    let index = prop_oneof![2 => Just(None), 1 => any::<prop::sample::Index>().prop_map(Some)];
    (histories(), index).prop_filter_map("the history must have a point", |(points, index)| {
        let newest = points.first()?.slot;
        let slot = index.map_or(
            Slot::at(newest.time() + SignedDuration::from_hours(1)),
            |index| index.get(&points).slot,
        );
        Some(RunInput { points, slot })
    })
}

/// Returns a copy of the points with all verdicts removed.
pub(super) fn without_verdicts(points: &[RecoveryPoint]) -> Vec<RecoveryPoint> {
    let mut points = points.to_vec();
    for snapshot in points.iter_mut().flat_map(|point| &mut point.snapshots) {
        snapshot.verified = None;
    }
    points
}

/// Returns the IDs of all snapshots in the points.
pub(super) fn snapshot_ids(points: &[RecoveryPoint]) -> BTreeSet<SnapshotId> {
    points
        .iter()
        .flat_map(|point| &point.snapshots)
        .map(|snapshot| snapshot.id.clone())
        .collect()
}
