//! The plan of a run. It decides everything, so that its execution decides nothing.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::problem::MemberProblem;
use super::prune::PrunePlan;
use crate::contract::advice::Text;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{Cluster, EtcdClusterId, Lineage, Member, SnapshotId, VolumeId, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::status_checks::StatusChecks;
use crate::model::ec2::tags::Tags;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::own_and_doubtful::OwnAndDoubtful;
use crate::model::point::ailment::Ailment;
use crate::model::point::lost::Lost;
use crate::model::recovery::unfinished::Unfinished;
use crate::model::snapshot::SnapshotState;
use crate::model::snapshot::marks::Description;

/// How many snapshots a Kubernetes cluster gets before it is the others' turn. kops makes two or
/// three etcd clusters, and etcd advises against more than seven members.
const MOST_AT_FIRST: usize = 50;

/// What EC2 listed.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Observed {
    /// Volumes that have an etcd tag.
    pub volumes: Vec<Volume>,
    /// This account's snapshots with the tag `etcd-backup/recovery-point`, or with a description of
    /// this tool.
    pub snapshots: OwnAndDoubtful,
    /// Locked snapshots. Nobody can delete them before the lock expires.
    pub locked: BTreeSet<SnapshotId>,
    /// Why the locked snapshots could not be listed, if so.
    pub locks_unknown: Option<String>,
    /// Warnings about unreadable entries of EC2's lists.
    pub unreadable: Vec<Warning>,
    /// What EC2 finds impaired. Only `status` and the dashboard ask for that.
    pub status_checks: StatusChecks,
}

impl Observed {
    /// The warning that the locked snapshots could not be listed. If one snapshot of a point is
    /// locked, the others must stay too.
    pub(crate) fn locks_warning(&self) -> Option<Warning> {
        let why = self.locks_unknown.as_ref()?;
        let message =
            format!("nothing is pruned, because the locked snapshots could not be listed: {why}");
        Some(Warning::new(WarningType::PruningPaused, message))
    }
}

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
    pub fn turns(&self) -> Vec<usize> {
        let mut turns: Vec<usize> = (0..self.etcd_clusters.len()).collect();
        turns.sort_by_key(|n| {
            self.etcd_clusters[*n]
                .last_taken
                .map(|(slot, taken)| (slot, Reverse(taken)))
        });
        let mut left: BTreeMap<&Cluster, usize> = BTreeMap::new();
        let (first, last): (Vec<usize>, Vec<usize>) = turns.into_iter().partition(|n| {
            let plan = &self.etcd_clusters[*n];
            let left = left
                .entry(&plan.etcd_cluster.cluster)
                .or_insert(MOST_AT_FIRST);
            let rest = left.checked_sub(plan.new_snapshots().count());
            *left = rest.unwrap_or(*left);
            rest.is_some()
        });
        [first, last].concat()
    }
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
    /// The recovery that is restoring it.
    pub recovery: Option<Unfinished>,
    /// What is deleted after every member has its snapshot.
    pub prune: PrunePlan,
    /// The newest point that counts, before this run.
    pub newest_complete: Option<Slot>,
    /// The slot of its first point, as long as no snapshot of it has ended: EBS still copies them.
    pub first: Option<Slot>,
    /// The newest verified point before this run.
    pub newest_verified: Option<Slot>,
    /// When the oldest of its volumes was made.
    pub oldest_volume: Option<Timestamp>,
    /// The slot of its newest earlier recovery point, in any state, and the time of that point's
    /// last snapshot.
    pub last_taken: Option<(Slot, Timestamp)>,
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
            .filter_map(|(n, member)| match &member.step {
                Step::Create(new) => Some((n, &**new)),
                Step::Existing(_) | Step::Nothing => None,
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
    pub step: Step,
    /// What the recovery points show to be wrong with its etcd. It is backed up all the same.
    pub ailment: Option<Ailment>,
    /// What is wrong with the member. It then counts as failed.
    pub problem: Option<MemberProblem>,
}

/// The call to make for a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Take this snapshot.
    Create(Box<NewSnapshot>),
    /// No call: the slot already has this snapshot.
    Existing(Taken),
    /// No call, because of the problem.
    Nothing,
}

/// A snapshot to take.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewSnapshot {
    /// The volume to snapshot.
    pub volume: VolumeId,
    /// Its slot.
    pub slot: Slot,
    /// The latest moment, by EC2's clock, to ask for it. A later snapshot might not belong to the
    /// slot.
    pub until: Timestamp,
    /// The member that it is a snapshot of.
    pub lineage: Lineage,
    /// It names the invocation, and contains the marks' digest.
    pub description: Description,
    /// All tags of the create call.
    pub tags: Tags,
    /// The keys of the volume's labels among them.
    pub labels: BTreeSet<String>,
}

impl NewSnapshot {
    /// The volume's labels among its tags.
    #[must_use]
    pub fn labels(&self) -> Tags {
        let mut labels = self.tags.clone();
        labels.retain(|key, _| self.labels.contains(key));
        labels
    }

    /// Its tags without the volume's labels: the marks, and the tags that policies require. The
    /// marks contain the packed labels, so that a restore gives them back.
    #[must_use]
    pub fn tags_without_labels(&self) -> Tags {
        let mut needed = self.tags.clone();
        needed.retain(|key, _| !self.labels.contains(key));
        needed
    }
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
