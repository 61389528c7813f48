//! Ensures that an apply does exactly what its plan showed, or nothing. The apply event carries the
//! plan's snapshots, the volumes to retire, and a digest of everything else.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::VolumeSettings;
use etcd_backup_contract::text;

use super::restore_plan::RestorePlan;
use super::resume::with_undo_advice;
use crate::model::ec2::digest::DigestBuilder;
use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::tags::{DLM_MANAGED, Tags};
use crate::model::volume_plan::member_plan::{MemberRestorePlan, MemberRestoreState};
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::{ConfirmedPlan, RestoreRequest};

/// The version of the digest format. Changing it invalidates existing plans.
const DIGEST_VERSION: u8 = 2;

/// Extracts the parts of a plan that its apply event must carry.
pub(super) fn confirmed_plan(plan: &RestorePlan, observed: &RestoreObservation) -> ConfirmedPlan {
    let digest = if observed.encryption_error.is_some() && !has_requested_key(plan) {
        digest(&without_encryption(plan, Some(UNKNOWN_KEY)), &plan.retire)
    } else {
        digest(plan, &plan.retire)
    };
    ConfirmedPlan {
        snapshots: plan
            .members
            .iter()
            .map(|member| {
                (
                    member.member_ref.member.clone(),
                    member.new.snapshot.clone(),
                )
            })
            .collect(),
        retire: plan.retire.clone(),
        digest: Some(digest),
        is_legacy: false,
    }
}

/// Refuses an apply that would deviate from its confirmed plan. If the restore has not started, it
/// is also refused when a better snapshot than the planned one has become available.
pub(super) fn enforce_confirmed_plan(
    plan: &mut RestorePlan,
    request: &RestoreRequest,
    superseded: Option<&str>,
    observed: &RestoreObservation,
) {
    let Some(apply) = &request.apply else {
        return;
    };
    // Later-stage events and version 0.1 events have no digest.
    if apply.confirmed.digest.is_none() {
        return;
    }
    // Nobody should stop the nodes for an apply that would then be refused.
    let is_attached = |refusal: &Refusal| refusal.kind == RefusalKind::VolumeAttached;
    let is_about_volume = |it: &Refusal| is_attached(it) || it.kind == RefusalKind::MemberClaimed;
    let asks_to_stop_nodes =
        plan.refusals.iter().any(is_attached) && plan.refusals.iter().all(is_about_volume);
    if !plan.refusals.is_empty() && !asks_to_stop_nodes {
        return;
    }
    let changed = |change: &str| {
        text![
            "something has changed since the plan: {change}; ",
            Remedy::plan_again()
        ]
    };
    let message = if let Some(change) = find_plan_change(plan, &apply.confirmed, superseded) {
        changed(&change)
    } else if matches_digest(plan, &apply.confirmed, observed) {
        // An undo restores the volumes in the confirmed plan, not those in the current listing.
        plan.retire.clone_from(&apply.confirmed.retire);
        return;
    } else if let Some(error) = &observed.encryption_error {
        plan.is_unconfirmed = true;
        text![
            "the new volumes' encryption cannot be compared with the plan: ",
            error,
            ". To retry, ",
            Remedy::again(),
            ". If the call keeps failing, ",
            Remedy::plan_again()
        ]
    } else {
        changed("the settings, tags, zones or members no longer match the plan")
    };
    let refusal = Refusal::new(RefusalKind::PlanChanged, message);
    plan.refusals = vec![with_undo_advice(
        refusal,
        observed,
        request,
        &plan.etcd_cluster,
    )];
}

/// Describes the first difference from the confirmed snapshots and volumes.
fn find_plan_change(
    plan: &RestorePlan,
    confirmed: &ConfirmedPlan,
    superseded: Option<&str>,
) -> Option<String> {
    // A started restore keeps its snapshots, even if better ones now exist.
    if let Some(superseded) = superseded
        && !has_started(plan)
    {
        return Some(superseded.to_owned());
    }
    if let Some(change) = find_snapshot_change(plan, confirmed) {
        return Some(change);
    }
    find_retirement_change(plan, confirmed)
}

/// Stands for the key in the digest of a plan that could not read the encryption defaults.
const UNKNOWN_KEY: &str = "unknown";

/// Returns whether the plan has the confirmed digest. A plan that could not read the encryption
/// defaults matches whatever they turn out to be.
fn matches_digest(
    plan: &RestorePlan,
    confirmed: &ConfirmedPlan,
    observed: &RestoreObservation,
) -> bool {
    let is_confirmed =
        |plan: &RestorePlan| confirmed.digest == Some(digest(plan, &confirmed.retire));
    let matches = |plan: &RestorePlan| {
        is_confirmed(plan) || earlier_plans(plan, observed).iter().any(is_confirmed)
    };
    if matches(plan) {
        return true;
    }
    if has_requested_key(plan) {
        return false;
    }
    // Version 0.9 predicted no encryption if either lookup was denied.
    let is_from_0_9 =
        observed.encryption_error.is_some() && matches(&without_encryption(plan, None));
    is_from_0_9 || matches(&without_encryption(plan, Some(UNKNOWN_KEY)))
}

/// Returns the plans that earlier versions could have made, which passed more tags on to the volumes:
/// cleanup marks until 0.14, and also Data Lifecycle Manager's marker in 0.10.
fn earlier_plans(plan: &RestorePlan, observed: &RestoreObservation) -> Vec<RestorePlan> {
    let marks = |member: &MemberRestorePlan| member.cleanup_marks.clone();
    let marks_and_dlm_tag = |member: &MemberRestorePlan| {
        let mut snapshots = observed.snapshots.iter();
        let source = snapshots.find(|snapshot| snapshot.id == member.new.snapshot);
        let value = source.and_then(|snapshot| snapshot.tags.get(DLM_MANAGED));
        let mut tags = marks(member);
        tags.extend(value.map(|value| (DLM_MANAGED.to_owned(), value.clone())));
        tags
    };
    let mut plans = Vec::from(with_tags(plan, marks));
    plans.extend(with_tags(plan, marks_and_dlm_tag));
    plans
}

/// Returns the plan with more tags for each volume: at the cutover, and also at creation, as when
/// custom tags are copied.
fn with_tags(plan: &RestorePlan, added: impl Fn(&MemberRestorePlan) -> Tags) -> [RestorePlan; 2] {
    let mut at_cutover = plan.clone();
    for member in &mut at_cutover.members {
        member.final_tags.extend(added(member));
    }
    let mut at_creation = at_cutover.clone();
    for member in &mut at_creation.members {
        member.new.custom_tags.extend(added(member));
    }
    [at_cutover, at_creation]
}

fn has_requested_key(plan: &RestorePlan) -> bool {
    plan.members.iter().any(|it| it.new.kms_key.is_some())
}

fn without_encryption(plan: &RestorePlan, key: Option<&str>) -> RestorePlan {
    let mut plan = plan.clone();
    for member in &mut plan.members {
        member.new.settings.encrypted = false;
        member.new.settings.kms_key = key.map(str::to_owned);
    }
    plan
}

fn has_started(plan: &RestorePlan) -> bool {
    plan.members
        .iter()
        .any(|member| member.state != MemberRestoreState::New)
}

fn find_snapshot_change(plan: &RestorePlan, confirmed: &ConfirmedPlan) -> Option<String> {
    for member in &plan.members {
        let name = &member.member_ref.member;
        let snapshot = &member.new.snapshot;
        let shown = confirmed.snapshots.get(name);
        if shown != Some(snapshot) {
            let shown = shown.map_or("none", SnapshotId::as_str);
            return Some(format!(
                "member {name} would now be restored from {snapshot}, but the plan showed {shown}"
            ));
        }
    }
    None
}

fn find_retirement_change(plan: &RestorePlan, confirmed: &ConfirmedPlan) -> Option<String> {
    let has_started = has_started(plan);
    // Once the restore has started, compare only the volumes not yet retired. A volume that the
    // plan did not list is ignored, even if it is tagged as retired.
    let mut added: BTreeSet<&VolumeId> = if has_started {
        let restored = plan.members.iter().flat_map(|member| &member.old);
        let retire_only = plan.retire_only.iter().flat_map(|member| &member.old);
        restored.chain(retire_only).collect()
    } else {
        plan.retire.iter().collect()
    };
    added.retain(|volume| !confirmed.retire.contains(*volume));
    if !added.is_empty() {
        return Some(format!(
            "{} would be retired too, which the plan did not show",
            join(added)
        ));
    }
    // Once the restore has started, planned volumes may already be retired or deleted.
    let removed: Vec<&VolumeId> = confirmed.retire.difference(&plan.retire).collect();
    if !has_started && !removed.is_empty() {
        return Some(format!("{} would no longer be retired", join(removed)));
    }
    None
}

/// Returns a digest of everything that a plan would do, excluding its ID and the progress of
/// earlier attempts.
fn digest(plan: &RestorePlan, retire: &BTreeSet<VolumeId>) -> String {
    let mut digest = DigestBuilder::new();
    digest.write_text(&DIGEST_VERSION);
    digest.write_text(&plan.etcd_cluster);
    digest.write_text(&plan.slot.map(|slot| slot.to_string()).unwrap_or_default());
    digest.write_text(&plan.cut_over);
    for member in &plan.members {
        let new = &member.new;
        digest.write_text(&member.member_ref);
        digest.write_text(&member.stage);
        digest.write_text(&new.snapshot);
        digest.write_text(&new.zone);
        add_settings(&mut digest, &new.settings);
        digest.write_text(&new.kms_key.as_deref().unwrap_or_default());
        add_tags(&mut digest, &member.final_tags);
        add_tags(&mut digest, &new.custom_tags);
        add_tags(&mut digest, &new.required_tags);
    }
    // A member that does not rejoin need not be hashed by name, because the IDs of its volumes to
    // retire are hashed below.
    for rejoining in plan.retire_only.iter().filter(|member| member.rejoins) {
        digest.write_text(&rejoining.member_ref);
    }
    for volume in retire {
        digest.write_text(volume);
    }
    digest.finish()
}

fn add_settings(digest: &mut DigestBuilder, settings: &VolumeSettings) {
    let VolumeSettings {
        volume_type,
        size_gib,
        iops,
        throughput,
        encrypted,
        kms_key,
        initialization_rate,
    } = settings;
    digest.write_text(volume_type);
    digest.write_text(size_gib);
    for number in [iops, throughput, initialization_rate] {
        digest.write_text(&number.unwrap_or_default());
    }
    digest.write_text(encrypted);
    digest.write_text(&kms_key.as_deref().unwrap_or_default());
}

fn add_tags(digest: &mut DigestBuilder, tags: &Tags) {
    for (key, value) in tags {
        digest.write_text(key);
        digest.write_text(value);
    }
    digest.write_terminator();
}
