//! EC2 status checks, which report impaired volumes and instances.
//!
//! During an outage, EC2 still lists instances as `running` and volumes as `in-use`, and the zone's
//! own state rarely changes, so only these checks reveal it. Impaired resources may recover, so a
//! failed check never marks a volume as lost.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::warning::{Warning, WarningType};

use super::ids::{InstanceId, VolumeId};
use super::volume::Volume;

/// The failed EC2 status checks of the etcd volumes and their nodes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StatusChecks {
    /// The volumes whose status is `impaired`.
    pub volumes: BTreeMap<VolumeId, VolumeFault>,
    /// The instances whose system status is `impaired`: their host, its power or its network has
    /// failed.
    pub impaired_hosts: BTreeSet<InstanceId>,
    /// The instances that cannot reach one of their volumes.
    pub ebs_unreachable: BTreeSet<InstanceId>,
    /// The error message, if some checks could not be read.
    pub read_error: Option<String>,
    /// The calls that failed.
    pub failed_calls: BTreeSet<StatusCall>,
}

/// One of the two calls that report status checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StatusCall {
    /// Reports the volumes' checks.
    Volumes,
    /// Reports the instances' checks.
    Instances,
}

impl StatusCall {
    /// Returns the name of the EC2 action.
    #[must_use]
    pub const fn action(self) -> &'static str {
        match self {
            Self::Volumes => "DescribeVolumeStatus",
            Self::Instances => "DescribeInstanceStatus",
        }
    }
}

/// Why a volume is impaired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VolumeFault {
    /// The volume's I/O has stalled.
    Stalled,
    /// EBS has disabled I/O because the data may be inconsistent. `EnableVolumeIO` re-enables it.
    IoDisabled,
}

/// An impairment that EC2 reports for a member's volume or node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Impairment {
    /// Both the volume and this node's host are impaired, as in a zone outage.
    VolumeAndHost(InstanceId),
    /// Only the member's volume is impaired.
    Volume(VolumeFault),
    /// Only this node is impaired.
    Node(InstanceId),
}

impl StatusChecks {
    /// Returns the impairment, if any, of the member on `volume`. `etcd_volumes` must cover all
    /// etcd clusters.
    pub(crate) fn member_impairment(
        &self,
        volume: &Volume,
        etcd_volumes: &[Volume],
    ) -> Option<Impairment> {
        let impaired_host = volume
            .attached_to
            .iter()
            .find(|node| self.impaired_hosts.contains(node));
        match (self.volumes.get(&volume.id), impaired_host) {
            (Some(_), Some(node)) => return Some(Impairment::VolumeAndHost(node.clone())),
            (Some(fault), None) => return Some(Impairment::Volume(*fault)),
            (None, Some(node)) => return Some(Impairment::Node(node.clone())),
            (None, None) => {}
        }
        let node = volume
            .attached_to
            .iter()
            .find(|node| self.ebs_unreachable.contains(node))?;
        // A single impaired volume makes its whole node fail the EBS reachability check. If an
        // impaired volume of another etcd cluster explains the failure, this member still works.
        let is_explained = etcd_volumes
            .iter()
            .any(|other| other.attached_to.contains(node) && self.volumes.contains_key(&other.id));
        if is_explained {
            None
        } else {
            Some(Impairment::Node(node.clone()))
        }
    }

    /// Returns whether the instance has failed a status check.
    pub(crate) fn is_impaired(&self, node: &InstanceId) -> bool {
        self.impaired_hosts.contains(node) || self.ebs_unreachable.contains(node)
    }

    /// Returns a warning if some status checks could not be read.
    #[must_use]
    pub fn warning(&self) -> Option<Warning> {
        let reason = self.read_error.as_ref()?;
        let message = format!(
            "EC2's status checks could not be read, so a zone outage or a stopped node would go \
             unnoticed. {reason}"
        );
        Some(Warning::new(WarningType::StatusChecksUnknown, message))
    }
}
