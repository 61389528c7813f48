//! The commands that stop and start the control-plane nodes around a restore or an undo.

use etcd_backup_contract::advice::{Shell, Step, Text, Tool};
use etcd_backup_contract::text;

use crate::model::ec2::ids::InstanceId;

/// The normal size of a control-plane Auto Scaling group. kops has allowed no other size since 1.26
/// (`pkg/apis/kops/validation/instancegroup.go`).
const RUNNING_SIZE: u32 = 1;
const STOPPED_SIZE: u32 = 0;

pub(crate) const START_TOGETHER_TEXT: &str =
    "together. If one has run since you stopped it, stop it again first";

/// Builds a step from an instruction, and the commands that start these groups and instances.
pub(crate) fn start_nodes_step<'g>(
    mut instruction: Text,
    groups: impl Iterator<Item = &'g str>,
    ungrouped: &[&InstanceId],
) -> Step {
    let mut commands: Vec<Shell> = groups
        .map(|group| resize_command(group, RUNNING_SIZE))
        .collect();
    if !ungrouped.is_empty() {
        let call = ["ec2", "start-instances", "--instance-ids"];
        let instances = ungrouped.iter().map(|instance| instance.as_str());
        commands.push(Shell::new(Tool::Aws, call.into_iter().chain(instances)));
    }
    if !commands.is_empty() {
        instruction.push(text![
            ". Set each group back to its previous size, usually 1: ",
            Text::join(commands, ", ")
        ]);
    }
    Step::new(instruction).with_details(
        "Replace any node that kept running with its old volume: it does not look for another",
    )
}

pub(crate) fn stop_command(group: &str) -> Shell {
    resize_command(group, STOPPED_SIZE)
}

fn resize_command(group: &str, size: u32) -> Shell {
    let size = &size.to_string();
    let call = [
        "autoscaling",
        "update-auto-scaling-group",
        "--auto-scaling-group-name",
        group,
    ];
    let sizes = ["--min-size", size, "--desired-capacity", size];
    Shell::new(Tool::Aws, call.into_iter().chain(sizes))
}
