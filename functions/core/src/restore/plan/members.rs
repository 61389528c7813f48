//! Plans each member's restore and collects its blockers.

use etcd_backup_contract::advice::{Remedy, Text, enabled_flag, field_error};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{field, text};

use super::context::RestoreContext;
use super::progress::{DetectedProgress, detect_progress, is_newer_than_plan};
use crate::model::ec2::ids::{Member, MemberRef, VolumeId};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::restore_tags::retirement::is_retired_for;
use crate::model::volume_plan::blockers;
use crate::model::volume_plan::member_plan::{
    MemberRestorePlan, MemberRestoreState, RetireOnlyPlan,
};
use crate::model::volume_plan::membership::unknown_members;
use crate::model::volume_plan::old_volumes::OldVolumes;
use crate::model::volume_plan::planned_volume::{PlannedVolume, VolumeTemplate};
use crate::restore::request::validated::AllowedRisk;

/// Plans the members that get a new volume, and appends their blockers to `refusals`.
pub(super) fn plan_restored_members(
    context: &RestoreContext<'_>,
    template: &VolumeTemplate<'_>,
    refusals: &mut Vec<Refusal>,
) -> Result<Vec<MemberRestorePlan>, Refusal> {
    let RestoreContext {
        request,
        sources,
        volumes,
        now,
        ..
    } = *context;
    let mut plans = Vec::new();
    for source in &sources.members {
        let planned_volume = template.plan_volume(source)?;
        let PreviousAttempt { created, state } = find_previous_attempt(context, &planned_volume)?;
        let mut old = OldVolumes::default();
        if request.cut_over {
            old = old_volumes(context, &planned_volume.member_ref, created);
            refusals.extend(member_refusals(
                context,
                &planned_volume.member_ref,
                &old,
                created,
            ));
            for volume in &old.to_retire {
                refusals.extend(blockers::check_can_retire(
                    volume,
                    &request.id,
                    created,
                    now,
                ));
            }
        }
        if state != MemberRestoreState::Live {
            refusals.extend(blockers::check_tag_limit(&planned_volume, template));
        }
        plans.push(MemberRestorePlan {
            created: created.cloned(),
            state,
            ..MemberRestorePlan::new(planned_volume, &old, source, sources, volumes)
        });
    }
    Ok(plans)
}

/// Plans the members whose volumes are only retired, and appends their blockers to `refusals`.
pub(super) fn plan_retire_only_members(
    context: &RestoreContext<'_>,
    restored: &[MemberRestorePlan],
    refusals: &mut Vec<Refusal>,
) -> Vec<RetireOnlyPlan> {
    let RestoreContext {
        request,
        sources,
        now,
        ..
    } = *context;
    // These members get no new volume, so the tags of their retired volumes name the first restored
    // member's new volume as the replacement. See `RestorePlan::fallback_replacement`.
    let replacement = restored.first().and_then(|member| member.created.as_ref());
    let mut plans = Vec::new();
    for member in retire_only_members(context) {
        let member_ref = sources.member_ref(&member);
        let mut old = old_volumes(context, &member_ref, replacement);
        if replacement.is_some() {
            // The restore has started, so a blank volume newer than the plan is the one that kops
            // created for the member.
            let is_new_and_blank =
                |volume: &Volume| volume.was_created_blank() && is_newer_than_plan(volume, request);
            old.to_retire.retain(|volume| !is_new_and_blank(volume));
        }
        refusals.extend(member_refusals(context, &member_ref, &old, replacement));
        for volume in &old.to_retire {
            refusals.extend(blockers::check_can_retire_unrestored(
                volume,
                &request.id,
                replacement,
                now,
            ));
        }
        plans.push(RetireOnlyPlan::new(member_ref, &old, sources));
    }
    plans
}

/// Returns the members that will rejoin empty. A whole-cluster restore also includes members that
/// are not part of the restored etcd.
fn retire_only_members(context: &RestoreContext<'_>) -> Vec<Member> {
    let RestoreContext {
        request,
        sources,
        volumes,
        ..
    } = *context;
    let mut members: Vec<Member> = sources.joining_empty.iter().cloned().collect();
    if request.cut_over && (sources.covers_all_members() || request.is_later_stage()) {
        members.extend(unknown_members(volumes, &request.id, sources));
    }
    members
}

/// The progress that earlier attempts of this restore made for a member.
struct PreviousAttempt<'a> {
    created: Option<&'a VolumeId>,
    state: MemberRestoreState,
}

/// Detects a member's progress from earlier attempts. Fails if the restore cannot be resumed for
/// that member.
fn find_previous_attempt<'a>(
    context: &RestoreContext<'a>,
    planned_volume: &PlannedVolume,
) -> Result<PreviousAttempt<'a>, Refusal> {
    let id = &context.request.id;
    let member_ref = &planned_volume.member_ref;
    let resume_with = |volume: &'a Volume, state| {
        Ok(PreviousAttempt {
            created: Some(&volume.id),
            state,
        })
    };
    let cannot_continue =
        |reason: Text| Err(Refusal::invalid(field_error(field!(restore.id), reason)));
    match detect_progress(
        context.volumes,
        context.request,
        member_ref,
        &planned_volume.new,
    ) {
        DetectedProgress::NotStarted => Ok(PreviousAttempt {
            created: None,
            state: MemberRestoreState::New,
        }),
        DetectedProgress::Created(volume) if volume.state == VolumeState::Creating => {
            resume_with(volume, MemberRestoreState::Creating)
        }
        DetectedProgress::Created(volume) => resume_with(volume, MemberRestoreState::Available),
        DetectedProgress::Live(volume) => resume_with(volume, MemberRestoreState::Live),
        DetectedProgress::Aborted(reason) => cannot_continue(text![
            "restore {id} cannot continue with {member_ref}: {reason}; ",
            Remedy::plan_again()
        ]),
        DetectedProgress::Ambiguous(first, second) => cannot_continue(text![
            format!(
                "{} and {} are both tagged as part of restore {id}, which creates only one volume \
                 for {member_ref}. Use CloudTrail to find the one from its CreateVolume call, \
                 delete the other, and ",
                first.id, second.id
            ),
            Remedy::again(),
        ]),
    }
}

/// Finds the member's old volumes. `replacement` is the new volume, if it already exists. Its ID is
/// written to each old volume's tags when that volume is retired.
fn old_volumes<'a>(
    context: &RestoreContext<'a>,
    member_ref: &MemberRef,
    replacement: Option<&VolumeId>,
) -> OldVolumes<'a> {
    let id = &context.request.id;
    match replacement {
        Some(new) => OldVolumes::replaced_by(new, context.volumes, id, member_ref),
        None => OldVolumes::before_restore(context.volumes, id, member_ref),
    }
}

/// Returns refusals if another restore is in progress for the member, or if one of its old volumes
/// must not be retired.
fn member_refusals(
    context: &RestoreContext<'_>,
    member_ref: &MemberRef,
    old: &OldVolumes<'_>,
    replacement: Option<&VolumeId>,
) -> Vec<Refusal> {
    let RestoreContext {
        request,
        volumes,
        snapshots,
        ..
    } = *context;
    let mut refusals =
        blockers::concurrent_restore_refusals(member_ref, &request.id, volumes, snapshots);
    for volume in &old.to_retire {
        // Skip the `replace` and cluster tag checks if an earlier attempt started to retire the
        // volume, because that attempt already passed them.
        let has_started =
            replacement.is_some() && is_retired_for(&volume.tags, Some(&request.id), replacement);
        if !has_started {
            let sources = context.sources;
            let is_omitted = !sources.expected.contains(&member_ref.member)
                && sources.member_list(volumes).is_leftover(&volume.id);
            if !request.replace && !is_omitted {
                refusals.push(member_claimed_refusal(context, member_ref, volume));
            }
            refusals.extend(blockers::check_cluster_tag(volume, member_ref));
        }
        if volume.is_attached() && !request.allows(AllowedRisk::Attached) {
            refusals.push(attached_volume_refusal(member_ref, volume));
        }
    }
    refusals
}

/// Returns the refusal for a member that has a volume when `replace` is not set.
fn member_claimed_refusal(
    context: &RestoreContext<'_>,
    member_ref: &MemberRef,
    volume: &Volume,
) -> Refusal {
    let replace = Remedy::PlanAgain(enabled_flag(field!(restore.replace)));
    let advice = if context.request.is_later_stage() {
        text![
            "This stage does not retire volumes. Remove the etcd and `Name` tags there, and ",
            Remedy::again(),
            "; or ",
            Remedy::Undo,
            ", and ",
            Remedy::plan_again(),
        ]
    } else if context.situation.is_lost() {
        text![
            "Too few members still have their data to form a quorum. To restore all of them, ",
            replace
        ]
    } else {
        text![
            "Restore only if you need to roll etcd back, or if too few members still have their \
             data to form a quorum. In that case, ",
            replace
        ]
    };
    let subject = member_ref.volume_subject(&volume.id, &[]);
    let message = text!["the restore would have to retire ", subject, ". ", advice];
    Refusal::new(RefusalKind::MemberClaimed, message)
}

fn attached_volume_refusal(member_ref: &MemberRef, volume: &Volume) -> Refusal {
    let message = text![
        "etcd may be running on ",
        member_ref.volume_subject(&volume.id, &volume.attached_to),
        ". Set each such node's Auto Scaling group to 0 and wait until its volumes are \
         `available`. Only if you cannot stop a node, set ",
        field!(restore.allow_attached),
    ];
    Refusal::new(RefusalKind::VolumeAttached, message)
}
