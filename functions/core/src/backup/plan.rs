//! The plan of a run. It decides everything, so that its execution decides nothing.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use crate::model::ec2::ids::{Cluster, EtcdClusterId, Member, SnapshotId, VolumeId, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::new_snapshot::NewSnapshot;
use crate::model::inventory::problem::MemberProblem;
use crate::model::inventory::prune::PrunePlan;
use crate::model::members::lost::Lost;
use crate::model::recovery::unfinished::Unfinished;
use crate::model::snapshot::{OurSnapshot, SnapshotState};

/// How many snapshots a Kubernetes cluster gets before it is the others' turn. kops makes two or
/// three etcd clusters, and etcd advises against more than seven members.
const MOST_AT_FIRST: usize = 50;

/// Everything that a run does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupPlan {
    /// The slot that the run works on.
    pub slot: Slot,
    /// Whether the run only shows the plan.
    pub dry_run: bool,
    /// What is done for each etcd cluster.
    pub etcd_clusters: Vec<EtcdClusterPlan>,
    /// Warnings about named clusters for which nothing was found. They make the run fail.
    pub not_found: Vec<Warning>,
    /// Our snapshots that were pending before this run, of all slots within the event's scope.
    pub pending: BTreeSet<SnapshotId>,
    /// The number of doubtful snapshots.
    pub doubtful: usize,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
}

impl BackupPlan {
    /// The order in which the etcd clusters get their snapshots, as places in the list. It matters
    /// if EC2 does not accept all calls at once. Those that got no snapshots last time come first.
    /// The others follow in the reverse order of last time, so that none is last twice in a row.
    ///
    /// A Kubernetes cluster gets only 50 snapshots before the others have theirs. Otherwise a
    /// master with a thousand tagged volumes could use up the time of all runs.
    #[must_use]
    pub fn snapshot_order(&self) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.etcd_clusters.len()).collect();
        order.sort_by_key(|&index| {
            let last = self.etcd_clusters[index].last_taken?;
            Some((last.slot, Reverse(last.at)))
        });
        let mut allowances: BTreeMap<&Cluster, usize> = BTreeMap::new();
        let mut within_allowance = Vec::new();
        let mut postponed = Vec::new();
        for index in order {
            let plan = &self.etcd_clusters[index];
            let allowance = allowances
                .entry(&plan.etcd_cluster.cluster)
                .or_insert(MOST_AT_FIRST);
            let snapshots = plan.new_snapshots().count();
            if snapshots <= *allowance {
                *allowance -= snapshots;
                within_allowance.push(index);
            } else {
                postponed.push(index);
            }
        }
        [within_allowance, postponed].concat()
    }
}

/// When an etcd cluster last got snapshots.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LastTaken {
    /// The slot of that recovery point.
    pub slot: Slot,
    /// The time of its last snapshot.
    pub at: Timestamp,
}

/// What is done for one etcd cluster: snapshots of all members at one moment. If every member has
/// one, deletions follow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdClusterPlan {
    /// The etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// Its expected members. For a run that only prunes, only those with a problem.
    pub members: Vec<MemberPlan>,
    /// The members that have lost their data. `None` while a restore is making volumes.
    pub lost: Option<Lost>,
    /// How many members have their volumes and do not work.
    pub not_working: usize,
    /// How many members' logs stood still while the others' grew.
    pub stalled: usize,
    /// The recovery that is restoring it.
    pub recovery: Option<Unfinished>,
    /// What is deleted after every member has its snapshot.
    pub prune: PrunePlan,
    /// The newest point that counts, before this run.
    pub newest_complete: Option<Slot>,
    /// The slot of its first point, as long as no snapshot of it has ended: EBS still copies them.
    pub first_pending: Option<Slot>,
    /// The newest verified point before this run.
    pub newest_verified: Option<Slot>,
    /// When the oldest of its volumes was made.
    pub oldest_volume: Option<Timestamp>,
    /// Its newest earlier recovery point, in any state.
    pub last_taken: Option<LastTaken>,
    /// If it has lost its volumes, and all that is left of the last days are snapshots that do not
    /// count: what they are, and what to do about them. This makes the run fail.
    pub only_uncounted: Option<Text>,
}

impl EtcdClusterPlan {
    /// Whether its volumes have been gone for so long that nobody expects them.
    #[must_use]
    pub fn is_deleted(&self) -> bool {
        self.members.is_empty() && self.oldest_volume.is_none()
    }

    /// The snapshots to take, each with its member's place in the list.
    pub fn new_snapshots(&self) -> impl Iterator<Item = (usize, &NewSnapshot)> {
        self.members
            .iter()
            .enumerate()
            .filter_map(|(index, member)| match &member.step {
                MemberCall::Create(new) => Some((index, &**new)),
                MemberCall::Existing(_) | MemberCall::Nothing => None,
            })
    }
}

/// What is done for one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberPlan {
    /// The member, if its volume's tag names one.
    pub member: Option<Member>,
    /// The volume's zone.
    pub zone: Option<Zone>,
    /// The volume.
    pub volume: Option<VolumeId>,
    /// Whether a recovery point has this member. If not, only a volume's tag names it.
    pub known: bool,
    /// The call to make.
    pub step: MemberCall,

    /// What is wrong with the member. It then counts as failed.
    pub problem: Option<MemberProblem>,
}

/// The call to make for a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberCall {
    /// Take this snapshot.
    Create(Box<NewSnapshot>),
    /// No call: the slot already has this snapshot.
    Existing(Taken),
    /// No call, because of the problem.
    Nothing,
}

/// A snapshot that the slot has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Taken {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// Its state.
    pub state: SnapshotState,
    /// The moment that it captured.
    pub started: Timestamp,
}

impl From<&OurSnapshot> for Taken {
    fn from(snapshot: &OurSnapshot) -> Self {
        Self {
            snapshot: snapshot.id.clone(),
            state: snapshot.state,
            started: snapshot.started,
        }
    }
}
