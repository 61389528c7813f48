//! The operator step that updates the Terraform state before the next `terraform apply`. Without
//! it, Terraform would retag the retired volumes or create blank ones.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Shell, Step, join};
use etcd_backup_contract::text;

use super::placeholder::new_volume_or_placeholder;
use crate::model::ec2::ids::{Member, MemberRef};
use crate::model::ec2::volume::Volume;
use crate::model::kops::terraform::{
    is_terraform_managed, pre_apply_advice, reimport_commands, state_rm_command,
};
use crate::model::restores::closing_steps::import_volumes_step;
use crate::model::volume_plan::member_plan::{
    MemberRestorePlan, MemberRestorePlans, NewVolumeIds, RetireOnlyPlan,
};

/// The members whose volumes have to change in Terraform's state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TerraformStateUpdate {
    /// Whether a tag shows that the cluster uses Terraform.
    is_detected: bool,
    restored: Vec<MemberRef>,
    retire_only: Vec<RetireOnlyPlan>,
}

impl TerraformStateUpdate {
    pub(super) fn new(plans: &MemberRestorePlans, volumes: &[Volume]) -> Self {
        Self {
            is_detected: plans
                .restored
                .iter()
                .any(|member| has_terraform_tag(member, volumes)),
            restored: plans
                .restored
                .iter()
                .map(|member| member.member_ref.clone())
                .collect(),
            retire_only: plans.retire_only.clone(),
        }
    }

    fn commands(&self, created: &NewVolumeIds) -> Vec<Shell> {
        let mut commands = Vec::new();
        for member_ref in &self.restored {
            commands.extend(reimport_commands(
                member_ref,
                &new_volume_or_placeholder(&member_ref.member, created),
            ));
        }
        for member in &self.retire_only {
            commands.push(state_rm_command(&member.member_ref));
        }
        commands
    }
}

/// Returns the step that swaps each etcd cluster's volumes in the Terraform state.
pub(super) fn update_state_step(updates: &[(&TerraformStateUpdate, &NewVolumeIds)]) -> Step {
    let commands = updates
        .iter()
        .flat_map(|(update, created)| update.commands(created));
    let run = pre_apply_advice(commands);
    let retire_only = updates.iter().flat_map(|(update, _)| &update.retire_only);
    let joining: BTreeSet<&Member> = retire_only
        .filter(|member| member.rejoins)
        .map(|member| &member.member_ref.member)
        .collect();
    let blank = if joining.is_empty() {
        String::new()
    } else {
        format!(", and must create a blank one for {}", join(joining))
    };
    let check = format!(
        "Afterwards, `terraform plan` must not change any of these volumes{blank} (`terraform state \
         list` shows their addresses)"
    );
    if updates.iter().any(|(update, _)| update.is_detected) {
        return Step::new(text!["Terraform still tracks the old volumes. ", run])
            .with_details(check);
    }
    import_volumes_step(text![run, ". {check}"])
}

/// Returns whether a tag on the member's old or new volume mentions Terraform.
fn has_terraform_tag(member: &MemberRestorePlan, volumes: &[Volume]) -> bool {
    let mut old = volumes
        .iter()
        .filter(|volume| member.has_old_volume(&volume.id));
    is_terraform_managed(&member.final_tags) || old.any(|volume| is_terraform_managed(&volume.tags))
}
