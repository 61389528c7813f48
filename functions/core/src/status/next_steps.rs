//! The operator's next steps for each need.

use etcd_backup_contract::advice::{Remedy, Step, Text, join};
use etcd_backup_contract::restore::Mode;
use etcd_backup_contract::status::{FindingKind, Need};
use etcd_backup_contract::{backup, printable, text};

use super::health::Health;
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::members::lost::Lost;
use crate::model::members::{back_up_instead, read_a_new_point};
use crate::model::point::advice::{accept_members, verify_newest};

/// `of_cluster` are all etcd clusters of the same cluster, the most urgent first.
pub(super) fn next_steps(health: &Health, of_cluster: &[&Health]) -> Vec<Step> {
    let need = health.need;
    if let Some(step) = &health.read_first {
        return vec![Step::new(step)];
    }
    // Members join on blank volumes, and kops makes those for all etcd clusters at once.
    if matches!(need, Need::Rejoin | Need::Repair)
        && let Some(more_urgent) = of_cluster.iter().find(|other| other.need <= Need::Outage)
    {
        return vec![wait_for(more_urgent)];
    }
    let explained = |what: &str| {
        let explanation = health.explanation.clone().unwrap_or_default();
        vec![Step::new(what).with(explanation)]
    };
    match need {
        Need::FinishRestore => finish_restores(health),
        Need::Restore => vec![restore(health)],
        Need::Rejoin => replace_lost_members(health),
        Need::Start
        | Need::Attach
        | Need::Outage
        | Need::Enlarge
        | Need::Compact
        | Need::Impaired
        | Need::Repair => health.against_troubles.iter().map(Step::new).collect(),
        Need::Mend => mend_members(health),
        Need::Backup if health.is_being_copied => {
            vec![Step::new(
                "Wait: EBS is still copying the newest recovery point",
            )]
        }
        Need::Backup => vec![take_a_point(&health.etcd_cluster)],
        Need::Verify if health.is_unsupported => vec![Step::new(text![
            "The recovery points count as backups, but `verify` cannot read them: ",
            health.explanation.clone().unwrap_or_default(),
            ". Change nothing in etcd because of that. When you have a version of this tool that \
             can read them, ",
            verify_newest(&health.etcd_cluster)
        ])],
        Need::Verify | Need::Correct => match &health.explanation {
            Some(findings) => correct_findings(&health.etcd_cluster, findings),
            None => vec![read_the_newest_point(&health.etcd_cluster)],
        },
        Need::Migrate => explained("Migrate the recovery points of version 0.1"),
        Need::Compare => explained(
            "If the replacement was intended, accept the new data. Otherwise restore the last recovery point \
             before the change",
        ),
        Need::Recount => {
            explained("Find out why its snapshots do not count, before you restore one")
        }
        Need::Deleted if health.is_deletion_accepted => Vec::new(),
        Need::Deleted => vec![Step::new(text![
            "If the cluster was deleted on purpose, delete its snapshots by hand. Otherwise, to \
             plan the restore, ",
            Remedy::send(health.etcd_cluster.event(Mode::Plan)),
        ])],
        Need::CorrectStore | Need::Nothing => Vec::new(),
    }
}

fn wait_for(other: &Health) -> Step {
    let etcd_cluster = &other.etcd_cluster;
    if other.need == Need::Start {
        Step::new(format!("Do nothing until the nodes of {etcd_cluster} run"))
    } else if other.need == Need::Attach {
        Step::new(format!(
            "Do nothing until the volumes of {etcd_cluster} are attached"
        ))
    } else if other.need == Need::Outage {
        Step::new(format!(
            "Do nothing until {etcd_cluster} has a quorum again"
        ))
    } else {
        Step::new(format!("Do nothing until {etcd_cluster} is restored"))
    }
}

/// One step for the recovery, for each unfinished restore, and for each undo that has begun.
fn finish_restores(health: &Health) -> Vec<Step> {
    let mut steps = Vec::new();
    if let Some(recovery) = &health.recovery {
        steps.push(Step::new(recovery.advice()));
    }
    for restore in &health.restores {
        let id = printable::value(&restore.id);
        let advice = restore.next.clone().advice(restore.waiting.keys());
        let details = text!["The restore {id} is not finished: ", advice];
        steps.push(Step::new("Finish the restore, or undo it").with(details));
    }
    for restore in &health.finished {
        if restore.is_undo_begun {
            let details = text!["To do that, ", Remedy::send(restore.undo.clone())];
            steps.push(Step::new("Finish the undo that has begun").with(details));
        }
    }
    steps
}

fn restore(health: &Health) -> Step {
    let mut plan = health.etcd_cluster.event(Mode::Plan);
    if health.members.iter().any(|member| member.volume.is_some()) {
        plan.replace = Some(true);
    }
    let mut what = text![
        "Do not run `kops update` or `kops reconcile`: they make blank volumes. To see what a \
         recovery would do, and to confirm it, ",
        commands::recover(&health.etcd_cluster.cluster),
    ];
    if health.finding == Some(FindingKind::UnreadVolumes) {
        what = text![
            back_up_instead(&health.etcd_cluster),
            ". Otherwise etcd is lost. ",
            what
        ];
    }
    let step = Step::new(what);
    let by_hand = text!["To restore it by hand instead, ", Remedy::send(plan)];
    let on_purpose = health
        .accept_deletion
        .clone()
        .map(|event| text!["If you deleted it on purpose, ", event]);
    // A screen must not end with that command, which silences the alarm.
    step.with(Text::join(on_purpose.into_iter().chain([by_hand]), ". "))
}

fn replace_lost_members(health: &Health) -> Vec<Step> {
    let first = if health.lost.as_ref().is_some_and(Lost::may_have_joined) {
        text![
            "Restore nothing, and replace no member again: each lost member runs on a blank \
             volume, and may have joined already. Check that, and verify a new recovery point"
        ]
    } else {
        let lost = join(health.lost.iter().flat_map(|lost| &lost.members));
        text![
            "Restore nothing: the other members are a quorum, with newer data than any snapshot. \
             Replace each lost member instead ({lost})"
        ]
    };
    let mut steps = vec![Step::new(first)];
    if !health.nodes_left_behind.is_empty() {
        steps.push(Step::new(format!(
            "A lost member may still run on {}, with data from before the restore. Finish the \
             restore's steps first: remove that member from etcd (`etcdctl member list`, `etcdctl \
             member remove <id>`), and keep kops paused until its node is terminated",
            join(&health.nodes_left_behind)
        )));
    }
    if let Some(lost) = &health.lost {
        // The first of these says the same as the step above, as the end of a sentence.
        let replacement = lost.steps(&health.etcd_cluster.cluster);
        steps.extend(replacement.into_iter().skip(1).map(Step::new));
    }
    steps.push(Step::new(read_a_new_point(&health.etcd_cluster)));
    steps
}

fn mend_members(health: &Health) -> Vec<Step> {
    let mut steps = Vec::new();
    for member in &health.members {
        if let Some(wrong) = &member.wrong {
            let name = member
                .member
                .as_ref()
                .map_or("(unreadable)", Member::as_str);
            steps.push(Step::new(text!["Member {name}: ", wrong]));
        }
    }
    if health.misses_members {
        steps.push(Step::new(text![
            "If you removed members on purpose, ",
            accept_members(&health.etcd_cluster.cluster)
        ]));
    }
    steps
}

fn take_a_point(etcd_cluster: &EtcdClusterId) -> Step {
    let event = backup::Event {
        cluster: Some(etcd_cluster.cluster.to_string()),
        ..backup::Event::default()
    };
    let step = Step::new(text![
        "To take a recovery point now, and see what stands in the way, ",
        Remedy::send(event)
    ]);
    step.with(
        "If a stack should be taking the recovery points, look at its alarms, and at the log of \
         its function `backup`",
    )
}

fn read_the_newest_point(etcd_cluster: &EtcdClusterId) -> Step {
    Step::new(text![
        "To verify the newest recovery point, ",
        verify_newest(etcd_cluster)
    ])
}

/// Reading the same point again changes nothing, so only a newer one can be sound.
fn correct_findings(etcd_cluster: &EtcdClusterId, findings: &Text) -> Vec<Step> {
    vec![
        Step::new(text![
            "Correct what `verify` has found: ",
            findings,
            ". To see its findings in the newest recovery point in full, ",
            verify_newest(etcd_cluster),
        ]),
        Step::new(read_a_new_point(etcd_cluster)),
    ]
}
