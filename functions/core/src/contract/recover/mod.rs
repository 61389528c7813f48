//! The command `recover`: what it is asked, and its result. No function runs it.

mod command;

use jiff::Timestamp;
use serde::Serialize;

use crate::contract::advice::{Steps, Text};
use crate::contract::error::Refusal;
use crate::contract::warning::Warning;

pub use command::Recover;

names! {
    /// The direction of a recovery.
    pub enum Way {
        /// To the recovery point.
        Forward = "recover",
        /// Back to the old volumes.
        Back = "undo",
    }
}

/// The result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Answer {
    /// How it ended.
    pub outcome: Outcome,
    /// The kops cluster.
    pub cluster: String,
    /// The direction.
    pub way: Way,
    /// The recovery, if it has begun. Its volumes and probes have this id in their tags.
    pub id: Option<String>,
    /// When it began in this direction.
    pub began: Option<Timestamp>,
    /// When it ended.
    pub ended: Option<Timestamp>,
    /// For an undo: when the restored etcd started. What it has accepted since is lost.
    pub loses_since: Option<Timestamp>,
    /// All etcd clusters of the cluster.
    pub etcd_clusters: Vec<EtcdClusterReport>,
    /// The groups whose instances are replaced.
    pub groups: Vec<GroupReport>,
    /// Whether a run that is only planned would stop these instances. If not, it only gives the groups their sizes back.
    #[serde(skip)]
    pub stops_nodes: bool,
    /// The seconds from the stop of the control-plane nodes to the probes that showed a quorum.
    pub down_seconds: Option<i64>,
    /// Why it was refused.
    pub refusals: Vec<Refusal>,
    /// Why it stopped, and how to go on.
    pub stopped: Option<Text>,
    /// What else the operator should know.
    pub warnings: Vec<Warning>,
    /// What is left to do.
    #[serde(flatten)]
    pub next_steps: Steps,
}

names! {
    /// How `recover` ended.
    pub enum Outcome {
        /// Nothing is in the way, and nothing was changed.
        Planned = "planned",
        /// Something is in the way, and nothing was changed.
        Refused = "refused",
        /// It stopped on the way. `next_steps` say how to go on.
        Stopped = "stopped",
        /// etcd runs with the data of the recovery point.
        Recovered = "recovered",
        /// etcd runs on its old volumes again.
        Undone = "undone",
        /// A half-done recovery was given up, and the members have the volumes that they had before it. An etcd cluster without a quorum of old volumes is lost.
        Withdrawn = "withdrawn",
    }
}

/// One etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct EtcdClusterReport {
    /// Its name.
    pub etcd_cluster: String,
    /// What happens to it.
    pub change: Change,
    /// The point that the recovery restores.
    pub recovery_point: Option<Timestamp>,
    /// How many members it has.
    pub members: usize,
    /// How many of them had a volume with their data.
    pub volumes: usize,
    /// Whether a quorum of the volumes that it had before the recovery is left, with their data.
    pub has_old_quorum: bool,
    /// The members that no probe has shown to run. `null` until the end.
    pub unproven: Option<Vec<String>>,
    /// The volumes that the recovery has made.
    pub new_volumes: Vec<String>,
    /// The volumes that the members had before.
    pub old_volumes: Vec<String>,
}

names! {
    /// What a recovery does to an etcd cluster.
    pub enum Change {
        /// It has lost its quorum, and is restored.
        Restore = "restore",
        /// It has its volumes, and goes back in time.
        RollBack = "roll-back",
        /// It keeps its volumes, and only restarts with the control-plane nodes.
        Restart = "restart",
    }
}

/// An Auto Scaling group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct GroupReport {
    /// Its name.
    pub group: String,
    /// Whether its instances run etcd. If not, they run only API servers.
    pub runs_etcd: bool,
    /// Its desired capacity before.
    pub found: u32,
    /// Its desired capacity afterwards.
    pub starts: u32,
}

impl Answer {
    /// Whether all went well: nothing is in the way, or every member runs.
    #[must_use]
    pub fn is_success(&self) -> bool {
        let is_proven = self
            .etcd_clusters
            .iter()
            .all(|report| report.unproven.as_ref().is_none_or(Vec::is_empty));
        is_proven && !matches!(self.outcome, Outcome::Refused | Outcome::Stopped)
    }
}
