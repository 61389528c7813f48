//! Verdicts and pruning: a verdict never causes an earlier deletion.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::super::BackupRunRequest;
use super::histories::{RunInput, run_inputs, snapshot_ids, without_verdicts};
use super::plans::{SLOT, deleted_ids, plan_with_settings, run_prune, three_volumes};
use crate::model::point::recovery_point::{PointState, RecoveryPoint};
use crate::model::point::retention::KeepReason;
use crate::model::point::retention::tests::policies::policies;
use crate::model::pruning::PrunePlan;
use crate::model::settings::BackupSettings;

fn reasons<'a>(plan: &'a PrunePlan, point: &RecoveryPoint) -> &'a BTreeSet<KeepReason> {
    let planned = plan
        .points
        .iter()
        .find(|planned| planned.slot == point.slot);
    &planned.expect("every point should be in the plan").reasons
}

/// Adds the points one at a time, oldest first, pruning after each. Returns the points that remain.
fn prune_incrementally(points: &[RecoveryPoint], settings: &BackupSettings) -> Vec<RecoveryPoint> {
    points
        .iter()
        .rev()
        .fold(Vec::new(), |mut remaining, point| {
            remaining.insert(0, point.clone());
            run_prune(&remaining, point.slot, settings).remaining
        })
}

const LINEAGE_REASONS: [KeepReason; 5] = [
    KeepReason::MayBeLastGood,
    KeepReason::DataReplaced,
    KeepReason::ReplacementData,
    KeepReason::VolumeReplaced,
    KeepReason::ReplacementVolume,
];

proptest! {
    #[test]
    fn verdict_never_adds_deletions(RunInput { points, .. } in run_inputs(), policy in policies()) {
        let deletions = |points: &[RecoveryPoint]| {
            let snapshots = points.iter().flat_map(RecoveryPoint::to_ec2_snapshots).collect();
            let request = BackupRunRequest::scheduled(SLOT);
            deleted_ids(&plan_with_settings(&BackupSettings::from_policy(policy), &request, three_volumes(), snapshots))
        };
        prop_assert!(deletions(&points).is_subset(&deletions(&without_verdicts(&points))));
    }

    #[test]
    fn verdict_never_adds_deletions_across_runs(RunInput { points, .. } in run_inputs(), policy in policies()) {
        let settings = BackupSettings::from_policy(policy);
        let verified = snapshot_ids(&prune_incrementally(&points, &settings));
        let unverified = snapshot_ids(&prune_incrementally(&without_verdicts(&points), &settings));
        prop_assert!(unverified.is_subset(&verified), "{:?}", unverified.difference(&verified));
    }

    #[test]
    fn corrupt_points_age_out_without_displacing_others(
        RunInput { points, slot } in run_inputs(), policy in policies(),
    ) {
        let plan = |points: &[RecoveryPoint]| run_prune(points, slot, &BackupSettings::from_policy(policy)).plan;
        let is_corrupt = |point: &RecoveryPoint| point.state() == PointState::Complete && point.is_corrupt();
        let (corrupt, others): (Vec<_>, Vec<_>) = points.iter().cloned().partition(is_corrupt);
        let (verified, unverified, without_corrupt) = (plan(&points), plan(&without_verdicts(&points)), plan(&others));
        let has_intact_quorum = |point: &&RecoveryPoint| {
            // A second snapshot that is still pending may turn out to be the intact one.
            [point.selected_snapshots(), point.started_snapshots()].into_iter().any(|snapshots| {
                let intact = snapshots.into_values().filter(|snapshot| !snapshot.is_corrupt());
                intact.count() * 2 > point.expected_members().len()
            })
        };
        // Only a corrupt point may show that a new etcd was 30 days old when the old ID came back.
        let mut ids: Vec<_> = others.iter().filter_map(|point| point.snapshots.first()?.position()?.cluster).collect();
        ids.dedup();
        let has_old_id_returned = ids.len() > 2;
        for point in &others {
            let mut expected = reasons(&without_corrupt, point).clone();
            if point.state() != PointState::Complete {
                // A point with one corrupt member is as good as one that lacks it.
                if corrupt.iter().any(|point| has_intact_quorum(&point)) {
                    continue;
                }
                // Unusable points may displace each other.
                expected.remove(&KeepReason::WouldStayIfSound);
            }
            if has_old_id_returned {
                expected.retain(|reason| !LINEAGE_REASONS.contains(reason));
            }
            prop_assert!(expected.is_empty() || !reasons(&verified, point).is_empty(), "{}", point.slot);
            // A corrupt point can change which of these reasons applies, as by showing a new etcd's age.
            expected.retain(|reason| !LINEAGE_REASONS.contains(reason));
            prop_assert!(expected.is_subset(reasons(&verified, point)), "{}", point.slot);
        }
        let allowed = [KeepReason::WouldStayIfSound, KeepReason::Pinned, KeepReason::ThisRun];
        for point in corrupt.iter().filter(|point| !has_intact_quorum(point)) {
            let mut kept_for = reasons(&verified, point).clone();
            kept_for.remove(&KeepReason::ShowsDamage);
            prop_assert!(kept_for.iter().all(|reason| allowed.contains(reason)), "{kept_for:?}");
            prop_assert_eq!(kept_for.is_empty(), reasons(&unverified, point).is_empty());
        }
    }
}
