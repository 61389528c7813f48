//! The little that a recovery cannot observe: what the operator has confirmed, and how far it has
//! come.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::recover::{Recover, Way};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::model::ec2::commands;
use crate::model::ec2::ids::{
    Cluster, EtcdCluster, EtcdClusterId, Member, MemberRef, SnapshotId, VolumeId,
};
use crate::model::restore_marks::id::RestoreId;

/// The stage whose members start first, and elect a leader.
pub(crate) const FIRST_STAGE: usize = 1;
/// The stage whose members join when the first one has a quorum.
pub(crate) const SECOND_STAGE: usize = 2;

/// One recovery of one cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// Its id. Its volumes have it as the id of their restore.
    pub id: RestoreId,
    pub(crate) cluster: Cluster,
    /// The snapshot whose tags it is in.
    pub(crate) anchor: SnapshotId,
    pub(crate) intent: Intent,
    /// The new volumes, in the order of [`Self::members`]. `None` until all of them exist.
    pub(crate) made: Option<Vec<VolumeId>>,
    /// `None` unless somebody has begun to take it back.
    pub(crate) undo: Option<Undo>,
    /// The milestones that it has reached, on the way there and on the way back.
    pub(crate) milestones: BTreeMap<(Way, Milestone), Reached>,
}

/// What the operator has confirmed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Intent {
    /// Whether she gave `--replace`.
    pub replace: bool,
    /// The time that she gave with `--at`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
    /// How fast EBS loads the blocks of the new volumes, in MiB/s. A repeated `CreateVolume` must
    /// name the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<u32>,
    /// The etcd clusters that get new volumes. The cluster's others only restart.
    pub etcd: BTreeMap<EtcdCluster, RestoredEtcdCluster>,
    /// The sizes in which the recovery found the groups.
    pub sizes: Sizes,
}

/// An etcd cluster that is restored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RestoredEtcdCluster {
    /// The time of its recovery point.
    pub point: Timestamp,
    /// If it had lost its quorum: the volumes that still had data. `None` for a roll-back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub survivors: Option<Vec<VolumeId>>,
    /// The size of the new volumes in GiB, if they must be larger.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u32>,
    /// The members that get new volumes.
    pub members: BTreeMap<Member, MemberIntent>,
    /// `None` if all members go back to the point.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        alias = "continued_past_damage"
    )]
    pub continued: Option<Continued>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newer_backup: Option<NewerBackup>,
}

/// That an etcd cluster continues from its survivors.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Continued {
    /// The members that keep their volumes. They are of the first stage.
    pub from: BTreeMap<Member, Survivor>,
    /// Where their data end, by the clock of etcd's history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub as_of: Option<Timestamp>,
    /// The lost members that get no volume, and have to join empty.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub left_out: BTreeSet<Member>,
    /// The volumes of members that count as lost, although they might run with the survivors.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub damaged: BTreeMap<Member, VolumeId>,
}

/// A member that keeps its volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Survivor {
    pub volume: VolumeId,
    /// The probe by which it was judged.
    pub probe: SnapshotId,
}

/// A backup of the lost data in etcd-manager's store, which is newer than what is restored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NewerBackup {
    pub name: String,
    pub at: Timestamp,
}

impl NewerBackup {
    /// etcd-manager keeps only the first backup of each hour among those over an hour old, and ignores names
    /// that do not begin with a time (`pkg/backupcontroller/cleanup.go`).
    pub(crate) fn name_of_copy(&self) -> String {
        format!("saved-{}", self.name)
    }

    /// Rounded up, so that it is never 0.
    pub(crate) fn minutes_after(&self, time: Timestamp) -> u64 {
        let seconds = self.at.duration_since(time).as_secs();
        seconds.unsigned_abs().div_ceil(60)
    }
}

impl RestoredEtcdCluster {
    /// The members that keep their volumes.
    pub(crate) fn kept(&self) -> impl Iterator<Item = (&Member, &Survivor)> {
        self.continued.iter().flat_map(|continued| &continued.from)
    }

    /// See [`Continued::damaged`].
    pub(crate) fn damaged(&self) -> impl Iterator<Item = (&Member, &VolumeId)> {
        self.continued
            .iter()
            .flat_map(|continued| &continued.damaged)
    }

    /// The members that get no volume.
    pub(crate) fn left_out(&self) -> impl Iterator<Item = &Member> {
        self.continued
            .iter()
            .flat_map(|continued| &continued.left_out)
    }

    /// All members, whatever becomes of them.
    pub(crate) fn all_members(&self) -> BTreeSet<Member> {
        let kept = self.kept().map(|(member, _)| member);
        let all = self.members.keys().chain(kept).chain(self.left_out());
        all.cloned().collect()
    }

    /// The time of the data on which etcd starts, if it is known.
    pub(crate) fn data_end(&self) -> Option<Timestamp> {
        match &self.continued {
            Some(continued) => continued.as_of,
            None => Some(self.point),
        }
    }

    /// Whether it had lost its quorum. If not, it is rolled back.
    pub(crate) fn was_lost(&self) -> bool {
        self.survivors.is_some()
    }
}

/// What a recovery does with one member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "MemberAsList", into = "MemberAsList")]
pub(crate) struct MemberIntent {
    /// The snapshot from which its new volume is made.
    pub snapshot: SnapshotId,
    /// The stage in which it gets that volume.
    pub stage: usize,
    /// The volumes that it had.
    pub old: Vec<VolumeId>,
}

/// A [`MemberIntent`] as it is stored. A list is shorter than an object, and tags have little room.
#[derive(Serialize, Deserialize)]
struct MemberAsList(SnapshotId, usize, Vec<VolumeId>);

impl From<MemberAsList> for MemberIntent {
    fn from(MemberAsList(snapshot, stage, old): MemberAsList) -> Self {
        Self {
            snapshot,
            stage,
            old,
        }
    }
}

impl From<MemberIntent> for MemberAsList {
    fn from(member: MemberIntent) -> Self {
        Self(member.snapshot, member.stage, member.old)
    }
}

/// The sizes of Auto Scaling groups, by their names without the cluster's.
pub(crate) type Sizes = BTreeMap<String, Size>;

/// The size of an Auto Scaling group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Size {
    /// Its minimum.
    pub min: u32,
    /// Its desired capacity.
    pub desired: u32,
}

impl Size {
    /// A group of this size runs no instance.
    pub(crate) const ZERO: Self = Self { min: 0, desired: 0 };
}

/// That a recovery is taken back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Undo {
    /// When that began.
    pub at: Timestamp,
    /// Whether etcd can run on the old volumes. If not, the recovery is only withdrawn.
    #[serde(rename = "returns")]
    pub etcd_returns: bool,
    /// Whether a run began it because it had to give up. Nobody has confirmed it then, so it starts
    /// no group that was found at 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub automatic: bool,
    /// The sizes in which the undo found the groups.
    pub sizes: Sizes,
}

/// How far a recovery has come in one direction. A run writes a milestone before it does what the
/// milestone permits. So the next run knows what may have happened, wherever this one dies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Milestone {
    /// All is ready. The nodes may be stopped.
    Down,
    /// The nodes were seen terminated. The volumes' tags may be changed.
    Cut,
    /// The first stage has its tags. The nodes may start, and are not stopped again.
    Started,
    /// Probes have shown a quorum. The second stage may be tagged.
    Quorum,
    /// Nothing more can be proven. The probes may be deleted.
    Proven,
    /// Nothing is left to do. Without `Proven`, it was given up.
    Ended,
}

/// That a milestone is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reached {
    pub at: Timestamp,
    /// For `Proven`: the members that no probe has shown to run.
    pub unproven: Vec<UnprovenMember>,
}

/// A member that no probe has shown to run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnprovenMember {
    pub etcd_cluster: EtcdCluster,
    pub member: Member,
}

/// All that a record says of one member of a restored etcd cluster.
#[derive(Debug, Clone)]
pub(crate) struct RecordedMember<'a> {
    pub member_ref: MemberRef,
    pub snapshot: &'a SnapshotId,
    pub stage: usize,
    /// The volumes that it had before the recovery.
    pub old: &'a [VolumeId],
    /// The volume that the recovery has made for it. `None` until the record names the new volumes.
    pub new: Option<&'a VolumeId>,
}

impl Record {
    /// The members that get new volumes, of all restored etcd clusters.
    pub(crate) fn members(&self) -> Vec<RecordedMember<'_>> {
        let mut new_volumes = self.made.iter().flatten();
        let mut members = Vec::new();
        for (name, restored) in &self.intent.etcd {
            for (member, intent) in &restored.members {
                members.push(RecordedMember {
                    member_ref: self.member_ref(name, member),
                    snapshot: &intent.snapshot,
                    stage: intent.stage,
                    old: &intent.old,
                    new: new_volumes.next(),
                });
            }
        }
        members
    }

    /// The members of one etcd cluster. There are none if the recovery does not restore it.
    pub(crate) fn members_of(&self, name: &EtcdCluster) -> Vec<RecordedMember<'_>> {
        let mut members = self.members();
        members.retain(|member| member.member_ref.etcd_cluster.name == *name);
        members
    }

    /// Whether this etcd cluster gets new volumes.
    pub(crate) fn restores(&self, name: &EtcdCluster) -> bool {
        self.intent.etcd.contains_key(name)
    }

    /// Whether any etcd cluster continues from its survivors.
    pub(crate) fn continues(&self) -> bool {
        self.kept_volumes().next().is_some()
    }

    /// The volumes from which etcd continues. They are neither old nor new.
    pub(crate) fn kept_volumes(&self) -> impl Iterator<Item = &VolumeId> {
        let kept = self
            .intent
            .etcd
            .values()
            .flat_map(RestoredEtcdCluster::kept);
        kept.map(|(_, survivor)| &survivor.volume)
    }

    pub(crate) fn is_kept_volume(&self, volume: &VolumeId) -> bool {
        self.kept_volumes().any(|kept| kept == volume)
    }

    /// Whether this etcd cluster gets the data of a recovery point, and not those of survivors.
    pub(crate) fn takes_back(&self, name: &EtcdCluster) -> bool {
        let restored = self.intent.etcd.get(name);
        restored.is_some_and(|restored| restored.continued.is_none())
    }

    /// The full name of a member.
    pub(crate) fn member_ref(&self, name: &EtcdCluster, member: &Member) -> MemberRef {
        MemberRef {
            etcd_cluster: EtcdClusterId {
                cluster: self.cluster.clone(),
                name: name.clone(),
            },
            member: member.clone(),
        }
    }

    /// The old volumes and the new ones, member by member.
    pub(crate) fn volumes(&self) -> impl Iterator<Item = &VolumeId> {
        self.members()
            .into_iter()
            .flat_map(|member| member.old.iter().chain(member.new))
    }

    /// The volumes that the members had before the recovery.
    pub(crate) fn old_volumes(&self) -> impl Iterator<Item = &VolumeId> {
        self.members().into_iter().flat_map(|member| member.old)
    }

    /// The volumes that the recovery has made.
    pub(crate) fn new_volumes(&self) -> impl Iterator<Item = &VolumeId> {
        self.members().into_iter().filter_map(|member| member.new)
    }

    pub(crate) fn is_old_volume(&self, volume: &VolumeId) -> bool {
        self.old_volumes().any(|old| old == volume)
    }

    pub(crate) fn is_new_volume(&self, volume: &VolumeId) -> bool {
        self.new_volumes().any(|new| new == volume)
    }

    /// Its present direction. Once an undo has begun, it never goes forward again.
    pub(crate) fn way(&self) -> Way {
        if self.undo.is_some() {
            Way::Back
        } else {
            Way::Forward
        }
    }

    /// Whether etcd-manager had a backup with newer data than those that it restores.
    #[must_use]
    pub fn has_newer_backup(&self) -> bool {
        self.intent
            .etcd
            .values()
            .any(|restored| restored.newer_backup.is_some())
    }

    /// Whether its undo leaves a lost etcd cluster lost, so that there is no etcd to start.
    pub(crate) fn is_only_withdrawn(&self) -> bool {
        self.undo.as_ref().is_some_and(|undo| !undo.etcd_returns)
    }

    /// Whether a run that had to give up has begun its undo.
    pub(crate) fn is_undone_automatically(&self) -> bool {
        self.undo.as_ref().is_some_and(|undo| undo.automatic)
    }

    /// Whether this is an old volume that its undo has given back to its member.
    pub(crate) fn has_given_back(&self, volume: &VolumeId) -> bool {
        let etcd_returns = self.undo.as_ref().is_some_and(|undo| undo.etcd_returns);
        etcd_returns && self.is_old_volume(volume)
    }

    /// The record as it will be when this undo is written.
    pub(crate) fn undone_by(&self, undo: Undo) -> Self {
        Self {
            undo: Some(undo),
            ..self.clone()
        }
    }

    /// When it began in its present direction.
    pub(crate) fn began(&self) -> Timestamp {
        match &self.undo {
            Some(undo) => undo.at,
            None => self.id.planned(),
        }
    }

    /// The sizes in which the groups were found when it began in its present direction.
    pub(crate) fn sizes_found(&self) -> &Sizes {
        match &self.undo {
            Some(undo) => &undo.sizes,
            None => &self.intent.sizes,
        }
    }

    /// When it reached the milestone in this direction.
    pub(crate) fn when(&self, way: Way, milestone: Milestone) -> Option<Timestamp> {
        self.milestones
            .get(&(way, milestone))
            .map(|reached| reached.at)
    }

    /// Whether it has reached the milestone in its present direction.
    pub(crate) fn has(&self, milestone: Milestone) -> bool {
        self.when(self.way(), milestone).is_some()
    }

    /// Whether it reached the milestone on the way there, whether or not it is undone by now.
    pub(crate) fn had_going_forward(&self, milestone: Milestone) -> bool {
        self.when(Way::Forward, milestone).is_some()
    }

    /// Whether it has reached the milestone in either direction.
    pub(crate) fn had_either_way(&self, milestone: Milestone) -> bool {
        Way::ALL
            .iter()
            .any(|way| self.when(*way, milestone).is_some())
    }

    /// Whether a run may have stopped a node.
    pub(crate) fn has_come_to_the_nodes(&self) -> bool {
        self.had_either_way(Milestone::Down)
    }

    /// Whether it has begun to stop the nodes, and no etcd is known to run since.
    pub(crate) fn may_keep_api_down(&self) -> bool {
        let is_over = [Milestone::Quorum, Milestone::Proven, Milestone::Ended]
            .into_iter()
            .any(|milestone| self.has(milestone));
        self.has(Milestone::Down) && !is_over
    }

    /// Whether it has neither its new volumes nor come to the nodes. Another recovery can then take
    /// its place without an undo.
    pub(crate) fn has_only_prepared(&self) -> bool {
        self.way() == Way::Forward && self.made.is_none() && !self.has_come_to_the_nodes()
    }

    /// Whether it was ended in favour of another recovery.
    pub(crate) fn is_given_up(&self) -> bool {
        self.has(Milestone::Ended) && !self.has(Milestone::Proven)
    }

    /// The members that no probe has shown to run. `None` until its present direction has all the
    /// proof that it can get.
    pub(crate) fn unproven(&self) -> Option<&[UnprovenMember]> {
        let reached = self.milestones.get(&(self.way(), Milestone::Proven))?;
        Some(&reached.unproven)
    }

    /// Whether both restore the same etcd clusters to the same points, beside the same survivors.
    #[must_use]
    pub fn restores_the_same(&self, other: &Self) -> bool {
        self.snapshots().eq(other.snapshots()) && self.kept_volumes().eq(other.kept_volumes())
    }

    /// The snapshots from which it makes volumes.
    pub(crate) fn snapshots(&self) -> impl Iterator<Item = &SnapshotId> {
        self.members().into_iter().map(|member| member.snapshot)
    }

    /// The time of the oldest point that it restores.
    pub(crate) fn oldest_point(&self) -> Option<Timestamp> {
        self.intent
            .etcd
            .values()
            .map(|restored| restored.point)
            .min()
    }

    /// The command for another recovery of the same etcd clusters, to the last point up to this
    /// time.
    pub(crate) fn command_for_another(&self, at: Option<Timestamp>) -> Recover {
        let names: Vec<&str> = self.intent.etcd.keys().map(EtcdCluster::as_str).collect();
        Recover {
            etcd_cluster: Some(names.join(",")),
            at,
            initialization_rate: self.intent.rate,
            replace: true,
            again: true,
            ..commands::recover(&self.cluster)
        }
    }
}
