//! A run's record of its own calls and their failures, passed between the steps of an execution.

use std::collections::BTreeMap;

use etcd_backup_contract::warning::Warning;
use etcd_backup_core::model::ec2::ids::{SnapshotId, VolumeId};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::snapshot_pauses::SnapshotPauses;
use super::streak::RepeatStreak;
use crate::aws::error::AwsErrorKind;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct RetryState {
    /// The snapshots that this run created and EC2 does not list yet, with their creation times.
    pub(super) unlisted: BTreeMap<SnapshotId, Timestamp>,
    /// The temporary snapshots that this run created. A stale listing may miss them during cleanup.
    #[serde(rename = "probes")]
    pub(super) temp_snapshots: Vec<SnapshotId>,
    /// The number of failed attempts at each volume's next optional snapshot.
    pub(super) failed_snapshots: BTreeMap<VolumeId, u32>,
    #[serde(skip_serializing_if = "SnapshotPauses::is_empty")]
    pub(super) snapshot_pauses: SnapshotPauses,
    /// The number of failed attempts to delete each temporary snapshot.
    pub(super) failed_deletions: BTreeMap<SnapshotId, u32>,
    /// A warning for each optional call that was abandoned.
    #[serde(rename = "given_up")]
    pub(super) warnings: Vec<Warning>,
    /// Tracks repeats of the same action, identified by its
    /// [`fingerprint`](super::streak::fingerprint).
    #[serde(rename = "same_action")]
    pub(super) action_streak: RepeatStreak<u64>,
    #[serde(rename = "same_failure")]
    pub(super) error_streak: RepeatStreak<AwsErrorKind>,
}
