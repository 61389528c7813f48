//! After an apply has made its volumes: whether they can be used.

use super::lookup::{find, has_work_for};
use super::step_check::StepDecision;
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::volume::{Volume, VolumeState, failed};
use crate::model::restoration::member_plan::NewVolumes;
use crate::restore::plan::restore_plan::RestorePlan;

/// What it means if EC2 does not list a new volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unlisted {
    /// EC2's listing may just be late.
    MayBeLate,
    /// EC2 has had enough time to list it.
    IsGone,
}

impl RestorePlan {
    /// Whether every new volume can be used.
    #[must_use]
    pub fn available(
        &self,
        made: &NewVolumes,
        volumes: &[Volume],
        unlisted: Unlisted,
    ) -> StepDecision {
        let mut step_check = StepDecision::Clear;
        for (member, id) in made {
            // A volume that is live may be attached, and this run has nothing to do with it any
            // more.
            if !has_work_for(self, member) {
                continue;
            }
            step_check = step_check.or_worse(match (find(volumes, id), unlisted) {
                (Some(volume), _) => usable(member, volume),
                (None, Unlisted::MayBeLate) => {
                    StepDecision::Wait(format!("{id} is not listed yet"))
                }
                (None, Unlisted::IsGone) => vanished(self, member, id),
            });
        }
        step_check
    }
}

/// Whether a member's new volume, which EC2 lists, can be used.
fn usable(member: &Member, volume: &Volume) -> StepDecision {
    if volume.is_retired() {
        return StepDecision::undone(member, &volume.id);
    }
    match volume.state {
        VolumeState::Available | VolumeState::InUse => StepDecision::Clear,
        VolumeState::Creating => StepDecision::Wait(format!("{} is still `creating`", volume.id)),
        _ => StepDecision::Withdraw(format!("member {member}: {}", failed(volume))),
    }
}

/// A new volume is gone. If it had a KMS key, the message names that as the likely reason.
fn vanished(plan: &RestorePlan, member: &Member, id: &VolumeId) -> StepDecision {
    let why = format!("member {member}: its volume {id} has disappeared");
    let planned = plan
        .members
        .iter()
        .find(|planned| planned.member_ref.member == *member);
    let key = planned.and_then(|planned| planned.new.settings.kms_key.as_ref());
    StepDecision::Withdraw(match key {
        Some(key) => {
            format!("{why}: EC2 deletes a new volume if access to its KMS key is denied ({key})")
        }
        None => why,
    })
}
