//! The response for a run that stopped before finishing.

use etcd_backup_contract::advice::{Step, Text};
use etcd_backup_contract::recover::{Outcome, Recover, Response, Way};
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::response::{empty_response, record_response};
use super::{follow_up, next_steps, node_status};
use crate::model::recovery::record::{Milestone, RecoveryRecord};
use crate::recover::job::RecoveryJob;
use crate::recover::observed::{ObservedCluster, RecoverySettings};
use crate::recover::run::context::RecoveryContext;

/// Why a run has stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StopReason {
    /// The reason the run was aborted.
    pub reason: Text,
    /// The reason the group sizes could not be restored, if that was attempted.
    pub restart_error: Option<Text>,
}

impl StopReason {
    /// Creates a stop reason for a run that did not try to restart the nodes.
    pub fn new(reason: impl Into<Text>) -> Self {
        Self {
            reason: reason.into(),
            restart_error: None,
        }
    }
}

/// Builds the response for a run that stopped before finishing.
#[must_use]
pub fn stopped_response(
    observed: &ObservedCluster,
    job: &RecoveryJob,
    stop: StopReason,
    settings: &RecoverySettings,
    now: Timestamp,
) -> Response {
    let records = observed.records();
    let Some(record) = records.iter().find(|record| record.id == job.id) else {
        return Response {
            stopped: Some(stop.reason),
            ..empty_response(Outcome::Stopped, &observed.cluster, job.direction)
        };
    };
    let was_auto_undone = job.direction == Way::Forward
        && record.is_undone_automatically()
        && record.has_reached(Milestone::HealthChecked);
    let mut steps = Vec::new();
    if was_auto_undone {
        steps.extend(steps_after_auto_undo(observed, record));
    } else {
        let run = RecoveryContext {
            observed,
            record,
            job,
            settings,
            now,
        };
        steps.extend(node_status::step(run, stop.restart_error));
        steps.extend(next_steps::steps(run));
    }
    Response {
        stopped: Some(stop.reason),
        way: job.direction,
        next_steps: steps.into_iter().collect(),
        ..record_response(Outcome::Stopped, observed, record)
    }
}

/// Returns the next steps after an aborted recovery has undone itself.
fn steps_after_auto_undo(observed: &ObservedCluster, record: &RecoveryRecord) -> Vec<Step> {
    // Give the suggested command an explicit time. Otherwise it could select a newer recovery
    // point, which contains the data that the operator wants to discard.
    let newest_point = record
        .intent
        .etcd
        .values()
        .map(|restored| restored.point)
        .max();
    let start_over = Recover {
        again: false,
        ..record.new_recovery_command(record.intent.at.or(newest_point))
    };

    let mut steps = vec![Step::new(
        "The recovery was withdrawn. The members have kept their old volumes",
    )];
    steps.extend(follow_up::steps_after_withdrawal(observed, record));
    steps.push(Step::new(text!["After fixing the cause, ", start_over]));
    steps
}
