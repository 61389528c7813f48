//! Property tests for pruning invariants, using random histories and policies.

use std::collections::BTreeSet;

use jiff::SignedDuration;
use proptest::prelude::*;
use proptest::sample::Index;

use super::histories::{RunInput, run_inputs};
use super::plans::{PruneResult, prune_with_protections, run_prune};
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::{PointState, RecoveryPoint};
use crate::model::point::retention::KeepReason;
use crate::model::point::retention::tests::policies::{increasing_policy_pairs, policies};
use crate::model::pruning::PruneProtections;
use crate::model::raft::verdict::Verdict;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::ManagedSnapshot;
use crate::model::snapshot::SnapshotState::{Completed, Error, Pending};

/// Returns the points with a completed snapshot of every member, newest first. This is an
/// independent implementation of the production rule.
fn complete_points(points: &[RecoveryPoint]) -> Vec<&RecoveryPoint> {
    let is_complete = |point: &RecoveryPoint| {
        let members: BTreeSet<_> = point
            .snapshots
            .iter()
            .flat_map(|snapshot| (*snapshot.members).clone())
            .collect();
        let completed = point
            .snapshots
            .iter()
            .filter(|snapshot| snapshot.state == Completed);
        completed
            .map(|snapshot| snapshot.member_ref.member.clone())
            .collect::<BTreeSet<_>>()
            == members
    };
    points.iter().filter(|point| is_complete(point)).collect()
}

fn has_verdict(snapshot: &ManagedSnapshot, verdict: &str) -> bool {
    snapshot
        .verified
        .as_deref()
        .is_some_and(|value| value.starts_with(verdict))
}

/// Returns the complete points in which no snapshot selected for a restore is corrupt.
fn intact_points(points: &[RecoveryPoint]) -> Vec<&RecoveryPoint> {
    let mut intact = complete_points(points);
    intact.retain(|point| {
        !point
            .selected_snapshots()
            .values()
            .any(|snapshot| has_verdict(snapshot, "corrupt"))
    });
    intact
}

/// Returns the complete points in which every snapshot selected for a restore is `ok`.
fn verified_points(points: &[RecoveryPoint]) -> Vec<&RecoveryPoint> {
    let mut verified = complete_points(points);
    verified.retain(|point| {
        point
            .selected_snapshots()
            .values()
            .all(|snapshot| has_verdict(snapshot, "ok "))
    });
    verified
}

fn find_point(points: &[RecoveryPoint], slot: Slot) -> Option<&RecoveryPoint> {
    points.iter().find(|point| point.slot == slot)
}

proptest! {
    #[test]
    fn latest_complete_intact_and_verified_points_survive(
        RunInput { points, slot } in run_inputs(), policy in policies(), max in 0..40_usize,
    ) {
        let remaining = run_prune(&points, slot, &BackupSettings::from_policy(policy).with_max_prune(max)).remaining;
        for select in [complete_points, intact_points, verified_points] {
            let newest = |points: &[RecoveryPoint]| select(points).first().map(|point| point.slot);
            prop_assert_eq!(newest(&remaining), newest(&points));
        }
    }

    /// A point is protected if it is pinned, belongs to this run, has a locked snapshot, or is
    /// being restored.
    #[test]
    fn protected_points_are_neither_pruned_nor_backlogged(
        RunInput { points, slot } in run_inputs(), policy in policies(), max in 0..40_usize, locked: Index, restored: Index,
    ) {
        let ids: Vec<&SnapshotId> = points.iter().flat_map(|point| &point.snapshots).map(|snapshot| &snapshot.id).collect();
        let (locked, restored) = (*locked.get(&ids), *restored.get(&ids));
        let protections = PruneProtections { locked: [locked].into(), restored_from: [restored].into(), ..PruneProtections::default() };
        let settings = BackupSettings::from_policy(policy);
        let PruneResult { plan, remaining, .. } = prune_with_protections(&protections, &points, slot, &settings.clone().with_max_prune(max));
        let is_protected = |point: &&RecoveryPoint| {
            let protects = |snapshot: &ManagedSnapshot| snapshot.pinned || snapshot.id == *locked || snapshot.id == *restored;
            point.slot == slot || point.snapshots.iter().any(protects)
        };
        let protected: BTreeSet<Slot> = points.iter().filter(is_protected).map(|point| point.slot).collect();
        for slot in &protected {
            prop_assert_eq!(find_point(&remaining, *slot), find_point(&points, *slot));
        }
        // The lock and the restore keep no other point, except one that dates a later setback.
        let dates_setback = |slot: Slot| plan.points.iter().any(|point| {
            let is_kept = |reason| point.reasons.contains(&reason);
            point.slot == slot && (is_kept(KeepReason::ReplacementData) || is_kept(KeepReason::ReplacementVolume))
        });
        let expired = run_prune(&points, slot, &settings).plan.deletions;
        let unprotected: Vec<_> = expired.iter().filter(|deletion| !protected.contains(&deletion.slot)).collect();
        let may_be_kept = unprotected.iter().filter(|deletion| dates_setback(deletion.slot)).count();
        let expected = unprotected.len() - may_be_kept..=unprotected.len();
        prop_assert!(expected.contains(&(plan.deletions.len() + plan.backlog)));
    }

    #[test]
    fn deletions_are_unique_completed_or_failed_snapshots(
        RunInput { points, slot } in run_inputs(), policy in policies(),
    ) {
        let PruneResult { plan, deleted, .. } = run_prune(&points, slot, &BackupSettings::from_policy(policy));
        prop_assert_eq!(deleted.len(), plan.deletions.len());
        for deletion in &plan.deletions {
            let point = find_point(&points, deletion.slot).expect("the point");
            let snapshot = point.snapshots.iter().find(|snapshot| snapshot.id == deletion.snapshot).expect("the snapshot");
            prop_assert_eq!(&snapshot.member_ref.member, &deletion.member);
            prop_assert!(matches!(snapshot.state, Completed | Error));
        }
    }

    #[test]
    fn paused_pruning_only_reports_expired_points(
        RunInput { points, slot } in run_inputs(), policy in policies(),
        reason in prop_oneof![Just(KeepReason::PruneOff), Just(KeepReason::MemberFailed)],
    ) {
        let settings = BackupSettings::from_policy(policy);
        let protections = PruneProtections { paused: Some(reason), ..PruneProtections::default() };
        let paused = prune_with_protections(&protections, &points, slot, &settings).plan;
        prop_assert_eq!((paused.deletions.len(), paused.backlog), (0, 0));
        let expired = run_prune(&points, slot, &settings).plan.deletions;
        let expired: BTreeSet<Slot> = expired.iter().map(|deletion| deletion.slot).collect();
        let reported = paused.points.iter().filter(|point| point.reasons.contains(&reason)).map(|point| point.slot);
        prop_assert_eq!(reported.collect::<BTreeSet<_>>(), expired);
    }

    /// Failed snapshots are deleted immediately, and those of a partial point after a day.
    #[test]
    fn newer_complete_point_expires_failed_and_partial_snapshots(
        RunInput { points, slot } in run_inputs(), policy in policies(),
    ) {
        let deleted = run_prune(&points, slot, &BackupSettings::from_policy(policy)).deleted;
        let newest = intact_points(&points).first().map(|point| point.slot);
        let has_quorum = |point: &RecoveryPoint| point.started_snapshots().len() * 2 > point.expected_members().len();
        let has_later_failure = |failed: &ManagedSnapshot| {
            points.iter().flat_map(|point| &point.snapshots).any(|other| {
                let is_later = (other.started, &other.id) > (failed.started, &failed.id);
                other.state == Error && other.volume.id == failed.volume.id && is_later
            })
        };
        let has_last_snapshot = |point: &RecoveryPoint| {
            point.snapshots.iter().any(|own| {
                let mut later = points.iter().filter(|it| it.slot > point.slot).flat_map(|it| &it.snapshots);
                !later.any(|it| it.volume.id == own.volume.id && it.state == Completed && it.verdict() == Some(Verdict::Ok))
            })
        };
        for point in points.iter().filter(|point| !point.is_pinned() && point.slot != slot) {
            let is_older = newest.is_some_and(|newest| newest > point.slot);
            let is_a_day_older = newest.is_some_and(|newest| newest.since(point.slot).as_hours() >= 24);
            for snapshot in &point.snapshots {
                let is_deleted = match (snapshot.state, point.state()) {
                    (Error, _) => is_older || has_later_failure(snapshot),
                    // The policy counts a quorum like a complete point.
                    (Completed, PointState::Partial) if is_a_day_older && has_quorum(point) => continue,
                    // It may have a survivor's last data.
                    (Completed, PointState::Partial) if is_a_day_older && has_last_snapshot(point) => continue,
                    (Completed, PointState::Partial) => is_a_day_older,
                    (Completed, PointState::Pending) => false,
                    _ => continue,
                };
                prop_assert_eq!(deleted.contains(&snapshot.id), is_deleted, "{}", snapshot.id);
            }
        }
    }

    /// One snapshot per member is kept, and the skew is unchanged. A point is settled if no
    /// snapshot is pending or corrupt.
    #[test]
    fn kept_point_loses_only_duplicates_once_settled(
        RunInput { points, slot } in run_inputs(), policy in policies(),
    ) {
        let PruneResult { plan, remaining, .. } = run_prune(&points, slot, &BackupSettings::from_policy(policy));
        let completed = |point: &RecoveryPoint| point.snapshots.iter().filter(|snapshot| snapshot.state == Completed).count();
        let intact = intact_points(&points);
        for before in complete_points(&points) {
            let is_kept = plan.points.iter().any(|point| point.slot == before.slot && !point.reasons.is_empty());
            if is_kept {
                let after = find_point(&remaining, before.slot).expect("a retained point");
                prop_assert_eq!((after.state(), after.skew()), (PointState::Complete, before.skew()));
                let is_settled = intact.contains(&before) && before.snapshots.iter().all(|snapshot| snapshot.state != Pending);
                let loses_surplus = is_settled && !before.is_pinned() && before.slot != slot;
                let expected = if loses_surplus { before.expected_members().len() } else { completed(before) };
                prop_assert_eq!(completed(after), expected);
            }
        }
    }

    #[test]
    fn point_without_keep_reason_is_deleted(
        RunInput { points, slot } in run_inputs(), policy in policies(), max in 0..40_usize,
    ) {
        let PruneResult { plan, remaining, .. } = run_prune(&points, slot, &BackupSettings::from_policy(policy).with_max_prune(max));
        prop_assert!(plan.points.iter().map(|point| point.slot).eq(points.iter().map(|point| point.slot)));
        for planned in plan.points.iter().filter(|planned| planned.reasons.is_empty()) {
            let remaining = find_point(&remaining, planned.slot).into_iter().flat_map(|point| &point.snapshots);
            prop_assert_eq!(remaining.filter(|snapshot| snapshot.state == Completed).count(), 0);
        }
    }

    #[test]
    fn larger_policy_never_deletes_more(
        RunInput { points, slot } in run_inputs(), (policy, larger) in increasing_policy_pairs(),
    ) {
        let [by_policy, by_larger] = [policy, larger].map(|retention| run_prune(&points, slot, &BackupSettings::from_policy(retention)).deleted);
        prop_assert!(by_larger.is_subset(&by_policy), "{:?}", by_larger.difference(&by_policy));
    }

    #[test]
    fn last_point_of_replaced_volume_survives_thirty_days(
        RunInput { points, slot } in run_inputs(), policy in policies(),
    ) {
        let remaining = run_prune(&points, slot, &BackupSettings::from_policy(policy)).remaining;
        let volumes = |point: &RecoveryPoint| -> BTreeSet<_> {
            point.selected_snapshots().values().map(|snapshot| snapshot.volume.id.clone()).collect()
        };
        for counted in [complete_points(&points), intact_points(&points)] {
            for (after, before) in counted.iter().zip(counted.iter().skip(1)) {
                let is_recent = counted[0].slot.since(after.slot) < SignedDuration::from_hours(30 * 24);
                if is_recent && volumes(after) != volumes(before) {
                    prop_assert!(find_point(&remaining, before.slot).is_some_and(|remaining| remaining.state() == PointState::Complete));
                }
            }
        }
    }
}
