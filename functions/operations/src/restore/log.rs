//! Logs a restore's result: one line per warning, a structured summary, and the follow-up events.

use etcd_backup_core::restore::{Acceptance, RestoreResult, StepState};
use tracing::{info, warn};

/// Logs the result of an apply or an undo.
pub(crate) fn result(result: &RestoreResult) {
    for warning in &result.warnings {
        warn!("{warning}");
    }
    result.parts().for_each(progress);
    // Also log the follow-up events, in case the caller has lost its connection.
    if let Some(event) = &result.then {
        info!("This event starts the next stage: {event}");
    }
    if let Some(event) = &result.undo {
        info!("This event undoes it: {event}");
    }
}

/// Logs how far one etcd cluster has come.
fn progress(result: &RestoreResult) {
    let count = |state| {
        result
            .steps
            .iter()
            .filter(|step| step.state == state)
            .count()
    };
    let done = count(StepState::Done);
    let already = count(StepState::Already);
    let planned = count(StepState::Planned);
    info!(
        outcome = ?result.outcome,
        cluster = %result.cluster,
        etcd_cluster = %result.etcd_cluster,
        recovery_point = result.recovery_point.map(|time| time.to_string()),
        members = result.members.len(),
        done,
        already,
        left = planned,
        accepted = result.acceptance.as_ref().map(Acceptance::is_ok),
        warnings = result.warnings.len(),
        "{} of {}: {done} steps done, {already} already done, {planned} left",
        result.etcd_cluster,
        result.cluster
    );
}
