//! Tests that pruning is idempotent, and that `MAX_PRUNE` only spreads deletions across runs.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::prelude::*;

use super::histories::{RunInput, run_inputs, snapshot_ids};
use super::plans::{PruneResult, run_prune};
use crate::model::ec2::slot::Slot;
use crate::model::fixtures::point;
use crate::model::lineage::{Lineage, LineageSources};
use crate::model::point::grouping::group_raw_points;
use crate::model::point::recovery_point::{PointState, RecoveryPoint};
use crate::model::point::retention::KeepReason;
use crate::model::point::retention::tests::policies::policies;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::SnapshotState::{Completed, Error};

/// Prunes repeatedly, and returns the first run that deletes nothing.
fn prune_until_stable(
    points: &[RecoveryPoint],
    this_run: Slot,
    settings: &BackupSettings,
) -> PruneResult {
    let run = run_prune(points, this_run, settings);
    if run.deleted.is_empty() {
        run
    } else {
        prune_until_stable(&run.remaining, this_run, settings)
    }
}

proptest! {
    #[test]
    fn pruning_is_idempotent(RunInput { points, slot } in run_inputs(), policy in policies()) {
        let first = run_prune(&points, slot, &BackupSettings::from_policy(policy));
        let second = run_prune(&first.remaining, slot, &BackupSettings::from_policy(policy));
        // A member counts again once the point that showed it to run another etcd has expired.
        let (before, after) = (Lineage::trace(&points, LineageSources::default()), Lineage::trace(&first.remaining, LineageSources::default()));
        let mut snapshots = first.remaining.iter().flat_map(|point| &point.snapshots);
        let has_former_stray = snapshots.any(|it| {
            before.is_stray(it.slot, &it.member_ref.member) && !after.is_stray(it.slot, &it.member_ref.member)
        });
        if !has_former_stray {
            prop_assert_eq!(second.plan.deletions, [], "{:?}", first.plan.points);
        }
    }

    #[test]
    fn max_prune_deletes_failed_snapshots_then_whole_points_oldest_first(
        RunInput { points, slot } in run_inputs(), policy in policies(), max in 0..12_usize,
    ) {
        let all = run_prune(&points, slot, &BackupSettings::from_policy(policy)).plan.deletions;
        let capped = run_prune(&points, slot, &BackupSettings::from_policy(policy).with_max_prune(max)).plan;
        prop_assert!(capped.deletions.len() <= max);
        prop_assert!(all.is_sorted_by_key(|deletion| deletion.slot));
        prop_assert_eq!(capped.deletions.len() + capped.backlog, all.len());
        let (failed, others): (Vec<_>, Vec<_>) = all.iter().partition(|deletion| deletion.is_unconditional);
        let (failed_now, now): (Vec<_>, Vec<_>) =
            capped.deletions.iter().partition(|deletion| deletion.is_unconditional);
        prop_assert_eq!(&failed_now, &failed[..failed.len().min(max)]);
        prop_assert!(others.starts_with(&now));
        let later = &others[now.len()..];
        if let Some(next) = later.first() {
            prop_assert!(
                now.last().is_none_or(|last| last.slot < next.slot),
                "a point should not be partly pruned"
            );
            let next_point_size = later.iter().filter(|deletion| deletion.slot == next.slot).count();
            prop_assert!(
                capped.deletions.len() + next_point_size > max,
                "pruning should include every point that fits the limit"
            );
        }
        let deferred: BTreeMap<Slot, bool> =
            capped.points.iter().map(|point| (point.slot, point.reasons.contains(&KeepReason::MaxPrune))).collect();
        prop_assert!(now.iter().all(|deletion| !deferred[&deletion.slot]));
        prop_assert!(later.iter().all(|deletion| deferred[&deletion.slot]));
    }

    #[test]
    fn capped_pruning_converges_to_uncapped_result(
        RunInput { points, slot } in run_inputs(), policy in policies(), spare in 0..4_usize,
    ) {
        let uncapped = BackupSettings::from_policy(policy);
        // Let each run delete at least as many snapshots as the largest point has, so that every
        // run makes progress.
        let largest = points.iter().map(|point| point.snapshots.len()).max().unwrap_or_default();
        let capped = uncapped.clone().with_max_prune(largest + spare);
        let next = Slot::parse("2099-01-01T00:00:00Z").expect("a slot");
        let (stepwise, single_pass) = (prune_until_stable(&points, next, &capped), prune_until_stable(&points, next, &uncapped));
        let (kept_stepwise, kept_single_pass) = (snapshot_ids(&stepwise.remaining), snapshot_ids(&single_pass.remaining));
        prop_assert!(kept_single_pass.is_subset(&kept_stepwise));
        // After a deletion, retention may compare two points that it did not compare before, and
        // detect data loss. It then keeps the points between those two, so pruning in steps can
        // keep more than a single pass.
        let waits_for_verify =
            stepwise.plan.points.iter().any(|point| point.reasons.contains(&KeepReason::MayBeLastGood));
        if !waits_for_verify {
            prop_assert_eq!(kept_stepwise, kept_single_pass);
        }
        // A run whose event is delivered late also protects the point of its own slot, but only
        // during that run.
        let kept = |settings| snapshot_ids(&prune_until_stable(&points, slot, settings).remaining);
        prop_assert!(kept(&uncapped).is_subset(&kept(&capped)));
    }
}

#[test]
fn point_larger_than_max_prune_blocks_pruning() {
    let points = [
        "2026-11-23T02:00:00Z",
        "2026-11-22T01:00:00Z",
        "2026-11-21T00:00:00Z",
    ];
    let points = points.map(|slot| point(slot, &[Completed; 3]));
    let reason = "recovery point 2026-11-21T00:00:00Z alone has 3 snapshots to delete, more than \
               MAX_PRUNE=2. Raise MAX_PRUNE";
    for (max_prune, deletions, backlog, stuck) in [(2, 0, 6, Some(reason)), (3, 3, 3, None)] {
        let plan = run_prune(
            &points,
            points[0].slot,
            &BackupSettings::from_retention("keep-last=1").with_max_prune(max_prune),
        )
        .plan;
        assert_eq!(
            (
                plan.deletions.len(),
                plan.backlog,
                plan.stuck_reason.as_deref()
            ),
            (deletions, backlog, stuck)
        );
    }
}

/// The etcd cluster has grown to three members, but member a's volume tag still lists only a. Only
/// the failed snapshot therefore shows that b and c are expected. If that snapshot were deleted,
/// retention would treat a's snapshot as a complete single-member point.
#[test]
fn pruning_never_makes_partial_point_look_complete() {
    let mut partial = point("2026-11-23T00:00:00Z", &[Completed, Error]);
    Arc::make_mut(&mut partial.snapshots[0].members).retain(|member| member.as_str() == "a");
    let points = [point("2026-11-23T01:00:00Z", &[Completed; 3]), partial];
    let next = Slot::parse("2026-11-23T02:00:00Z").expect("a slot");
    let left = run_prune(
        &points,
        next,
        &BackupSettings::from_retention("keep-last=1"),
    )
    .remaining;
    assert_eq!(
        left.iter().map(RecoveryPoint::state).collect::<Vec<_>>(),
        [PointState::Complete, PointState::Partial]
    );
    assert_eq!(
        run_prune(&left, next, &BackupSettings::from_retention("keep-last=1"))
            .plan
            .deletions,
        []
    );
}

/// EC2 counts failed snapshots toward its limit of five unfinished ones per volume.
#[test]
fn failed_snapshots_are_pruned_if_tags_list_no_peers() {
    let self_listed = |hour: u8, state_of_b| {
        let mut point = point(
            &format!("2026-11-23T{hour:02}:00:00Z"),
            &[Completed, state_of_b, Completed],
        );
        for snapshot in &mut point.snapshots {
            snapshot.members = Arc::new([snapshot.member_ref.member.clone()].into());
        }
        point
    };
    let mut points: Vec<RecoveryPoint> =
        (2..8).rev().map(|hour| self_listed(hour, Error)).collect();
    points.push(self_listed(1, Completed));
    let this_run = Slot::parse("2026-11-23T08:00:00Z").expect("a slot");
    let PruneResult {
        plan, remaining, ..
    } = run_prune(
        &points,
        this_run,
        &BackupSettings::from_retention("keep-last=1"),
    );
    assert_eq!(plan.deletions.len(), 5);
    assert!(
        plan.deletions
            .iter()
            .all(|deletion| deletion.is_unconditional)
    );

    // The next run must not take a point without b for a backup, and prune the whole one.
    let snapshots = remaining
        .into_iter()
        .flat_map(|point| point.snapshots)
        .collect();
    let regrouped = group_raw_points(snapshots)
        .into_values()
        .next()
        .expect("points");
    let next = run_prune(
        &regrouped,
        this_run,
        &BackupSettings::from_retention("keep-last=1"),
    );
    let valid: Vec<_> = next
        .remaining
        .iter()
        .filter(|point| point.is_valid())
        .collect();
    assert_eq!(valid, [&points[6]]);
}
