//! The response to a plan, an apply and an undo.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Event;
use crate::advice::Steps;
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
        /// The run stopped before its end. This outcome only appears within an error's message.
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
    /// The time between the first and the last of the restored snapshots, in milliseconds.
    pub skew_ms: Option<i64>,
    /// In which order the members can start, if the order is relevant to this restore.
    #[serde(flatten)]
    pub set: Option<SetReport>,
    /// For a plan with several members: the members of each stage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stages: Option<Vec<Vec<String>>>,
    /// For an apply: the number of the stage whose members it gives their volumes, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stage: Option<usize>,
    /// For an apply: the number of stages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub of_stages: Option<usize>,
    /// The members.
    pub members: Vec<MemberReport>,
    /// The steps in order, with their states.
    pub steps: Vec<StepReport>,
    /// What protokube, etcd-manager and kops do with the volumes; for a plan, what they will do. `null` if the restore did not get so
    /// far, or if the members do not get the volumes.
    pub acceptance: Option<Acceptance>,
    /// The reasons why the plan cannot be applied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refusals: Vec<Refusal>,
    /// What the operator does, in order.
    #[serde(flatten)]
    pub next_steps: Steps,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
    /// The event that applies a plan.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apply: Option<Event>,
    /// The event of the next stage, to be sent when the members tagged so far are healthy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub then: Option<Event>,
    /// The event that undoes the restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undo: Option<Event>,
}

/// A member in the response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct MemberReport {
    /// The member.
    pub member: String,
    /// The snapshot that it is restored from.
    pub snapshot: Option<String>,
    /// The account that owns the snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// The zone.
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

/// One step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct StepReport {
    /// What is done.
    pub step: StepName,
    /// The member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// The volume; `null` while it does not exist.
    pub volume: Option<String>,
    /// For a restore in two stages: the stage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stage: Option<usize>,
    /// Its state.
    pub state: StepState,
    /// The settings of a volume that a plan would make.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settings: Option<VolumeSettings>,
    /// The tags that a plan would write or remove.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tags: Option<BTreeMap<String, String>>,
}

names! {
    /// What a step does.
    pub enum StepName {
        /// Make a volume from a snapshot.
        Create = "create",
        /// Wait until the new volume can be used.
        Wait = "wait",
        /// Remove a volume's `Name` and the tags by which kops finds it. The removed tags are saved
        /// in other tags of the volume, for an undo.
        Retire = "retire",
        /// Give a volume the member's tags. A new volume gets those of kops, an old one the tags that it had.
        Tag = "tag",
        /// Check what protokube, etcd-manager and kops find.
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
        /// It was done before this run.
        Already = "already",
    }
}

/// The settings of a new volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct VolumeSettings {
    /// E.g. `gp3`.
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
    /// Whether it is encrypted.
    pub encrypted: bool,
    /// The KMS key, as far as it is known.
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
    /// protokube, which mounts volumes only for a legacy etcd (kops up to 1.22). `ok` if the cluster's kops is newer.
    pub protokube: String,
    /// etcd-manager. `ok` if the cluster's kops is too old to have it.
    pub etcd_manager: String,
    /// `kops update cluster`.
    pub kops: String,
}

impl Acceptance {
    /// What a program's field says if it finds exactly the right volumes.
    pub const OK: &str = "ok";

    /// Whether every program of the cluster finds exactly the right volumes.
    #[must_use]
    pub fn is_ok(&self) -> bool {
        [&self.protokube, &self.etcd_manager, &self.kops]
            .into_iter()
            .all(|said| said == Self::OK)
    }
}
