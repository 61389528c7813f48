//! Finds the lost member's node, and checks that it can be replaced.
//!
//! Only attachments identify it. Nodes in one zone attach whichever volumes are free, so neither a
//! group's name nor the member's volume in another etcd cluster says where the member ran.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{printable, text};

use super::blank_volume::describe_volume;
use super::plan::{MemberVolume, ReplacementPlan, member_ref};
use crate::model::ec2::ids::{EtcdCluster, InstanceId, Zone};
use crate::model::groups::{GroupLifecycle, ScalingGroup};
use crate::recover::nodes::{check_delete_on_termination, launch_blockers};
use crate::recover::observed::ObservedCluster;
use crate::recover::observed::instances::{Instance, InstanceState};

fn refusal(reason: Text) -> Refusal {
    Refusal::new(RefusalKind::NodesNotReplaceable, reason)
}

fn etcd_groups(observed: &ObservedCluster) -> impl Iterator<Item = &ScalingGroup> {
    let groups = observed.groups.iter();
    groups.filter(|group| group.is_control_plane(&observed.cluster) && group.runs_etcd())
}

pub(super) fn alive_nodes(observed: &ObservedCluster) -> impl Iterator<Item = &Instance> {
    observed.nodes.iter().filter(|node| {
        node.state == InstanceState::Alive
            && etcd_groups(observed).any(|group| node.belongs_to(group))
    })
}

fn is_terminating(observed: &ObservedCluster, id: &InstanceId) -> bool {
    let mut nodes = observed.nodes.iter();
    nodes.any(|node| node.id == *id && node.state != InstanceState::Alive)
}

impl ReplacementPlan {
    /// Returns the member's node, or `None` if it is gone and a group is about to launch another.
    pub(super) fn find_node(
        &self,
        observed: &ObservedCluster,
    ) -> Result<Option<InstanceId>, Refusal> {
        let member = &self.member;
        let mut candidates = BTreeSet::new();
        for (name, lost) in &self.lost {
            let (MemberVolume::Gone(id) | MemberVolume::Broken(id) | MemberVolume::Blank(id)) =
                &lost.volume;
            let holder = observed
                .volume(id)
                .and_then(|volume| volume.attached_to.first());
            if let Some(node) = holder
                && !is_terminating(observed, node)
            {
                candidates.insert(node);
                continue;
            }
            let (recorded, _) = describe_volume(observed, &member_ref(observed, name, member), id)?;
            let without_member = self.nodes_without_member(observed, name, &recorded.zone);
            if without_member.is_empty() {
                check_node_is_coming(observed, &recorded.zone)?;
            }
            candidates.extend(without_member);
        }
        if candidates.len() > 1 {
            let nodes = join(candidates);
            return Err(refusal(text![
                "the attachments do not identify a single node of member {member}: {nodes}"
            ]));
        }
        let Some(id) = candidates.first().copied() else {
            return Ok(None);
        };
        let is_in_group =
            |node: &Instance| etcd_groups(observed).any(|group| node.belongs_to(group));
        if !observed
            .nodes
            .iter()
            .any(|node| node.id == *id && is_in_group(node))
        {
            return Err(refusal(text![
                "{id} has the volume of member {member}, but is not in a control-plane Auto Scaling group"
            ]));
        }
        Ok(Some(id.clone()))
    }

    fn nodes_without_member<'a>(
        &self,
        observed: &'a ObservedCluster,
        name: &EtcdCluster,
        zone: &Zone,
    ) -> Vec<&'a InstanceId> {
        let peers = self.peer_volumes(observed, name);
        alive_nodes(observed)
            .filter(|node| node.zone == *zone)
            .map(|node| &node.id)
            .filter(|node| {
                peers
                    .iter()
                    .all(|volume| !volume.attached_to.contains(node))
            })
            .collect()
    }

    /// Returns the plan's node if it would never use the new volumes. etcd-manager stops looking for
    /// a volume once it has mounted one (`pkg/volumes/mounter.go`).
    pub(super) fn node_to_terminate<'a>(
        &self,
        observed: &'a ObservedCluster,
    ) -> Option<&'a Instance> {
        let node = alive_nodes(observed).find(|node| Some(&node.id) == self.node.as_ref())?;
        let uses_new_volume = |name| {
            self.new_volume(observed, name).is_some_and(|volume| {
                volume.attached_to.contains(&node.id) || node.launched > volume.created
            })
        };
        (!self.lost.keys().all(uses_new_volume)).then_some(node)
    }

    /// Checks that terminating the node deletes no etcd volume, and brings up another in its zone.
    pub(super) fn check_node(&self, observed: &ObservedCluster) -> Result<(), Refusal> {
        let Some(node) = self.node_to_terminate(observed) else {
            return Ok(());
        };
        if let Some(reason) = observed
            .volumes
            .iter()
            .find_map(|volume| check_delete_on_termination(node, volume))
        {
            return Err(refusal(reason));
        }
        for group in etcd_groups(observed).filter(|group| node.belongs_to(group)) {
            let is_managed = group
                .members
                .iter()
                .any(|member| member.id == node.id && member.lifecycle != GroupLifecycle::Standby);
            if !is_managed {
                let (name, id) = (&group.name, &node.id);
                return Err(refusal(text![
                    "{name} would not replace {id}, which is detached or on standby"
                ]));
            }
            check_group(observed, group, &node.zone)?;
        }
        Ok(())
    }
}

fn check_node_is_coming(observed: &ObservedCluster, zone: &Zone) -> Result<(), Refusal> {
    let lacks_node = |group: &&ScalingGroup| {
        alive_nodes(observed)
            .filter(|node| node.belongs_to(group))
            .count()
            < group.size.desired as usize
    };
    match etcd_groups(observed)
        .filter(|group| group.zones.contains(zone))
        .find(lacks_node)
    {
        Some(group) => check_group(observed, group, zone),
        None => Err(refusal(text![
            "the member has no node in {zone}, and no Auto Scaling group is launching one"
        ])),
    }
}

fn check_group(
    observed: &ObservedCluster,
    group: &ScalingGroup,
    zone: &Zone,
) -> Result<(), Refusal> {
    let name = &group.name;
    if group.size.desired == 0 || group.zones.iter().ne([zone]) {
        return Err(refusal(text![
            "{name} is not certain to launch a node in {zone}. Check its size and subnets"
        ]));
    }
    if let Some(failure) = &group.failed_launch {
        let reason = printable::sentence(failure.reason.trim_end_matches('.'));
        return Err(refusal(text![
            "{name} is failing to launch a node: {reason}"
        ]));
    }
    match launch_blockers(observed, group).next() {
        Some(reason) => Err(refusal(reason)),
        None => Ok(()),
    }
}
