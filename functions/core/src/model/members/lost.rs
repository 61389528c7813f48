//! Repair steps for members that have lost their data, shared by `status`, `plan` and `recover`.
//!
//! Volumes do not show whether etcd is running, so the advice starts by checking etcd itself.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Precondition, join};
use etcd_backup_contract::diagnosis::Diagnosis;
use etcd_backup_contract::{humanize, text};

use super::repair::{Repair, confirm_fix_step};
use super::replacement::{ManualReplacement, MemberResources};
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, InstanceId, Member};
use crate::model::raft::etcdctl::{self, EtcdctlVersion};

/// An etcd cluster's members that have lost their data, judging by their volumes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberLoss {
    /// The names of the lost members.
    pub members: BTreeSet<Member>,
    /// Those of them that run another etcd than the quorum.
    pub(crate) strays: BTreeSet<Member>,
    /// The etcd cluster's diagnosis, given the loss.
    pub(crate) diagnosis: Diagnosis,
    /// See [`Self::has_quorum`].
    pub(super) has_quorum: bool,
    /// The old volumes and nodes that block replacement with blank volumes.
    pub(super) resources: MemberResources,
    pub(super) stranded_nodes: BTreeSet<InstanceId>,
    pub(super) etcdctl: EtcdctlVersion,
}

impl MemberLoss {
    /// Returns whether the remaining members form a quorum. If so, the lost members rejoin on blank
    /// volumes and no restore is needed.
    #[must_use]
    pub fn has_quorum(&self) -> bool {
        self.has_quorum
    }

    /// Returns whether etcd has quorum and the lost members' blank volumes are attached. Only
    /// `verify` can tell whether they have joined, so the operator must not be told to replace them
    /// again.
    #[must_use]
    pub fn may_have_joined(&self) -> bool {
        self.has_quorum() && self.resources.blank_volumes_attached
    }

    /// Returns the steps that replace the lost members, or no steps if quorum is lost.
    pub(crate) fn repair(&self, etcd_cluster: &EtcdClusterId) -> Repair {
        if !self.has_quorum() {
            return Repair::default();
        }
        if self.has_stranded_nodes() {
            return self.stranded_node_steps(etcd_cluster);
        }
        let names = humanize::members(&self.members);
        let replacement = ManualReplacement {
            etcd_cluster,
            members: &self.members,
            resources: &self.resources,
            etcdctl: self.etcdctl,
        };
        let health = self.etcdctl.health_instructions(&etcd_cluster.name);
        let mut steps = Repair::default();
        if self.may_have_joined() {
            let progress = if self.members.is_subset(&self.resources.history.not_joined) {
                "but the member had not joined when it was last verified"
            } else {
                "so the member may already have joined"
            };
            steps.push(text![
                "Do not restore, and do not replace {names} again. The new blank volume is \
                 attached, {progress}"
            ]);
            steps.append(replacement.steps_after_attach());
        } else {
            let strays = humanize::members(&self.strays);
            let cause = text!["`verify` found that {strays} runs an etcd of its own"];
            let advice = text![
                "Do not restore: the other members are enough for quorum, and a restore would \
                 lose their later writes. Replace {names} instead"
            ];
            steps.push(advice.and((!self.strays.is_empty()).then_some(cause)));
            steps.append(self.resources.store_check_step());
            steps.append(self.resources.unblock_join_step(&self.members));
            steps.push(text![
                "Check the members' health, ",
                health,
                ". If all are healthy, the volume has only lost its tags, so put those back \
                 instead. ",
                Precondition::MajorityIsHealthy
            ]);
            steps.append(replacement.steps());
        }
        steps.push(confirm_fix_step(etcd_cluster));
        steps
    }

    /// Returns whether a restore left a lost member's old node behind, for example in a zone that
    /// is down.
    pub(crate) fn has_stranded_nodes(&self) -> bool {
        !self.stranded_nodes.is_empty()
    }

    /// Returns the steps to take while a member's old node may still be running. They stop short of
    /// replacing the member, because kops would start a second node for it.
    pub(super) fn stranded_node_steps(&self, etcd_cluster: &EtcdClusterId) -> Repair {
        let (names, nodes) = (join(&self.members), join(&self.stranded_nodes));
        let name = &etcd_cluster.name;
        let mut repair = Repair::from([
            text![
                "Keep kops paused until {nodes} is terminated, and start no other node in its \
                 zone. Member {names} of {name} may still run there, with data from before the \
                 restore"
            ],
            text![
                "Check the members' health and IDs, ",
                self.etcdctl.health_instructions(name),
                ", ",
                etcdctl::list_members(),
                ". Any ID that is listed for member {names} is its old one"
            ],
            self.resources.remove_old_ids_step(&self.members),
        ]);
        repair.push_stop(
            &self.stranded_nodes,
            text![
                "Terminate the old node: ",
                commands::terminate(&self.stranded_nodes),
                ". If its zone is down, this completes only when the zone is back. Then check the \
                 status again for the steps that replace the member"
            ],
        );
        repair
    }
}

#[cfg(test)]
mod tests {
    use etcd_backup_contract::advice::Part;

    use super::*;
    use crate::model::ec2::volume::{Volume, VolumeState};
    use crate::model::fixtures::main_etcd_cluster;
    use crate::model::members::{HealthSignals, MembershipHealth};

    /// Builds a loss of the first `members` members out of `total`.
    fn member_loss(members: usize, total: usize) -> MemberLoss {
        let all = &["a", "b", "c", "d", "e"][..total];
        let volume = |(index, member): (usize, &&str)| {
            let state = if index < members {
                VolumeState::Deleting
            } else {
                VolumeState::InUse
            };
            Volume::for_member(member)
                .with_tag("k8s.io/etcd/main", &format!("{member}/{}", all.join(",")))
                .with_state(state)
        };
        let volumes: Vec<Volume> = all.iter().enumerate().map(volume).collect();
        let health = MembershipHealth::assess(
            &main_etcd_cluster(),
            HealthSignals::from_volumes(&volumes),
            &[],
        );
        health.member_loss().expect("lost members")
    }

    fn repair_commands(lost: &MemberLoss) -> Vec<String> {
        let steps = lost.repair(&main_etcd_cluster()).steps;
        let parts = steps.iter().flat_map(|step| step.text.parts());
        parts
            .filter_map(|part| match part {
                Part::Run(command) => Some(command.to_string()),
                _ => None,
            })
            .collect()
    }

    const HEALTH_COMMAND: &str = "etcdctl endpoint health --cluster";
    const LIST_COMMAND: &str = "etcdctl member list";
    const UPDATE_COMMAND: &str = "kops update cluster --name k8s.example.com --yes";
    const REMOVE_A: &str = "etcdctl member remove OLD_ID_OF_a";
    const REMOVE_B: &str = "etcdctl member remove OLD_ID_OF_b";

    #[test]
    fn member_replacement_requires_quorum() {
        for (total, members) in [(1, 1), (2, 1), (3, 2), (3, 3), (4, 2), (5, 3), (5, 4)] {
            let steps = member_loss(members, total)
                .repair(&main_etcd_cluster())
                .steps;
            assert!(steps.is_empty(), "{members} of {total}: {steps:?}");
        }
    }

    /// etcd-manager may remove the old ID itself and re-add the member under the same name with a
    /// new ID (`pkg/controller/replacement.go`). Removing the member by name would then remove the
    /// new one.
    #[test]
    fn single_old_id_is_removed_after_health_check() {
        for total in [3, 4, 5] {
            assert_eq!(
                repair_commands(&member_loss(1, total)),
                [
                    HEALTH_COMMAND,
                    LIST_COMMAND,
                    UPDATE_COMMAND,
                    HEALTH_COMMAND,
                    LIST_COMMAND,
                    REMOVE_A
                ]
            );
        }
    }

    /// etcd rejects a new member while another is disconnected (`server/etcdserver/server.go`,
    /// `mayAddMember`). Confirmed on a real five-member etcd 3.4.23 cluster in which two members
    /// had lost their data.
    #[test]
    fn multiple_old_ids_are_removed_before_joining() {
        assert_eq!(
            repair_commands(&member_loss(2, 5)),
            [
                HEALTH_COMMAND,
                LIST_COMMAND,
                REMOVE_A,
                REMOVE_B,
                UPDATE_COMMAND
            ]
        );
    }

    #[test]
    fn attached_blank_volumes_are_not_replaced_again() {
        let blank = |member: &str, is_attached: bool| {
            let mut volume = Volume::for_member(member);
            if is_attached {
                let node = InstanceId::parse(&format!("i-{member}")).expect("an id");
                volume.attached_to.push(node);
            }
            volume
        };
        for (lost, volumes, may_have_joined) in [
            (member_loss(1, 3), vec![blank("a", true)], true),
            (member_loss(1, 3), vec![blank("a", false)], false),
            (
                member_loss(2, 5),
                vec![blank("a", true), blank("b", true)],
                true,
            ),
            (
                member_loss(2, 5),
                vec![blank("a", true), blank("b", false)],
                false,
            ),
        ] {
            let resources = MemberResources::from_volumes(
                &volumes,
                &main_etcd_cluster(),
                &lost.members,
                |_| false,
            );

            let commands = repair_commands(&MemberLoss { resources, ..lost });
            assert_eq!(
                commands.contains(&UPDATE_COMMAND.to_owned()),
                !may_have_joined
            );
        }
    }

    #[test]
    fn runbook_has_repair_commands() {
        let runbook = include_str!("../../../../../docs/repairs.md");
        for command in repair_commands(&member_loss(1, 3)) {
            let generic = command
                .replace(" --name k8s.example.com", "")
                .replace("OLD_ID_OF_a", "<id>");
            assert!(runbook.contains(&generic), "{generic}");
        }
    }
}
