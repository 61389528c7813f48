//! The step that starts the control-plane nodes after a restore or an undo. Their responses have it,
//! and so does the status.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Shell, Step, Text};
use etcd_backup_contract::{links, text};

use crate::model::ec2::ids::{Cluster, Zone};
use crate::model::groups::ScalingGroup;

/// Returns the groups that are at 0, and whose nodes would attach a volume in these zones.
pub(crate) fn stopped_groups<'g>(
    groups: &'g [ScalingGroup],
    cluster: &Cluster,
    zones: &BTreeSet<&Zone>,
) -> Vec<&'g ScalingGroup> {
    let stopped = groups.iter().filter(|group| {
        group.is_control_plane(cluster)
            && group.runs_etcd()
            && group.size.desired == 0
            && group.zones.iter().any(|zone| zones.contains(zone))
    });
    stopped.collect()
}

/// `instruction` names the nodes. `other_commands` start those whose groups have not been read.
pub(crate) fn start_nodes_step(
    instruction: &str,
    groups: &[&ScalingGroup],
    other_commands: Vec<Shell>,
) -> Step {
    let mut what = text![
        "{instruction}. First stop any that was already running when the volumes changed: it \
         would not switch to them"
    ];
    let commands = groups.iter().map(|group| group.start_command());
    let commands: Vec<Shell> = commands.chain(other_commands).collect();
    if !commands.is_empty() {
        what.push(text![
            ". Set each group back to its previous size, usually 1: ",
            Text::join(commands, ", ")
        ]);
    }
    let is_zero_in_spec = groups.iter().any(|group| group.max == 0);
    Step::new(what.and(is_zero_in_spec.then_some(
        "If the cluster spec has these groups at 0, put their sizes back before kops runs again",
    )))
}

/// Adds what to do after a restore that has no groups to start. kops would start nodes on any store,
/// and tag a second stage too early, so it must create the groups first.
pub(crate) fn with_missing_groups_advice(start: Step) -> Step {
    Step::new(text![
        start.what,
        ". If kops must create their groups, undo the restore instead, and follow ",
        links::DELETED_CLUSTER
    ])
}
