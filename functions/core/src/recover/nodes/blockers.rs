//! Preflight checks for node replacement. Blockers and warnings are found while the Kubernetes API
//! is still running.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Shell, Text, Tool, join};
use etcd_backup_contract::humanize::age_text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{links, printable, text};
use jiff::Timestamp;

use super::control_plane::{ControlPlaneView, resize};
use crate::model::ec2::ids::Zone;
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::groups::{LaunchCapability, ScalingGroup};
use crate::recover::action::AwsCall;
use crate::recover::observed::ObservedCluster;
use crate::recover::observed::instances::Instance;

/// The Auto Scaling processes that a group needs to replace a terminated instance.
const REPLACEMENT_PROCESSES: [&str; 4] = ["HealthCheck", "Launch", "ReplaceUnhealthy", "Terminate"];

/// The Auto Scaling process that registers new instances with load balancers.
const REGISTRATION_PROCESS: &str = "AddToLoadBalancer";

impl ControlPlaneView<'_> {
    /// Returns the reason, if any, that terminating the nodes would leave etcd running or delete a
    /// volume.
    pub(crate) fn stop_blocker(self) -> Option<Text> {
        for volume in self.etcd_volumes() {
            if let Some(reason) = self.check_foreign_attachment(volume) {
                return Some(reason);
            }
            if let Some(reason) = self
                .alive_nodes()
                .find_map(|node| check_delete_on_termination(node, volume))
            {
                return Some(reason);
            }
        }
        None
    }

    fn check_foreign_attachment(self, volume: &Volume) -> Option<Text> {
        let instance = volume
            .attached_to
            .iter()
            .find(|holder| !self.nodes().any(|node| node.id == **holder))?;
        let id = &volume.id;
        Some(text![
            "{id} is attached to {instance}, which is not in a control-plane Auto Scaling group. \
             Stop etcd there, and detach the volume"
        ])
    }

    /// Returns the reasons that new nodes would not start for one etcd cluster. `zones` lists each
    /// member's zone.
    pub(crate) fn start_blockers(self, zones: &[Zone]) -> Vec<Text> {
        let mut reasons = Vec::new();
        for group in &self.observed.groups {
            if group.has_control_plane_role() && !group.is_control_plane(&self.observed.cluster) {
                let name = printable::value(&group.name);
                reasons.push(text![
                    "group {name} has a control-plane role, but does not follow the kops naming \
                     scheme"
                ]);
            }
        }
        reasons.extend(self.check_node_capacity(zones));
        for group in self.groups() {
            reasons.extend(launch_blockers(self.observed, group));
            reasons.extend(check_warm_pool(group));
        }
        reasons
    }

    /// Reports the zones where the groups would launch fewer nodes than there are members.
    pub(crate) fn check_node_capacity(self, zones: &[Zone]) -> Option<Text> {
        let mut members_by_zone: BTreeMap<&Zone, usize> = BTreeMap::new();
        for zone in zones {
            *members_by_zone.entry(zone).or_default() += 1;
        }
        members_by_zone.retain(|zone, members| self.planned_node_count(zone) < *members);
        if members_by_zone.is_empty() {
            return None;
        }
        let zones = join(members_by_zone.into_keys());
        let message = text![
            "the kops Auto Scaling groups do not launch a control-plane node for every member in \
             {zones}. The groups are gone or in other zones, or Spotinst manages the nodes"
        ];
        let create = text!["To let kops create them, follow ", links::DELETED_CLUSTER];
        Some(message.and(self.etcd_groups().next().is_none().then_some(create)))
    }

    /// Returns how many etcd nodes will start in a zone. A group whose original size was 0 starts
    /// one node.
    fn planned_node_count(self, zone: &Zone) -> usize {
        self.etcd_groups()
            .filter(|group| group.zones.contains(zone))
            .filter_map(|group| self.group_sizes(group))
            .map(|sizes| sizes.original.desired.max(1) as usize)
            .sum()
    }

    /// Describes each group that lacks a node because its launches fail, or may fail.
    pub(crate) fn failing_launches(self, now: Timestamp) -> Vec<Text> {
        let newest_launch = self.alive_nodes().map(|node| node.launched).max();
        let mut messages = Vec::new();
        for group in self.groups() {
            let name = &group.name;
            let mut message = if let Some(failure) = &group.failed_launch {
                let reason = printable::sentence(failure.reason.trim_end_matches('.'));
                text!["{name} is failing to launch a node: {reason}. "]
            } else if let Some(reason) = &group.activities_error {
                text!["{name} lacks a node, and its launches could not be checked: {reason}. "]
            } else {
                continue;
            };
            if let Some(launched) = newest_launch {
                message.push(text![
                    "The newest control-plane node was launched ",
                    age_text(launched, now),
                    ". "
                ]);
            }
            message.push("A recovery replaces all control-plane nodes, so fix this cause first");
            messages.push(message);
        }
        messages
    }

    /// Returns warnings about side effects of replacing the nodes.
    pub(crate) fn warnings(self) -> Vec<Warning> {
        let mut warnings = Vec::new();
        let changed = join(
            self.groups()
                .filter(|group| self.has_template_changed(group))
                .map(|group| &group.name),
        );
        if !changed.is_empty() {
            let message = format!(
                "the launch template of {changed} has changed since the nodes started. The new \
                 nodes will use the changed template"
            );
            warnings.push(Warning::new(WarningType::NodesAffected, message));
        }
        let mut keys = self
            .observed
            .instances
            .iter()
            .flat_map(|instance| instance.tags.keys());
        if keys.any(|key| key.starts_with(tags::KARPENTER_PREFIX)) {
            let message = "Karpenter will terminate each of its nodes that is missing from the \
                           restored data, without draining it";
            warnings.push(Warning::new(WarningType::NodesAffected, message));
        }
        warnings
    }

    /// Returns whether any of the group's instances uses a different launch template version than a
    /// newly launched instance would use.
    fn has_template_changed(self, group: &ScalingGroup) -> bool {
        let Some(LaunchCapability::Possible(Some(next))) = self.observed.launches.get(&group.name)
        else {
            return false;
        };
        group
            .members
            .iter()
            .filter_map(|member| member.template_version.as_ref())
            .any(|version| version != next)
    }

    /// Returns calls that test the permissions needed to stop the nodes. The resize calls keep each
    /// group's current size.
    pub(crate) fn preflight_calls(self) -> Vec<AwsCall> {
        let terminations = self
            .alive_nodes()
            .map(|node| AwsCall::Terminate(node.id.clone()));
        let resizes = self.groups().map(|group| resize(group, group.size));
        terminations.chain(resizes).collect()
    }
}

fn check_suspended_processes(group: &ScalingGroup) -> Option<Text> {
    let needed = REPLACEMENT_PROCESSES
        .into_iter()
        .chain([REGISTRATION_PROCESS]);
    let suspended: Vec<&str> = needed
        .filter(|process| group.suspended.contains(*process))
        .collect();
    let consequence = match suspended.as_slice() {
        [] => return None,
        [REGISTRATION_PROCESS] => "not register nodes with the API load balancer",
        _ => "not replace instances",
    };
    let name = &group.name;
    let resume = [
        "autoscaling",
        "resume-processes",
        "--auto-scaling-group-name",
        name,
        "--scaling-processes",
    ];
    Some(text![
        "{name} would {consequence}, because processes are suspended. Resume them: ",
        Shell::new(Tool::Aws, resume.iter().chain(&suspended))
    ])
}

/// Reports a warm pool, which would launch instances up to the group's maximum size. kops allows
/// warm pools for API servers (`ValidateInstanceGroup`).
fn check_warm_pool(group: &ScalingGroup) -> Option<Text> {
    if !group.has_warm_pool {
        return None;
    }
    let name = &group.name;
    let delete = [
        "autoscaling",
        "delete-warm-pool",
        "--auto-scaling-group-name",
        name,
        "--force-delete",
    ];
    Some(text![
        "{name} cannot be stopped, because its warm pool would launch instances. Delete the pool \
         (the next kops update recreates it): ",
        Shell::new(Tool::Aws, delete)
    ])
}

/// Reports a volume that EC2 would delete together with the node.
pub(crate) fn check_delete_on_termination(node: &Instance, volume: &Volume) -> Option<Text> {
    let id = &volume.id;
    let (node, device) = (&node.id, node.delete_on_termination.get(id)?);
    let mapping =
        serde_json::json!([{"DeviceName": device, "Ebs": {"DeleteOnTermination": false}}])
            .to_string();
    let keep = [
        "ec2",
        "modify-instance-attribute",
        "--instance-id",
        node.as_str(),
        "--block-device-mappings",
        &mapping,
    ];
    Some(text![
        "terminating {node} would delete {id}. To keep the volume: ",
        Shell::new(Tool::Aws, keep)
    ])
}

/// Returns the reasons that the group would not replace a terminated instance.
pub(crate) fn launch_blockers(
    observed: &ObservedCluster,
    group: &ScalingGroup,
) -> impl Iterator<Item = Text> {
    check_suspended_processes(group)
        .into_iter()
        .chain(check_launch_template(observed, group))
}

fn check_launch_template(observed: &ObservedCluster, group: &ScalingGroup) -> Option<Text> {
    let name = &group.name;
    match observed.launches.get(name)? {
        LaunchCapability::Possible(_) => None,
        LaunchCapability::TemplateMissing => Some(text![
            "{name} cannot launch an instance: its launch template is gone. Recreate it with \
             kops, but only while every etcd member has its volume"
        ]),
        LaunchCapability::ImageMissing(image) => {
            let image = printable::value(image);
            Some(text![
                "{name} cannot launch an instance: its AMI {image} no longer exists. Set a \
                 different AMI in its launch template"
            ])
        }
    }
}
