//! Decides the next action. It first makes sure that the run's record is the one that counts, and
//! then follows its direction.

use etcd_backup_contract::recover::Way;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::begin_undo::{Initiator, begin_undo};
use super::context::Run;
use super::forward::forward;
use super::job::{Job, PATIENCE};
use super::proving::prove;
use super::undo::undo;
use crate::model::recovery::consistency::LAG;
use crate::model::recovery::history;
use crate::model::recovery::record::{Milestone, Record};
use crate::model::restore_marks::id::RestoreId;
use crate::recover::action::{Action, AwsCall, Due, Next, Phase, call_all};
use crate::recover::observed::{Observed, Settings};
use crate::recover::probes;

/// Decides the next action.
#[must_use]
pub fn next(observed: &Observed, job: &Job, settings: &Settings, now: Timestamp) -> Next {
    let records = observed.records();
    let Some(record) = records.iter().find(|record| record.id == job.id) else {
        return without_record(job, now);
    };
    let run = Run {
        observed,
        record,
        job,
        settings,
        now,
    };
    let phase = phase(record, job.way);
    into_next(run, phase, all_steps(run, &records, phase))
}

fn without_record(job: &Job, now: Timestamp) -> Next {
    let listing_may_lag = now.duration_since(job.since) <= LAG;
    let action = if listing_may_lag {
        Action::wait("EC2 does not show the recovery record yet")
    } else {
        Action::stop(
            "the recovery record is gone: someone deleted or changed a snapshot of the recovery \
             point",
        )
    };
    Next {
        phase: Phase::Prepare,
        action,
    }
}

/// The phase that follows the last milestone in this direction.
pub(crate) fn phase(record: &Record, way: Way) -> Phase {
    let has = |milestone| record.when(way, milestone).is_some();
    if has(Milestone::Proven) {
        Phase::CleanUp
    } else if has(Milestone::Quorum) {
        Phase::Join
    } else if has(Milestone::Started) {
        Phase::Start
    } else if has(Milestone::Cut) {
        Phase::CutOver
    } else if has(Milestone::Down) {
        Phase::Stop
    } else {
        Phase::Prepare
    }
}

/// What is due, as the next action. Every wait passes here, so none lasts for ever: after too long,
/// it becomes a stop.
pub(super) fn into_next(run: Run<'_>, phase: Phase, due: Due) -> Next {
    let action = match due {
        Ok(()) => Action::Done,
        Err(Action::Wait { why, help }) if run.job.is_overdue(phase, run.now) => {
            let minutes = PATIENCE.as_mins();
            Action::stop(text!["after {minutes} minutes, ", why].and(help))
        }
        Err(action) => action,
    };
    Next { phase, action }
}

/// All steps of the job, in their order. `records` are all those of the cluster.
pub(super) fn all_steps(run: Run<'_>, records: &[Record], phase: Phase) -> Due {
    let record = run.record;
    match (run.job.way, record.way()) {
        (Way::Forward, Way::Back) if record.is_undone_automatically() => {
            return Err(Action::stop(
                "a run gave up and started to undo this recovery",
            ));
        }
        (Way::Forward, Way::Back) => {
            return Err(Action::stop("someone has started to undo this recovery"));
        }
        (Way::Back, Way::Forward) => return begin_undo(run, Initiator::Operator),
        (Way::Forward, Way::Forward) | (Way::Back, Way::Back) => {}
    }
    give_up_all_but_one(run, records)?;
    if record.is_given_up() {
        return yield_to_the_other(run, records);
    }
    if record.has(Milestone::Proven) {
        return clean_up(run, records);
    }
    check_against_the_volumes(run)?;
    run.volumes().withdraw_strays()?;
    match record.way() {
        Way::Forward => forward(run)?,
        Way::Back => undo(run)?,
    }
    prove(run, phase)
}

/// Ends all open records but the one that wins. That may end the run's own.
///
/// Each operator writes her record before she looks for others, so at least one of two sees the
/// other.
fn give_up_all_but_one(run: Run<'_>, records: &[Record]) -> Due {
    let Some(winner) = history::open(records) else {
        return Ok(());
    };
    let losers = records
        .iter()
        .filter(|record| record.id != winner.id && !record.has(Milestone::Ended));
    call_all(losers.map(|loser| AwsCall::Record(loser.milestone_tags(Milestone::Ended, run.now))))
}

/// The recovery that has won over `own`, if it does exactly the same.
pub(in crate::recover) fn to_adopt(
    own: &Record,
    way: Way,
    records: &[Record],
) -> Option<RestoreId> {
    let other = history::last(records)?;
    let is_the_same = other.restores_the_same(own) && other.way() == way;
    // One that began long before or after is another recovery to the same point, and no rival.
    let is_recent = own.began().duration_since(other.began()).abs() < PATIENCE;
    (is_the_same && is_recent && !other.is_given_up()).then(|| other.id.clone())
}

/// The run's record was given up. If the one that has won does just what the operator has
/// confirmed, the run goes on with that.
fn yield_to_the_other(run: Run<'_>, records: &[Record]) -> Due {
    run.volumes().withdraw_strays()?;
    if let Some(other) = to_adopt(run.record, run.job.way, records) {
        return Err(Action::Adopt(other));
    }
    Err(Action::stop(
        "someone started another recovery of this cluster, so this one was abandoned",
    ))
}

/// Deletes the probes, and ends the record.
fn clean_up(run: Run<'_>, records: &[Record]) -> Due {
    // A second operator may come here after the end. By then, a later recovery may need its own
    // probes.
    let is_another_open = history::open(records).is_some_and(|open| open.id != run.record.id);
    if !is_another_open {
        probes::delete(run.observed, probes::all(run.observed))?;
    }
    run.reach(Milestone::Ended)
}

/// Stops the run if the volumes contradict its record. All later steps rely on that.
fn check_against_the_volumes(run: Run<'_>) -> Due {
    let volumes = &run.observed.volumes;
    // Otherwise a new volume that is only listed late would count as gone.
    if run
        .record
        .is_ahead_of_listing(volumes, run.job.since, run.now)
    {
        return Err(Action::wait("EC2 does not list all new volumes yet"));
    }
    match run.record.contradiction(volumes) {
        Some(contradiction) => Err(Action::stop(contradiction.into_reason())),
        None => Ok(()),
    }
}
