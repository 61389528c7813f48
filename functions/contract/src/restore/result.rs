//! The response to a plan, an apply and an undo.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Event, Highlights};
use crate::advice::{Steps, Text};
use crate::error::Refusal;
use crate::point::SetReport;
use crate::warning::Warning;

names! {
    /// How a run ended.
    pub enum Outcome {
        /// Nothing was changed.
        Planned = "planned",
        /// The members have the new volumes. If `cut_over` was `false`, the volumes exist, but no
        /// member uses them.
        Applied = "applied",
        /// The members have their old volumes again.
        Undone = "undone",
        /// The run stopped before finishing. This outcome appears only in error messages.
        Interrupted = "interrupted",
    }
}

/// The response to a plan, an apply and an undo.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct RestoreResult {
    /// How the run ended.
    pub outcome: Outcome,
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The recovery point; `null` for a foreign snapshot, and for an undo.
    pub recovery_point: Option<Timestamp>,
    /// The region of the originals, if the snapshots are scheduled copies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_region: Option<String>,
    /// When the restored data was captured. Absent for an undo, and for copies without backup tags.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_time: Option<Timestamp>,
    /// The time between the first and the last of the restored snapshots, in milliseconds.
    pub skew_ms: Option<i64>,
    /// The members' safe start order, if it is relevant to this restore.
    #[serde(flatten)]
    pub set: Option<SetReport>,
    /// The members of each stage, in a plan with several members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stages: Option<Vec<Vec<String>>>,
    /// The stage being applied, starting at 1. Set only by an apply.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stage: Option<usize>,
    /// The total number of stages. Set only by an apply.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub of_stages: Option<usize>,
    /// The result for each member.
    pub members: Vec<MemberReport>,
    /// The steps in order, with their states.
    pub steps: Vec<StepReport>,
    /// Whether protokube, etcd-manager and kops accept the volumes, or will once the plan is
    /// applied. It is `null` if the restore stopped before this check, or if `cut_over` is `false`.
    pub acceptance: Option<Acceptance>,
    /// The reasons why the plan cannot be applied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refusals: Vec<Refusal>,
    /// In a plan: the etcd cluster's current state, the newest data that it skips, and what was
    /// not checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagnosis: Option<String>,
    /// The parts of `diagnosis` that the summary repeats.
    #[serde(skip)]
    pub highlights: Highlights,
    /// What to do next, if that is not simply to follow the steps. It contains at most one request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suggestion: Option<Text>,
    /// In a plan: `true` if `suggestion` advises a repair, no restore, or another region's data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub discouraged: bool,
    /// In a plan: `true` if a control-plane node must stop before `apply`, which does not check that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub nodes_running: bool,
    /// The operator's next steps, in order.
    #[serde(flatten)]
    pub next_steps: Steps,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
    /// The event that applies a plan.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apply: Option<Event>,
    /// The event for the next stage. Send it once the members tagged so far are healthy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub then: Option<Event>,
    /// The event that undoes the restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undo: Option<Event>,
    /// In a [joint restore](#joint-restores): the results of the other etcd clusters. Their
    /// refusals, warnings, operator's steps and events are in the fields above.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<RestoreResult>,
}

impl RestoreResult {
    /// Returns the result of each etcd cluster, starting with this one.
    pub fn parts(&self) -> impl Iterator<Item = &Self> + Clone {
        std::iter::once(self).chain(&self.also)
    }
}

/// A member in the response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct MemberReport {
    /// The member.
    pub member: String,
    /// The snapshot that the member is restored from.
    pub snapshot: Option<String>,
    /// The account that owns the snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// The member's Availability Zone.
    pub zone: Option<String>,
    /// The volume that the member had before. If it had several, this is the first one, and `steps`
    /// names all of them.
    pub old_volume: Option<String>,
    /// The restored volume that the member gets.
    pub new_volume: Option<String>,
    /// The stage in which the member gets its volume, counted from 1. It is `null` for a member
    /// that only loses its volume, and in an undo.
    pub stage: Option<usize>,
}

/// One step of a restore or undo.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct StepReport {
    /// The step's action.
    pub step: StepName,
    /// The member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// The volume; `null` while it does not exist.
    pub volume: Option<String>,
    /// The step's stage, in a two-stage restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stage: Option<usize>,
    /// The step's state.
    pub state: StepState,
    /// The settings of the volume that a plan would create.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settings: Option<VolumeSettings>,
    /// The tags that a plan would write or remove.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tags: Option<BTreeMap<String, String>>,
}

names! {
    /// The action of a restore step.
    pub enum StepName {
        /// Create a volume from a snapshot.
        Create = "create",
        /// Wait until the new volume can be used.
        Wait = "wait",
        /// Remove a volume's `Name` and the tags by which kops finds it. The removed tags are saved
        /// in other tags of the volume, for an undo.
        Retire = "retire",
        /// Apply the member's tags: kops tags for a new volume, or the original tags for an old
        /// one.
        Tag = "tag",
        /// Check that protokube, etcd-manager and kops find the correct volumes.
        Accept = "accept",
    }
}

names! {
    /// The state of a step.
    pub enum StepState {
        /// Not done.
        Planned = "planned",
        /// Done by this run.
        Done = "done",
        /// Done before this run.
        Already = "already",
    }
}

/// The settings of a new volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct VolumeSettings {
    /// The EBS volume type, such as `gp3`.
    pub volume_type: String,
    /// The size in GiB, which is never less than the snapshot's. By default it is the old volume's
    /// size, or twice that if the old volume was full.
    pub size_gib: u32,
    /// Provisioned IOPS, for types that have them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub iops: Option<u32>,
    /// Provisioned throughput in MiB/s, for gp3.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub throughput: Option<u32>,
    /// Whether the volume is encrypted.
    pub encrypted: bool,
    /// The KMS key, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kms_key: Option<String>,
    /// The rate in MiB/s at which EBS loads all blocks. Without it, EBS loads a block when it is
    /// first read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub initialization_rate: Option<u32>,
}

/// Whether the programs that look for etcd's volumes accept the restored ones. Each field is `ok`,
/// or says what that program would do instead.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Acceptance {
    /// The result for protokube, which mounts volumes only for legacy etcd (kops up to 1.22).
    /// Always `ok` with newer kops.
    pub protokube: String,
    /// The result for etcd-manager. Always `ok` if the cluster's kops version predates it.
    pub etcd_manager: String,
    /// The result for `kops update cluster`.
    pub kops: String,
}

impl Acceptance {
    /// The result for a program that finds exactly the expected volumes.
    pub const OK: &str = "ok";

    /// Returns whether all three programs find exactly the expected volumes.
    #[must_use]
    pub fn is_ok(&self) -> bool {
        self.starts_etcd() && self.kops == Self::OK
    }

    /// Returns whether the nodes find the expected volumes, whatever kops makes of them.
    #[must_use]
    pub fn starts_etcd(&self) -> bool {
        self.protokube == Self::OK && self.etcd_manager == Self::OK
    }
}
