//! The way back to the data, if etcd has lost it between the stages of a restore.

use etcd_backup_contract::advice::{Precondition, Remedy, Step};
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::{links, text};

use crate::model::ec2::ids::EtcdClusterId;
use crate::model::point::advice::accept_data;

/// Returns the step that takes the place of the second stage, whose members would only join the new
/// etcd. `plan` starts the restore again.
pub(crate) fn wiped_first_stage_step(wiped: &EtcdClusterId, undo: Event, plan: Event) -> Step {
    let name = &wiped.name;
    let step = Step::new(format!(
        "The first stage of etcd {name} has lost the restored data, so do not apply the second"
    ));
    step.with_details(text![
        Precondition::DataReplacedOnPurpose,
        ", ",
        accept_data(wiped),
        ". ",
        Precondition::DataReplacedByMistake,
        ", stop the control-plane nodes, and find the cause in etcd-manager's store (",
        links::DESTRUCTIVE_ACTIONS,
        "). Then, to undo this restore, ",
        Remedy::send(undo),
        ". To plan it again, ",
        Remedy::send(plan)
    ])
}
