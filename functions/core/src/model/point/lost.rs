//! What to do about members that have lost their data. Whatever advises an operator takes the words
//! from here: the error of `backup`, which is also the mail, `plan` and the dashboard. A test
//! compares the runbook with them.
//!
//! Volumes do not show whether etcd runs, so the advice begins with a look at etcd itself.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::recovery_point::RecoveryPoint;
use crate::contract::advice::{Shell, Text, Tool};
use crate::contract::recover::Recover;
use crate::model::ec2::ids::{Cluster, EtcdClusterId, InstanceId, Member, VolumeId};
use crate::model::ec2::tags::{self, Membership};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::raft::quorum;
use crate::model::snapshot::OurSnapshot;
use crate::text;

const NOTHING: &str = "restore nothing, because the members that still have their volumes are a \
                       quorum, with newer data than any snapshot";
const LOOK: &str = "First check that these are healthy: `etcdctl endpoint health --cluster` \
                    (docs/restore.md#etcdctl-on-a-master). If all members are, no data is lost";
/// etcd rejects a new member as long as it has no connection to one of the others
/// (`server/etcdserver/server.go`, `mayAddMember`). etcd-manager always sets
/// `ETCD_STRICT_RECONFIG_CHECK`, which asks for that (`pkg/etcd/etcdprocess.go`), and replaces no
/// member while two are empty.
const REMOVE_ALL: &str = "Remove all lost members: run `etcdctl member list`, then `etcdctl \
                          member remove <id>` for each. While one of them is left, etcd lets none \
                          join";
const UNTAG: &str =
    "Take kops' tags away from the old volume, or kops keeps it and makes no blank one";
const START: &str = "Terminate each control-plane node that still runs with the old volume or \
                     with none, so that a new one takes the blank volume";
const JOINS: &str = "Wait two minutes: from v3.0.20260531 on (kops 1.35.2), etcd-manager lets one \
                     member join by itself. If it has not joined, because etcd-manager is older, \
                     or because another member does not run the etcd version of the cluster's \
                     spec, run `etcdctl member list`, and `etcdctl member remove <id>` for it: \
                     etcd-manager adds it again";
const JOIN_IN_TURN: &str = "Wait: etcd-manager lets them join one after the other";
const LEGACY: &str = "With legacy etcd, see docs/restore.md#one-of-three-members-is-lost";
const RESTORE: &str = "restore the whole etcd cluster, because too few members for a quorum still \
                       have their volumes. Until then, run neither `kops update cluster` nor \
                       `kops reconcile cluster`: they would make blank ones";

/// If `verify` has read nothing for so long, it does not tell whether a volume has data.
const READ_WITHIN: SignedDuration = SignedDuration::from_hours(7 * 24);

/// The members of an etcd cluster that have lost their data, as far as volumes show it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lost {
    /// These members.
    pub members: BTreeSet<Member>,
    /// How many members the etcd cluster has, with these.
    of: usize,
    /// What stands in the way of their blank volumes.
    leftovers: Leftovers,
}

/// What is left of members that are to be replaced.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Leftovers {
    /// Their useless volumes that still have kops' tags, each with the keys of those. kops finds a
    /// volume by its tags in any state, and then makes no blank one (`EBSVolume.Find`).
    volumes: Vec<(VolumeId, Vec<String>)>,
    /// Their nodes. Once etcd-manager has mounted a volume, it looks for no other
    /// (`pkg/volumes/mounter.go`).
    nodes: BTreeSet<InstanceId>,
}

impl Leftovers {
    /// `volumes` are those of all etcd clusters. `is_useless` says which of the members' own have
    /// to go.
    pub(crate) fn of(
        volumes: &[Volume],
        etcd_cluster: &EtcdClusterId,
        members: &BTreeSet<Member>,
        is_useless: impl Fn(&Volume) -> bool,
    ) -> Self {
        let mut leftovers = Self::default();
        let mut have_a_usable_volume = BTreeSet::new();
        let of_cluster = volumes
            .iter()
            .filter(|one| tags::is(&one.tags, tags::CLUSTER, etcd_cluster.cluster.as_str()));
        for volume in of_cluster.filter(|volume| !volume.is_leaving()) {
            for (name, value) in tags::etcd_tags(&volume.tags) {
                let is_of_member =
                    Membership::parse(value).is_ok_and(|its| members.contains(&its.member));
                let is_own = name == etcd_cluster.name.as_str();
                if is_of_member {
                    // If the member's volume is gone, its node is known by the volumes of its other
                    // etcd clusters.
                    leftovers.nodes.extend(volume.attached_to.iter().cloned());
                }
                if is_own && is_of_member && is_useless(volume) {
                    let keys = volume
                        .tags
                        .keys()
                        .filter(|key| tags::is_discovery(key))
                        .cloned()
                        .collect();
                    leftovers.volumes.push((volume.id.clone(), keys));
                } else if is_own {
                    have_a_usable_volume.extend(&volume.attached_to);
                }
            }
        }
        leftovers
            .nodes
            .retain(|node| !have_a_usable_volume.contains(node));
        leftovers
    }

    fn untag(&self) -> Option<Text> {
        let command = |(volume, keys): &(VolumeId, Vec<String>)| {
            let keys: Value = keys.iter().map(|key| json!({"Key": key})).collect();
            Shell::new(
                Tool::Aws,
                [
                    "ec2",
                    "delete-tags",
                    "--resources",
                    volume.as_str(),
                    "--tags",
                    &keys.to_string(),
                ],
            )
        };
        (!self.volumes.is_empty()).then(|| {
            text![
                UNTAG,
                ": ",
                Text::join(self.volumes.iter().map(command), ", ")
            ]
        })
    }

    fn terminate(&self) -> Text {
        if self.nodes.is_empty() {
            START.into()
        } else {
            text![START, ": ", Shell::terminate(&self.nodes)]
        }
    }
}

impl Lost {
    /// `None` if every member has its data.
    pub(crate) fn among<'m>(
        members: impl IntoIterator<Item = &'m Member>,
        has_data: impl Fn(&Member) -> bool,
    ) -> Option<Self> {
        let all: BTreeSet<&Member> = members.into_iter().collect();
        let lost: BTreeSet<Member> = all
            .iter()
            .copied()
            .filter(|member| !has_data(member))
            .cloned()
            .collect();
        (!lost.is_empty()).then_some(Self {
            members: lost,
            of: all.len(),
            leftovers: Leftovers::default(),
        })
    }

    /// The same, with advice that names what is left of the lost members among these volumes.
    pub(crate) fn with_leftovers(self, volumes: &[Volume], etcd_cluster: &EtcdClusterId) -> Self {
        let has_failed = |volume: &Volume| volume.state == VolumeState::Error;
        Self {
            leftovers: Leftovers::of(volumes, etcd_cluster, &self.members, has_failed),
            ..self
        }
    }

    /// Whether the other members are a quorum. Then the lost ones join empty, and nothing is
    /// restored.
    #[must_use]
    pub fn leaves_quorum(&self) -> bool {
        self.of - self.members.len() >= quorum(self.of)
    }

    /// What to do, in order. The first step goes on a sentence. `cluster` is `None` if the advice
    /// is for several.
    #[must_use]
    pub fn steps(&self, cluster: Option<&Cluster>) -> Vec<Text> {
        if self.leaves_quorum() {
            [
                vec![NOTHING.into(), LOOK.into()],
                join_empty(self.members.len(), &self.leftovers, cluster),
            ]
            .concat()
        } else {
            let recover = cluster.map(Recover::of).unwrap_or_default();
            let by_hand = "The way by hand is in docs/restore.md#the-steps";
            vec![
                RESTORE.into(),
                by_hand.into(),
                text![
                    "To see what a recovery would do, and to confirm it, ",
                    recover
                ],
            ]
        }
    }

    /// The steps in one paragraph.
    #[must_use]
    pub fn advice(&self, cluster: Option<&Cluster>) -> Text {
        Text::join(self.steps(cluster), ". ")
    }
}

/// How this many members join empty while the others are a healthy quorum.
pub(crate) fn join_empty(
    members: usize,
    leftovers: &Leftovers,
    cluster: Option<&Cluster>,
) -> Vec<Text> {
    let update = cluster.map(|cluster| Shell::kops("update", cluster, &["--yes"]).into());
    let update: Text =
        update.unwrap_or_else(|| "`kops update cluster --name <cluster> --yes`".into());
    let blank = text![
        "When no other etcd cluster of this cluster waits for a restore, make blank volumes: ",
        update
    ];
    let mut steps = Vec::new();
    if members > 1 {
        steps.push(REMOVE_ALL.into());
    }
    steps.extend(leftovers.untag());
    let wait = if members > 1 { JOIN_IN_TURN } else { JOINS };
    steps.extend([blank, leftovers.terminate(), wait.into(), LEGACY.into()]);
    steps
}

/// The newest point that shows which volumes had data: the newest one in which `verify` found an
/// etcd on each volume. A backup of blank volumes counts too until it is read, and must not hide
/// the loss. `points` are sorted newest first.
pub(crate) fn with_data(points: &[RecoveryPoint]) -> Option<&RecoveryPoint> {
    let newest = points.iter().find(|point| point.counts())?;
    let mut lately = points
        .iter()
        .take_while(|point| newest.slot.since(point.slot) < READ_WITHIN);
    let has_etcds =
        |point: &&RecoveryPoint| point.chosen().values().all(|one| one.position().is_some());
    lately
        .find(|point| point.counts() && has_etcds(point))
        .or(Some(newest))
}

/// Whether a member's volume can have its data. `before`: the member's snapshot in the point
/// [`with_data`].
pub(crate) fn has_data(volume: &Volume, before: Option<&OurSnapshot>) -> bool {
    let replaces =
        |before: &OurSnapshot| before.volume.id != volume.id && is_blank(volume, before.started);
    !volume.is_leaving() && volume.state != VolumeState::Error && !before.is_some_and(replaces)
}

/// Whether the volume was made blank after this moment. kops does that when it finds no volume for
/// a member.
pub(crate) fn is_blank(volume: &Volume, after: Timestamp) -> bool {
    volume.snapshot.is_none() && volume.created > after
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first ones of `of` members are lost.
    fn lost(members: usize, of: usize) -> Lost {
        let all: Vec<Member> = ["a", "b", "c", "d", "e"]
            .map(|name| Member::parse(name).expect("a member"))
            .to_vec();
        Lost::among(&all[..of], |member| !all[..members].contains(member)).expect("some are lost")
    }

    const ALONE: &str =
        "from v3.0.20260531 on (kops 1.35.2), etcd-manager lets one member join by itself";
    const REMOVE_ONE: &str = "If it has not joined, because etcd-manager is older, or because \
                              another member does not run the etcd version of the cluster's spec, \
                              run `etcdctl member list`, and `etcdctl member remove <id>` for it";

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
    fn a_quorum_lets_the_others_join_empty_and_fewer_are_restored() {
        for (of, members, runs_etcd, said) in [
            (3, 1, "etcd-manager v3.0.20260707", ALONE),
            (
                3,
                1,
                "etcd-manager v3.0.20260707, while etcd is being updated",
                REMOVE_ONE,
            ),
            (3, 1, "etcd-manager v3.0.20250704", REMOVE_ONE),
            (3, 1, "legacy", LEGACY),
            (3, 2, "any", RESTORE),
            (3, 3, "any", RESTORE),
            (5, 1, "etcd-manager v3.0.20260707", ALONE),
            (5, 1, "etcd-manager v3.0.20250704", REMOVE_ONE),
            (5, 2, "any etcd-manager", REMOVE_ALL),
            (5, 2, "legacy", LEGACY),
            (5, 3, "any", RESTORE),
            (5, 4, "any", RESTORE),
            (4, 1, "etcd-manager v3.0.20260707", ALONE),
            (4, 2, "any", RESTORE),
            (2, 1, "any", RESTORE),
            (1, 1, "any", RESTORE),
        ] {
            let advice = lost(members, of).advice(None);
            assert!(
                advice.contains(said),
                "{members} of {of}, {runs_etcd}: {advice}"
            );
            let restores = said == RESTORE;
            assert_eq!(
                advice.starts_with("restore nothing, "),
                !restores,
                "{members} of {of}: {advice}"
            );
            assert_eq!(
                advice.ends_with("run `etcd-backup recover`"),
                restores,
                "{members} of {of}: {advice}"
            );
        }
    }

    #[test]
    fn while_nobody_has_lost_anything_there_is_no_advice() {
        assert_eq!(Lost::among(&lost(3, 3).members, |_| true), None);
    }

    /// The runbook has each step for a lost minority in the same words, but it links to the other
    /// sections.
    #[test]
    fn the_runbook_says_the_same() {
        let runbook = include_str!("../../../../../docs/restore.md")
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ");
        let runbook = runbook
            .replace("([how](", "(docs/restore.md")
            .replace("))", ")");
        let cluster = Cluster::parse("k8s.example.com").expect("a name");
        for step in [lost(1, 3), lost(2, 5)]
            .iter()
            .flat_map(|lost| lost.steps(Some(&cluster)))
            .filter(|step| !step.starts_with("With legacy"))
        {
            // Its first letter may be large or small.
            assert!(
                runbook.contains(&step[1..]),
                "docs/restore.md does not say: {step}"
            );
        }
        assert!(
            runbook.contains("With legacy etcd (kops up to 1.22), nothing adds a member for you"),
            "{LEGACY}"
        );
    }
}
