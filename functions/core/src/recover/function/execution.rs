//! Determines what a state machine step may do, and builds responses about executions.

use etcd_backup_contract::advice::{Step, Text};
use etcd_backup_contract::recover::{Nodes, Outcome, Recover, Response, Way};
use etcd_backup_contract::text;
use jiff::{SignedDuration, Timestamp};

use crate::model::recovery::record::Milestone;
use crate::model::restore_tags::id::RestoreId;
use crate::recover::action::RecoveryPhase;
use crate::recover::job::RecoveryJob;
use crate::recover::observed::instances::InstanceState;
use crate::recover::observed::{ObservedCluster, RecoverySettings};
use crate::recover::report::finished::finished_response;
use crate::recover::report::response::{empty_response, record_response};
use crate::recover::report::stopped::{StopReason, stopped_response};
use crate::recover::run::next::{find_equivalent_recovery, phase};

/// How long after an undo a recovery step may still be racing with it. A step that had not seen the
/// undo may have stopped the nodes again, so within this window the next step must restore the
/// group sizes.
const UNDO_RACE_WINDOW: SignedDuration = SignedDuration::from_mins(2);

/// The state of a recovery, as seen by an execution step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobStatus {
    /// The recovery has no record.
    Missing,
    /// The step belongs to an undo that has not been recorded yet.
    UndoNotStarted,
    /// The recovery is in progress, and the step should work on it.
    InProgress,
    /// The recovery has finished in the step's direction, so the step only reports the result.
    Finished,
    /// The recovery was superseded or undone, so the step only reports the given reason.
    Superseded(&'static str),
}

/// Returns the status of this job's recovery.
#[must_use]
pub fn job_status(observed: &ObservedCluster, job: &RecoveryJob, now: Timestamp) -> JobStatus {
    let Some(record) = observed.record(&job.id) else {
        return JobStatus::Missing;
    };
    if job.direction == Way::Back && record.direction() == Way::Forward {
        return JobStatus::UndoNotStarted;
    }
    let Some(finished_at) = record.reached_at(record.direction(), Milestone::Finished) else {
        return JobStatus::InProgress;
    };
    if record.is_abandoned() {
        if find_equivalent_recovery(&record, job.direction, &observed.records()).is_some() {
            return JobStatus::InProgress;
        }
        return JobStatus::Superseded("another recovery has superseded this one");
    }
    if job.direction == record.direction() {
        return JobStatus::Finished;
    }
    if now.duration_since(finished_at) <= UNDO_RACE_WINDOW
        && !record.has_reached(Milestone::Started)
    {
        return JobStatus::InProgress;
    }
    JobStatus::Superseded("this recovery has been undone")
}

/// Returns the ID of the recovery that an execution works on: its own, or an identical concurrent
/// one that has superseded it.
#[must_use]
pub fn effective_recovery_id(
    observed: &ObservedCluster,
    own: &RestoreId,
    direction: Way,
) -> RestoreId {
    if let Some(record) = observed.record(own)
        && record.is_abandoned()
        && let Some(other) = find_equivalent_recovery(&record, direction, &observed.records())
    {
        return other;
    }
    own.clone()
}

/// Builds the response for an execution that is still running.
#[must_use]
pub fn running_response(
    observed: &ObservedCluster,
    recovery: &RestoreId,
    direction: Way,
) -> Response {
    let Some(record) = observed.record(recovery) else {
        return Response {
            id: Some(recovery.to_string()),
            phase: Some(RecoveryPhase::Prepare.title(direction).to_owned()),
            ..empty_response(Outcome::Running, &observed.cluster, direction)
        };
    };
    let is_giving_up = direction == Way::Forward && record.direction() == Way::Back;
    let phase = if is_giving_up {
        RecoveryPhase::RestoreGroupSizes
    } else {
        phase(&record, direction)
    };
    Response {
        way: direction,
        phase: Some(phase.title(direction).to_owned()),
        ..record_response(Outcome::Running, observed, &record)
    }
}

/// Builds the response for an execution that ended, for the given reason, without producing a
/// result.
#[must_use]
pub fn fallback_response(
    observed: &ObservedCluster,
    job: &RecoveryJob,
    reason: Text,
    flags: &Recover,
    settings: &RecoverySettings,
    now: Timestamp,
) -> Response {
    let record = observed.record(&job.id);
    if let Some(record) = &record
        && job_status(observed, job, now) == JobStatus::Finished
    {
        return finished_response(observed, record);
    }
    let mut response = stopped_response(observed, job, StopReason::new(reason), settings, now);
    if record.is_none() {
        let replan = Step::new(text!["For a new plan, ", flags.clone()]);
        response.next_steps = [replan].into_iter().collect();
    }
    response
}

/// Summarizes the control-plane nodes as last observed.
#[must_use]
pub fn summarize_nodes(observed: &ObservedCluster) -> Nodes {
    let mut nodes = Nodes {
        running: 0,
        desired: 0,
        shutting_down: observed
            .nodes
            .iter()
            .filter(|node| node.state == InstanceState::ShuttingDown)
            .count(),
        stopped_groups: Vec::new(),
    };
    for group in observed
        .groups
        .iter()
        .filter(|group| group.is_control_plane(&observed.cluster))
    {
        if group.size.desired == 0 {
            nodes.stopped_groups.push(group.name.clone());
            continue;
        }
        nodes.desired += group.size.desired as usize;
        for member in &group.members {
            let is_alive = observed
                .nodes
                .iter()
                .any(|node| node.id == member.id && node.state == InstanceState::Alive);
            nodes.running += usize::from(is_alive && member.lifecycle.counts_toward_capacity());
        }
    }
    nodes
}
