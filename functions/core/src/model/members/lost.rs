//! What to do about members that have lost their data. Whatever advises an operator takes the words
//! from here: `status`, `plan` and `recover`. A test
//! compares the runbook with them.
//!
//! Volumes do not show whether etcd runs, so the advice begins with a look at etcd itself.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Shell, Text, Tool};
use etcd_backup_contract::{links, text};
use serde_json::{Value, json};

use crate::model::ec2::commands;
use crate::model::ec2::ids::{Cluster, EtcdClusterId, InstanceId, Member, VolumeId};
use crate::model::ec2::tags::{self, Membership};
use crate::model::ec2::volume::Volume;

const NOTHING: &str = "restore nothing, because the members that still have their volumes are a \
                       quorum, with newer data than any snapshot";

/// etcd rejects a new member as long as it has no connection to one of the others
/// (`server/etcdserver/server.go`, `mayAddMember`). etcd-manager always sets
/// `ETCD_STRICT_RECONFIG_CHECK`, which asks for that (`pkg/etcd/etcdprocess.go`), and replaces no
/// member while two are empty.
const REMOVE_ALL: &str = "Remove all lost members: run `etcdctl member list`, then `etcdctl \
                          member remove <id>` for each. As long as one of them is still listed, \
                          etcd lets no new member join";
const UNTAG: &str = "Remove kops' tags from the old volume. Otherwise kops keeps that volume, and \
                     makes no blank one";
const START: &str = "Terminate each control-plane node that still runs with the old volume or \
                     with none, so that a new node attaches the blank volume";
const NOTE_OLD_ID: &str = "Note the member's old id: `etcdctl member list`. The member will join \
                           with a new id";
const CHECK_JOINED: &str = "Five minutes after the new node has started, check whether the member \
                            has joined: `etcdctl endpoint health --cluster`. If all members are \
                            healthy, remove nothing. etcd-manager v3.0.20260531 (kops 1.35.2) and \
                            newer lets one member join by itself, if the other members run the \
                            etcd version of the cluster's spec";
const REMOVE_OLD_ID: &str = "Only if the member is not healthy, and `etcdctl member list` still \
                             shows its old id, run `etcdctl member remove <old id>`. etcd-manager \
                             then adds the member again. Never remove the new id, or the member \
                             stays out";
const FIND_OLD_ID: &str = "If you have not noted the old id, it follows `member=` in the tag \
                           `etcd-backup/verified` of a snapshot of the member's old volume";
const JOIN_IN_TURN: &str = "Wait: etcd-manager lets the new members join one after the other";

/// The members of an etcd cluster that have lost their data, as far as volumes show it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lost {
    /// These members.
    pub members: BTreeSet<Member>,
    /// See [`Self::leaves_quorum`].
    pub(super) leaves_quorum: bool,
    /// What stands in the way of their blank volumes.
    pub(super) remains: Remains,
}

/// What is left of members that are to be replaced.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Remains {
    /// Their useless volumes that still have kops' tags. kops finds a volume by its tags in any
    /// state, and then makes no blank one (`EBSVolume.Find`).
    volumes: Vec<TaggedVolume>,
    /// Their nodes. Once etcd-manager has mounted a volume, it looks for no other
    /// (`pkg/volumes/mounter.go`).
    nodes: BTreeSet<InstanceId>,
    /// Whether kops has already made a blank volume for each of them.
    are_blank_volumes_made: bool,
    /// Whether nodes have attached all of those. The members may then have joined already.
    are_blank_volumes_attached: bool,
}

/// A volume that kops still finds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TaggedVolume {
    id: VolumeId,
    /// The keys of the tags by which kops finds it.
    keys: Vec<String>,
}

impl TaggedVolume {
    pub(super) fn of(volume: &Volume) -> Self {
        let keys = volume.tags.keys().filter(|key| tags::is_discovery(key));
        Self {
            id: volume.id.clone(),
            keys: keys.cloned().collect(),
        }
    }

    /// The command that removes these tags.
    pub(super) fn untag(&self) -> Shell {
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

impl Remains {
    /// `volumes` are those of all etcd clusters. `is_useless` says which of the members' own have
    /// to go.
    pub(crate) fn of(
        volumes: &[Volume],
        etcd_cluster: &EtcdClusterId,
        members: &BTreeSet<Member>,
        is_useless: impl Fn(&Volume) -> bool,
    ) -> Self {
        let mut remains = Self::default();
        let mut have_a_usable_volume = BTreeSet::new();
        let mut with_blank_volume = BTreeSet::new();
        let mut with_attached_blank_volume = BTreeSet::new();
        for volume in volumes {
            let is_of_cluster =
                tags::is(&volume.tags, tags::CLUSTER, etcd_cluster.cluster.as_str());
            if !is_of_cluster || volume.is_leaving() {
                continue;
            }
            for (name, value) in tags::etcd_tags(&volume.tags) {
                let lost_member = match Membership::parse(value) {
                    Ok(membership) => members.get(&membership.member),
                    Err(_) => None,
                };
                let is_of_lost_member = lost_member.is_some();
                let is_of_etcd_cluster = name == etcd_cluster.name.as_str();
                if is_of_lost_member {
                    // If the member's volume is gone, its node is known by the volumes of its other
                    // etcd clusters.
                    remains.nodes.extend(volume.attached_to.iter().cloned());
                }
                if is_of_etcd_cluster && is_of_lost_member && is_useless(volume) {
                    remains.volumes.push(TaggedVolume::of(volume));
                } else if is_of_etcd_cluster {
                    have_a_usable_volume.extend(&volume.attached_to);
                    with_blank_volume.extend(lost_member);
                    if !volume.attached_to.is_empty() {
                        with_attached_blank_volume.extend(lost_member);
                    }
                }
            }
        }
        remains.are_blank_volumes_made = with_blank_volume.len() == members.len();
        remains.are_blank_volumes_attached = with_attached_blank_volume.len() == members.len();
        // A node that has a usable volume of this etcd cluster need not be terminated.
        remains
            .nodes
            .retain(|node| !have_a_usable_volume.contains(node));
        remains
    }

    /// The step that takes kops' tags from the old volumes. `None` if there are no such volumes.
    fn untag(&self) -> Option<Text> {
        if self.volumes.is_empty() {
            return None;
        }
        let commands = self.volumes.iter().map(TaggedVolume::untag);
        Some(text![UNTAG, ": ", Text::join(commands, ", ")])
    }

    /// The step that replaces the nodes, with the command if they are known.
    fn terminate(&self) -> Text {
        if self.nodes.is_empty() {
            START.into()
        } else {
            text![START, ": ", commands::terminate(&self.nodes)]
        }
    }
}

impl Lost {
    /// Whether the other members are a quorum. Then the lost ones join empty, and nothing is
    /// restored.
    #[must_use]
    pub fn leaves_quorum(&self) -> bool {
        self.leaves_quorum
    }

    /// Whether the lost members run on blank volumes beside a quorum. Only `verify` can tell
    /// whether they have joined, so nobody must be told to replace them once more.
    #[must_use]
    pub fn may_have_joined(&self) -> bool {
        self.leaves_quorum() && self.remains.are_blank_volumes_attached
    }

    /// How to replace them, which takes a quorum. The first step goes on a sentence.
    #[must_use]
    pub fn steps(&self, cluster: &Cluster) -> Vec<Text> {
        if self.may_have_joined() {
            let mut steps = vec![Text::from(NOTHING)];
            steps.extend(self.remains.untag());
            steps.extend([CHECK_JOINED, REMOVE_OLD_ID, FIND_OLD_ID].map(Text::from));
            steps.push(with_legacy_etcd());
            return steps;
        }
        if !self.leaves_quorum() {
            return Vec::new();
        }
        let check_health = text![
            "First check that the other members are healthy: `etcdctl endpoint health \
                 --cluster` (",
            links::ETCDCTL_ON_A_MASTER,
            "). If all members are healthy, no data is lost",
        ];
        let mut steps = vec![NOTHING.into(), check_health];
        steps.extend(join_empty(self.members.len(), &self.remains, cluster));
        steps
    }

    /// The steps in one paragraph.
    #[must_use]
    pub fn advice(&self, cluster: &Cluster) -> Text {
        Text::join(self.steps(cluster), ". ")
    }
}

/// How this many members join empty while the others are a healthy quorum.
pub(crate) fn join_empty(members: usize, remains: &Remains, cluster: &Cluster) -> Vec<Text> {
    let update = commands::kops("update", cluster, &["--yes"]);
    let purpose = if remains.are_blank_volumes_made {
        "let kops start the nodes that are missing"
    } else {
        "make blank volumes"
    };
    let update = text![
        "When no other etcd cluster of this kops cluster waits for a restore, {purpose}: ",
        update
    ];
    let mut steps = Vec::new();
    if members > 1 {
        steps.push(REMOVE_ALL.into());
    } else {
        steps.push(NOTE_OLD_ID.into());
    }
    if let Some(untag) = remains.untag() {
        steps.push(untag);
    }
    steps.push(update);
    steps.push(remains.terminate());
    if members > 1 {
        steps.push(JOIN_IN_TURN.into());
    } else {
        steps.extend([CHECK_JOINED, REMOVE_OLD_ID].map(Text::from));
    }
    steps.push(with_legacy_etcd());
    steps
}

fn with_legacy_etcd() -> Text {
    text![
        "With legacy etcd, see ",
        links::ONE_OF_THREE_MEMBERS_IS_LOST
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::ec2::volume::VolumeState;
    use crate::model::fixtures::main_of_example;
    use crate::model::members::{Members, Signs};

    /// The first ones of `of` members are lost.
    fn lost(members: usize, of: usize) -> Lost {
        let all = &["a", "b", "c", "d", "e"][..of];
        let volume = |(place, member): (usize, &&str)| {
            let state = if place < members {
                VolumeState::Deleting
            } else {
                VolumeState::InUse
            };
            Volume::of_member(member)
                .tagged("k8s.io/etcd/main", &format!("{member}/{}", all.join(",")))
                .in_state(state)
        };
        let volumes: Vec<Volume> = all.iter().enumerate().map(volume).collect();
        let judged = Members::judge(&main_of_example(), Signs::of(&volumes), &[]);
        judged.lost().expect("some are lost")
    }

    const LEGACY: &str = "With legacy etcd, see docs/repairs.md#one-of-three-members-is-lost";
    const ALONE: &str =
        "etcd-manager v3.0.20260531 (kops 1.35.2) and newer lets one member join by itself";

    /// From these sources, and tried with five real etcds (3.4.23), of which two had lost their
    /// data:
    /// - etcd-manager `pkg/controller/replacement.go`: removes the member of an empty volume after
    ///   a minute, if there are at least three, a quorum is healthy, all run the version of the
    ///   spec, and no second volume is empty.
    /// - `pkg/controller/controller.go`: in all versions, adds a member with an empty volume if
    ///   there are fewer members than in the spec.
    /// - etcd `server/etcdserver/server.go`, `mayAddMember`: rejects a member while another one is
    ///   not connected.
    #[test]
    fn only_a_quorum_lets_the_others_join_empty() {
        for (of, members, runs_etcd, said) in [
            (3, 1, "etcd-manager v3.0.20260707", ALONE),
            (
                3,
                1,
                "etcd-manager v3.0.20260707, while etcd is being updated",
                REMOVE_OLD_ID,
            ),
            (3, 1, "etcd-manager v3.0.20250704", REMOVE_OLD_ID),
            (3, 1, "legacy", LEGACY),
            (5, 1, "etcd-manager v3.0.20260707", ALONE),
            (5, 1, "etcd-manager v3.0.20250704", REMOVE_OLD_ID),
            (5, 2, "any etcd-manager", REMOVE_ALL),
            (5, 2, "legacy", LEGACY),
            (4, 1, "etcd-manager v3.0.20260707", ALONE),
        ] {
            let advice = lost(members, of).advice(&main_of_example().cluster);
            assert!(
                advice.contains(said),
                "{members} of {of}, {runs_etcd}: {advice:?}"
            );
            assert!(advice.starts_with("restore nothing, "), "{advice:?}");
        }
        for (of, members) in [(1, 1), (2, 1), (3, 2), (3, 3), (4, 2), (5, 3), (5, 4)] {
            let steps = lost(members, of).steps(&main_of_example().cluster);
            assert!(steps.is_empty(), "{members} of {of}: {steps:?}");
        }
    }

    /// etcd-manager removes the old id itself, and adds the member under the same name with a new
    /// id (`pkg/controller/replacement.go`). Whoever removes "the lost member" then removes that.
    #[test]
    fn only_the_old_id_is_removed_and_only_after_a_check() {
        let steps = lost(1, 3).steps(&main_of_example().cluster);
        let place = |words: &str| {
            let found = steps.iter().position(|step| step.contains(words));
            found.unwrap_or_else(|| panic!("no `{words}` in {steps:?}"))
        };
        let order = [
            "Note the member's old id",
            "kops update cluster",
            "Terminate",
            "after the new node has started, check",
            "etcdctl member remove",
        ];
        assert!(order.map(place).is_sorted(), "{steps:?}");
        let removal = &steps[place("etcdctl member remove")];
        assert!(
            removal.starts_with("Only if the member is not healthy")
                && removal.contains("remove <old id>"),
            "{removal:?}"
        );
    }

    #[test]
    fn members_that_run_on_their_blank_volumes_are_not_replaced_again() {
        let blank = |member: &str, is_attached: bool| {
            let mut volume = Volume::of_member(member);
            if is_attached {
                let node = InstanceId::parse(&format!("i-{member}")).expect("an id");
                volume.attached_to.push(node);
            }
            volume
        };
        for (lost, volumes, may_have_joined) in [
            (lost(1, 3), vec![blank("a", true)], true),
            (lost(1, 3), vec![blank("a", false)], false),
            (lost(2, 5), vec![blank("a", true), blank("b", true)], true),
            (lost(2, 5), vec![blank("a", true), blank("b", false)], false),
        ] {
            let remains = Remains::of(&volumes, &main_of_example(), &lost.members, |_| false);
            let advice = Lost { remains, ..lost }.advice(&main_of_example().cluster);
            assert_eq!(advice.contains(START), !may_have_joined, "{advice:?}");
            if may_have_joined {
                assert!(
                    advice.contains(CHECK_JOINED)
                        && advice.contains(FIND_OLD_ID)
                        && !advice.contains(REMOVE_ALL),
                    "{advice:?}"
                );
            }
        }
    }

    /// The runbook has each step for a lost minority in the same words, but it links to the other
    /// sections.
    #[test]
    fn the_runbook_says_the_same() {
        let runbook = include_str!("../../../../../docs/repairs.md")
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ");
        let runbook = runbook
            .replace("([how](", "(docs/repairs.md")
            .replace("))", ")");
        let cluster = Cluster::parse("k8s.example.com").expect("a name");
        for step in [lost(1, 3), lost(2, 5)]
            .iter()
            .flat_map(|lost| lost.steps(&cluster))
            .filter(|step| !step.starts_with("With legacy"))
        {
            // Its first letter may be large or small.
            assert!(
                runbook.contains(&step[1..]),
                "docs/repairs.md does not say: {step:?}"
            );
        }
        assert!(
            runbook.contains("With legacy etcd (kops up to 1.22), nothing adds a member for you"),
            "{LEGACY}"
        );
    }
}
