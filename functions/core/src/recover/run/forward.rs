//! The steps of a recovery, until the nodes are started and all members have their new volumes.

use super::context::RecoveryContext;
use super::damaged::recheck_damaged_logs;
use crate::model::recovery::record::{FIRST_STAGE, Milestone, SECOND_STAGE};
use crate::recover::action::{RecoveryAction, StepStatus};

/// Runs the recovery steps in order. Returns `Ok` when only health checks are outstanding.
pub(super) fn advance_recovery(run: RecoveryContext<'_>) -> StepStatus {
    let record = run.record;
    let volumes = run.volumes();
    if let Some(reason) = volumes.detect_tampering() {
        return Err(RecoveryAction::stop(reason));
    }
    if !record.has_reached(Milestone::Down) {
        return prepare(run);
    }

    // Once the first-stage members can discover only their new volumes, a node that someone else
    // has started is harmless and is left running.
    let nodes_may_run = record.has_reached(Milestone::Started)
        || (record.has_reached(Milestone::Cutover) && volumes.is_cut_over());
    if !nodes_may_run {
        recheck_damaged_logs(run)?;
        run.ensure_nodes_stopped()?;
        volumes.snapshot_kept_survivors()?;
        volumes.retire_replaced_volumes()?;
    }

    // From here on no old volume has kops tags, so a restored member cannot connect to an old one.
    // Survivors in a rebuild are part of the first stage, and do not count as old volumes.
    volumes.keep_old_volumes_retired()?;
    volumes.tag_stage(FIRST_STAGE)?;
    if !record.has_reached(Milestone::Quorum) {
        return run.start_nodes();
    }

    // The first-stage members have elected a leader, so the second-stage members' logs can no
    // longer decide an election.
    volumes.tag_stage(SECOND_STAGE)
}

/// Performs the steps that are possible while the API is still running.
fn prepare(run: RecoveryContext<'_>) -> StepStatus {
    let volumes = run.volumes();
    // The zone may have failed since the operator confirmed.
    if let Some(outage) = run.observed.zone_outages().first() {
        return Err(RecoveryAction::stop(outage.message()));
    }
    volumes.snapshot_retired_survivors()?;
    // The store check needs the etcd versions, and must precede volume creation.
    run.versions().resolve_unknown_versions(run.settings)?;
    run.check_stores()?;
    volumes.create()?;
    run.start_downtime(volumes.cutover_preflight_calls()?)
}
