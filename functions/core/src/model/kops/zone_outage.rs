//! Detects a possible Availability Zone outage.
//!
//! In a failed zone, nodes do not terminate and volumes do not detach. A restore or recovery would
//! stop the healthy nodes and then wait until the outage ends, so it is refused. An undo is never
//! refused for this reason, because it may be the only way to bring the nodes back.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::text;

use super::discovery::volume_etcd_cluster;
use crate::model::ec2::commands;
use crate::model::ec2::ids::{Cluster, InstanceId, Member};
use crate::model::ec2::status_checks::{Impairment, StatusCall, StatusChecks, VolumeFault};
use crate::model::ec2::volume::Volume;

/// A suspected zone outage: both a member's volume and its node's host are impaired.
pub(crate) struct ZoneOutage<'a> {
    pub volume: &'a Volume,
    pub node: InstanceId,
    /// The failed call, if EC2 has reported only one of the two impairments.
    pub failed_call: Option<StatusCall>,
}

impl<'a> ZoneOutage<'a> {
    /// Returns an outage for each of the cluster's member volumes that shows one.
    pub(crate) fn find_all(
        cluster: &Cluster,
        volumes: &'a [Volume],
        checks: &StatusChecks,
    ) -> Vec<Self> {
        let mut outages = Self::find_for_rollback(cluster, volumes, checks);
        outages.retain(|outage| outage.failed_call.is_none());
        outages
    }

    /// Also returns the outages that only a failed call may hide. A rollback stops working nodes,
    /// so it does not take a check that could not be read for one that has passed.
    pub(crate) fn find_for_rollback(
        cluster: &Cluster,
        volumes: &'a [Volume],
        checks: &StatusChecks,
    ) -> Vec<Self> {
        let mut outages = Vec::new();
        for volume in volumes {
            if volume_etcd_cluster(volume).is_some_and(|id| id.cluster == *cluster) {
                outages.extend(Self::find(volume, volumes, checks));
            }
        }
        // EC2 lists volumes in no particular order, and a message names the first outage.
        outages.sort_by_key(|it| (volume_etcd_cluster(it.volume), &it.volume.zone));
        outages
    }

    fn find(volume: &'a Volume, volumes: &[Volume], checks: &StatusChecks) -> Option<Self> {
        let (node, failed_call) = match checks.member_impairment(volume, volumes)? {
            Impairment::VolumeAndHost(node) => (node, None),
            Impairment::Volume(VolumeFault::Stalled) => {
                let node = volume.attached_to.first()?;
                (node.clone(), Some(StatusCall::Instances))
            }
            Impairment::Node(node) if checks.impaired_hosts.contains(&node) => {
                (node, Some(StatusCall::Volumes))
            }
            Impairment::Volume(VolumeFault::IoDisabled) | Impairment::Node(_) => return None,
        };
        if failed_call.is_some_and(|call| !checks.failed_calls.contains(&call)) {
            return None;
        }
        Some(Self {
            volume,
            node,
            failed_call,
        })
    }

    /// Describes the impairment, and what to do if only one host has failed.
    pub(crate) fn message(&self) -> Text {
        let Volume { id, zone, .. } = self.volume;
        let node = &self.node;
        let Some(call) = self.failed_call else {
            return text![
                "{zone} may be down: EC2 reports {id} and the host of {node} as impaired. etcd \
                 could not start again until that node has terminated. If only its host has \
                 failed, terminate the node, and try again once it has terminated: ",
                commands::terminate([node]),
            ];
        };
        let impaired = match call {
            StatusCall::Volumes => format!("the host of {node}"),
            StatusCall::Instances => id.to_string(),
        };
        let action = call.action();
        text!["{zone} may be down: EC2 reports {impaired} as impaired, and {action} has failed"]
    }
}

/// Limits a plan event to a quorum of members. The others lose their volumes, even if EC2 cannot
/// detach them.
pub(crate) fn limit_to_members(mut event: Event, members: &BTreeSet<Member>) -> Event {
    let names: Vec<String> = members.iter().map(Member::to_string).collect();
    for by_member in [&mut event.zones, &mut event.snapshots]
        .into_iter()
        .flatten()
    {
        by_member.retain(|name, _| names.contains(name));
    }
    Event {
        zones: event.zones.filter(|zones| !zones.is_empty()),
        members: event.snapshots.is_none().then_some(names),
        others: Some("empty".to_owned()),
        allow_attached: Some(true),
        ..event
    }
}
