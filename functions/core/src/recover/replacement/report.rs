//! Builds a replacement's responses.

use etcd_backup_contract::advice::{Step, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::recover::{
    EtcdOutage, MemberReplacement, Outcome, Recover, ReplacedVolume, Response, Way,
};
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::checks::check_no_restore;
use super::next_steps::{VolumeChange, repair_steps, steps_after_join};
use super::plan::{MemberVolume, ReplacementPlan, ReplacementRequest};
use crate::model::ec2::commands;
use crate::model::ec2::ids::EtcdCluster;
use crate::recover::action::RecoveryPhase;
use crate::recover::observed::{ObservedCluster, RecoverySettings};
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
    settings: &RecoverySettings,
) -> Response {
    let mut response = base_response(Outcome::Planned, observed, request, Some(plan));
    response.warnings = plan.warnings(observed, settings);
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
    now: Timestamp,
) -> Response {
    let base = |outcome, plan| base_response(outcome, observed, request, plan);
    let volume_change = |plan| VolumeChange::find(observed, &request.member, plan, now);
    let mut steps = Vec::new();
    let mut response;
    match ending {
        Ending::Waiting(reason) => {
            response = base(Outcome::Waiting, None);
            steps.push(reason);
        }
        Ending::Refused(mut refusal) => {
            response = base(Outcome::Refused, None);
            if !matches!(
                refusal.kind,
                RefusalKind::InvalidRequest | RefusalKind::NotConfirmed
            ) {
                refusal.message = lead_with_outage(&mut response, observed, refusal.message);
                steps = repair_steps(observed, None);
                let change = volume_change(None);
                // A volume that lost its tags by accident has to get them back.
                if change.old.iter().all(|old| old.is_retired()) {
                    steps.extend(change.steps(false));
                }
            }
            response.refusals.push(refusal);
        }
        Ending::Running(plan, phase) => {
            response = base(Outcome::Running, Some(plan));
            response.phase = Some(phase.title(Way::Forward).to_owned());
        }
        Ending::Stopped(plan, reason) => {
            let names: Vec<&str> = plan.lost.keys().map(EtcdCluster::as_str).collect();
            let retry = Recover {
                replace_member: Some(plan.member.to_string()),
                etcd_cluster: (!request.etcd_clusters.is_empty()).then(|| names.join(",")),
                ..commands::recover(&observed.cluster)
            };
            response = base(Outcome::Stopped, Some(plan));
            response.stopped = Some(lead_with_outage(&mut response, observed, reason));
            steps = repair_steps(observed, Some(retry));
            steps.extend(volume_change(Some(plan)).steps(false));
        }
        Ending::Joined(plan) => {
            response = base(Outcome::Recovered, Some(plan));
            steps = steps_after_join(observed);
            steps.extend(volume_change(Some(plan)).steps(true));
        }
    }
    response.next_steps = steps.into_iter().map(Step::new).collect();
    response
}

/// Records any outage in the response, and puts it before the reason, which then matters less.
fn lead_with_outage(response: &mut Response, observed: &ObservedCluster, reason: Text) -> Text {
    let (Some(replacement), Some(outage)) = (&mut response.replacement, find_outage(observed))
    else {
        return reason;
    };
    let message = text![
        outage.describe(),
        ". The replacement cannot proceed: ",
        reason
    ];
    replacement.outage = Some(outage);
    message
}

fn find_outage(observed: &ObservedCluster) -> Option<EtcdOutage> {
    // A restore stops etcd on purpose.
    check_no_restore(observed).ok()?;
    let mut all = observed.assess_live_clusters();
    all.sort_by_key(|health| !health.etcd_cluster.is_main());
    all.iter().find_map(|health| {
        let members = &health.confirmed_outage.as_ref()?.members;
        Some(EtcdOutage {
            etcd_cluster: health.etcd_cluster.name.to_string(),
            members: members.iter().map(ToString::to_string).collect(),
            needs_recovery: health.needs_recovery(),
        })
    })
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
        outage: None,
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
