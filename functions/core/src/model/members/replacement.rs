//! The steps that replace members on blank volumes, while the other members have quorum.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Precondition, Shell, Text, Tool};
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::{humanize, links, text};
use serde_json::{Value, json};

use super::history::MembershipHistory;
use super::repair::Repair;
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, InstanceId, Member, VolumeId};
use crate::model::ec2::tags::{self, Membership};
use crate::model::ec2::volume::Volume;
use crate::model::raft::etcdctl::{self, EtcdctlVersion};
use crate::model::restore_tags::retirement::decode_saved_tags;

/// The inputs for the steps that replace members on blank volumes.
pub(crate) struct ManualReplacement<'a> {
    pub etcd_cluster: &'a EtcdClusterId,
    pub members: &'a BTreeSet<Member>,
    pub resources: &'a MemberResources,
    pub etcdctl: EtcdctlVersion,
}

impl ManualReplacement<'_> {
    pub(crate) fn steps(&self) -> Repair {
        let is_multiple = self.members.len() > 1;
        let mut steps = Repair::from([self.note_ids_step()]);
        // etcd rejects a new member while any existing member is disconnected
        // (`server/etcdserver/server.go`, `mayAddMember`). etcd-manager always enables this check
        // with `ETCD_STRICT_RECONFIG_CHECK` (`pkg/etcd/etcdprocess.go`), and replaces no member
        // while two are empty.
        if is_multiple {
            steps.push(self.resources.remove_old_ids_step(self.members));
        }
        steps.append(self.resources.untag_step());
        steps.append(self.kops_update_step());
        steps.append(self.resources.terminate_steps());
        if is_multiple {
            let wait = text!["Wait until the new members have joined, one at a time"];
            steps.push(wait.and(self.resources.legacy_etcd_note()));
        } else {
            steps.push(self.join_check_step());
            steps.push(self.resources.remove_old_ids_step(self.members));
        }
        steps
    }

    /// Returns the steps that remain once the blank volumes are attached.
    pub(super) fn steps_after_attach(&self) -> Vec<Text> {
        let resources = self.resources;
        let mut steps = Vec::from_iter(resources.store_check_step());
        steps.extend(resources.untag_step());
        steps.push(self.join_check_step().and(resources.learner_note()));
        steps.push(resources.remove_old_ids_step(self.members));
        steps
    }

    fn note_ids_step(&self) -> Text {
        let old_ids = self.resources.history.old_ids(self.members);
        let names = humanize::members(old_ids.keys());
        let mut step = text!["Note the old ID of {names}: ", etcdctl::list_members()];
        // A member may have been replaced since its last backup.
        if old_ids.values().any(Option::is_some) {
            step.push(". If it differs from the one in these steps, use the listed one");
        }
        step.and(self.resources.learner_note())
    }

    /// Returns the step that runs kops, unless it has nothing left to create.
    fn kops_update_step(&self) -> Option<Text> {
        let purpose = if !self.resources.blank_volumes_created {
            "create blank volumes"
        } else if self.resources.has_all_nodes {
            return None;
        } else {
            "start the member's node if it has none"
        };
        Some(text![
            "Once no other etcd cluster of this cluster needs a restore, let kops {purpose}: ",
            commands::kops("update", &self.etcd_cluster.cluster, &["--yes"])
        ])
    }

    /// Returns the step that checks whether the member has joined. Since v3.0.20260531 (kops
    /// 1.35.2), etcd-manager replaces a single member automatically.
    fn join_check_step(&self) -> Text {
        text![
            "Five minutes after the new node has started, check whether the member has joined, ",
            self.etcdctl.health_instructions(&self.etcd_cluster.name),
            ", ",
            etcdctl::list_members(),
        ]
        .and(self.resources.legacy_etcd_note())
    }
}

/// Returns the instances that still have one of these members' retired volumes attached. The old
/// member may be running there, or may return when its zone recovers.
pub(super) fn nodes_with_retired_volumes(
    etcd_cluster: &EtcdClusterId,
    members: &BTreeSet<Member>,
    volumes: &[Volume],
    is_relevant: impl Fn(&Volume) -> bool,
) -> BTreeSet<InstanceId> {
    let mut nodes = BTreeSet::new();
    for volume in volumes {
        if volume.is_retired()
            && is_relevant(volume)
            && former_member(volume, etcd_cluster).is_some_and(|member| members.contains(&member))
        {
            nodes.extend(volume.attached_to.iter().cloned());
        }
    }
    nodes
}

/// Returns the member of this etcd cluster that a retired volume belonged to.
fn former_member(retired: &Volume, etcd_cluster: &EtcdClusterId) -> Option<Member> {
    let saved = decode_saved_tags(&retired.tags)?;
    if !tags::has_value(&saved, tags::CLUSTER, etcd_cluster.cluster.as_str()) {
        return None;
    }
    let membership = Membership::parse(saved.get(&etcd_cluster.etcd_key())?).ok()?;
    Some(membership.member)
}

/// The remaining volumes, nodes and IDs of members that must be replaced.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct MemberResources {
    /// The members' unusable volumes that still have kops tags. As long as kops finds a tagged
    /// volume, in any state, it does not create a blank replacement (`EBSVolume.Find`).
    volumes: Vec<TaggedVolume>,
    /// The members' nodes, which must be replaced because etcd-manager stops looking for volumes
    /// once it has mounted one (`pkg/volumes/mounter.go`).
    nodes: BTreeSet<InstanceId>,
    /// All nodes that lack a usable volume of this etcd cluster. If no attached volume's member
    /// name identifies the node to replace, the operator has to choose among these nodes.
    possible_nodes: BTreeSet<InstanceId>,
    /// Whether kops has already created a blank volume for every member being replaced.
    blank_volumes_created: bool,
    /// Whether all blank volumes are attached, in which case the members may already have joined.
    pub(super) blank_volumes_attached: bool,
    /// Whether every member is known to have a node.
    pub(super) has_all_nodes: bool,
    pub(super) history: MembershipHistory,
}

/// A volume that still has kops discovery tags.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TaggedVolume {
    id: VolumeId,
    /// The keys of the volume's discovery tags.
    keys: Vec<String>,
}

impl TaggedVolume {
    pub(crate) fn new(volume: &Volume) -> Self {
        let keys = volume.tags.keys().filter(|key| tags::is_discovery_key(key));
        Self {
            id: volume.id.clone(),
            keys: keys.cloned().collect(),
        }
    }

    /// Returns the command that removes the volume's discovery tags.
    pub(crate) fn untag_command(&self) -> Shell {
        let keys: Value = self.keys.iter().map(|key| json!({"Key": key})).collect();
        Shell::new(
            Tool::Aws,
            [
                "ec2",
                "delete-tags",
                "--resources",
                self.id.as_str(),
                "--tags",
                &keys.to_string(),
            ],
        )
    }
}

impl MemberResources {
    /// Describes members that will have no volumes or nodes left.
    pub(crate) fn for_layout(layout: Option<Layout>) -> Self {
        let mut resources = Self::default();
        resources.history.layout = layout;
        resources
    }

    /// Finds the volumes and nodes of `members`. `volumes` must cover all etcd clusters, and
    /// `is_unusable` selects the members' volumes to discard.
    pub(crate) fn from_volumes(
        volumes: &[Volume],
        etcd_cluster: &EtcdClusterId,
        members: &BTreeSet<Member>,
        is_unusable: impl Fn(&Volume) -> bool,
    ) -> Self {
        let mut resources = Self {
            nodes: nodes_with_retired_volumes(
                etcd_cluster,
                members,
                volumes,
                Volume::is_retired_for_blank,
            ),
            ..Self::default()
        };
        let mut usable_nodes = BTreeSet::new();
        let mut with_blank_volume = BTreeSet::new();
        let mut with_attached_blank_volume = BTreeSet::new();
        for volume in volumes {
            let in_cluster =
                tags::has_value(&volume.tags, tags::CLUSTER, etcd_cluster.cluster.as_str());
            if !in_cluster || volume.is_deleting_or_deleted() {
                continue;
            }
            for (name, value) in tags::etcd_tags(&volume.tags) {
                let lost_member = match Membership::parse(value) {
                    Ok(membership) => members.get(&membership.member),
                    Err(_) => None,
                };
                let is_lost_member = lost_member.is_some();
                let in_etcd_cluster = name == etcd_cluster.name.as_str();
                resources
                    .possible_nodes
                    .extend(volume.attached_to.iter().cloned());
                if is_lost_member {
                    // If the member's volume is gone, its volumes in other etcd clusters still
                    // identify its node.
                    resources.nodes.extend(volume.attached_to.iter().cloned());
                }
                if in_etcd_cluster && is_lost_member && is_unusable(volume) {
                    resources.volumes.push(TaggedVolume::new(volume));
                } else if in_etcd_cluster {
                    usable_nodes.extend(&volume.attached_to);
                    with_blank_volume.extend(lost_member);
                    if !volume.attached_to.is_empty() {
                        with_attached_blank_volume.extend(lost_member);
                    }
                }
            }
        }
        resources.blank_volumes_created = with_blank_volume.len() == members.len();
        resources.blank_volumes_attached = with_attached_blank_volume.len() == members.len();
        // A node that has a usable volume of this etcd cluster need not be terminated.
        for node in usable_nodes {
            resources.nodes.remove(node);
            resources.possible_nodes.remove(node);
        }
        resources.has_all_nodes =
            resources.nodes.len() + with_attached_blank_volume.len() >= members.len();
        resources
    }

    /// Returns the step that must precede any blank volume or new node, unless there is no store.
    pub(super) fn store_check_step(&self) -> Option<Text> {
        if self.history.layout == Some(Layout::Protokube) {
            return None;
        }
        Some(text![
            "Check that each of etcd-manager's stores has `control/etcd-cluster-created` and no \
             pending command. Otherwise a new member can make it replace all data (",
            links::DESTRUCTIVE_ACTIONS,
            ")"
        ])
    }

    /// Returns the step to try before members that have not joined get yet another blank volume.
    pub(super) fn unblock_join_step(&self, members: &BTreeSet<Member>) -> Option<Text> {
        if !members.is_subset(&self.history.not_joined) {
            return None;
        }
        let step = text![
            "`verify` has found no etcd on the new volume, so an old ID may be in the way: ",
            etcdctl::list_members(),
            ". ",
            self.remove_old_ids_step(members)
        ];
        Some(text![
            step.and(self.learner_note()),
            ". Then wait two minutes"
        ])
    }

    pub(super) fn remove_old_ids_step(&self, members: &BTreeSet<Member>) -> Text {
        let old_ids = self.history.old_ids(members);
        let commands = old_ids.iter().map(|(member, id)| match id {
            Some(id) => etcdctl::remove_member_id(*id),
            None => etcdctl::remove_member(member),
        });
        let names = humanize::members(old_ids.keys());
        text![
            Precondition::OldIdIsListed,
            ", remove that ID ({names}): ",
            Text::join(commands, ", "),
            ". Never remove a new ID, which would lock the member out"
        ]
    }

    fn learner_note(&self) -> Option<Text> {
        if self.history.layout == Some(Layout::Protokube) {
            return None;
        }
        Some(text![
            "Remove any learner that is listed, or etcd-manager adds no member"
        ])
    }

    fn legacy_etcd_note(&self) -> Option<Text> {
        if self.history.layout == Some(Layout::EtcdManager) {
            return None;
        }
        Some(text![
            "Without etcd-manager, you must add members manually (",
            links::ONE_MEMBER_LOST,
            ")"
        ])
    }

    /// Returns the step that removes the kops tags from the old volumes, if there are any.
    fn untag_step(&self) -> Option<Text> {
        if self.volumes.is_empty() {
            return None;
        }
        let commands = self.volumes.iter().map(TaggedVolume::untag_command);
        Some(text![
            "Remove kops' tags from the old volume, so that kops creates a blank one: ",
            Text::join(commands, ", ")
        ])
    }

    /// Returns the steps that terminate the members' nodes, with commands if the nodes are known.
    fn terminate_steps(&self) -> Repair {
        let step = "Terminate the member's node if it still exists, so that a new node \
                    attaches the blank volume";
        let mut repair = Repair::default();
        if self.nodes.is_empty() {
            repair.push_stop(
                &self.possible_nodes,
                text!["{step} (", links::ONE_MEMBER_LOST, ")"],
            );
        }
        for node in &self.nodes {
            repair.push_stop([node], text!["{step}: ", commands::terminate([node])]);
        }
        repair
    }
}
