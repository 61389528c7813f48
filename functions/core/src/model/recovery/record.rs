//! The recovery record, which stores only what cannot be observed: the confirmed plan and the
//! progress so far.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::recover::{Recover, Way};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::model::ec2::commands;
use crate::model::ec2::ids::{
    Cluster, EtcdCluster, EtcdClusterId, Member, MemberRef, SnapshotId, VolumeId,
};
use crate::model::restore_tags::id::RestoreId;

/// The stage whose members start first, and elect a leader.
pub(crate) const FIRST_STAGE: usize = 1;
/// The stage whose members join after the first-stage members have reached quorum.
pub(crate) const SECOND_STAGE: usize = 2;

/// The persistent state of one cluster recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecoveryRecord {
    /// The recovery ID, which is also the restore ID on its volumes.
    pub id: RestoreId,
    pub(crate) cluster: Cluster,
    /// The snapshot whose tags store this record.
    pub(crate) anchor: SnapshotId,
    pub(crate) intent: RecoveryIntent,
    /// The new volumes, in the order of [`Self::members`]. `None` until all of them exist.
    pub(crate) created_volumes: Option<Vec<VolumeId>>,
    /// The undo of this recovery, if one has started.
    pub(crate) undo: Option<RecoveryUndo>,
    /// The milestones reached, for both the recovery and its undo.
    pub(crate) milestones: BTreeMap<(Way, Milestone), ReachedMilestone>,
}

/// The recovery plan that the operator confirmed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecoveryIntent {
    /// Whether `--replace` was specified.
    pub replace: bool,
    /// The time specified with `--at`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
    /// The new volumes' initialization rate in MiB/s. A retried `CreateVolume` must use the same
    /// value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<u32>,
    /// The etcd clusters that get new volumes. Any other etcd cluster on the same nodes is only
    /// restarted.
    pub etcd: BTreeMap<EtcdCluster, RestoredEtcdCluster>,
    /// The Auto Scaling group sizes before the recovery.
    pub sizes: SizesByGroup,
}

/// The recovery plan for one etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RestoredEtcdCluster {
    /// The time of the recovery point to restore.
    pub point: Timestamp,
    /// The volumes that still had data after the etcd cluster lost quorum. `None` if the recovery
    /// rolls back an etcd cluster that had not lost quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub survivors: Option<Vec<VolumeId>>,
    /// The size of the new volumes in GiB, if they must be larger than the backed-up volumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u32>,
    /// The KMS key of the new volumes, if it is not the snapshots'.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The members that get new volumes.
    pub members: BTreeMap<Member, MemberIntent>,
    /// The survivor rebuild, or `None` if all members are restored to the recovery point.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        alias = "continued_past_damage"
    )]
    #[serde(rename = "continued")]
    pub rebuild: Option<RebuildIntent>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newer_backup: Option<NewerBackup>,
}

/// The recorded plan for rebuilding an etcd cluster from its survivors.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct RebuildIntent {
    /// The members that keep their volumes. They start in the first stage.
    #[serde(rename = "from")]
    pub survivors: BTreeMap<Member, RecordedSurvivor>,
    /// The time at which the survivors' data ends, according to etcd's history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub as_of: Option<Timestamp>,
    /// The lost members that get no restored volume and must rejoin on blank ones.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[serde(rename = "left_out")]
    pub excluded: BTreeSet<Member>,
    /// The volumes of damaged members. The recovery treats these members as lost, although they
    /// might still be running alongside the survivors.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub damaged: BTreeMap<Member, VolumeId>,
}

/// A member that keeps its volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecordedSurvivor {
    pub volume: VolumeId,
    /// The temporary snapshot that was used to check the survivor.
    #[serde(rename = "probe")]
    pub temp_snapshot: SnapshotId,
}

/// An etcd-manager backup of the lost data that is newer than the data being restored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NewerBackup {
    pub name: String,
    pub at: Timestamp,
}

impl NewerBackup {
    /// Returns a name under which a copy of this backup is safe from etcd-manager's cleanup. Among
    /// backups over an hour old, etcd-manager keeps only the first of each hour, but it ignores
    /// names that do not start with a time (`pkg/backupcontroller/cleanup.go`).
    pub(crate) fn copy_name(&self) -> String {
        format!("saved-{}", self.name)
    }

    /// Returns the minutes from `time` to this backup, rounded up so that a newer backup never
    /// shows 0.
    pub(crate) fn minutes_after(&self, time: Timestamp) -> u64 {
        let seconds = self.at.duration_since(time).as_secs();
        seconds.unsigned_abs().div_ceil(60)
    }
}

impl RestoredEtcdCluster {
    /// Returns the survivors, which keep their volumes.
    pub(crate) fn surviving_members(&self) -> impl Iterator<Item = (&Member, &RecordedSurvivor)> {
        self.rebuild.iter().flat_map(|rebuild| &rebuild.survivors)
    }

    /// See [`RebuildIntent::damaged`].
    pub(crate) fn damaged(&self) -> impl Iterator<Item = (&Member, &VolumeId)> {
        self.rebuild.iter().flat_map(|rebuild| &rebuild.damaged)
    }

    /// Returns the lost members that get no restored volume.
    pub(crate) fn excluded_members(&self) -> impl Iterator<Item = &Member> {
        self.rebuild.iter().flat_map(|rebuild| &rebuild.excluded)
    }

    /// Returns all members, whether restored, surviving or excluded.
    pub(crate) fn all_members(&self) -> BTreeSet<Member> {
        let kept = self.surviving_members().map(|(member, _)| member);
        let all = self
            .members
            .keys()
            .chain(kept)
            .chain(self.excluded_members());
        all.cloned().collect()
    }

    /// Returns the time at which the recovered data ends, if known.
    pub(crate) fn data_end(&self) -> Option<Timestamp> {
        match &self.rebuild {
            Some(rebuild) => rebuild.as_of,
            None => Some(self.point),
        }
    }

    /// Returns whether the etcd cluster had lost quorum, as opposed to being rolled back.
    pub(crate) fn was_lost(&self) -> bool {
        self.survivors.is_some()
    }
}

/// The recovery plan for one member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "MemberAsList", into = "MemberAsList")]
pub(crate) struct MemberIntent {
    /// The snapshot from which the member's new volume is created.
    pub snapshot: SnapshotId,
    /// The stage in which the member gets its new volume.
    pub stage: usize,
    /// The member's volumes before the recovery.
    pub old: Vec<VolumeId>,
}

/// The stored form of a [`MemberIntent`]. A JSON array is shorter than an object, and tag space is
/// limited.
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

/// Auto Scaling group sizes, keyed by group name without the cluster suffix.
pub(crate) type SizesByGroup = BTreeMap<String, GroupSize>;

/// The size of an Auto Scaling group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct GroupSize {
    /// The minimum number of instances.
    pub min: u32,
    /// The desired capacity.
    pub desired: u32,
}

impl GroupSize {
    /// The size of a group that runs no instances.
    pub(crate) const ZERO: Self = Self { min: 0, desired: 0 };
}

/// The recorded undo of a recovery.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecoveryUndo {
    /// The time at which the undo started.
    pub at: Timestamp,
    /// Whether etcd can run on the old volumes. If not, the undo reverts the recovery's changes but
    /// does not bring etcd back.
    #[serde(rename = "returns")]
    pub restarts_etcd: bool,
    /// Whether the undo started automatically because a run aborted the recovery. No operator
    /// confirmed such an undo, so it does not scale up Auto Scaling groups that were at size 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub automatic: bool,
    /// The Auto Scaling group sizes before the undo.
    pub sizes: SizesByGroup,
}

/// A progress marker for a recovery or undo. Each is written before the actions that it permits, so
/// that after a crash the next run knows what may have happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Milestone {
    /// Preparation is complete. The nodes may be stopped.
    Down,
    /// The nodes have terminated. The volumes may be retagged.
    Cutover,
    /// The first-stage volumes have their kops tags. The nodes may start, and will not be stopped
    /// again.
    Started,
    /// Temporary snapshots have confirmed quorum. The second-stage volumes may get their kops tags.
    Quorum,
    /// The health check is complete. The temporary snapshots may be deleted.
    HealthChecked,
    /// Nothing is left to do. If `HealthChecked` was not reached, the recovery was abandoned.
    Finished,
}

/// The details recorded when a milestone is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ReachedMilestone {
    pub at: Timestamp,
    /// The members not confirmed to be running. Set only for the `HealthChecked` milestone.
    pub unconfirmed: Vec<UnconfirmedMember>,
}

/// A member that no temporary snapshot has confirmed to be running.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnconfirmedMember {
    pub etcd_cluster: EtcdCluster,
    pub member: Member,
}

/// A view of a recovery record's data for one restored member.
#[derive(Debug, Clone)]
pub(crate) struct RecordedMember<'a> {
    pub member_ref: MemberRef,
    pub snapshot: &'a SnapshotId,
    pub stage: usize,
    /// The member's volumes before the recovery.
    pub old: &'a [VolumeId],
    /// The volume created for the member, or `None` until the record lists the new volumes.
    pub new: Option<&'a VolumeId>,
}

impl RecoveryRecord {
    /// Returns the members that get new volumes, across all restored etcd clusters.
    pub(crate) fn members(&self) -> Vec<RecordedMember<'_>> {
        let mut new_volumes = self.created_volumes.iter().flatten();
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

    /// Returns one etcd cluster's members that get new volumes. Empty if the recovery does not
    /// restore it.
    pub(crate) fn etcd_cluster_members(&self, name: &EtcdCluster) -> Vec<RecordedMember<'_>> {
        let mut members = self.members();
        members.retain(|member| member.member_ref.etcd_cluster.name == *name);
        members
    }

    /// Returns whether this etcd cluster gets new volumes.
    pub(crate) fn restores(&self, name: &EtcdCluster) -> bool {
        self.intent.etcd.contains_key(name)
    }

    /// Returns whether any etcd cluster is rebuilt from its survivors.
    pub(crate) fn has_survivor_rebuild(&self) -> bool {
        self.survivor_volumes().next().is_some()
    }

    /// Returns the survivors' volumes, which count as neither old nor new.
    pub(crate) fn survivor_volumes(&self) -> impl Iterator<Item = &VolumeId> {
        let kept = self
            .intent
            .etcd
            .values()
            .flat_map(RestoredEtcdCluster::surviving_members);
        kept.map(|(_, survivor)| &survivor.volume)
    }

    pub(crate) fn is_survivor_volume(&self, volume: &VolumeId) -> bool {
        self.survivor_volumes().any(|kept| kept == volume)
    }

    /// Returns whether this etcd cluster is rolled back to a recovery point, rather than rebuilt
    /// from its survivors' data.
    pub(crate) fn rolls_back(&self, name: &EtcdCluster) -> bool {
        let restored = self.intent.etcd.get(name);
        restored.is_some_and(|restored| restored.rebuild.is_none())
    }

    /// Builds the fully qualified reference to a member.
    pub(crate) fn member_ref(&self, name: &EtcdCluster, member: &Member) -> MemberRef {
        MemberRef {
            etcd_cluster: EtcdClusterId {
                cluster: self.cluster.clone(),
                name: name.clone(),
            },
            member: member.clone(),
        }
    }

    /// Returns each member's old and new volumes.
    pub(crate) fn volumes(&self) -> impl Iterator<Item = &VolumeId> {
        self.members()
            .into_iter()
            .flat_map(|member| member.old.iter().chain(member.new))
    }

    /// Returns the volumes that the members had before the recovery.
    pub(crate) fn old_volumes(&self) -> impl Iterator<Item = &VolumeId> {
        self.members().into_iter().flat_map(|member| member.old)
    }

    /// Returns the volumes that the recovery created.
    pub(crate) fn new_volumes(&self) -> impl Iterator<Item = &VolumeId> {
        self.members().into_iter().filter_map(|member| member.new)
    }

    pub(crate) fn is_old_volume(&self, volume: &VolumeId) -> bool {
        self.old_volumes().any(|old| old == volume)
    }

    pub(crate) fn is_new_volume(&self, volume: &VolumeId) -> bool {
        self.new_volumes().any(|new| new == volume)
    }

    /// Returns the recovery's current direction. Once an undo has started, it never goes forward
    /// again.
    pub(crate) fn direction(&self) -> Way {
        if self.undo.is_some() {
            Way::Back
        } else {
            Way::Forward
        }
    }

    /// Returns whether etcd-manager had a backup newer than the data being restored.
    #[must_use]
    pub fn has_newer_backup(&self) -> bool {
        self.intent
            .etcd
            .values()
            .any(|restored| restored.newer_backup.is_some())
    }

    /// Returns whether an undo has started that cannot bring etcd back, because an etcd cluster's
    /// old volumes cannot form a quorum.
    pub(crate) fn is_withdrawal(&self) -> bool {
        self.undo.as_ref().is_some_and(|undo| !undo.restarts_etcd)
    }

    /// Returns whether the undo started automatically because a run aborted the recovery.
    pub(crate) fn is_undone_automatically(&self) -> bool {
        self.undo.as_ref().is_some_and(|undo| undo.automatic)
    }

    /// Returns whether `volume` is an old volume that the undo reassigned to its member.
    pub(crate) fn is_reinstated_volume(&self, volume: &VolumeId) -> bool {
        let restarts_etcd = self.undo.as_ref().is_some_and(|undo| undo.restarts_etcd);
        restarts_etcd && self.is_old_volume(volume)
    }

    /// Returns a copy of the record as it will be once `undo` is written.
    pub(crate) fn with_undo(&self, undo: RecoveryUndo) -> Self {
        Self {
            undo: Some(undo),
            ..self.clone()
        }
    }

    /// Returns when the recovery started or, during an undo, when the undo started.
    pub(crate) fn started_at(&self) -> Timestamp {
        match &self.undo {
            Some(undo) => undo.at,
            None => self.id.planned_at(),
        }
    }

    /// Returns the group sizes from before the recovery or, during an undo, from before the undo.
    pub(crate) fn original_sizes(&self) -> &SizesByGroup {
        match &self.undo {
            Some(undo) => &undo.sizes,
            None => &self.intent.sizes,
        }
    }

    /// Returns when the milestone was reached in the given direction.
    pub(crate) fn reached_at(&self, direction: Way, milestone: Milestone) -> Option<Timestamp> {
        self.milestones
            .get(&(direction, milestone))
            .map(|reached| reached.at)
    }

    /// Returns whether the milestone was reached in the current direction.
    pub(crate) fn has_reached(&self, milestone: Milestone) -> bool {
        self.reached_at(self.direction(), milestone).is_some()
    }

    /// Returns whether the milestone was reached in the forward direction, even if an undo has
    /// since started.
    pub(crate) fn has_reached_forward(&self, milestone: Milestone) -> bool {
        self.reached_at(Way::Forward, milestone).is_some()
    }

    /// Returns whether the milestone was reached in either direction.
    pub(crate) fn has_ever_reached(&self, milestone: Milestone) -> bool {
        Way::ALL
            .iter()
            .any(|direction| self.reached_at(*direction, milestone).is_some())
    }

    /// Returns whether any run of this recovery may have stopped a node.
    pub(crate) fn may_have_stopped_nodes(&self) -> bool {
        self.has_ever_reached(Milestone::Down)
    }

    /// Returns whether the recovery has started stopping nodes and etcd is not yet known to be
    /// running again.
    pub(crate) fn may_keep_api_down(&self) -> bool {
        let is_over = [
            Milestone::Quorum,
            Milestone::HealthChecked,
            Milestone::Finished,
        ]
        .into_iter()
        .any(|milestone| self.has_reached(milestone));
        self.has_reached(Milestone::Down) && !is_over
    }

    /// Returns whether the recovery has neither recorded its new volumes nor started stopping
    /// nodes. Another recovery can then replace it without an undo.
    pub(crate) fn is_preparing(&self) -> bool {
        self.direction() == Way::Forward
            && self.created_volumes.is_none()
            && !self.may_have_stopped_nodes()
    }

    /// Returns whether the recovery was abandoned in favor of another.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.has_reached(Milestone::Finished) && !self.has_reached(Milestone::HealthChecked)
    }

    /// Returns the members not confirmed to be running, or `None` until the recovery (or its undo)
    /// has finished its health check.
    pub(crate) fn unconfirmed_members(&self) -> Option<&[UnconfirmedMember]> {
        let reached = self
            .milestones
            .get(&(self.direction(), Milestone::HealthChecked))?;
        Some(&reached.unconfirmed)
    }

    /// Returns whether both records restore the same etcd clusters to the same points, with the
    /// same survivors.
    #[must_use]
    pub fn has_same_sources(&self, other: &Self) -> bool {
        self.snapshots().eq(other.snapshots())
            && self.survivor_volumes().eq(other.survivor_volumes())
    }

    /// Returns the snapshots from which the recovery creates volumes.
    pub(crate) fn snapshots(&self) -> impl Iterator<Item = &SnapshotId> {
        self.members().into_iter().map(|member| member.snapshot)
    }

    /// Returns the time of the oldest point that the recovery restores.
    pub(crate) fn oldest_point(&self) -> Option<Timestamp> {
        self.intent
            .etcd
            .values()
            .map(|restored| restored.point)
            .min()
    }

    /// Builds the command for a new recovery of the same etcd clusters, to the latest point at or
    /// before `at`.
    pub(crate) fn new_recovery_command(&self, at: Option<Timestamp>) -> Recover {
        let names: Vec<&str> = self.intent.etcd.keys().map(EtcdCluster::as_str).collect();
        Recover {
            etcd_cluster: Some(names.join(",")),
            at: at.map(|at| at.to_string()),
            initialization_rate: self.intent.rate,
            replace: true,
            again: true,
            ..commands::recover(&self.cluster)
        }
    }
}
