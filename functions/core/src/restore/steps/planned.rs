//! A step in a plan. Some can only be worded when it is known how the plan ends.

use etcd_backup_contract::advice::{Remedy, Step};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::text;

use super::growth::GrowingMembers;
use super::terraform::Terraform;
use crate::model::restoration::member_plan::NewVolumes;

/// One of the operator's steps, as the plan keeps it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PlannedStep {
    /// Its words are final.
    Worded(Step),
    /// Pauses kops. This is the first step that changes something.
    Pause,
    /// Applies the plan, or makes one that can be applied.
    Apply,
    /// Grows the file systems. It names the new volumes.
    Grow(GrowingMembers),
    /// Updates Terraform's state. It names the new volumes.
    Terraform(Terraform),
}

impl PlannedStep {
    /// The step's words, in a plan that has these refusals and has made these volumes.
    pub(crate) fn worded(&self, refusals: &[Refusal], made: &NewVolumes) -> Step {
        match self {
            Self::Worded(step) => step.clone(),
            Self::Pause => pause(),
            Self::Apply if refusals.is_empty() => Step::new(Remedy::Apply),
            Self::Apply => Step::new(text![
                "When the control-plane nodes are stopped, ",
                Remedy::plan_again(),
                ", and apply that plan"
            ]),
            Self::Grow(growth) => growth.grow_file_systems(made),
            Self::Terraform(terraform) => terraform.update_state(made),
        }
    }
}

/// From 1.31 on, kops recommends `kops reconcile cluster`, which also updates and rolls the cluster
/// (its release notes).
fn pause() -> Step {
    Step::new(
        "Pause everything that runs `kops update cluster`, `kops reconcile cluster` or `terraform \
         apply` until the restore is finished",
    )
    .with("During the restore, these commands could fail, remove tags, or tag a volume too early")
}
