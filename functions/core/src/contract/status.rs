//! The state of each etcd cluster.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::contract::advice::Steps;
use crate::contract::warning::Warning;

/// The response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Status {
    /// When it was so, by EC2's clock.
    pub at: Timestamp,
    /// The most urgent first.
    pub etcd_clusters: Vec<EtcdClusterStatus>,
    /// What else the operator should know.
    pub warnings: Vec<Warning>,
}

/// One etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct EtcdClusterStatus {
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The most urgent thing to do.
    pub need: Need,
    /// How many members it should have.
    pub members: usize,
    /// How many of them have a volume that can have their data.
    pub volumes: usize,
    /// Those of these members that do not work, or soon will not.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub troubles: Vec<MemberTrouble>,
    /// How many recovery points it has.
    pub points: usize,
    /// The newest complete point that counts.
    pub newest: Option<Timestamp>,
    /// The newest point that `verify` found sound, and that can be restored.
    pub verified: Option<Timestamp>,
    /// What to do about it.
    #[serde(flatten)]
    pub next_steps: Steps,
}

/// A member that has its volume, and is in trouble all the same.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct MemberTrouble {
    /// The member.
    pub member: String,
    /// Its zone.
    pub zone: String,
    /// What is wrong.
    pub trouble: TroubleKind,
}

names! {
    /// What is wrong with a member that has its volume.
    pub enum TroubleKind {
        /// EC2 finds its volume or its node impaired.
        Impaired = "impaired",
        /// Its volume is full.
        Full = "full",
        /// The newest snapshot of its volume that was read is corrupt.
        Damaged = "damaged",
        /// Its log stood still while the others' grew.
        Stalled = "stalled",
    }
}

names! {
    /// The most urgent thing to do, in the order of urgency.
    pub enum Need {
        /// A restore has begun and is not finished.
        FinishRestore = "finish-restore",
        /// So many volumes are lost that the remaining members are no quorum.
        Restore = "restore",
        /// Enough members have their volumes, but too few of them work for a quorum.
        Outage = "outage",
        /// The remaining members are a quorum. The others are replaced, and nothing is restored.
        Rejoin = "rejoin",
        /// A member's volume is full.
        Enlarge = "enlarge",
        /// EC2 finds a member's volume or node impaired, and the other members are a quorum.
        Impaired = "impaired",
        /// A member's etcd does not work on its volume, and the other members are a quorum.
        Repair = "repair",
        /// A volume's tags or its state keep a member from being backed up.
        Mend = "mend",
        /// The newest complete point is older than three periods, or there is none.
        Backup = "backup",
        /// The newest sound point is more than a day and three periods older than the newest complete point, or there is
        /// none.
        Verify = "verify",
        /// Recovery points of version 0.1 do not count until somebody takes them over.
        Migrate = "migrate",
        /// It has other data than before, although no restore made new volumes. Somebody may have wanted that.
        Compare = "compare",
        /// Its volumes are lost, and none of its snapshots counts. Anybody who may take snapshots can cause this, so it
        /// comes last.
        Recount = "recount",
        /// Nothing.
        Nothing = "nothing",
        /// Nothing: its volumes have been gone for so long that nobody expects them. Its recovery points still exist.
        Deleted = "deleted",
    }
}
