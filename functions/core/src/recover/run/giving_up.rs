//! What a run does after it has given up. It must not leave nodes stopped that could run.
//!
//! Until the milestone `Cut` of its direction, a run has changed no tag. So the members can start
//! again on the volumes that they had, without waiting for the node or the volume that the run has
//! waited for in vain.

use etcd_backup_contract::recover::Way;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::begin_undo::{Initiator, begin_undo};
use super::context::Run;
use super::job::Job;
use super::next::{all_steps, into_next};
use crate::model::ec2::ids::EtcdCluster;
use crate::model::members::Quorum;
use crate::model::recovery::consistency::Contradiction;
use crate::model::recovery::history;
use crate::model::recovery::record::{Milestone, Record, SECOND_STAGE};
use crate::recover::action::{Action, Due, Next, Phase};
use crate::recover::observed::{Observed, Settings};
use crate::recover::probes;

/// Decides the next action of a run that has given up. It is `Done` at once if the run has left no
/// node stopped, or if tags have changed since the nodes ran. A `Stop` says why the nodes have to
/// stay down.
#[must_use]
pub fn after_giving_up(
    observed: &Observed,
    job: &Job,
    settings: &Settings,
    now: Timestamp,
) -> Next {
    let records = observed.records();
    let Some(record) = records.iter().find(|record| record.id == job.id) else {
        return Next {
            phase: Phase::GiveBack,
            action: Action::Done,
        };
    };
    // Whatever the operator has confirmed, the run now only takes steps back.
    let going_back = Job {
        way: Way::Back,
        ..job.clone()
    };
    let run = Run {
        observed,
        record,
        job: &going_back,
        settings,
        now,
    };
    let has_ended = record.has(Milestone::Ended);
    let is_stopping_nodes =
        record.has(Milestone::Down) && !record.has(Milestone::Cut) && !has_ended;
    let due = match (job.way, record.way()) {
        // A recovery has given up, and begins its own undo.
        (Way::Forward, Way::Forward) if is_stopping_nodes => withdraw(run),
        // It goes on with that undo.
        (Way::Forward, Way::Back) if record.is_undone_automatically() && !has_ended => {
            all_steps(run, &records, Phase::GiveBack)
        }
        // Somebody else undoes it, or the undo has ended.
        (Way::Forward, Way::Back) => leave_to_the_undo(run, &records),
        // An undo has given up.
        (Way::Back, Way::Back) if is_stopping_nodes => restart_the_restored_members(run),
        _ => Ok(()),
    };
    into_next(run, Phase::GiveBack, due)
}

/// Begins the undo of a recovery, if the old members could run. It is written to the record, so
/// that no other operator goes on with the recovery.
fn withdraw(run: Run<'_>) -> Due {
    stop_if_overtaken(run)?;
    if !run.volumes().are_as_found() {
        return Err(Action::stop(
            "someone has switched a member to its new volume, so a node may be running on \
             restored data",
        ));
    }
    if let Some(name) = etcd_cluster_without_quorum(run) {
        return Err(Action::stop(text![
            "too few members of {name} have their old volumes to form a quorum"
        ]));
    }
    begin_undo(run, Initiator::Run)
}

/// An etcd cluster that would have no quorum if the nodes started now, whether or not the recovery
/// restores it.
fn etcd_cluster_without_quorum(run: Run<'_>) -> Option<EtcdCluster> {
    let Run {
        observed, record, ..
    } = run;
    if let Some(name) = record.without_old_quorum(&observed.volumes).first() {
        return Some((*name).clone());
    }
    observed
        .live_etcd_clusters()
        .into_iter()
        .find(|name| observed.judge(name).quorum() == Quorum::Lost)
}

/// An undo before the cut takes only seconds. A run that did not see it in time may have set the
/// groups to 0 again, after the undo had given them their sizes. Nobody else would repair that.
fn leave_to_the_undo(run: Run<'_>, records: &[Record]) -> Due {
    let record = run.record;
    let is_another_open = history::open(records).is_some_and(|open| open.id != record.id);
    let nodes_may_run = record.has(Milestone::Proven) || run.volumes().are_as_found();
    if is_another_open || !nodes_may_run || !record.has_come_to_the_nodes() {
        return Ok(());
    }
    let Err(resize) = run.control_plane().start() else {
        // The groups have their sizes. No node starts because of this run, so the stores do not
        // matter.
        return Ok(());
    };
    run.check_stores()?;
    Err(resize)
}

/// An undo that cannot stop all nodes lets the others run on the restored volumes again. Its record
/// stays open, and a later run waits for the slow node before it stops any other.
fn restart_the_restored_members(run: Run<'_>) -> Due {
    let record = run.record;
    if !record.had_going_forward(Milestone::Started) {
        // The cut-over of the recovery is half done, so the members would find volumes of both
        // generations.
        return Ok(());
    }
    stop_if_overtaken(run)?;

    // The stores must fit the restored data, and not those that the undo was checked for.
    let without_undo = Record {
        undo: None,
        ..record.clone()
    };
    let recovery = Run {
        record: &without_undo,
        ..run
    };
    probes::read(run.observed, recovery.versions().snapshots_to_read())?;
    recovery.check_stores()?;

    run.volumes().keep_old_volumes_retired()?;
    if record.had_going_forward(Milestone::Quorum) {
        run.volumes().tag_stage(SECOND_STAGE)?;
        return run.control_plane().put_back_as_found();
    }
    // The undo's record has the sizes from before the recovery then, which may have started groups
    // that were at 0.
    recovery.control_plane().start()
}

/// Nodes must not start on volumes that somebody else has given to the members.
fn stop_if_overtaken(run: Run<'_>) -> Due {
    match run.record.contradiction(&run.observed.volumes) {
        Some(Contradiction::Overtaken(why)) => Err(Action::stop(why)),
        Some(Contradiction::Gone(_)) | None => Ok(()),
    }
}
