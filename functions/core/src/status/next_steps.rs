//! The operator's next steps for each need.

use etcd_backup_contract::advice::{Remedy, Step, Text};
use etcd_backup_contract::restore::Mode;
use etcd_backup_contract::status::Need;
use etcd_backup_contract::{backup, humanize, printable, text};
use jiff::Timestamp;

use super::health_report::HealthReport;
use super::restart::Restart;
use super::restore_offer::RestoreOffer;
use super::restores::RestoreIndex;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::members::confirm_fix_step;
use crate::model::members::diagnosis::EtcdClusterDiagnosis;
use crate::model::point::advice::{
    accept_members, back_up_and_verify, verify_event, verify_newest,
};
use crate::model::restores::checks::{StartedMembers, check_members};
use crate::model::restores::closing_steps::recently_restored;
use crate::model::restores::in_progress::WAITING_VOLUMES_CAUTION;

/// What stands in the way of a restore's second stage.
pub(super) struct StageObstacles<'a> {
    /// Another etcd cluster that lacks the volumes to start.
    unready: Option<&'a EtcdClusterId>,
    /// The step that replaces it, if the first stage has lost the restored data.
    start_over: Option<Step>,
    /// The members that must be healthy first.
    first_stages: Vec<StartedMembers>,
    restart: &'a Restart,
}

impl<'a> StageObstacles<'a> {
    /// `on_nodes` has all etcd clusters of the cluster, including `own`.
    pub(super) fn find(
        on_nodes: &[(&'a EtcdClusterState<'_>, &EtcdClusterDiagnosis<'_>)],
        own: &EtcdClusterState<'_>,
        restores: &RestoreIndex<'_>,
        restart: &'a Restart,
        snapshots: &ClassifiedSnapshots,
        now: Timestamp,
    ) -> Self {
        // A part with a single stage is finished, but shares the nodes that start now.
        let mut restoring: Vec<_> = on_nodes.iter().map(|(_, diagnosis)| *diagnosis).collect();
        restoring.retain(|it| {
            it.need == Some(Need::FinishRestore)
                || !recently_restored(&it.health.member_list, now).is_empty()
        });
        let mut restoring: Vec<_> = restoring.iter().map(|it| it.health).collect();
        restoring.sort_by_key(|health| health.etcd_cluster.main_first());
        let first_stages = restoring
            .iter()
            .map(|it| StartedMembers::with_volumes(it, &snapshots.trusted, &snapshots.copies));
        let unready = on_nodes.iter().find(|(state, diagnosis)| {
            state.etcd_cluster != own.etcd_cluster
                && (diagnosis.need == Some(Need::Restore)
                    || state.has_interrupted_restore()
                    || state.lineage().has_fresh_wipe())
        });
        let states = on_nodes.iter().map(|(state, _)| state);
        let replaced = states.filter(|state| state.lineage().unaccepted_replacement().is_some());
        Self {
            first_stages: first_stages.filter(|it| !it.members.is_empty()).collect(),
            restart,
            unready: unready.map(|(state, _)| &state.etcd_cluster),
            start_over: restores.start_over_step(own, replaced.map(|state| &state.etcd_cluster)),
        }
    }
}

/// Returns the operator's next steps. `wait` is the advice to deal with another etcd cluster first.
/// `offer` traces all saved data, so it is called only where a restore is offered.
pub(super) fn next_steps(
    health: &HealthReport,
    wait: Option<&Text>,
    offer: &impl Fn() -> RestoreOffer,
    obstacles: &StageObstacles<'_>,
) -> Vec<Step> {
    // The other etcd clusters wait for the restore of a wiped one.
    let is_wiped = health.has_fresh_wipe && health.replaced_before_repair.is_some();
    if let Some(step) = health.verify_first.as_ref().or(wait.filter(|_| !is_wiped)) {
        return vec![Step::new(step)];
    }
    let mut steps = steps_for_need(health, offer, obstacles);
    let Some(warning) = &health.replaced_before_repair else {
        return steps;
    };
    // A repair's steps say that the data is intact, and advise against a restore.
    if health.has_fresh_wipe {
        let decide = offer().plan_step(
            "etcd's data was replaced, and no repair brings it back. Unless that was intended, \
             start no node, and restore the last recovery point before the change",
        );
        return vec![decide.with_details(text![
            "If you accept the new data, the steps of the repair appear here. Details: ",
            warning
        ])];
    }
    let decide = Step::new(
        "etcd's data was replaced more than a day ago. The other steps keep the new data. Skip \
         them if you want the earlier data",
    );
    let details = text!["Details: ", warning, ". ", offer().plan_advice()];
    steps.insert(0, decide.with_details(details));
    steps
}

fn steps_for_need(
    health: &HealthReport,
    offer: &impl Fn() -> RestoreOffer,
    obstacles: &StageObstacles<'_>,
) -> Vec<Step> {
    let with_details = |summary: &str| {
        let explanation = health.explanation.clone().unwrap_or_default();
        vec![Step::new(summary).with_details(text!["Details: ", explanation])]
    };
    match health.need {
        Need::FinishRestore => finish_restores(health, obstacles),
        Need::Restore => vec![offer().step(health)],
        Need::Rejoin => replace_lost_members(health),
        Need::Start
        | Need::Attach
        | Need::Outage
        | Need::Enlarge
        | Need::Compact
        | Need::Impaired
        | Need::Repair => health.repair.iter().map(Step::new).collect(),
        Need::Mend => member_problem_steps(health),
        Need::Backup if health.is_being_copied => {
            vec![Step::new(
                "Wait: EBS is still copying the newest recovery point, which usually takes a few \
                 minutes",
            )]
        }
        Need::Backup => vec![backup_step(health)],
        Need::Verify if health.is_unsupported => vec![Step::new(text![
            "The recovery points are kept as backups, but `verify` cannot read them: ",
            health.explanation.clone().unwrap_or_default(),
            ". This is no reason to change etcd. When you have a version of this tool that can \
             read them, ",
            verify_newest(&health.etcd_cluster)
        ])],
        Need::Verify | Need::Correct => match &health.explanation {
            Some(findings) => fix_findings_steps(&health.etcd_cluster, findings),
            None => vec![verify_step(&health.etcd_cluster)],
        },
        Need::Migrate => with_details("Migrate the recovery points from version 0.1"),
        Need::Compare => {
            let step = offer()
                .plan_step("Unless the replacement was intended, restore the data from before it");
            vec![step.with_details(text![
                "Details: ",
                health.explanation.clone().unwrap_or_default()
            ])]
        }
        Need::Recount => {
            with_details("Find out why its snapshots are ignored before you restore one")
        }
        Need::Deleted if health.is_deletion_accepted => Vec::new(),
        Need::Deleted => vec![Step::new(text![
            "If the cluster was deleted on purpose, delete its snapshots manually. Otherwise, to \
             plan a restore, ",
            Remedy::send(health.etcd_cluster.event(Mode::Plan)),
        ])],
        Need::CorrectStore | Need::Nothing => Vec::new(),
    }
}

/// One step for the recovery, for each unfinished restore, and for each undo that has begun.
fn finish_restores(health: &HealthReport, obstacles: &StageObstacles<'_>) -> Vec<Step> {
    let mut steps = Vec::new();
    if let Some(recovery) = &health.recovery {
        steps.push(Step::new(recovery.advice(&health.execution)));
    }
    for restore in &health.restores {
        if let (Some(step), Some(_)) = (&obstacles.start_over, &restore.next.second_stage) {
            steps.push(step.clone());
            continue;
        }
        let id = printable::value(&restore.id);
        let mut before = Vec::new();
        if let Some(other) = obstacles.unready {
            before.push(text!["Do not start any node until {other} is restored"]);
        }
        before.extend(obstacles.restart.steps.iter().map(Step::full_text));
        before.push(check_members(health.etcdctl, &obstacles.first_stages));
        let advice = restore.next.clone().advice(restore.waiting.keys(), before);
        let details = text!["Restore {id} is not finished: ", advice];
        let may_start = obstacles.unready.is_none() && restore.next.second_stage.is_some();
        let what = if may_start && obstacles.restart.is_stopped {
            "The nodes are stopped. Follow the steps to start the nodes and finish the restore, or undo it"
        } else {
            "Finish the restore, or undo it"
        };
        steps.push(Step::new(format!("{what}. {WAITING_VOLUMES_CAUTION}")).with_details(details));
    }
    for restore in &health.finished {
        if restore.is_undo_started {
            let details = text!["To do that, ", Remedy::send(restore.undo.clone())];
            steps.push(Step::new("Finish the interrupted undo").with_details(details));
        }
    }
    steps
}

fn replace_lost_members(health: &HealthReport) -> Vec<Step> {
    let mut steps = health.repair.clone();
    // Append the advice to verify the partial point to the last step, so that an operator who skips
    // ahead still checks the other members.
    if let (Some(last), Some(slot)) = (steps.last_mut(), health.unread_partial) {
        let time = slot.readable();
        last.push(text![
            ". To check the other members in the partial point of {time}, ",
            Remedy::send(verify_event(&health.etcd_cluster, slot))
        ]);
    }
    steps.into_iter().map(Step::new).collect()
}

fn member_problem_steps(health: &HealthReport) -> Vec<Step> {
    let mut steps = Vec::new();
    for member in &health.members {
        if let Some(problem) = &member.problem {
            let name = member
                .member
                .as_ref()
                .map_or("(unreadable)", Member::as_str);
            steps.push(Step::new(text!["Member {name}: ", problem]));
        }
    }
    if health.has_unlisted_members {
        steps.push(Step::new(text![
            "If you removed members on purpose, ",
            accept_members(&health.etcd_cluster.cluster)
        ]));
    }
    steps
}

fn backup_step(health: &HealthReport) -> Step {
    let event = backup::Event {
        cluster: Some(health.etcd_cluster.cluster.to_string()),
        ..backup::Event::default()
    };
    let check_stack = "check the stack's alarms and the log of the `backup` function";
    if health.point_count == 0 {
        let due = humanize::format_utc(health.next_backup);
        let step = Step::new(text![
            "With `Schedule=on`, the first backup is due at {due}. To take one now, ",
            Remedy::send(event)
        ]);
        return step.with_details(format!(
            "If there is still no backup after that, {check_stack}"
        ));
    }
    if let Some(reason) = &health.explanation {
        return Step::new(text![
            "The last two recovery points cannot be restored: ",
            reason,
            ". When that is fixed, ",
            back_up_and_verify(&health.etcd_cluster)
        ]);
    }
    let step = Step::new(text![
        "To take a backup now and see any error, ",
        Remedy::send(event)
    ]);
    step.with_details(format!("If backups are scheduled, {check_stack}"))
}

fn verify_step(etcd_cluster: &EtcdClusterId) -> Step {
    Step::new(text![
        "To verify the newest recovery point, ",
        verify_newest(etcd_cluster)
    ])
}

/// Returns the steps to fix the findings and create a new point, since verifying the same one again
/// would not change its verdict.
fn fix_findings_steps(etcd_cluster: &EtcdClusterId, findings: &Text) -> Vec<Step> {
    vec![
        Step::new(text![
            "Fix what `verify` found: ",
            findings,
            ". To see all findings for the newest recovery point, ",
            verify_newest(etcd_cluster),
        ]),
        Step::new(confirm_fix_step(etcd_cluster)),
    ]
}
