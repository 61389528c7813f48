//! Operator steps that stop and restart the restored members' control-plane nodes.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Shell, Step, Text, Tool, join};
use etcd_backup_contract::text;

use crate::model::ec2::ids::{Cluster, InstanceId, Zone};
use crate::model::ec2::volume::Volume;
use crate::model::groups::{ScalingGroup, start_command, stop_command};
use crate::model::restores::node_steps::{start_nodes_step, stopped_groups};
use crate::restore::observed::{ControlPlaneNode, RestoreObservation};

/// The control-plane nodes affected by a restore.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct AffectedNodes {
    control_plane: Vec<ControlPlaneNode>,
    /// Instances that have an old volume attached but are not tagged as control-plane nodes.
    other_instances: BTreeSet<InstanceId>,
    /// The groups that start these nodes, by name, as far as they were read.
    groups: BTreeMap<String, ScalingGroup>,
    /// Whether the groups were read, and the cluster has none for its control plane.
    lacks_groups: bool,
}

impl AffectedNodes {
    /// Selects all of the cluster's control-plane nodes. `attached` lists the old volumes that are
    /// still attached.
    pub(crate) fn all(observed: &RestoreObservation, attached: &[&Volume]) -> Self {
        let is_control_plane =
            |instance: &InstanceId| observed.nodes.iter().any(|node| node.instance == *instance);
        Self {
            control_plane: observed.nodes.clone(),
            other_instances: attached
                .iter()
                .flat_map(|volume| &volume.attached_to)
                .filter(|instance| !is_control_plane(instance))
                .cloned()
                .collect(),
            ..Self::default()
        }
    }

    /// Adds the listed groups, for volumes in these zones. EC2 lists a terminated node for only
    /// an hour, but does so even if its group is gone.
    pub(crate) fn add_groups(
        &mut self,
        listed: &[ScalingGroup],
        cluster: &Cluster,
        zones: &BTreeSet<&Zone>,
    ) {
        let mut groups = stopped_groups(listed, cluster, zones);
        for node in &mut self.control_plane {
            match listed
                .iter()
                .find(|it| Some(&it.name) == node.group.as_ref())
            {
                Some(group) => groups.push(group),
                None if node.is_terminated => node.group = None,
                None => {}
            }
        }
        self.groups = groups
            .into_iter()
            .map(|it| (it.name.clone(), it.clone()))
            .collect();
        // A running node shows that its group exists, even if that lacks the role tag.
        self.lacks_groups = self.control_plane.iter().all(|node| node.group.is_none())
            && !listed.iter().any(|it| it.is_control_plane(cluster));
    }

    pub(super) fn lacks_groups(&self) -> bool {
        self.lacks_groups
    }

    /// Selects the control-plane nodes that are in these zones or hold one of the `attached`
    /// volumes.
    pub(super) fn in_zones(
        observed: &RestoreObservation,
        zones: &BTreeSet<&Zone>,
        attached: &[&Volume],
    ) -> Self {
        let holds_old_volume = |node: &ControlPlaneNode| {
            attached
                .iter()
                .any(|volume| volume.attached_to.contains(&node.instance))
        };
        let mut nodes = Self::all(observed, attached);
        nodes
            .control_plane
            .retain(|node| zones.contains(&node.zone) || holds_old_volume(node));
        nodes
    }

    /// Returns the nodes that any of several restores affects.
    pub(super) fn union<'a>(all: impl IntoIterator<Item = &'a Self>) -> Self {
        let mut union = Self::default();
        for nodes in all {
            for node in &nodes.control_plane {
                if union
                    .control_plane
                    .iter()
                    .all(|known| known.instance != node.instance)
                {
                    union.control_plane.push(node.clone());
                }
            }
            union.other_instances.extend(nodes.other_instances.clone());
            union.groups.extend(nodes.groups.clone());
            union.lacks_groups |= nodes.lacks_groups;
        }
        union
    }

    /// Returns whether a node outside these zones still runs.
    pub(super) fn is_any_running(&self, stranded_zones: &BTreeSet<Zone>) -> bool {
        let mut nodes = self.control_plane.iter();
        nodes.any(|node| !node.is_terminated && !stranded_zones.contains(&node.zone))
    }

    /// Returns the steps that stop the nodes. All nodes must be down before any is started again,
    /// because a rolled-back member must not connect to a member that kept running.
    pub(super) fn stop_steps(&self, stranded_zones: &BTreeSet<&Zone>) -> Vec<Step> {
        let mut steps = Vec::new();
        steps.extend(stop_groups_step(self, stranded_zones));
        let ungrouped = ungrouped_instances(&self.control_plane);
        if !ungrouped.is_empty() {
            steps.push(Step::new(format!(
                "Stop these instances, which are not in an Auto Scaling group, and detach their \
                 etcd volumes: {}",
                join(ungrouped)
            )));
        }
        if !self.other_instances.is_empty() {
            steps.push(Step::new(format!(
                "Stop etcd on these instances, and detach their etcd volumes: {}",
                join(&self.other_instances)
            )));
        }
        if steps.is_empty() {
            steps.push(Step::new(
                "Make sure that no control-plane node is running for these members. No instance \
                 with their tags was found",
            ));
        }
        steps
    }

    /// Returns the commands that set the running nodes' groups to 0.
    pub(crate) fn stop_commands(&self) -> Vec<Shell> {
        let groups = instances_by_group(&self.control_plane).into_iter();
        let running = groups.filter(|(_, instances)| !instances.is_empty());
        running.map(|(group, _)| stop_command(group)).collect()
    }

    /// Returns the step that starts all nodes of a multi-member etcd cluster.
    pub(crate) fn start_all_step(&self) -> Step {
        self.start_step("Start all control-plane nodes together")
    }

    /// Returns the step that starts the node of a single-member etcd cluster.
    pub(crate) fn start_single_step(&self) -> Step {
        self.start_step("Start the control-plane node")
    }

    /// Returns the step that starts the nodes outside these zones. Nodes inside them must not start
    /// yet.
    pub(super) fn start_other_zones_step(&self, zones: &BTreeSet<&Zone>) -> Step {
        let mut outside = self.clone();
        outside
            .control_plane
            .retain(|node| !zones.contains(&node.zone));
        outside
            .groups
            .retain(|_, group| !group.zones.iter().any(|zone| zones.contains(zone)));
        let zones = join(zones.iter().copied());
        outside.start_step(&format!(
            "Start the control-plane nodes outside {zones} together"
        ))
    }

    fn start_step(&self, instruction: &str) -> Step {
        let named = instances_by_group(&self.control_plane).into_keys();
        let unread = named.filter(|name| !self.groups.contains_key(*name));
        let mut commands: Vec<Shell> = unread.map(start_command).collect();
        let ungrouped = ungrouped_instances(&self.control_plane);
        if !ungrouped.is_empty() {
            let call = ["ec2", "start-instances", "--instance-ids"];
            let instances = ungrouped.iter().map(|instance| instance.as_str());
            commands.push(Shell::new(Tool::Aws, call.into_iter().chain(instances)));
        }
        let groups: Vec<&ScalingGroup> = self.groups.values().collect();
        start_nodes_step(instruction, &groups, commands)
    }
}

/// Returns the step that scales the nodes' groups to 0, or `None` if no group has an instance. EC2
/// may be unable to terminate a node in a stranded zone, so a later step says when to wait for that.
fn stop_groups_step(affected: &AffectedNodes, stranded_zones: &BTreeSet<&Zone>) -> Option<Step> {
    let (nodes, commands) = (&affected.control_plane, affected.stop_commands());
    if commands.is_empty() {
        return None;
    }
    let step = Step::new(text![
        "Stop the control-plane nodes. Note the sizes of their Auto Scaling groups, and set them \
         to 0: ",
        Text::join(commands, ", ")
    ]);
    let mut awaited: Vec<_> = instances_by_group(nodes).into_values().flatten().collect();
    for node in nodes {
        if stranded_zones.contains(&node.zone) {
            awaited.retain(|instance| **instance != node.instance);
        }
    }
    if awaited.is_empty() {
        return Some(step);
    }
    let awaited = join(awaited);
    Some(step.with_details(text![
        "Wait until EC2 has terminated {awaited}. kops' lifecycle hook delays that by \
         minutes, unless you terminate them yourself"
    ]))
}

/// Groups the non-terminated instances by Auto Scaling group. A group's list may be empty.
fn instances_by_group(nodes: &[ControlPlaneNode]) -> BTreeMap<&str, Vec<&InstanceId>> {
    let mut groups: BTreeMap<&str, Vec<&InstanceId>> = BTreeMap::new();
    for node in nodes {
        let Some(group) = &node.group else {
            continue;
        };
        let instances = groups.entry(group).or_default();
        if !node.is_terminated {
            instances.push(&node.instance);
        }
    }
    groups
}

/// Returns the non-terminated nodes that belong to no Auto Scaling group.
fn ungrouped_instances(nodes: &[ControlPlaneNode]) -> Vec<&InstanceId> {
    nodes
        .iter()
        .filter(|node| node.group.is_none() && !node.is_terminated)
        .map(|node| &node.instance)
        .collect()
}
