//! The state of each etcd cluster.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::advice::Steps;
use crate::copy::CopyStatus;
use crate::left_out::LeftOutCluster;
use crate::warning::Warning;

/// The status of all etcd clusters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Status {
    /// The time of this status, by EC2's clock.
    pub at: Timestamp,
    /// The etcd clusters, with the one that most urgently needs attention first.
    pub etcd_clusters: Vec<EtcdClusterStatus>,
    /// The scheduled copies from other regions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<CopyStatus>,
    /// The clusters that have etcd volumes, but get no scheduled backups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<LeftOutCluster>,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
}

/// The status of one etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct EtcdClusterStatus {
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The most urgent action required.
    pub need: Need,
    /// The cause of `need`, if it affects the whole etcd cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finding: Option<FindingKind>,
    /// How many members the etcd cluster should have.
    pub members: usize,
    /// How many members have a volume that may contain their data.
    pub volumes: usize,
    /// The members that have a volume, but do not work, or will soon stop working.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub troubles: Vec<MemberTrouble>,
    /// Whether `accept_deletion` has confirmed that the etcd cluster was deleted intentionally.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deletion_accepted: bool,
    /// How many recovery points the etcd cluster has.
    pub points: usize,
    /// The newest complete recovery point that counts as a backup.
    pub newest: Option<Timestamp>,
    /// The newest verified point that can be restored.
    pub verified: Option<Timestamp>,
    /// The last point of any restored volumes that an undo has left behind after more than a day. Each
    /// is listed for 30 days.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_behind: Vec<Timestamp>,
    /// The steps that the operator should take.
    #[serde(flatten)]
    pub next_steps: Steps,
}

/// A member that has a problem although it still has its volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct MemberTrouble {
    /// The member.
    pub member: String,
    /// The member's availability zone.
    pub zone: String,
    /// The member's problem.
    pub trouble: TroubleKind,
}

names! {
    /// A finding from the snapshots that affects a whole etcd cluster.
    pub enum FindingKind {
        /// Too few of etcd's voters have a volume with data to form a majority.
        MissingVoters = "missing-voters",
        /// No member of `main` has written for at least an hour, although the volumes are attached.
        NoProgress = "no-progress",
        /// New, attached volumes count as blank only because `verify` has not read them.
        UnreadVolumes = "unread-volumes",
        /// The volumes are blank or stale, and the data is in the copies from another region.
        CopiesNotRestored = "copies-not-restored",
        /// Too few volumes are attached, and an Auto Scaling group is missing, as after an
        /// interrupted `kops delete cluster`.
        NoControlPlane = "no-control-plane",
        /// The nodes are stopped, which `ParkedClusters` allows.
        Parked = "parked",
    }
}

names! {
    /// A problem with a member that still has its volume.
    pub enum TroubleKind {
        /// EC2 reports the member's volume or node as impaired.
        Impaired = "impaired",
        /// The member's node is not running or is being terminated, or its Auto Scaling group is
        /// empty or missing.
        Stopped = "stopped",
        /// The member's volume is detached, and its Auto Scaling group either has a node or was not
        /// checked.
        Detached = "detached",
        /// The member's volume is full.
        Full = "full",
        /// etcd has raised the NOSPACE alarm and rejects writes.
        DatabaseFull = "database-full",
        /// etcd-manager cannot start the member, because its `state` file or keys are empty or
        /// damaged.
        Unstartable = "unstartable",
        /// The latest inspected snapshot of the member's volume is corrupt, or its database has
        /// diverged from the other members'.
        Damaged = "damaged",
        /// The member's Raft log did not grow while the other members' logs did.
        Stalled = "stalled",
    }
}

names! {
    /// The action that an etcd cluster needs, ordered from most to least urgent.
    pub enum Need {
        /// A restore has begun and is not finished.
        FinishRestore = "finish-restore",
        /// Too many volumes are lost for the remaining members to form a quorum.
        Restore = "restore",
        /// Members have their volumes, but their control-plane nodes are not running. Start the
        /// nodes instead of restoring.
        Start = "start",
        /// Members have their volumes, but no node has attached them. The nodes may still be
        /// booting. Do not restore.
        Attach = "attach",
        /// Enough members have their volumes, but too few of them work for a quorum.
        Outage = "outage",
        /// Some members are lost, but the rest form a quorum. Replace the lost members instead of
        /// restoring.
        Rejoin = "rejoin",
        /// A member's volume is full.
        Enlarge = "enlarge",
        /// etcd's database has reached its size limit, and etcd accepts no writes.
        Compact = "compact",
        /// EC2 reports a member's volume or node as impaired, but the other members form a quorum.
        Impaired = "impaired",
        /// A member has its volume but is not working. The other members form a quorum.
        Repair = "repair",
        /// etcd-manager would discard etcd's data, because its backup store has a pending restore
        /// command or lacks `control/etcd-cluster-created`.
        CorrectStore = "correct-store",
        /// A volume's tags or its state keep a member from being backed up.
        Mend = "mend",
        /// The latest complete recovery point is older than three backup intervals, or there is
        /// none.
        Backup = "backup",
        /// No recovery point is verified, or the latest verified point trails the latest complete
        /// one by more than a day plus three backup intervals.
        Verify = "verify",
        /// Version 0.1 recovery points are ignored until they are migrated.
        Migrate = "migrate",
        /// The etcd cluster's data was replaced without a volume restore by this tool. Check
        /// whether that was intentional.
        Compare = "compare",
        /// A member's latest inspected snapshot is `degraded`, for a reason that no other value
        /// covers.
        Correct = "correct",
        /// The etcd cluster's volumes are lost, and none of its snapshots are trusted. This is the
        /// least urgent problem, because anyone who can create snapshots can fake such an etcd
        /// cluster.
        Recount = "recount",
        /// Nothing needs to be done.
        Nothing = "nothing",
        /// No action is needed: the etcd cluster is treated as deleted, because its volumes have
        /// been gone for a week or `accept_deletion` was used. Its recovery points still exist.
        Deleted = "deleted",
    }
}

impl Need {
    /// Returns whether etcd may be down or unable to restart until this action is taken.
    #[must_use]
    pub fn is_urgent(self) -> bool {
        self <= Self::CorrectStore
    }

    /// Returns whether the action is urgent, or etcd may be running without its data.
    #[must_use]
    pub fn is_serious(self) -> bool {
        self.is_urgent() || self == Self::Compare
    }

    /// Returns whether any action is required.
    #[must_use]
    pub fn requires_action(self) -> bool {
        self < Self::Nothing
    }
}

/// Returns whether the statuses are of more than one kops cluster.
#[must_use]
pub fn has_several_clusters(statuses: &[EtcdClusterStatus]) -> bool {
    statuses.iter().any(|it| it.cluster != statuses[0].cluster)
}
