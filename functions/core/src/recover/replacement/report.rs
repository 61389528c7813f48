//! Builds a replacement's responses.

use etcd_backup_contract::advice::{Remedy, Step, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::recover::{
    MemberReplacement, Outcome, Recover, ReplacedVolume, Response, Way,
};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::{backup, links, text};

use super::blank_volume::describe_volume;
use super::checks::check_no_restore;
use super::plan::{MemberVolume, ReplacementPlan, ReplacementRequest, member_ref};
use crate::model::ec2::commands;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::kops::terraform::import_advice;
use crate::model::members::{MembershipHealth, SharedNodes};
use crate::model::volume_plan::warnings::cleanup_mark_warnings;
use crate::recover::action::RecoveryPhase;
use crate::recover::observed::ObservedCluster;
use crate::recover::report::response::empty_response;

/// How a request ended, or how far it has come.
#[derive(Debug)]
pub enum Ending<'a> {
    /// The plan's temporary snapshots are not ready, for this reason.
    Waiting(Text),
    /// The request changed nothing.
    Refused(Refusal),
    /// The run is in this phase.
    Running(&'a ReplacementPlan, RecoveryPhase),
    /// The run gave up, for this reason.
    Stopped(&'a ReplacementPlan, Text),
    /// The member has joined and caught up.
    Joined(&'a ReplacementPlan),
}

/// Builds the response that shows a plan for confirmation.
#[must_use]
pub fn plan_response(
    observed: &ObservedCluster,
    request: &ReplacementRequest,
    plan: &ReplacementPlan,
) -> Response {
    let mut response = base_response(Outcome::Planned, observed, request, Some(plan));
    response.warnings.extend(observed.status_checks.warning());
    for (name, lost) in &plan.lost {
        let member_ref = member_ref(observed, name, &plan.member);
        if let Some(old) = lost.volume.old()
            && let Ok((_, tags)) = describe_volume(observed, &member_ref, old)
        {
            response
                .warnings
                .extend(cleanup_mark_warnings(&member_ref, &tags));
        }
    }
    if request.dry_run {
        response
            .unchecked
            .push("the members' current data, quorum and member list".to_owned());
    }
    response
}

/// Builds every other response.
#[must_use]
pub fn response(
    observed: &ObservedCluster,
    request: &ReplacementRequest,
    ending: Ending<'_>,
) -> Response {
    let base = |outcome, plan| base_response(outcome, observed, request, plan);
    let steps = |texts: Vec<Text>| texts.into_iter().map(Step::new).collect();
    match ending {
        Ending::Waiting(reason) => Response {
            next_steps: steps(vec![reason]),
            ..base(Outcome::Waiting, None)
        },
        Ending::Refused(refusal) => {
            let mut response = base(Outcome::Refused, None);
            if !matches!(
                refusal.kind,
                RefusalKind::InvalidRequest | RefusalKind::NotConfirmed
            ) {
                response.next_steps = steps(manual_steps(observed, None));
            }
            response.refusals.push(refusal);
            response
        }
        Ending::Running(plan, phase) => Response {
            phase: Some(phase.title(Way::Forward).to_owned()),
            ..base(Outcome::Running, Some(plan))
        },
        Ending::Stopped(plan, reason) => {
            let names: Vec<&str> = plan.lost.keys().map(EtcdCluster::as_str).collect();
            let retry = Recover {
                replace_member: Some(plan.member.to_string()),
                etcd_cluster: (!request.etcd_clusters.is_empty()).then(|| names.join(",")),
                ..commands::recover(&observed.cluster)
            };
            Response {
                stopped: Some(reason),
                next_steps: steps(manual_steps(observed, Some(retry))),
                ..base(Outcome::Stopped, Some(plan))
            }
        }
        Ending::Joined(plan) => Response {
            next_steps: steps(follow_up_steps(observed, plan)),
            ..base(Outcome::Recovered, Some(plan))
        },
    }
}

fn base_response(
    outcome: Outcome,
    observed: &ObservedCluster,
    request: &ReplacementRequest,
    plan: Option<&ReplacementPlan>,
) -> Response {
    let mut replacement = MemberReplacement {
        member: request.member.to_string(),
        node: None,
        volumes: Vec::new(),
    };
    if let Some(plan) = plan {
        replacement.node = plan.node.as_ref().map(ToString::to_string);
        for (name, lost) in &plan.lost {
            replacement.volumes.push(ReplacedVolume {
                etcd_cluster: name.to_string(),
                old_volume: match &lost.volume {
                    MemberVolume::Broken(id) => Some(id.to_string()),
                    MemberVolume::Gone(_) | MemberVolume::Blank(_) => None,
                },
                new_volume: plan
                    .new_volume(observed, name)
                    .map(|volume| volume.id.to_string()),
            });
        }
    }
    Response {
        replacement: Some(replacement),
        ..empty_response(outcome, &observed.cluster, Way::Forward)
    }
}

/// Returns the steps for the cluster's most urgent problem, which may no longer be this member.
fn manual_steps(observed: &ObservedCluster, retry: Option<Recover>) -> Vec<Text> {
    let cluster = &observed.cluster;
    if check_no_restore(observed).is_err() {
        let list = Event {
            mode: Some(Mode::List),
            cluster: Some(cluster.to_string()),
            ..Event::default()
        };
        return vec![text![
            "To see how to finish or undo it, ",
            Remedy::send(list)
        ]];
    }
    let all = observed.assess_live_clusters();
    let has_main = all.iter().any(|health| health.etcd_cluster.is_main());
    if !has_main || all.iter().any(MembershipHealth::needs_recovery) {
        return vec![text![
            "Do not run kops. If etcd has lost quorum, ",
            commands::recover(cluster)
        ]];
    }
    let mut steps =
        Vec::from_iter(retry.map(|retry| text!["To continue once the cause is fixed, ", retry]));
    let most_urgent = all
        .iter()
        .filter(|health| health.need().is_some())
        .min_by_key(|health| (health.need(), !health.etcd_cluster.is_main()));
    match most_urgent {
        Some(health) => {
            steps.push(
                "The manual steps follow. A risk that is reported above applies to them too".into(),
            );
            steps.extend(SharedNodes::new(health, &all).steps());
        }
        None => steps.push(text![
            "If the member does not work, replace it manually (",
            links::ONE_MEMBER_LOST,
            ")"
        ]),
    }
    steps
}

fn follow_up_steps(observed: &ObservedCluster, plan: &ReplacementPlan) -> Vec<Text> {
    let back_up = backup::Event {
        cluster: Some(observed.cluster.to_string()),
        ..backup::Event::default()
    };
    let mut steps = vec![text![
        "The status shows the member again after the next verified backup. To take one sooner, wait \
         two minutes, and then ",
        Remedy::send(back_up)
    ]];
    let new_volumes = plan.lost.keys().filter_map(|name| {
        let volume = plan.new_volume(observed, name)?;
        Some((member_ref(observed, name, &plan.member), volume.id.as_str()))
    });
    steps.push(text![
        "If Terraform manages this cluster, import the new volume. ",
        import_advice(new_volumes)
    ]);
    for old in plan
        .lost
        .values()
        .filter_map(|lost| observed.volume(lost.volume.old()?))
    {
        let id = &old.id;
        steps.push(text!["Delete the retired volume {id} when you no longer need it. Its member ID is gone, so never tag it again"]);
    }
    steps
}
