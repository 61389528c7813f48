//! Checks whether the volumes created by an apply are ready for use.

use etcd_backup_contract::humanize::format_list;

use super::lookup::{find_volume, has_work_for};
use super::step_check::StepDecision;
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::volume::{Volume, VolumeState, describe_failure};
use crate::model::volume_plan::member_plan::MemberRestorePlan;
use crate::model::volume_plan::member_plan::NewVolumeIds;
use crate::restore::plan::restore_plan::RestorePlan;

/// How to treat a new volume that is missing from EC2's listing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnlistedVolumePolicy {
    /// Keep waiting, because the listing is eventually consistent.
    Wait,
    /// Treat the volume as deleted, because EC2 has had enough time to list it.
    AssumeDeleted,
}

impl RestorePlan {
    /// Checks whether every new volume is ready for use.
    #[must_use]
    pub fn check_available(
        &self,
        created: &NewVolumeIds,
        volumes: &[Volume],
        unlisted: UnlistedVolumePolicy,
    ) -> StepDecision {
        let mut decision = StepDecision::Proceed;
        for (member, id) in created {
            // Skip live volumes: they may be attached, and this run no longer changes them.
            if !has_work_for(self, member) {
                continue;
            }
            decision = decision.most_severe(match (find_volume(volumes, id), unlisted) {
                (Some(volume), _) => check_usable(member, volume),
                (None, UnlistedVolumePolicy::Wait) => {
                    StepDecision::Wait(format!("{id} is not listed yet"))
                }
                (None, UnlistedVolumePolicy::AssumeDeleted) => {
                    withdraw_for_missing_volume(self, member, id)
                }
            });
        }
        decision
    }
}

/// Checks whether a member's listed new volume is ready for use.
fn check_usable(member: &Member, volume: &Volume) -> StepDecision {
    if volume.is_retired() {
        return StepDecision::undone(member, &volume.id);
    }
    match volume.state {
        VolumeState::Available | VolumeState::InUse => StepDecision::Proceed,
        VolumeState::Creating => StepDecision::Wait(format!("{} is still `creating`", volume.id)),
        _ => StepDecision::Withdraw(format!("member {member}: {}", describe_failure(volume))),
    }
}

/// Returns the decision to withdraw because a new volume has disappeared. A key that it or its
/// snapshot has is the likely cause.
fn withdraw_for_missing_volume(plan: &RestorePlan, member: &Member, id: &VolumeId) -> StepDecision {
    let reason = format!("member {member}: its volume {id} has disappeared");
    let planned = plan
        .members
        .iter()
        .find(|planned| planned.member_ref.member == *member);
    let keys = planned
        .map(MemberRestorePlan::customer_keys)
        .unwrap_or_default();
    if keys.is_empty() {
        return StepDecision::Withdraw(reason);
    }
    let keys = format_list(keys);
    StepDecision::Withdraw(format!(
        "{reason}: EC2 deletes a new volume if it may not use its KMS key or the snapshot's. Check \
         that the stack's `KmsKeyArns` parameter lists {keys}"
    ))
}
