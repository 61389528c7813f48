//! Auto Scaling groups, and detection of those that form a cluster's control plane.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Shell, Tool};
use jiff::Timestamp;

use crate::model::ec2::ids::{Cluster, InstanceId, Zone};
use crate::model::ec2::tags::{self, Tags};
use crate::model::recovery::record::GroupSize;

/// A type of control-plane group. kops names groups `<instance group>.<kind>.<cluster>`
/// (`AutoscalingGroupName` in `pkg/model/names.go`) and tags them with their role.
struct ControlPlaneGroupKind {
    name: &'static str,
    /// A group of this kind has at least one of these tags.
    roles: &'static [&'static str],
}

const ETCD_GROUP: ControlPlaneGroupKind = ControlPlaneGroupKind {
    name: "masters",
    roles: &[tags::ROLE_MASTER, tags::ROLE_CONTROL_PLANE],
};
const API_SERVER_GROUP: ControlPlaneGroupKind = ControlPlaneGroupKind {
    name: "apiservers",
    roles: &[tags::ROLE_API_SERVER],
};
const GROUP_KINDS: [ControlPlaneGroupKind; 2] = [ETCD_GROUP, API_SERVER_GROUP];

/// Returns EC2 wildcard patterns that match a cluster's control-plane group names.
#[must_use]
pub fn group_name_patterns(cluster: &Cluster) -> [String; 2] {
    GROUP_KINDS.map(|kind| format!("*.{}.{cluster}", kind.name))
}

/// The normal size of a control-plane group.
const RUNNING_SIZE: &str = "1";
const STOPPED_SIZE: &str = "0";

pub(crate) fn start_command(group: &str) -> Shell {
    resize_command(group, RUNNING_SIZE)
}

pub(crate) fn stop_command(group: &str) -> Shell {
    resize_command(group, STOPPED_SIZE)
}

fn resize_command(group: &str, size: &str) -> Shell {
    let call = [
        "autoscaling",
        "update-auto-scaling-group",
        "--auto-scaling-group-name",
        group,
    ];
    let sizes = ["--min-size", size, "--desired-capacity", size];
    Shell::new(Tool::Aws, call.into_iter().chain(sizes))
}

/// An Auto Scaling group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScalingGroup {
    /// The group's full name.
    pub name: String,
    /// The group's tags.
    pub tags: Tags,
    /// The Availability Zones in which the group launches instances.
    pub zones: BTreeSet<Zone>,
    /// The minimum size and desired capacity.
    pub size: GroupSize,
    /// The maximum size.
    pub max: u32,
    /// The names of the suspended scaling processes.
    pub suspended: BTreeSet<String>,
    /// Whether the group has a warm pool of spare instances.
    pub has_warm_pool: bool,
    /// The group's instances.
    pub members: Vec<GroupMember>,
    /// The last failed launch, if the group is short of instances.
    pub failed_launch: Option<FailedLaunch>,
    /// The error from reading the group's scaling activities, which are read only if it is short of
    /// instances.
    pub activities_error: Option<String>,
}

/// A failed Auto Scaling launch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedLaunch {
    /// The time at which the launch started.
    pub at: Timestamp,
    /// The failure reason reported by Auto Scaling.
    pub reason: String,
}

/// An instance, as listed by its Auto Scaling group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupMember {
    /// The instance ID.
    pub id: InstanceId,
    /// The instance's lifecycle state in the group.
    pub lifecycle: GroupLifecycle,
    /// The launch template version that the instance was launched from.
    pub template_version: Option<String>,
}

/// An instance's lifecycle state in its Auto Scaling group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupLifecycle {
    /// The instance counts toward the desired capacity, but its launch can still fail.
    Pending,
    /// The instance is in service and counts toward the desired capacity.
    InService,
    /// The group is terminating the instance. A lifecycle hook keeps it listed for minutes after it
    /// has terminated.
    Terminating,
    /// The group neither manages nor health-checks the instance, so it stays listed after
    /// termination, even once EC2 no longer lists it.
    Standby,
}

impl GroupLifecycle {
    pub(crate) fn counts_toward_capacity(self) -> bool {
        matches!(self, Self::Pending | Self::InService)
    }
}

/// Whether an Auto Scaling group is able to launch instances.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LaunchCapability {
    /// The group can launch instances, from this launch template version if it uses a template.
    Possible(Option<String>),
    /// The group's launch template or launch configuration no longer exists.
    TemplateMissing,
    /// The group's AMI no longer exists.
    ImageMissing(String),
}

impl ScalingGroup {
    /// Returns the group's name without the cluster suffix, if it is a kops control-plane group.
    /// Its name, role tag and cluster tag must all match.
    #[must_use]
    pub fn short_name(&self, cluster: &Cluster) -> Option<&str> {
        if !tags::has_value(&self.tags, tags::CLUSTER, cluster.as_str()) {
            return None;
        }
        let short = self
            .name
            .strip_suffix(cluster.as_str())?
            .strip_suffix('.')?;
        let matches_kind = |kind: &ControlPlaneGroupKind| {
            short.ends_with(&format!(".{}", kind.name)) && self.has_role(kind)
        };
        if GROUP_KINDS.iter().any(matches_kind) {
            Some(short)
        } else {
            None
        }
    }

    /// Returns whether this is one of the cluster's kops control-plane groups.
    #[must_use]
    pub fn is_control_plane(&self, cluster: &Cluster) -> bool {
        self.short_name(cluster).is_some()
    }

    /// Returns whether fewer instances are in service than desired. Only in-service instances prove
    /// that launches work.
    #[must_use]
    pub fn is_below_capacity(&self) -> bool {
        self.count(GroupLifecycle::InService) < self.size.desired as usize
    }

    /// Returns the command that scales the group to one node. It raises a maximum of 0, because Auto
    /// Scaling rejects a desired capacity above it (API reference, `UpdateAutoScalingGroup`).
    pub(crate) fn start_command(&self) -> Shell {
        let mut command = start_command(&self.name);
        if self.max == 0 {
            command
                .arguments
                .extend(["--max-size", RUNNING_SIZE].map(str::to_owned));
        }
        command
    }

    pub(crate) fn count(&self, lifecycle: GroupLifecycle) -> usize {
        self.members
            .iter()
            .filter(|member| member.lifecycle == lifecycle)
            .count()
    }

    /// Returns whether the group has a control-plane role tag, regardless of its name.
    pub(crate) fn has_control_plane_role(&self) -> bool {
        GROUP_KINDS.iter().any(|kind| self.has_role(kind))
    }

    pub(crate) fn runs_etcd(&self) -> bool {
        self.has_role(&ETCD_GROUP)
    }

    fn has_role(&self, kind: &ControlPlaneGroupKind) -> bool {
        kind.roles.iter().any(|role| self.tags.contains_key(*role))
    }
}
