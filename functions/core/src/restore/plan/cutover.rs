//! Refusals and warnings about the cutover. None apply to inspection volumes, which no member uses.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, text};

use super::context::RestoreContext;
use crate::model::catalog::LiveData;
use crate::model::ec2::ids::{MemberRef, VolumeId};
use crate::model::ec2::shared_warning::SharedWarnings;
use crate::model::ec2::volume::{Volume, is_blank};
use crate::model::kops::discovery::claiming_volumes;
use crate::model::members::lost::MemberLoss;
use crate::model::volume_plan::changed_members::ChangedMembers;
use crate::model::volume_plan::member_plan::MemberRestorePlans;
use crate::model::volume_plan::membership::{
    live_volume_refusals, omitted_members_warning, rollback_refusal, rollback_risk,
};
use crate::model::volume_plan::source::RestoreSources;
use crate::model::volume_plan::warnings::volume_difference_warnings;
use crate::restore::advice::split_zones;
use crate::restore::advice::steps::stranded::StrandedVolumes;
use crate::restore::request::validated::AllowedRisk;

/// Returns refusals if the restored members would conflict with volumes that stay live.
pub(super) fn refusals(context: &RestoreContext<'_>) -> Vec<Refusal> {
    let RestoreContext {
        request,
        sources,
        volumes,
        ..
    } = *context;
    let mut refusals = Vec::new();
    if !request.cut_over {
        return refusals;
    }
    if !request.allows(AllowedRisk::Rollback) {
        let refusal = rollback_refusal(volumes, sources);
        refusals.extend(refusal.map(|refusal| refusal.and(other_snapshots_advice(sources))));
    }
    refusals.extend(live_volume_refusals(volumes, sources));
    refusals
}

/// Explains how to restore all members, if the snapshots belong to no recovery point.
fn other_snapshots_advice(sources: &RestoreSources<'_>) -> Option<Text> {
    let source = sources.members.first()?;
    if sources.covers_all_members() || source.snapshot.to_managed().is_some() {
        return None;
    }
    let mut advice = text![
        "To restore all members, list a snapshot of each in ",
        field!(restore.snapshots)
    ];
    if source.verification().is_none() {
        advice.push(text![
            ". `verify` cannot determine their start order, so that also needs ",
            field!(restore.allow_unordered)
        ]);
    }
    Some(advice)
}

/// Returns the warnings that the operator should see before the cutover.
pub(super) fn warnings(context: &RestoreContext<'_>, plans: &MemberRestorePlans) -> Vec<Warning> {
    let RestoreContext {
        request,
        sources,
        volumes,
        ..
    } = *context;

    let mut warnings = Vec::new();
    if !request.cut_over {
        return warnings;
    }
    warnings.extend(omitted_members_warning(volumes, sources));
    if let Some(changed) = ChangedMembers::find(volumes, &request.id, sources) {
        warnings.push(changed.warning());
    }

    if request.allows(AllowedRisk::Rollback)
        && let Some(risk) = rollback_risk(volumes, sources)
    {
        let message = text!["allowed by ", field!(restore.allow_rollback), ": ", risk];
        warnings.push(
            sources
                .etcd_cluster
                .warning(WarningType::RefusalOverridden, message),
        );
    }
    warnings.extend(blank_volume_warning(context));
    warnings.extend(split_zones::warnings(context.situation, &plans.restored));
    warnings.extend(volume_difference_warnings(sources, volumes));

    if request.allows(AllowedRisk::Attached) {
        warnings.extend(attached_volume_warnings(context, plans));
    }
    warnings
}

/// Returns a warning about members to be restored whose current volume was created blank after their
/// snapshot was taken.
fn blank_volume_warning(context: &RestoreContext<'_>) -> Option<Warning> {
    // No warning is needed if the etcd cluster still has quorum, because a member that was given a
    // blank volume has then rejoined the others.
    if context
        .situation
        .lost()
        .as_ref()
        .is_some_and(MemberLoss::has_quorum)
    {
        return None;
    }
    let own = &context.situation.evidence.own;
    let has_joined = |volume: &Volume| {
        own.catalog.live_data == LiveData::Continues
            && own.health.volumes_with_data.contains(&volume.id)
            && own
                .points
                .iter()
                .flat_map(|point| &point.snapshots)
                .any(|backup| backup.volume.id == volume.id && backup.position().is_some())
            && context.situation.copies.is_none()
    };
    let mut blank = BTreeSet::new();
    for source in &context.sources.members {
        let member_ref = context.sources.member_ref(source.member());
        for volume in claiming_volumes(context.volumes, &member_ref) {
            // A failover begins with blank volumes that no node has attached.
            let is_expected = source.snapshot.copied_from.is_some() && !volume.is_attached();
            if is_blank(volume, source.snapshot.started) && !is_expected && !has_joined(volume) {
                blank.insert((source.member(), &volume.id));
            }
        }
    }
    let (first, _) = blank.first()?;
    let only_member = (blank.len() == 1).then(|| first.to_string());
    let was = if only_member.is_some() { "was" } else { "were" };
    let volumes = join(blank.iter().map(|(_, volume)| volume));
    let message = text![
        "{volumes} {was} created blank after the backup, which kops does when a volume is \
         missing. Starting etcd on a blank volume creates a new etcd cluster. Stop all members of \
         that cluster before a restored member starts"
    ];
    Some(Warning {
        member: only_member,
        ..context
            .sources
            .etcd_cluster
            .warning(WarningType::VolumeReplaced, message)
    })
}

/// Returns warnings about old volumes that will be retired while still attached.
fn attached_volume_warnings(
    context: &RestoreContext<'_>,
    plans: &MemberRestorePlans,
) -> Vec<Warning> {
    let stranded = StrandedVolumes::find(context.volumes, context.request, plans);
    let mut attached = SharedWarnings::new();
    for volume in context.volumes.iter().filter(|volume| volume.is_attached()) {
        let Some(member_ref) = find_retiring_member(&volume.id, plans) else {
            continue;
        };
        let advice = if stranded.contains(volume) {
            "If the zone is down, that etcd cannot be stopped and may come back with newer data. \
             Follow the steps to isolate it from the restored members"
        } else {
            "Stop that etcd before a restored member starts. Otherwise a member with newer data \
             will connect to one that was rolled back"
        };
        let subject = format!("{} (on {})", volume.id, join(&volume.attached_to));
        attached.add(advice, &member_ref.member, subject);
    }
    let etcd_cluster = &context.sources.etcd_cluster;
    let kind = WarningType::RefusalOverridden;
    attached.into_warnings(etcd_cluster, kind, |advice, volumes| {
        let is = volumes.pluralize("is", "are");
        text![
            "allowed by ",
            field!(restore.allow_attached),
            ": {volumes} {is} still attached. Removing a volume's tags does not stop the etcd \
             running on it. {advice}",
        ]
    })
}

/// Returns the last member whose plan still has to retire this volume.
fn find_retiring_member<'p>(
    volume: &VolumeId,
    plans: &'p MemberRestorePlans,
) -> Option<&'p MemberRef> {
    if let Some(member) = plans
        .retire_only
        .iter()
        .rfind(|member| member.old.contains(volume))
    {
        return Some(&member.member_ref);
    }
    let member = plans
        .restored
        .iter()
        .rfind(|member| member.old.contains(volume))?;
    Some(&member.member_ref)
}
