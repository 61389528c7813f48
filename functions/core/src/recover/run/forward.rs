//! The way of a recovery, until its nodes run and all members have their new volumes.

use super::context::Run;
use super::damaged::compare_logs_again;
use crate::model::recovery::record::{FIRST_STAGE, Milestone, SECOND_STAGE};
use crate::recover::action::{Action, Due};
use crate::recover::outage::Outage;

/// The steps in their order. It is done while the run only has to wait for proofs.
pub(super) fn forward(run: Run<'_>) -> Due {
    let record = run.record;
    let volumes = run.volumes();
    if let Some(why) = volumes.tampering() {
        return Err(Action::stop(why));
    }
    if !record.has(Milestone::Down) {
        return prepare(run);
    }

    // Once the first stage finds only its new volumes, a node that somebody starts does no harm,
    // and is not stopped again.
    let nodes_may_run =
        record.has(Milestone::Started) || (record.has(Milestone::Cut) && volumes.is_cut_over());
    if !nodes_may_run {
        compare_logs_again(run)?;
        run.keep_nodes_stopped()?;
        volumes.snapshot_kept_survivors()?;
        volumes.retire_all_but_the_new()?;
    }

    // No old volume has kops' tags from here on, so a restored member cannot meet an old one. The
    // survivors from which etcd continues are no old volumes: they are part of the first stage.
    volumes.keep_old_volumes_retired()?;
    volumes.tag_stage(FIRST_STAGE)?;
    if !record.has(Milestone::Quorum) {
        return run.start_nodes();
    }

    // The first stage has a leader, so the others' logs can no longer decide an election.
    volumes.tag_stage(SECOND_STAGE)
}

/// All that can be done while the API still runs.
fn prepare(run: Run<'_>) -> Due {
    let volumes = run.volumes();
    // The zone may have failed since the operator confirmed.
    if let Some(outage) = Outage::find(run.observed) {
        return Err(Action::stop(outage.message()));
    }
    volumes.snapshot_retired_survivors()?;
    // The check of the stores needs the versions, and comes before any volume is made.
    run.versions().probe_unknown_versions(run.settings)?;
    run.check_stores()?;
    volumes.make()?;
    run.go_down(volumes.cut_over_calls_to_ask()?)
}
