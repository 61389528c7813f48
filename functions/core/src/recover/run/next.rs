//! Decides a run's next action. Checks that the run's record is the active one, then follows its
//! direction.

use etcd_backup_contract::recover::Way;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::context::RecoveryContext;
use super::forward::advance_recovery;
use super::health_check::confirm_health;
use super::start_undo::{UndoInitiator, start_undo};
use super::undo::advance_undo;
use crate::model::ec2::ids::SnapshotId;
use crate::model::recovery::consistency::MAX_LISTING_LAG;
use crate::model::recovery::history;
use crate::model::recovery::record::{Milestone, RecoveryRecord};
use crate::model::restore_tags::id::RestoreId;
use crate::recover::action::{
    AwsCall, PhaseAction, RecoveryAction, RecoveryPhase, StepStatus, require_calls,
};
use crate::recover::job::{PHASE_TIMEOUT, RecoveryJob};
use crate::recover::observed::{ObservedCluster, RecoverySettings};
use crate::recover::survivors::inspection;
use crate::recover::temp_snapshots;

/// Decides the next action of a recovery or undo.
#[must_use]
pub fn next_action(
    observed: &ObservedCluster,
    job: &RecoveryJob,
    settings: &RecoverySettings,
    now: Timestamp,
) -> PhaseAction {
    let records = observed.records();
    let Some(record) = records.iter().find(|record| record.id == job.id) else {
        return handle_missing_record(job, now);
    };
    let run = RecoveryContext {
        observed,
        record,
        job,
        settings,
        now,
    };
    let phase = phase(record, job.direction);
    apply_phase_timeout(run, phase, run_steps(run, &records, phase))
}

fn handle_missing_record(job: &RecoveryJob, now: Timestamp) -> PhaseAction {
    let listing_may_lag = now.duration_since(job.confirmed_at) <= MAX_LISTING_LAG;
    let action = if listing_may_lag {
        RecoveryAction::wait("EC2 does not show the recovery record yet")
    } else {
        RecoveryAction::stop(
            "the recovery record is gone: someone deleted or changed a snapshot of the recovery \
             point",
        )
    };
    PhaseAction {
        phase: RecoveryPhase::Prepare,
        action,
    }
}

/// The phase that follows the last milestone in this direction.
pub(crate) fn phase(record: &RecoveryRecord, direction: Way) -> RecoveryPhase {
    let has = |milestone| record.reached_at(direction, milestone).is_some();
    if has(Milestone::HealthChecked) {
        RecoveryPhase::CleanUp
    } else if has(Milestone::Quorum) {
        RecoveryPhase::Join
    } else if has(Milestone::Started) {
        RecoveryPhase::Start
    } else if has(Milestone::Cutover) {
        RecoveryPhase::Cutover
    } else if has(Milestone::Down) {
        RecoveryPhase::Stop
    } else {
        RecoveryPhase::Prepare
    }
}

/// Converts a step result into the next action. Every wait passes through here, and becomes a stop
/// once the phase times out.
pub(super) fn apply_phase_timeout(
    run: RecoveryContext<'_>,
    phase: RecoveryPhase,
    result: StepStatus,
) -> PhaseAction {
    let action = match result {
        Ok(()) => RecoveryAction::Done,
        Err(RecoveryAction::Wait { reason, help }) if run.job.is_overdue(phase, run.now) => {
            let minutes = PHASE_TIMEOUT.as_mins();
            RecoveryAction::stop(text!["after {minutes} minutes, ", reason].and(help))
        }
        Err(action) => action,
    };
    PhaseAction { phase, action }
}

/// Runs the job's steps in order. `records` contains all of the cluster's records.
pub(super) fn run_steps(
    run: RecoveryContext<'_>,
    records: &[RecoveryRecord],
    phase: RecoveryPhase,
) -> StepStatus {
    let record = run.record;
    match (run.job.direction, record.direction()) {
        (Way::Forward, Way::Back) if record.is_undone_automatically() => {
            return Err(RecoveryAction::stop(
                "a run gave up and started to undo this recovery",
            ));
        }
        (Way::Forward, Way::Back) => {
            return Err(RecoveryAction::stop(
                "someone has started to undo this recovery",
            ));
        }
        (Way::Back, Way::Forward) => return start_undo(run, UndoInitiator::Operator),
        (Way::Forward, Way::Forward) | (Way::Back, Way::Back) => {}
    }
    close_losing_records(run, records)?;
    if record.is_abandoned() {
        return yield_to_winner(run, records);
    }
    if record.has_reached(Milestone::HealthChecked) {
        return clean_up(run, records);
    }
    check_volume_consistency(run)?;
    run.volumes().retire_orphans()?;
    match record.direction() {
        Way::Forward => advance_recovery(run)?,
        Way::Back => advance_undo(run)?,
    }
    confirm_health(run, phase)
}

/// Resolves a race between recoveries by closing every open record except the winning one. This
/// run's own record may be among those closed.
///
/// Each run writes its record before looking for others, so at least one of two concurrent runs
/// sees the other.
fn close_losing_records(run: RecoveryContext<'_>, records: &[RecoveryRecord]) -> StepStatus {
    let Some(winner) = history::active_record(records) else {
        return Ok(());
    };
    let losers = records
        .iter()
        .filter(|record| record.id != winner.id && !record.has_reached(Milestone::Finished));
    require_calls(
        losers
            .map(|loser| AwsCall::WriteRecord(loser.milestone_tags(Milestone::Finished, run.now))),
    )
}

/// Returns the concurrent recovery that won over `own`, if the two are equivalent.
pub(in crate::recover) fn find_equivalent_recovery(
    own: &RecoveryRecord,
    direction: Way,
    records: &[RecoveryRecord],
) -> Option<RestoreId> {
    let other = history::last_record(records)?;
    let is_equivalent = other.has_same_sources(own) && other.direction() == direction;
    // A recovery to the same point that started much earlier or later is not a concurrent one.
    let is_recent = own.started_at().duration_since(other.started_at()).abs() < PHASE_TIMEOUT;
    (is_equivalent && is_recent && !other.is_abandoned()).then(|| other.id.clone())
}

/// Handles a run whose record lost to a concurrent recovery. The run adopts the winner if it
/// matches what the operator confirmed.
fn yield_to_winner(run: RecoveryContext<'_>, records: &[RecoveryRecord]) -> StepStatus {
    run.volumes().retire_orphans()?;
    if let Some(other) = find_equivalent_recovery(run.record, run.job.direction, records) {
        return Err(RecoveryAction::Adopt(other));
    }
    Err(RecoveryAction::stop(
        "someone started another recovery of this cluster, so this one was abandoned",
    ))
}

/// Deletes the temporary snapshots and closes the record.
fn clean_up(run: RecoveryContext<'_>, records: &[RecoveryRecord]) -> StepStatus {
    // Keep the temporary snapshots if another recovery is open. A second run of this recovery may
    // get here after its record was closed, and by then the snapshots may belong to a later
    // recovery.
    let is_another_open =
        history::active_record(records).is_some_and(|open| open.id != run.record.id);
    if !is_another_open {
        temp_snapshots::delete(run.observed, all_temp_snapshots(run.observed))?;
    }
    run.record_milestone(Milestone::Finished)
}

/// Returns the temporary snapshots of all the cluster's recoveries and member replacements,
/// including killed and aborted ones.
fn all_temp_snapshots(observed: &ObservedCluster) -> Vec<SnapshotId> {
    let mut ids = inspection::all(observed);
    ids.extend(temp_snapshots::of_replacements(observed).map(|snapshot| snapshot.id.clone()));
    for record in &observed.records() {
        for direction in Way::ALL {
            ids.extend(temp_snapshots::for_recovery(observed, record, *direction));
        }
    }
    ids
}

/// Stops the run if the volumes contradict its record. All later steps assume that the volumes and
/// the record agree.
fn check_volume_consistency(run: RecoveryContext<'_>) -> StepStatus {
    let volumes = &run.observed.volumes;
    // Wait for the listing to catch up, or a new volume would look deleted.
    if run
        .record
        .is_ahead_of_listing(volumes, run.job.confirmed_at, run.now)
    {
        return Err(RecoveryAction::wait(
            "EC2 does not list all new volumes yet",
        ));
    }
    match run.record.find_conflict(volumes) {
        Some(contradiction) => Err(RecoveryAction::stop(contradiction.into_reason())),
        None => Ok(()),
    }
}
