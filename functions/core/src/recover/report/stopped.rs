//! The result of a run that has stopped on the way: how it has left the nodes, and which commands
//! can follow.

use jiff::{SignedDuration, Timestamp};

use super::follow_up;
use super::response::{of_record, without_record};
use crate::contract::advice::{Remedy, Step, Text};
use crate::contract::recover::{Outcome, Recover, Response, Way};
use crate::model::recovery::record::{FIRST_STAGE, Milestone, Record};
use crate::recover::observed::{Observed, Settings};
use crate::recover::points::Points;
use crate::recover::run::context::Run;
use crate::recover::run::job::Job;
use crate::recover::stores;
use crate::recover::timeline::command_to_go_back;
use crate::text;

/// Why a run has stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stop {
    /// Why it gave up.
    pub why: Text,
    /// Why it could not give the groups their sizes back, if it tried that.
    pub nodes_stay_down: Option<Text>,
}

impl Stop {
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
    stop: Stop,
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
        steps.extend(state_of_the_nodes(run, stop.nodes_stay_down));
        steps.extend(commands_that_can_follow(run));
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
        "So the recovery was withdrawn. The members have kept their old volumes",
    )];
    steps.extend(follow_up::after_withdrawal(observed, record));
    steps.push(Step::new(text![
        "When the cause is corrected, ",
        begin_anew
    ]));
    steps
}

/// What has become of the nodes, if a run has stopped between their termination and a quorum.
/// `why_down` is why it could not start them again.
fn state_of_the_nodes(run: Run<'_>, why_down: Option<Text>) -> Option<Step> {
    let record = run.record;
    // An undo before the cut has no `Down` of its own, but finds the nodes as its recovery has left
    // them.
    let is_undo_before_the_cut = record.has_come_to_the_nodes() && run.volumes().are_as_found();
    let may_have_stopped_nodes = record.has(Milestone::Down) || is_undo_before_the_cut;
    let has_started_nodes = record.has(Milestone::Started);
    let is_over =
        record.has(Milestone::Ended) || (has_started_nodes && !record.may_keep_api_down());
    if !may_have_stopped_nodes || is_over {
        return None;
    }
    if run.control_plane().is_kept_down() {
        let down = "The Kubernetes API is down. The control-plane nodes stay down";
        return Some(match why_down {
            Some(why) => Step::new(text!["{down}, because ", why]),
            None => Step::new(text!["{down} until you go on"]),
        });
    }
    if has_started_nodes {
        return Some(Step::new(
            "The Kubernetes API is down until etcd has a quorum on the new nodes",
        ));
    }
    let mut state = Text::from(
        "The Auto Scaling groups have their normal sizes, so the other control-plane nodes are \
         running, or will start again",
    );
    if is_between_stages(record) {
        state.push(
            ". But only the first stage has its volumes, so etcd may have no quorum until you go \
             on",
        );
    }
    Some(Step::new(state))
}

/// Whether the recovery has started its first stage, and has a second one that never got its
/// volumes.
fn is_between_stages(record: &Record) -> bool {
    let has_second_stage = record
        .members()
        .iter()
        .any(|member| member.stage > FIRST_STAGE);
    has_second_stage
        && record.had_going_forward(Milestone::Started)
        && !record.had_going_forward(Milestone::Quorum)
}

/// The commands that can follow a stop. The usual one comes last, and ends the screen.
fn commands_that_can_follow(run: Run<'_>) -> Vec<Step> {
    let Run {
        observed,
        record,
        job,
        ..
    } = run;
    let Observed {
        cluster, volumes, ..
    } = observed;
    // An undo that has stopped before it began can be repeated, although its recovery has ended.
    let is_open = !record.has(Milestone::Ended) || job.way != record.way();
    let is_undo = job.way == Way::Back || record.way() == Way::Back;

    let mut commands = Vec::new();
    if let Some(another) = recovery_of_other_data(run) {
        if record.continues() && record.intent.etcd.len() > 1 {
            commands.push(text![
                "The next command leaves an etcd cluster that has its leader with only a bare \
                 quorum. Afterwards, `etcd-backup status` says how to replace its other members"
            ]);
        }
        let purpose = if record.continues() {
            "To go back to the last recovery point, if etcd cannot continue from its survivors, "
        } else {
            "To restore other data, if etcd cannot start on these volumes, "
        };
        commands.push(text![purpose, another]);
    }
    if is_open && !is_undo && !record.has(Milestone::Proven) && record.can_be_undone(volumes) {
        commands.push(text![
            "To take the recovery back, ",
            Recover::going(cluster, Way::Back)
        ]);
    }
    if is_open && record.contradiction(volumes).is_none() {
        let way = if is_undo { Way::Back } else { Way::Forward };
        let is_store_in_the_way =
            !record.has(Milestone::Started) && !stores::refusals(observed, record).is_empty();
        let purpose = if is_store_in_the_way {
            "To go on when you have corrected the store, "
        } else {
            "To go on, from any machine, "
        };
        commands.push(text![purpose, Recover::going(cluster, way)]);
    } else if !record.is_stuck(volumes) {
        commands.push(text!["To begin anew, ", Remedy::again()]);
    }
    commands.into_iter().map(Step::new).collect()
}

/// The recovery that may help if etcd cannot start on the volumes of this run.
fn recovery_of_other_data(run: Run<'_>) -> Option<Recover> {
    let Run {
        observed,
        record,
        job,
        ..
    } = run;
    if record.is_stuck(&observed.volumes) {
        // The undo is the way out of that. Only if it has failed too are the same points restored
        // anew.
        return match job.way {
            Way::Forward => None,
            Way::Back => Some(record.command_for_another(record.oldest_point())),
        };
    }
    let waits_for_a_leader = record.has(Milestone::Started)
        && !record.has(Milestone::Quorum)
        && !record.has(Milestone::Ended);
    // Other data do not help against a launch that fails, or a probe that is slow.
    let without_leader = run.watcher().without_leader();
    if !waits_for_a_leader || without_leader.is_empty() {
        return None;
    }
    if record.way() == Way::Back {
        return Some(record.command_for_another(None));
    }
    if record.continues() {
        // An etcd cluster that has its leader keeps the writes of its survivors.
        return Some(Recover {
            initialization_rate: record.intent.rate,
            replace: true,
            again: true,
            ..command_to_go_back(observed, &without_leader)?
        });
    }
    let just_before = record
        .oldest_point()?
        .checked_sub(SignedDuration::from_secs(1))
        .ok();
    for name in record.intent.etcd.keys() {
        // Each etcd cluster needs an earlier point.
        Points::of(observed, &observed.snapshots, name).newest_up_to(just_before)?;
    }
    Some(record.command_for_another(just_before))
}
