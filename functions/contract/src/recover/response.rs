//! The result of `recover`.
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::event::Event;
use crate::advice::{Steps, Text};
use crate::error::{Refusal, RefusalKind};
use crate::warning::Warning;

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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Response {
    /// How it ended.
    pub outcome: Outcome,
    /// The kops cluster.
    pub cluster: String,
    /// Whether this is a recovery or the undo of one.
    pub way: Way,
    /// The id of the recovery, if it has begun. The recovery's volumes and temporary snapshots have
    /// this id in their tags.
    pub id: Option<String>,
    /// When the recovery began. For an undo: when the undo began.
    pub began: Option<Timestamp>,
    /// When the recovery or the undo ended.
    pub ended: Option<Timestamp>,
    /// For an undo: when the restored etcd started. Everything written to it after that time is
    /// lost.
    pub loses_since: Option<Timestamp>,
    /// All etcd clusters of the cluster.
    pub etcd_clusters: Vec<EtcdClusterReport>,
    /// The Auto Scaling groups whose instances are replaced.
    pub groups: Vec<GroupReport>,
    /// Whether a run that is only planned would stop these instances. If not, it only gives the groups their sizes back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stops_nodes: bool,
    /// What a dry run could not check. The real run checks it before it stops a node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unchecked: Vec<String>,
    /// The seconds from the stop of the control-plane nodes to the temporary snapshots that showed
    /// a quorum.
    pub down_seconds: Option<i64>,
    /// Why it was refused.
    pub refusals: Vec<Refusal>,
    /// Why it stopped, and how to continue.
    pub stopped: Option<Text>,
    /// What else the operator should know.
    pub warnings: Vec<Warning>,
    /// What is left to do.
    #[serde(flatten)]
    pub next_steps: Steps,
    /// The temporary snapshots of survivors that the function's plans have left. The recovery
    /// deletes them. So does a plan, once they are an hour old.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub probes: Vec<String>,
    /// The event that confirms this plan, and starts its execution.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apply: Option<Event>,
    /// The event with which the state machine invokes the function next.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub then: Option<Event>,
    /// The execution that carries the plan out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub execution: Option<Execution>,
    /// What a running execution is doing, for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<String>,
    /// How an execution has left the control-plane nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<Nodes>,
    /// At the end of an execution: what the state machine sends to the alarm topic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mail: Option<Mail>,
    /// At the end of an execution: whether it fails. It does where the command would exit with 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<bool>,
}

/// An execution of the state machine in AWS Step Functions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Execution {
    /// Its ARN.
    pub arn: String,
    /// Its page in the AWS console.
    pub link: String,
}

/// The control-plane nodes at one point in time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Nodes {
    /// How many of them run, and are not being terminated.
    pub running: usize,
    /// The desired capacities of their Auto Scaling groups, added up.
    pub desired: usize,
    /// How many old ones are still shutting down. Until one has ended, it keeps its etcd volumes.
    pub shutting_down: usize,
    /// The groups of size 0.
    pub stopped_groups: Vec<String>,
}

/// A message for the alarm topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Mail {
    /// Its subject.
    pub subject: String,
    /// Its text.
    pub message: String,
}

names! {
    /// How `recover` ended.
    pub enum Outcome {
        /// This was a plan or a dry run. It found no obstacle, and wrote nothing but `probes`.
        Planned = "planned",
        /// The function has no plan yet, because a temporary snapshot is pending. Send the same
        /// event again.
        Waiting = "waiting",
        /// The function has started the `execution`.
        Started = "started",
        /// The execution has not ended.
        Running = "running",
        /// The request was refused, and changed nothing. `refusals` says why.
        Refused = "refused",
        /// The run stopped before its end. `next_steps` says how to continue.
        Stopped = "stopped",
        /// etcd runs with the data of the recovery point, or of its survivors.
        Recovered = "recovered",
        /// etcd runs on its old volumes again.
        Undone = "undone",
        /// A half-done recovery was given up, and the members have the volumes that they had before it. An etcd cluster without a quorum of old volumes is lost.
        Withdrawn = "withdrawn",
    }
}

/// One etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct EtcdClusterReport {
    /// The name.
    pub etcd_cluster: String,
    /// What the recovery does to this etcd cluster.
    pub change: Change,
    /// The point from which the recovery makes the new volumes.
    pub recovery_point: Option<Timestamp>,
    /// The members that have survived, and whose data all members get. It is empty if the etcd
    /// cluster gets the data of the recovery point. In a dry run, they are the members that the
    /// real run would try.
    pub continued_from: Vec<String>,
    /// Where the data of those members end, by the clock of etcd's history. It is `null` if they
    /// have not been read, or have no Lease of the control plane that tells the time.
    pub as_of: Option<Timestamp>,
    /// The name of a backup in etcd-manager's store that has newer lost data than the etcd cluster
    /// gets.
    pub newer_backup: Option<String>,
    /// How many members the etcd cluster has.
    pub members: usize,
    /// How many members had a volume with their data before the recovery.
    pub volumes: usize,
    /// Whether enough of the volumes from before the recovery still exist, with their data, to form
    /// a quorum.
    pub has_old_quorum: bool,
    /// The members for which no temporary snapshot has shown that their etcd runs. It is `null`
    /// until the recovery has ended.
    pub unproven: Option<Vec<String>>,
    /// The volumes that the recovery has made.
    pub new_volumes: Vec<String>,
    /// The volumes that the recovery retires: those that the members had before, and those left
    /// over from removed members.
    pub old_volumes: Vec<String>,
}

names! {
    /// What a recovery does to an etcd cluster.
    pub enum Change {
        /// The etcd cluster has lost its quorum, and is restored.
        Restore = "restore",
        /// The etcd cluster still has its volumes, and is rolled back.
        RollBack = "roll-back",
        /// The etcd cluster keeps its volumes, and only restarts with the control-plane nodes.
        Restart = "restart",
    }
}

/// An Auto Scaling group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct GroupReport {
    /// The name.
    pub group: String,
    /// Whether its instances run etcd. If not, they run only API servers.
    pub runs_etcd: bool,
    /// The group's desired capacity before the recovery.
    pub found: u32,
    /// The group's desired capacity after the recovery.
    pub starts: u32,
    /// When its newest running node was launched. Only a launch proves that nodes still boot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub launched: Option<Timestamp>,
}

impl Response {
    /// When the newest control-plane node was launched.
    #[must_use]
    pub fn newest_launch(&self) -> Option<Timestamp> {
        self.groups.iter().filter_map(|group| group.launched).max()
    }

    /// Whether it has a refusal of this kind.
    #[must_use]
    pub fn is_refused_for(&self, kind: RefusalKind) -> bool {
        self.refusals.iter().any(|refusal| refusal.kind == kind)
    }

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
