//! What a run remembers of its own calls. An execution passes it from step to step.

use std::collections::BTreeMap;

use etcd_backup_contract::warning::Warning;
use etcd_backup_core::model::ec2::ids::{SnapshotId, VolumeId};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::streak::Streak;
use crate::aws::error::Meaning;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Memory {
    /// The snapshots that this run has taken and EC2 does not list yet, each with when it was
    /// taken.
    pub(super) unlisted: BTreeMap<SnapshotId, Timestamp>,
    /// The probes that this run has taken. An old listing may lack them at the end.
    pub(super) probes: Vec<SnapshotId>,
    /// How often an optional snapshot of a volume has failed.
    pub(super) failed_snapshots: BTreeMap<VolumeId, u32>,
    /// How often the deletion of a probe has failed.
    pub(super) failed_deletions: BTreeMap<SnapshotId, u32>,
    /// A warning for each optional call that was given up.
    pub(super) given_up: Vec<Warning>,
    /// By the action's [`fingerprint`](super::streak::fingerprint).
    pub(super) same_action: Streak<u64>,
    pub(super) same_failure: Streak<Meaning>,
}
