//! Operator steps as stored in a plan. Some can be rendered only once the refusals and new volume
//! IDs are known.

use etcd_backup_contract::advice::{Remedy, Step};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::text;

use super::resize::ResizedMembers;
use super::terraform::TerraformStateUpdate;
use crate::model::volume_plan::member_plan::NewVolumeIds;

/// An operator step whose text may not be final yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PlannedStep {
    /// A step whose text is final.
    Rendered(Step),
    /// Applies the plan, or first creates a new one if this plan has refusals.
    Apply,
    /// Grows the file systems. The text needs the new volume IDs.
    Grow(ResizedMembers),
    /// Updates the Terraform state. The text needs the new volume IDs.
    Terraform(TerraformStateUpdate),
}

impl PlannedStep {
    /// Renders the step, given the plan's refusals and the volumes created so far.
    pub(crate) fn render(&self, refusals: &[Refusal], created: &NewVolumeIds) -> Step {
        match self {
            Self::Rendered(step) => step.clone(),
            Self::Apply if refusals.is_empty() => Step::new(Remedy::Apply),
            Self::Apply => Step::new(text![
                "When the control-plane nodes are stopped, ",
                Remedy::plan_again(),
                ", and apply that plan"
            ]),
            Self::Grow(resized) => resized.grow_file_systems_step(created),
            Self::Terraform(terraform) => terraform.update_state_step(created),
        }
    }
}
