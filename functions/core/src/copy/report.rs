//! Builds a run's response from its plan and outcomes.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::copy::{Action, CopyReport, Outcome, Response};
use etcd_backup_contract::text;

use super::new_copy::DueCopy;
use super::planner::CopyPlan;
use super::request::{CopyRequest, CopySettings};
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::outcomes::zip_outcomes;
use crate::model::pruning::DeletionOutcome;

/// The maximum number of causes listed in the error message.
const MAX_LISTED_CAUSES: usize = 3;

/// The outcome of one due copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CopyOutcome {
    /// EC2 has begun this copy.
    Started(SnapshotId),
    /// The copy was not started, because of a dry run or the deadline.
    NotStarted,
    /// The call failed or its response was lost, for the given reason.
    Failed(String),
}

/// The response and error of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyRunReport {
    /// The function's response.
    pub response: Response,
    /// The first causes, if the run fails.
    pub failure: Option<Text>,
}

/// Builds the report. The outcomes are in the order of the plan's copies and deletions.
#[must_use]
pub fn report(
    plan: &CopyPlan,
    copies: &[CopyOutcome],
    deletions: &[DeletionOutcome],
    request: &CopyRequest,
    settings: &CopySettings,
) -> CopyRunReport {
    let mut causes = Vec::new();
    let mut reports = Vec::new();
    for (due, outcome) in zip_outcomes(&plan.copies, copies) {
        if let CopyOutcome::Failed(reason) = outcome {
            let (original, member) = (&due.original.id, &due.original.member_ref);
            causes.push(text!["{original} ({member}) was not copied: {reason}"]);
        }
        reports.push(copy_report(due, outcome, request.dry_run));
    }
    causes.extend_from_slice(&plan.problems);
    let mut pruned = Vec::new();
    for ((etcd_cluster, deletion), outcome) in zip_outcomes(&plan.deletions, deletions) {
        if let DeletionOutcome::Refused(reason) = outcome {
            let copy = &deletion.snapshot;
            causes.push(text!["expired copy {copy} was not deleted: {reason}"]);
        } else if request.dry_run || *outcome == DeletionOutcome::Deleted {
            pruned.push(deletion.report(etcd_cluster));
        }
    }
    let outcome = if !causes.is_empty() {
        Outcome::Incomplete
    } else if request.dry_run {
        Outcome::Planned
    } else {
        Outcome::Succeeded
    };
    CopyRunReport {
        response: Response {
            outcome,
            source_region: settings.source.to_string(),
            copies: reports,
            pruned,
            warnings: plan.warnings.clone(),
        },
        failure: (!causes.is_empty()).then(|| Text::join_limited(&causes, MAX_LISTED_CAUSES, "; ")),
    }
}

fn copy_report(due: &DueCopy, outcome: &CopyOutcome, dry_run: bool) -> CopyReport {
    let (action, snapshot, error) = match outcome {
        CopyOutcome::Started(copy) => (Action::Started, Some(copy.to_string()), None),
        CopyOutcome::NotStarted if dry_run => (Action::Planned, None, None),
        CopyOutcome::NotStarted => (Action::Waiting, None, None),
        CopyOutcome::Failed(reason) => (Action::Failed, None, Some(reason.clone())),
    };
    let member_ref = &due.original.member_ref;
    CopyReport {
        cluster: member_ref.etcd_cluster.cluster.to_string(),
        etcd_cluster: member_ref.etcd_cluster.name.to_string(),
        recovery_point: due.original.slot.time(),
        member: member_ref.member.to_string(),
        original: due.original.id.to_string(),
        snapshot,
        action,
        error,
    }
}
