//! The request to replace a member, and the plan that the operator confirms.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::findings::EtcdId;
use serde::{Deserialize, Serialize};

use crate::model::ec2::ids::{EtcdCluster, InstanceId, Member, MemberRef, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claiming_volumes;
use crate::recover::observed::ObservedCluster;

/// A request to replace a lost member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplacementRequest {
    /// The member's name.
    pub member: Member,
    /// The etcd clusters to consider. If empty, all of them.
    pub etcd_clusters: BTreeSet<EtcdCluster>,
    /// Whether to plan from stored verdicts, without taking temporary snapshots.
    pub dry_run: bool,
}

/// Everything that a replacement may change. It travels in an execution's events, so later versions
/// must be able to deserialize it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplacementPlan {
    pub(super) member: Member,
    /// The etcd clusters in which the member is lost.
    pub(super) lost: BTreeMap<EtcdCluster, LostMember>,
    /// The only instance that may be terminated.
    pub(super) node: Option<InstanceId>,
    /// All other members' volumes. The replacement stops if one of them is lost or retired.
    pub(super) peers: BTreeMap<EtcdCluster, BTreeSet<VolumeId>>,
}

/// The member's state in one etcd cluster, when the plan was made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LostMember {
    pub(super) volume: MemberVolume,
    /// The ID that the member had in etcd, if it is known.
    pub(super) old_id: Option<EtcdId>,
}

/// A lost member's volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum MemberVolume {
    /// The member's last volume, which has been deleted or retired.
    Gone(VolumeId),
    /// A failed or damaged volume, which has to be retired.
    Broken(VolumeId),
    /// A volume that was created blank, and on which the member has yet to join.
    Blank(VolumeId),
}

impl MemberVolume {
    /// Returns the volume that a new one has to replace, unless there already is a new one.
    pub(super) fn old(&self) -> Option<&VolumeId> {
        match self {
            Self::Gone(id) | Self::Broken(id) => Some(id),
            Self::Blank(_) => None,
        }
    }
}

pub(super) fn member_ref(
    observed: &ObservedCluster,
    name: &EtcdCluster,
    member: &Member,
) -> MemberRef {
    MemberRef {
        etcd_cluster: observed.etcd_cluster_id(name),
        member: member.clone(),
    }
}

impl ReplacementPlan {
    /// Returns the volumes that have the member's tags, apart from the one to be retired.
    pub(super) fn new_volumes<'a>(
        &self,
        observed: &'a ObservedCluster,
        name: &EtcdCluster,
    ) -> Vec<&'a Volume> {
        let member_ref = member_ref(observed, name, &self.member);
        claiming_volumes(&observed.volumes, &member_ref)
            .filter(|volume| self.lost[name].volume != MemberVolume::Broken(volume.id.clone()))
            .collect()
    }

    pub(super) fn new_volume<'a>(
        &self,
        observed: &'a ObservedCluster,
        name: &EtcdCluster,
    ) -> Option<&'a Volume> {
        self.new_volumes(observed, name).first().copied()
    }

    /// Returns the broken volumes that a node could still find.
    pub(super) fn volumes_to_retire<'a>(&self, observed: &'a ObservedCluster) -> Vec<&'a Volume> {
        self.lost
            .keys()
            .filter_map(|name| self.volume_to_retire(observed, name))
            .collect()
    }

    pub(super) fn volume_to_retire<'a>(
        &self,
        observed: &'a ObservedCluster,
        name: &EtcdCluster,
    ) -> Option<&'a Volume> {
        let MemberVolume::Broken(id) = &self.lost[name].volume else {
            return None;
        };
        let member_ref = member_ref(observed, name, &self.member);
        claiming_volumes(&observed.volumes, &member_ref).find(|volume| volume.id == *id)
    }

    pub(super) fn peer_volumes<'a>(
        &self,
        observed: &'a ObservedCluster,
        name: &EtcdCluster,
    ) -> Vec<&'a Volume> {
        let ids = self.peers.get(name).into_iter().flatten();
        ids.filter_map(|id| observed.volume(id)).collect()
    }

    pub(super) fn is_on_node(&self, volume: &Volume) -> bool {
        self.node
            .as_ref()
            .is_some_and(|node| volume.attached_to.contains(node))
    }
}
