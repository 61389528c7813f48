//! The result of a run that has stopped on the way.

use etcd_backup_contract::advice::{Step, Text};
use etcd_backup_contract::recover::{Outcome, Recover, Response, Way};
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::response::{of_record, without_record};
use super::{follow_up, left_nodes, ways_on};
use crate::model::recovery::record::{Milestone, Record};
use crate::recover::observed::{Observed, Settings};
use crate::recover::run::context::Run;
use crate::recover::run::job::Job;

/// Why a run has stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StopReason {
    /// Why it gave up.
    pub why: Text,
    /// Why it could not give the groups their sizes back, if it tried that.
    pub nodes_stay_down: Option<Text>,
}

impl StopReason {
    /// A stop after which the run has not tried to start the nodes.
    pub fn because(why: impl Into<Text>) -> Self {
        Self {
            why: why.into(),
            nodes_stay_down: None,
        }
    }
}

/// The result of a run that stopped on the way.
#[must_use]
pub fn stopped(
    observed: &Observed,
    job: &Job,
    stop: StopReason,
    settings: &Settings,
    now: Timestamp,
) -> Response {
    let records = observed.records();
    let Some(record) = records.iter().find(|record| record.id == job.id) else {
        return Response {
            stopped: Some(stop.why),
            ..without_record(Outcome::Stopped, &observed.cluster, job.way)
        };
    };
    let has_withdrawn_itself = job.way == Way::Forward
        && record.is_undone_automatically()
        && record.has(Milestone::Proven);
    let mut steps = Vec::new();
    if has_withdrawn_itself {
        steps.extend(after_own_withdrawal(observed, record));
    } else {
        let run = Run {
            observed,
            record,
            job,
            settings,
            now,
        };
        steps.extend(left_nodes::step(run, stop.nodes_stay_down));
        steps.extend(ways_on::steps(run));
    }
    Response {
        stopped: Some(stop.why),
        way: job.way,
        next_steps: steps.into_iter().collect(),
        ..of_record(Outcome::Stopped, observed, record)
    }
}

/// The steps after a recovery has given up, and has finished its own undo.
fn after_own_withdrawal(observed: &Observed, record: &Record) -> Vec<Step> {
    // Without a time, the command would take a point that is taken meanwhile, of the very data that
    // are to go.
    let newest_point = record
        .intent
        .etcd
        .values()
        .map(|restored| restored.point)
        .max();
    let begin_anew = Recover {
        again: false,
        ..record.command_for_another(record.intent.at.or(newest_point))
    };

    let mut steps = vec![Step::new(
        "The recovery was withdrawn. The members have kept their old volumes",
    )];
    steps.extend(follow_up::after_withdrawal(observed, record));
    steps.push(Step::new(text!["After fixing the cause, ", begin_anew]));
    steps
}
