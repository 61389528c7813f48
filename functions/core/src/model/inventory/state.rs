//! The state of one etcd cluster: its members, its recovery points, and what is under way.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use jiff::Timestamp;

use super::discovery::{FoundEtcdCluster, FoundMember};
use super::member::{MemberHistory, MemberState};
use super::missed::is_recent;
use super::problem::MemberProblem;
use super::prune::{Protections, PrunePlan, plan_prune};
use super::slot_snapshots::SlotSnapshots;
use super::uncounted::Uncounted;
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::point::lost::{Lost, has_data, with_data};
use crate::model::point::recovery_point::{PointState, RecoveryPoint, SHRUNK_FOR};
use crate::model::point::retention::KeepReason;
use crate::model::recovery::history;
use crate::model::recovery::record::Record;
use crate::model::recovery::unfinished::Unfinished;
use crate::model::restores::under_way::UnderWay;
use crate::model::settings::BackupSettings;

/// An etcd cluster at one slot.
#[derive(Debug)]
pub(crate) struct EtcdClusterState<'a> {
    pub etcd_cluster: EtcdClusterId,
    /// The members that it should have.
    pub members: Vec<MemberState<'a>>,
    /// The members that have lost their data. `None` while it is being restored: then only that
    /// restore matters.
    pub lost: Option<Lost>,
    /// Newest first.
    pub points: Vec<RecoveryPoint>,
    /// When the oldest of its volumes was made. `None` if it has none.
    pub oldest_volume: Option<Timestamp>,
    /// The recovery that is restoring it.
    pub recovery: Option<Unfinished>,
    slot: Slot,
    restores: Vec<UnderWay>,
    /// The points that stay because of a recovery.
    recovered: BTreeSet<Slot>,
    is_touched: bool,
    /// Its snapshots that do not count, and what to do about them.
    uncounted: Option<Text>,
    /// Whether those show that it should still have volumes.
    is_missed_by_uncounted: bool,
}

/// What a listing has of one etcd cluster.
pub(super) struct Evidence<'a> {
    /// `None` if it has no volumes.
    pub found: Option<FoundEtcdCluster<'a>>,
    /// Newest first.
    pub points: Vec<RecoveryPoint>,
    pub uncounted: Option<Uncounted>,
    pub restores: Vec<UnderWay>,
    pub recovery: Option<Unfinished>,
    /// Whether somebody may have changed its snapshots' tags.
    pub is_touched: bool,
}

/// What is the same for all etcd clusters.
pub(super) struct Surroundings<'a> {
    pub volumes: &'a [Volume],
    /// The records of all recoveries.
    pub records: &'a [Record],
    pub scope: &'a Scope,
    pub slot: Slot,
    pub now: Timestamp,
}

impl Surroundings<'_> {
    /// Whether an etcd cluster whose newest snapshot is of this time should still have volumes. It
    /// always should if somebody has named its cluster.
    fn is_missed(&self, newest: Option<Timestamp>) -> bool {
        matches!(self.scope.clusters, ClusterSet::Named(_))
            || newest.is_some_and(|newest| is_recent(newest, self.now))
    }
}

/// What pruning depends on, besides the state of the etcd cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PruneConditions {
    /// Whether pruning is asked for, and the settings allow it.
    pub is_on: bool,
    /// Whether a member has a problem, also one that shows only when its snapshot is prepared.
    pub has_member_problem: bool,
    /// Whether the locked snapshots could not be listed.
    pub locks_unknown: bool,
}

impl<'a> EtcdClusterState<'a> {
    pub(super) fn of(
        etcd_cluster: EtcdClusterId,
        evidence: Evidence<'a>,
        surroundings: &Surroundings<'_>,
    ) -> Self {
        let is_missed_by_uncounted = evidence
            .uncounted
            .as_ref()
            .is_some_and(|uncounted| surroundings.is_missed(uncounted.newest));
        let mut state = Self {
            recovered: history::kept(surroundings.records, &etcd_cluster, &evidence.points),
            etcd_cluster,
            members: Vec::new(),
            lost: None,
            points: evidence.points,
            oldest_volume: None,
            recovery: evidence.recovery,
            slot: surroundings.slot,
            restores: evidence.restores,
            is_touched: evidence.is_touched,
            uncounted: evidence.uncounted.map(|uncounted| uncounted.told),
            is_missed_by_uncounted,
        };
        match evidence.found {
            Some(found) => state.add_members_of_volumes(found, surroundings),
            None => state.add_members_of_newest_point(surroundings),
        }
        state
    }

    fn add_members_of_volumes(
        &mut self,
        found: FoundEtcdCluster<'a>,
        surroundings: &Surroundings<'_>,
    ) {
        self.oldest_volume = found.oldest_volume;
        if !self.is_being_restored() {
            self.lost = self.lost_among(&found.members, surroundings.volumes);
        }
        let no_longer_listed = self.no_longer_listed(&found.members);
        let history = MemberHistory {
            points: &self.points,
            restores: &self.restores,
            records: surroundings.records,
            lost: self.lost.as_ref(),
        };
        self.members = found
            .members
            .into_iter()
            .chain(no_longer_listed)
            .map(|member| history.state_of(member))
            .collect();
    }

    /// Without volumes, only the newest point says which members there should be.
    fn add_members_of_newest_point(&mut self, surroundings: &Surroundings<'_>) {
        let Some(newest) = self.points.first() else {
            return;
        };
        if !surroundings.is_missed(Some(newest.slot.time())) {
            return;
        }
        let expected = newest.expected();
        if !self.is_being_restored() {
            let has_data = |_: &Member| false;
            self.lost = Lost::among(expected.iter().copied(), has_data);
        }
        self.members = expected.into_iter().map(MemberState::gone).collect();
    }

    /// Whether a restore or a recovery of it is not finished.
    pub(crate) fn is_being_restored(&self) -> bool {
        !self.restores.is_empty() || self.recovery.is_some()
    }

    /// The members of which no volume has data. `volumes` are those of all etcd clusters.
    fn lost_among(&self, found: &[FoundMember<'_>], volumes: &[Volume]) -> Option<Lost> {
        let last_with_data = with_data(&self.points)
            .map(RecoveryPoint::chosen)
            .unwrap_or_default();
        let member_has_data = |member: &Member| {
            found
                .iter()
                .filter(|found| found.member.as_ref() == Some(member))
                .filter_map(|found| found.volume)
                .any(|volume| has_data(volume, last_with_data.get(member).copied()))
        };
        let members = found.iter().filter_map(|found| found.member.as_ref());
        let lost = Lost::among(members, member_has_data)?;
        Some(lost.with_leftovers(volumes, &self.etcd_cluster))
    }

    /// If the etcd cluster became smaller lately: the members of the newest complete point that no
    /// volume's tag lists.
    fn no_longer_listed(&self, found: &[FoundMember<'_>]) -> Vec<FoundMember<'a>> {
        let Some(point) = self.points.iter().find(|point| is_whole(point)) else {
            return Vec::new();
        };
        let before = point.expected();
        let listed: BTreeSet<&Member> = found
            .iter()
            .filter_map(|found| found.member.as_ref())
            .collect();
        if listed.len() >= before.len() || self.slot.since(point.slot) >= SHRUNK_FOR {
            return Vec::new();
        }
        before
            .difference(&listed)
            .map(|member| FoundMember::without_volume(member, MemberProblem::MembersShrunk))
            .collect()
    }

    /// The newest point that counts.
    pub(crate) fn newest_complete(&self) -> Option<Slot> {
        let point = self.points.iter().find(|point| point.counts())?;
        Some(point.slot)
    }

    /// The newest point that `verify` found sound.
    pub(crate) fn newest_verified(&self) -> Option<Slot> {
        let point = self.points.iter().find(|point| point.is_verified())?;
        Some(point.slot)
    }

    /// The members whose volumes no node has attached.
    pub(crate) fn detached(&self) -> BTreeSet<&Member> {
        self.members
            .iter()
            .filter(|member| member.volume.is_some_and(|volume| !volume.is_attached()))
            .filter_map(|member| member.member.as_ref())
            .collect()
    }

    /// The snapshots that its slot already has.
    pub(crate) fn slot_snapshots(&self) -> SlotSnapshots<'_> {
        SlotSnapshots::of(self.slot, &self.points, &self.members)
    }

    /// Whether it has no volumes, and no recovery point makes anybody expect them.
    pub(crate) fn is_deleted(&self) -> bool {
        self.members.is_empty() && self.oldest_volume.is_none()
    }

    /// Says what is left of an etcd cluster that [is deleted](Self::is_deleted).
    pub(crate) fn what_is_left(&self) -> Text {
        let points = if self.points.is_empty() {
            "and no recovery points"
        } else {
            "any more; its recovery points are kept"
        };
        Text::from(format!("{} has no volumes {points}", self.etcd_cluster))
            .and(self.uncounted.as_ref())
    }

    /// If it has lost its volumes, and all that is left of the last days are snapshots that do not
    /// count: what they are, and what to do about them.
    pub(crate) fn only_uncounted(&self) -> Option<Text> {
        if self.is_deleted() && self.is_missed_by_uncounted {
            Some(self.what_is_left())
        } else {
            None
        }
    }

    /// The reason to delete none of its snapshots, if there is one.
    pub(crate) fn why_pruning_pauses(&self, conditions: PruneConditions) -> Option<KeepReason> {
        if self.oldest_volume.is_none() {
            // No new point can take the place of an old one.
            return Some(KeepReason::MemberFailed);
        }
        if !conditions.is_on {
            Some(KeepReason::PruneOff)
        } else if conditions.has_member_problem {
            Some(KeepReason::MemberFailed)
        } else if self.is_touched {
            Some(KeepReason::DoubtfulSnapshots)
        } else if conditions.locks_unknown {
            Some(KeepReason::LocksUnknown)
        } else {
            None
        }
    }

    /// Which of its snapshots are due, and why the other points are kept.
    pub(crate) fn prune(
        &self,
        paused: Option<KeepReason>,
        locked: &BTreeSet<SnapshotId>,
        settings: &BackupSettings,
    ) -> PrunePlan {
        let protections = Protections {
            paused,
            restored_from: self.restores.iter().flat_map(UnderWay::made_from).collect(),
            recovered: self.recovered.clone(),
            locked: locked.iter().collect(),
        };
        plan_prune(&self.points, self.slot, settings, &protections)
    }
}

/// Whether a point is complete and has no flaw. Its verdict does not matter.
fn is_whole(point: &RecoveryPoint) -> bool {
    point.state() == PointState::Complete && point.flaw().is_none()
}
