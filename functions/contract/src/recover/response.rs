//! The result of `recover`.
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::event::Event;
use super::replacement::{EtcdOutage, MemberReplacement};
use crate::advice::{Steps, Text};
use crate::error::{Refusal, RefusalKind};
use crate::warning::Warning;

names! {
    /// The direction of a recovery.
    pub enum Way {
        /// Recover to the recovery point.
        Forward = "recover",
        /// Switch back to the old volumes.
        Back = "undo",
    }
}

/// The result of `recover`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Response {
    /// The outcome of the run.
    pub outcome: Outcome,
    /// The kops cluster.
    pub cluster: String,
    /// Whether this is a recovery or the undo of one.
    pub way: Way,
    /// The recovery's ID, once it has started. The recovery's volumes and temporary snapshots are
    /// tagged with it.
    pub id: Option<String>,
    /// When the recovery or undo started.
    pub began: Option<Timestamp>,
    /// When the recovery or the undo ended.
    pub ended: Option<Timestamp>,
    /// For an undo: when the restored etcd started. Everything written to it after that time is
    /// lost.
    pub loses_since: Option<Timestamp>,
    /// A report for each of the kops cluster's etcd clusters.
    pub etcd_clusters: Vec<EtcdClusterReport>,
    /// The member that is replaced, for a request with `replace_member`. `etcd_clusters` and
    /// `groups` are then empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replacement: Option<MemberReplacement>,
    /// The Auto Scaling groups whose instances are replaced.
    pub groups: Vec<GroupReport>,
    /// Whether the planned run would stop the groups' instances. If not, it only restores the group
    /// sizes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stops_nodes: bool,
    /// The checks that a dry run skipped. A real run performs them before stopping any node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unchecked: Vec<String>,
    /// The seconds between stopping the control-plane nodes and the temporary snapshots that
    /// confirmed quorum.
    pub down_seconds: Option<i64>,
    /// The reasons why the request was refused.
    pub refusals: Vec<Refusal>,
    /// The reason why the run stopped, and how to continue.
    pub stopped: Option<Text>,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
    /// The operator's remaining steps.
    #[serde(flatten)]
    pub next_steps: Steps,
    /// Temporary snapshots that a plan or a member replacement has not yet deleted. They are deleted
    /// by the recovery, or by a later plan once they have expired.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub probes: Vec<String>,
    /// The event that confirms this plan, and starts its execution.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apply: Option<Event>,
    /// The event with which the state machine invokes the function next.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub then: Option<Event>,
    /// The Step Functions execution that runs the plan.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub execution: Option<Execution>,
    /// A user-facing description of a running execution's current phase.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<String>,
    /// The state in which an execution left the control-plane nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<Nodes>,
    /// The message that the state machine sends to the alarm topic when the execution finishes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mail: Option<Mail>,
    /// Whether the execution fails, which it does whenever the CLI would exit with status 1. Set
    /// when the execution finishes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<bool>,
}

/// An execution of the state machine in AWS Step Functions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Execution {
    /// The execution's ARN.
    pub arn: String,
    /// The execution's URL in the AWS console.
    pub link: String,
}

/// The control-plane nodes at one point in time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Nodes {
    /// The number of nodes that are running and not being terminated.
    pub running: usize,
    /// The total desired capacity of the nodes' Auto Scaling groups.
    pub desired: usize,
    /// The number of old nodes still shutting down. Each holds its etcd volumes until it has
    /// terminated.
    pub shutting_down: usize,
    /// The Auto Scaling groups that are scaled to 0.
    pub stopped_groups: Vec<String>,
}

/// A message for the alarm topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Mail {
    /// The subject line.
    pub subject: String,
    /// The message body.
    pub message: String,
}

names! {
    /// How `recover` ended.
    pub enum Outcome {
        /// A plan or dry run found no blockers, and created nothing except temporary snapshots
        /// (`probes`).
        Planned = "planned",
        /// The function has no plan yet, because a temporary snapshot is pending. Send the same
        /// event again.
        Waiting = "waiting",
        /// The function has started the `execution`.
        Started = "started",
        /// The execution is in progress.
        Running = "running",
        /// The request was refused, and changed nothing. `refusals` says why.
        Refused = "refused",
        /// The run stopped before finishing. `next_steps` explains how to continue.
        Stopped = "stopped",
        /// etcd is running with the data from the recovery point or the survivors, or the replaced
        /// member has joined and caught up.
        Recovered = "recovered",
        /// etcd runs on its old volumes again.
        Undone = "undone",
        /// An unfinished recovery was abandoned, and the members have their previous volumes. An
        /// etcd cluster remains lost if too few of those volumes are left for a quorum.
        Withdrawn = "withdrawn",
    }
}

/// The recovery's effect on one etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct EtcdClusterReport {
    /// The etcd cluster's name.
    pub etcd_cluster: String,
    /// The recovery's action on this etcd cluster.
    pub change: Change,
    /// The recovery point from which the new volumes are created.
    pub recovery_point: Option<Timestamp>,
    /// The surviving members from which the etcd cluster is rebuilt, or empty if the recovery
    /// point's data is used. A dry run lists the members that a real run would try.
    pub continued_from: Vec<String>,
    /// The time at which the surviving members' data ends, according to etcd's history. It is
    /// `null` if that data has not been read, or contains no control-plane Lease from which to read
    /// the time.
    pub as_of: Option<Timestamp>,
    /// The name of an etcd-manager backup that holds lost data newer than the data being restored.
    pub newer_backup: Option<String>,
    /// How many members the etcd cluster has.
    pub members: usize,
    /// How many members had a volume with their data before the recovery.
    pub volumes: usize,
    /// Whether enough of the volumes from before the recovery still exist, with their data, to form
    /// a quorum.
    pub has_old_quorum: bool,
    /// The members that no temporary snapshot has confirmed to be running, or `null` until the
    /// recovery finishes.
    pub unproven: Option<Vec<String>>,
    /// The volumes created by the recovery.
    pub new_volumes: Vec<String>,
    /// The volumes that the recovery retires: those that the members had before, and those left
    /// over from removed members.
    pub old_volumes: Vec<String>,
}

names! {
    /// A recovery's action on an etcd cluster.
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
    /// The Auto Scaling group's name.
    pub group: String,
    /// Whether the group's instances run etcd, rather than only API servers.
    pub runs_etcd: bool,
    /// The group's desired capacity before the recovery.
    pub found: u32,
    /// The group's desired capacity after the recovery.
    pub starts: u32,
    /// The launch time of the group's newest running node. This is the last time that the group is
    /// known to have been able to boot a node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub launched: Option<Timestamp>,
}

impl Response {
    /// Returns the launch time of the newest control-plane node.
    #[must_use]
    pub fn newest_launch(&self) -> Option<Timestamp> {
        self.groups.iter().filter_map(|group| group.launched).max()
    }

    /// Returns the outage that a member replacement has found.
    #[must_use]
    pub fn outage(&self) -> Option<&EtcdOutage> {
        self.replacement.as_ref()?.outage.as_ref()
    }

    /// Returns whether the response contains a refusal of the given kind.
    #[must_use]
    pub fn is_refused_for(&self, kind: RefusalKind) -> bool {
        self.refusals.iter().any(|refusal| refusal.kind == kind)
    }

    /// Returns whether the run was neither refused nor stopped, and left no member unconfirmed.
    #[must_use]
    pub fn is_success(&self) -> bool {
        let all_confirmed = self
            .etcd_clusters
            .iter()
            .all(|report| report.unproven.as_ref().is_none_or(Vec::is_empty));
        all_confirmed && !matches!(self.outcome, Outcome::Refused | Outcome::Stopped)
    }
}
