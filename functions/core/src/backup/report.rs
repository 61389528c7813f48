//! Builds a backup run's report from its plan and outcomes.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::backup::{
    Action, BackupResult, KeptPoint, MemberReport, Outcome, PointReport,
};
use etcd_backup_contract::notification::Notice;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::{SignedDuration, Timestamp};

use super::failure::summarize_failure;
use super::metrics::EtcdClusterMetrics;
use super::outcomes::{EtcdClusterOutcome, MemberBackupOutcome};
use super::plan::{BackupPlan, EtcdClusterBackupPlan, MemberBackupPlan, SlotSnapshot};
use crate::model::ec2::ids::{Cluster, EtcdClusterId, MemberRef};
use crate::model::ec2::outcomes::zip_outcomes;
use crate::model::ec2::slot::Slot;
use crate::model::point::failed_backup::BackupFailedDetail;
use crate::model::point::recovery_point::{PointState, skew, to_millis};
use crate::model::point::retention::KeepReason;
use crate::model::pruning::DeletionOutcome;
use crate::model::pruning::{PointRetention, PruneReason, SnapshotDeletion};
use crate::model::snapshot::SnapshotState;

/// The response, failure summary and metrics of a backup run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupReport {
    /// The response returned to the caller.
    pub result: BackupResult,
    /// A summary with the failure count and the first causes, if the run is incomplete.
    pub failure: Option<Text>,
    /// The opening lines of the failure notification.
    pub notice: Option<Notice>,
    /// The metrics of each etcd cluster that is expected to have volumes.
    pub metrics: Vec<EtcdClusterMetrics>,
    /// The number of untrusted snapshots.
    pub untrusted: usize,
    /// The clusters that have untrusted snapshots.
    pub untrusted_clusters: BTreeSet<Cluster>,
}

/// Builds a run's report. `outcomes` must be in the order of the plan's etcd clusters.
#[must_use]
pub fn report(
    plan: &BackupPlan,
    outcomes: &[EtcdClusterOutcome],
    max_skew: SignedDuration,
    now: Timestamp,
) -> BackupReport {
    let mut result = BackupResult {
        outcome: Outcome::Succeeded,
        slot: plan.slot.time(),
        recovery_points: Vec::new(),
        pruned: Vec::new(),
        pruned_later: None,
        kept: 0,
        kept_points: None,
        left_out: plan.left_out.clone(),
        warnings: plan.warnings.clone(),
    };
    if plan.dry_run {
        result.outcome = Outcome::Planned;
        result.kept_points = Some(Vec::new());
    }
    let mut metrics = Vec::new();
    for (planned, outcome) in zip_outcomes(&plan.etcd_clusters, outcomes) {
        result.warnings.extend(outcome.warnings.iter().cloned());
        add_prune_results(&mut result, plan, planned, outcome);
        if planned.is_deleted() {
            continue;
        }
        let point = point_report(planned, outcome);
        result
            .warnings
            .extend(skew_warning(&planned.etcd_cluster, &point, max_skew));
        metrics.push(EtcdClusterMetrics::new(planned, outcome, &point, now));
        if !point.members.is_empty() {
            result.recovery_points.push(point);
        }
    }
    result.warnings.extend(plan.not_found.iter().cloned());

    // A dry run only shows what would fail.
    let (failure, notice) = if plan.dry_run {
        (None, None)
    } else {
        summarize_failure(plan, &result.recovery_points).unzip()
    };
    if failure.is_some() {
        result.outcome = Outcome::Incomplete;
    }
    BackupReport {
        result,
        failure,
        notice,
        metrics,
        untrusted: plan.untrusted,
        untrusted_clusters: plan.untrusted_clusters.clone(),
    }
}

/// Builds the report for a run that did nothing because the EC2 listing failed.
#[must_use]
pub fn report_listing_failure(slot: Slot, reason: Text) -> BackupReport {
    let notice = Some(Notice::backup_failed(&reason));
    let message = text!["slot {slot}: nothing was backed up: ", reason];
    let BackupFailedDetail { result, failure } =
        BackupFailedDetail::new(slot, Vec::new(), Vec::new(), message);
    BackupReport {
        result,
        failure: Some(failure),
        notice,
        metrics: Vec::new(),
        untrusted: 0,
        untrusted_clusters: BTreeSet::new(),
    }
}

fn skew_warning(
    etcd_cluster: &EtcdClusterId,
    point: &PointReport,
    max_skew: SignedDuration,
) -> Option<Warning> {
    let skew_ms = point.skew_ms?;
    let limit = to_millis(max_skew);
    if skew_ms <= limit {
        return None;
    }
    let message = format!(
        "{etcd_cluster}: the recovery point is skewed: its members' snapshots were taken \
         {skew_ms} ms apart, more than {limit} ms"
    );
    Some(etcd_cluster.warning(WarningType::PointSkewed, message))
}

fn point_report(planned: &EtcdClusterBackupPlan, outcome: &EtcdClusterOutcome) -> PointReport {
    let snapshots: Vec<&SlotSnapshot> = outcome
        .members
        .iter()
        .filter_map(MemberBackupOutcome::snapshot)
        .collect();
    let state = if snapshots.is_empty() || snapshots.len() < planned.members.len() {
        PointState::Partial
    } else if snapshots
        .iter()
        .all(|summary| summary.state == SnapshotState::Completed)
    {
        PointState::Complete
    } else {
        PointState::Pending
    };
    PointReport {
        cluster: planned.etcd_cluster.cluster.to_string(),
        etcd_cluster: planned.etcd_cluster.name.to_string(),
        state,
        skew_ms: skew(snapshots.iter().map(|summary| summary.started)).map(to_millis),
        members: zip_outcomes(&planned.members, &outcome.members)
            .map(|(plan, outcome)| member_report(plan, outcome))
            .collect(),
    }
}

fn member_report(plan: &MemberBackupPlan, outcome: &MemberBackupOutcome) -> MemberReport {
    let (action, error) = match (outcome, &plan.problem) {
        (MemberBackupOutcome::Failed(error), _) => (Action::Failed, Some(error.clone())),
        (_, Some(problem)) => (Action::Failed, Some(problem.message())),
        (MemberBackupOutcome::Planned, None) => (Action::Planned, None),
        (MemberBackupOutcome::Existing(_), None) => (Action::Existing, None),
        (MemberBackupOutcome::Created(_), None) => (Action::Created, None),
    };
    MemberReport {
        member: plan.member.as_ref().map(ToString::to_string),
        zone: plan.zone.as_ref().map(ToString::to_string),
        volume: plan.volume.as_ref().map(ToString::to_string),
        snapshot: outcome
            .snapshot()
            .map(|summary| summary.snapshot.to_string()),
        action,
        error,
    }
}

/// Adds one etcd cluster's pruned snapshots and kept points to the result.
fn add_prune_results(
    result: &mut BackupResult,
    plan: &BackupPlan,
    planned: &EtcdClusterBackupPlan,
    outcome: &EtcdClusterOutcome,
) {
    let etcd_cluster = &planned.etcd_cluster;
    let mut deletions: Vec<&SnapshotDeletion> = Vec::new();
    for (deletion, outcome) in zip_outcomes(&planned.prune.deletions, &outcome.deletions) {
        match outcome {
            DeletionOutcome::Deleted => deletions.push(deletion),
            // A dry run reports what it would delete.
            DeletionOutcome::Skipped if plan.dry_run => deletions.push(deletion),
            DeletionOutcome::Skipped => {}
            DeletionOutcome::Refused(reason) => {
                result
                    .warnings
                    .push(refusal_warning(etcd_cluster, deletion, reason));
            }
        }
    }
    for point in &planned.prune.points {
        if !has_snapshots_left(point, &deletions) {
            continue;
        }
        result.kept += 1;
        if point.reasons.iter().eq([&KeepReason::MaxPrune]) {
            *result.pruned_later.get_or_insert(0) += 1;
        }
        if let Some(kept_points) = &mut result.kept_points {
            kept_points.push(KeptPoint {
                cluster: etcd_cluster.cluster.to_string(),
                etcd_cluster: etcd_cluster.name.to_string(),
                recovery_point: point.slot.time(),
                reasons: point.reasons.iter().copied().collect(),
            });
        }
    }
    if created_new_point(plan.slot, planned, outcome) {
        result.kept += 1;
    }
    for deletion in deletions {
        result.pruned.push(deletion.report(etcd_cluster));
    }
}

fn refusal_warning(
    etcd_cluster: &EtcdClusterId,
    deletion: &SnapshotDeletion,
    reason: &str,
) -> Warning {
    let SnapshotDeletion {
        snapshot,
        slot,
        member,
        ..
    } = deletion;
    let member_ref = MemberRef {
        etcd_cluster: etcd_cluster.clone(),
        member: member.clone(),
    };
    let message = format!(
        "snapshot {snapshot} ({member} of {etcd_cluster}, {slot}) was not deleted: {reason}"
    );
    member_ref.warning(WarningType::DeletionRefused, message)
}

/// Returns whether the point still has pending or completed snapshots after these deletions.
fn has_snapshots_left(point: &PointRetention, deletions: &[&SnapshotDeletion]) -> bool {
    // `point.snapshots` does not count failed snapshots.
    let deleted = deletions
        .iter()
        .filter(|deletion| deletion.slot == point.slot && deletion.reason != PruneReason::Failed)
        .count();
    point.snapshots > deleted
}

/// Returns whether this run created the slot's first usable snapshot. If so, the run added a
/// recovery point that is not among the points counted in the plan.
fn created_new_point(
    slot: Slot,
    planned: &EtcdClusterBackupPlan,
    outcome: &EtcdClusterOutcome,
) -> bool {
    let existed = planned
        .prune
        .points
        .iter()
        .any(|point| point.slot == slot && point.snapshots > 0);
    let has_created = outcome
        .members
        .iter()
        .any(|member| matches!(member, MemberBackupOutcome::Created(_)));
    has_created && !existed
}
