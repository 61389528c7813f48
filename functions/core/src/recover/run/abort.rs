//! Cleanup after a run is aborted, so that nodes that could run are not left stopped.
//!
//! A run changes no volume tags before the `Cutover` milestone of its direction. The members can
//! therefore restart on their previous volumes, without waiting for the node or volume that caused
//! the timeout.

use etcd_backup_contract::recover::Way;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::context::RecoveryContext;
use super::next::{apply_phase_timeout, run_steps};
use super::start_undo::{UndoInitiator, start_undo};
use crate::model::ec2::ids::EtcdCluster;
use crate::model::members::QuorumState;
use crate::model::recovery::consistency::RecordConflict;
use crate::model::recovery::history;
use crate::model::recovery::record::{Milestone, RecoveryRecord, SECOND_STAGE};
use crate::recover::action::{PhaseAction, RecoveryAction, RecoveryPhase, StepStatus};
use crate::recover::job::RecoveryJob;
use crate::recover::observed::{ObservedCluster, RecoverySettings};
use crate::recover::temp_snapshots;

/// Decides the next action of an aborted run. Returns `Done` immediately if the run left no node
/// stopped, or if tags have changed since the nodes last ran. A `Stop` explains why the nodes must
/// stay down.
#[must_use]
pub fn next_abort_action(
    observed: &ObservedCluster,
    job: &RecoveryJob,
    settings: &RecoverySettings,
    now: Timestamp,
) -> PhaseAction {
    let records = observed.records();
    let Some(record) = records.iter().find(|record| record.id == job.id) else {
        return PhaseAction {
            phase: RecoveryPhase::RestoreGroupSizes,
            action: RecoveryAction::Done,
        };
    };
    // An aborted run only rolls back, whichever direction the operator confirmed.
    let undo_job = RecoveryJob {
        direction: Way::Back,
        ..job.clone()
    };
    let run = RecoveryContext {
        observed,
        record,
        job: &undo_job,
        settings,
        now,
    };
    let has_finished = record.has_reached(Milestone::Finished);
    let is_stopping_nodes = record.has_reached(Milestone::Down)
        && !record.has_reached(Milestone::Cutover)
        && !has_finished;
    let result = match (job.direction, record.direction()) {
        // An aborted recovery starts an automatic undo.
        (Way::Forward, Way::Forward) if is_stopping_nodes => withdraw(run),
        // Continue the automatic undo.
        (Way::Forward, Way::Back) if record.is_undone_automatically() && !has_finished => {
            run_steps(run, &records, RecoveryPhase::RestoreGroupSizes)
        }
        // Another run is undoing the recovery, or the undo has finished.
        (Way::Forward, Way::Back) => restore_sizes_after_undo(run, &records),
        // An undo was aborted.
        (Way::Back, Way::Back) if is_stopping_nodes => restart_restored_members(run),
        _ => Ok(()),
    };
    apply_phase_timeout(run, RecoveryPhase::RestoreGroupSizes, result)
}

/// Starts an automatic undo if the members could run on their old volumes. The undo is recorded so
/// that no other operator resumes the recovery.
fn withdraw(run: RecoveryContext<'_>) -> StepStatus {
    stop_if_superseded(run)?;
    if !run.volumes().is_before_cutover() {
        return Err(RecoveryAction::stop(
            "someone has switched a member to its new volume, so a node may be running on \
             restored data",
        ));
    }
    if let Some(name) = etcd_cluster_without_quorum(run) {
        return Err(RecoveryAction::stop(text![
            "too few members of {name} have their old volumes to form a quorum"
        ]));
    }
    start_undo(run, UndoInitiator::AbortedRun)
}

/// An etcd cluster that would have no quorum if the nodes started now, whether or not the recovery
/// restores it.
fn etcd_cluster_without_quorum(run: RecoveryContext<'_>) -> Option<EtcdCluster> {
    let RecoveryContext {
        observed, record, ..
    } = run;
    if let Some(name) = record
        .clusters_without_old_quorum(&observed.volumes)
        .first()
    {
        return Some((*name).clone());
    }
    observed
        .live_etcd_clusters()
        .into_iter()
        .find(|name| observed.assess_members(name).quorum() == QuorumState::Lost)
}

/// Restores the group sizes after a race with another run's undo. An undo before the cutover takes
/// only seconds, so this run may have scaled the groups to 0 after the undo restored their sizes.
/// Nothing else would scale them up again.
fn restore_sizes_after_undo(run: RecoveryContext<'_>, records: &[RecoveryRecord]) -> StepStatus {
    let record = run.record;
    let is_another_open = history::active_record(records).is_some_and(|open| open.id != record.id);
    let nodes_may_run =
        record.has_reached(Milestone::HealthChecked) || run.volumes().is_before_cutover();
    if is_another_open || !nodes_may_run || !record.may_have_stopped_nodes() {
        return Ok(());
    }
    let Err(resize) = run.control_plane().start() else {
        // The group sizes are correct. This run starts no nodes, so the stores need no check.
        return Ok(());
    };
    run.check_stores()?;
    Err(resize)
}

/// Restarts the members on the restored volumes when an undo cannot stop all nodes. The record
/// stays open, and a later run waits for the slow node before stopping any other.
fn restart_restored_members(run: RecoveryContext<'_>) -> StepStatus {
    let record = run.record;
    if !record.has_reached_forward(Milestone::Started) {
        // The recovery's cutover is incomplete, so the members would find a mix of old and new
        // volumes.
        return Ok(());
    }
    stop_if_superseded(run)?;

    // Check the stores against the restored data, not the old data that the undo was checked
    // against.
    let without_undo = RecoveryRecord {
        undo: None,
        ..record.clone()
    };
    let recovery = RecoveryContext {
        record: &without_undo,
        ..run
    };
    temp_snapshots::read(run.observed, recovery.versions().snapshots_to_read())?;
    recovery.check_stores()?;

    run.volumes().keep_old_volumes_retired()?;
    if record.has_reached_forward(Milestone::Quorum) {
        run.volumes().tag_stage(SECOND_STAGE)?;
        return run.control_plane().restore_original_sizes();
    }
    // The recovery never reached quorum, so the undo recorded the group sizes from before the
    // recovery. Use the recovery's sizes instead, since the recovery may have scaled up groups that
    // were at 0.
    recovery.control_plane().start()
}

/// Stops the run if another operation has switched the members' volumes, because nodes must not
/// start on those.
fn stop_if_superseded(run: RecoveryContext<'_>) -> StepStatus {
    match run.record.find_conflict(&run.observed.volumes) {
        Some(RecordConflict::Superseded(reason)) => Err(RecoveryAction::stop(reason)),
        Some(RecordConflict::MissingVolume(_)) | None => Ok(()),
    }
}
