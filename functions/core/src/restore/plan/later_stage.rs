//! Refusals for a later stage of a restore. That stage's members may join only after the first
//! stage is running, and only if no running etcd has newer data.

use etcd_backup_contract::advice::{Remedy, Text, field_error, join, merge_messages};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{field, text};
use jiff::SignedDuration;

use super::context::RestoreContext;
use super::resume::started_undo_event;
use crate::model::restore_tags::id::RestoreId;
use crate::model::restores::started::StartedRestore;
use crate::model::volume_plan::member_plan::{MemberRestorePlan, MemberRestoreState};
use crate::restore::request::validated::AllowedRisk;

/// How long the volumes of the first stage must have been attached before the next stage is tagged.
/// etcd-manager mounts a volume and starts etcd within that time.
const MIN_ATTACHED_TIME: SignedDuration = SignedDuration::from_secs(60);

/// Returns the refusals for the later stage that the request applies.
pub(super) fn refusals(
    context: &RestoreContext<'_>,
    members: &[MemberRestorePlan],
) -> Vec<Refusal> {
    let request = context.request;
    let Some(apply) = &request.apply else {
        return Vec::new();
    };
    let stage_members: Vec<&MemberRestorePlan> = members
        .iter()
        .filter(|member| member.stage == apply.stage)
        .collect();
    // If an earlier attempt has already cut over every member of this stage, there is nothing to
    // refuse.
    if stage_members
        .iter()
        .all(|member| member.state == MemberRestoreState::Live)
    {
        return Vec::new();
    }

    if let Some(refusal) = wiped_refusal(context) {
        return vec![refusal];
    }

    let mut refusals = Vec::new();
    for member in stage_members {
        if member.state < MemberRestoreState::Available {
            refusals.push(no_waiting_volume_refusal(&request.id, member));
        }
    }
    if !request.allows(AllowedRisk::Attached) {
        refusals.extend(attached_retired_refusals(context));
    }
    let not_running: Vec<Text> = members
        .iter()
        .filter(|member| member.stage < apply.stage)
        .filter_map(|member| not_running_reason(context, member))
        .collect();
    if !not_running.is_empty() {
        refusals.push(quorum_not_up_refusal(not_running));
    }
    refusals
}

/// Refuses to finish a restore if a new etcd has taken the place of a restored one.
fn wiped_refusal(context: &RestoreContext<'_>) -> Option<Refusal> {
    let (situation, id) = (context.situation, &context.sources.etcd_cluster);
    let evidence = situation.evidence;
    let all = evidence.others.iter().chain([&evidence.own]);
    let replaced = all.filter(|it| it.catalog.lineage.unaccepted_replacement().is_some());
    let restore = StartedRestore {
        etcd_cluster: id,
        id: &context.request.id,
        volumes: &situation.observed.volumes,
        managed: &evidence.snapshots.trusted,
    };
    let undo = started_undo_event(situation.observed, context.request, id)?;
    let step = restore.start_over_step(&undo, replaced.map(|it| &it.health.etcd_cluster))?;
    let message = step.what.and(Some(step.details));
    Some(Refusal::new(RefusalKind::FirstStageWiped, message))
}

fn no_waiting_volume_refusal(id: &RestoreId, member: &MemberRestorePlan) -> Refusal {
    let member_ref = &member.member_ref;
    let reason = text![
        "restore {id} has no volume waiting for {member_ref}. Replace the member; or ",
        Remedy::Undo,
        ", and ",
        Remedy::plan_again(),
    ];
    Refusal::invalid(field_error(field!(restore.id), reason))
}

/// Returns refusals for retired volumes that are still attached. An etcd running on one has newer
/// data than the recovery point, and would connect to this stage's members. Retired volumes have no
/// kops tags, so no other check finds them.
fn attached_retired_refusals(context: &RestoreContext<'_>) -> Vec<Refusal> {
    let id = context.request.id.as_str();
    let mut refusals = Vec::new();
    for volume in context.volumes {
        if volume.role().replaced_by_restore(id).is_none() || !volume.is_attached() {
            continue;
        }
        let message = text![
            format!(
                "this restore retired {}, but it is still `{}` ({}). Any etcd running on it has \
                 newer data than the recovery point and must not connect to the restored members. \
                 Set its control-plane node's Auto Scaling group to 0, or detach the volume, and ",
                volume.id,
                volume.state,
                join(&volume.attached_to)
            ),
            Remedy::again(),
            "; or set ",
            field!(restore.allow_attached),
            " if etcd is not running on it",
        ];
        refusals.push(Refusal::new(RefusalKind::VolumeAttached, message));
    }
    refusals
}

/// Explains why an earlier-stage member cannot be running yet, based on its volume.
fn not_running_reason(context: &RestoreContext<'_>, member: &MemberRestorePlan) -> Option<Text> {
    let member_ref = &member.member_ref;
    if member.state != MemberRestoreState::Live {
        return Some(text![
            "Apply the first stage, because it has no volume yet for ",
            Text::subject(member_ref.to_string())
        ]);
    }
    let created = member.created.as_ref()?;
    let volume = context
        .volumes
        .iter()
        .find(|volume| volume.id == *created)?;
    let attached_long_enough = volume
        .attached_since
        .is_some_and(|since| context.now.duration_since(since) >= MIN_ATTACHED_TIME);
    if attached_long_enough || context.request.allows(AllowedRisk::Unattached) {
        return None;
    }
    let seconds = MIN_ATTACHED_TIME.as_secs();
    Some(text![
        "EC2 must show ",
        member_ref.volume_subject(created, &[]),
        " as attached for {seconds} s"
    ])
}

fn quorum_not_up_refusal(reasons: Vec<Text>) -> Refusal {
    let message = text![
        "the first-stage members must be running and healthy before the others can join. ",
        Text::join(merge_messages(reasons, |reason| reason), ". "),
        ". Start the nodes only by the first stage's steps, which the status also has. Wait until \
         etcdctl reports those members as healthy, and ",
        Remedy::again(),
        ". To skip this check, set ",
        field!(restore.allow_unattached),
        ". Members can then stay unhealthy, or end up with different data",
    ];
    Refusal::new(RefusalKind::QuorumNotUp, message)
}
