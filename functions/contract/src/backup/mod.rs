//! Event and response types of the `backup` function.

mod event;

pub use event::Event;
use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::advice::as_error;
use crate::advice::Text;
use crate::advice::join;
use crate::left_out::LeftOutCluster;
use crate::point::PointState;
use crate::warning::Warning;

/// The input that EventBridge Scheduler can send instead of its usual event.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ScheduledTime {
    /// The scheduled time.
    pub scheduled_time: Timestamp,
}

names! {
    /// How a run ended.
    pub enum Outcome {
        /// Every expected member has its snapshot.
        Succeeded = "succeeded",
        /// A dry run.
        Planned = "planned",
        /// Version 0.1 recovery points were migrated.
        Migrated = "migrated",
        /// The cluster's deletion or data replacement was accepted as intentional.
        Accepted = "accepted",
        /// At least one expected member has no snapshot. The invocation fails, and its message
        /// contains this result.
        Incomplete = "incomplete",
    }
}

/// The response of the `backup` function.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum Response {
    /// The response to a backup.
    Backup(BackupResult),
    /// The response to an event with `migrate`.
    Migration(MigrationResponse),
    /// The response to an event with `accept_deletion`.
    Deletion(DeletionResponse),
    /// The response to an event with `accept_data`.
    Data(DataResponse),
}

/// The response to a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct BackupResult {
    /// How the run ended.
    pub outcome: Outcome,
    /// The slot for which the run took snapshots.
    pub slot: Timestamp,
    /// Each etcd cluster's recovery point for this slot.
    pub recovery_points: Vec<PointReport>,
    /// The snapshots that were deleted. In a dry run: the snapshots that would be deleted.
    pub pruned: Vec<PrunedReport>,
    /// The number of expired recovery points left for later runs to delete, because this run
    /// reached `MAX_PRUNE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pruned_later: Option<usize>,
    /// The number of recovery points remaining after the run.
    pub kept: usize,
    /// The recovery points and the reasons why they are kept. Only in a dry run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_points: Option<Vec<KeptPoint>>,
    /// The clusters that have etcd volumes, but that a run for all clusters leaves out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<LeftOutCluster>,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
}

impl BackupResult {
    /// Counts the members for which `action` was taken.
    #[must_use]
    pub fn count_members(&self, action: Action) -> usize {
        self.recovery_points
            .iter()
            .flat_map(|point| &point.members)
            .filter(|member| member.action == action)
            .count()
    }
}

/// The response to an event with `migrate`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct MigrationResponse {
    /// `migrated`, or `planned` for a dry run.
    pub outcome: Outcome,
    /// The recovery points that were migrated, or would be in a dry run.
    pub recovery_points: Vec<TakenOver>,
    /// Warnings about anything that the migration skipped.
    pub warnings: Vec<Warning>,
}

/// The response to an event with `accept_deletion`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DeletionResponse {
    /// `accepted`, or `planned` for a dry run.
    pub outcome: Outcome,
    /// The kops cluster.
    pub cluster: String,
    /// The last recovery point of each deleted etcd cluster, keyed by etcd cluster name.
    pub last_points: BTreeMap<String, Timestamp>,
    /// Whether the current volumes with this cluster name are treated as a new cluster's.
    pub has_new_cluster: bool,
}

impl DeletionResponse {
    /// Returns a user-facing summary of the accepted or planned deletion.
    #[must_use]
    pub fn describe(&self) -> String {
        let (names, cluster) = (join(self.last_points.keys()), &self.cluster);
        let new_cluster_note = if self.has_new_cluster {
            " The current volumes belong to a new cluster."
        } else {
            ""
        };
        if self.outcome == Outcome::Planned {
            return format!(
                "This would mark {names} of {cluster} as deleted.{new_cluster_note} Nothing was changed."
            );
        }
        format!(
            "Marked {names} of {cluster} as deleted.{new_cluster_note} No snapshot was deleted."
        )
    }
}

/// The response to an event with `accept_data`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DataResponse {
    /// `accepted`, or `planned` for a dry run.
    pub outcome: Outcome,
    /// The kops cluster.
    pub cluster: String,
    /// The accepted data replacements, keyed by etcd cluster name.
    pub replacements: BTreeMap<String, AcceptedReplacement>,
    /// Warns if the data may have been replaced again later. Such a later replacement is not
    /// accepted by this request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Warning>,
}

/// When an etcd cluster's data was replaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct AcceptedReplacement {
    /// The last verified recovery point with the old data.
    pub last_before: Timestamp,
    /// The first verified recovery point with the new data.
    pub recovery_point: Timestamp,
}

impl DataResponse {
    /// Returns a user-facing summary of the data that was accepted, or would be in a dry run.
    #[must_use]
    pub fn describe(&self) -> String {
        let (names, cluster) = (join(self.replacements.keys()), &self.cluster);
        if self.outcome == Outcome::Planned {
            return format!(
                "This would accept the new data in {names} of {cluster}. Nothing was changed."
            );
        }
        format!("Accepted the new data in {names} of {cluster}. No snapshot was deleted.")
    }
}

/// A version 0.1 recovery point that was migrated, or would be in a dry run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TakenOver {
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The recovery point's time.
    pub recovery_point: Timestamp,
    /// The snapshots whose tags change.
    pub snapshots: Vec<String>,
}

/// A recovery point in the response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PointReport {
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The point's state.
    pub state: PointState,
    /// The milliseconds between the point's first and last snapshot, or `null` if the point has no
    /// snapshot.
    pub skew_ms: Option<i64>,
    /// The result for each member.
    pub members: Vec<MemberReport>,
}

/// A member in the response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct MemberReport {
    /// The member name, or `null` if its volume's tag cannot be parsed.
    pub member: Option<String>,
    /// The volume's zone.
    pub zone: Option<String>,
    /// The volume.
    pub volume: Option<String>,
    /// The member's snapshot for this slot.
    pub snapshot: Option<String>,
    /// The action taken for this member.
    pub action: Action,
    /// Why the member got no snapshot.
    #[serde(flatten, with = "as_error")]
    #[cfg_attr(test, schemars(with = "as_error::Error"))]
    pub error: Option<Text>,
}

names! {
    /// The action that a backup took for a member.
    pub enum Action {
        /// A snapshot was taken.
        Created = "created",
        /// The member already had a snapshot for this slot.
        Existing = "existing",
        /// This is a dry run. A real run would take a snapshot.
        Planned = "planned",
        /// The member got no snapshot. The field `error` says why.
        Failed = "failed",
    }
}

/// A deleted snapshot in the response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PrunedReport {
    /// The snapshot.
    pub snapshot: String,
    /// The snapshot's recovery point.
    pub recovery_point: Timestamp,
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The member.
    pub member: String,
    /// The reason for the deletion.
    pub reason: String,
}

/// A retained recovery point, as reported by a dry run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct KeptPoint {
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The recovery point's time.
    pub recovery_point: Timestamp,
    /// The reasons why the point is kept.
    pub reasons: Vec<KeepReason>,
}

names! {
    /// Why a recovery point is kept.
    pub enum KeepReason {
        /// Kept by the `keep-last` rule.
        KeepLast = "keep-last",
        /// Kept by the `keep-hourly` rule.
        KeepHourly = "keep-hourly",
        /// Kept by the `keep-daily` rule.
        KeepDaily = "keep-daily",
        /// Kept by the `keep-weekly` rule.
        KeepWeekly = "keep-weekly",
        /// Kept by the `keep-monthly` rule.
        KeepMonthly = "keep-monthly",
        /// Kept by the `keep-yearly` rule.
        KeepYearly = "keep-yearly",
        /// Kept by the `keep-within` rule.
        KeepWithin = "keep-within",
        /// One of its snapshots has the tag `etcd-backup/keep`.
        Pinned = "pinned",
        /// One of its snapshots is locked (Snapshot Lock). No rule deletes it before the lock
        /// expires.
        Locked = "locked",
        /// No rule keeps the point, but the locked snapshots could not be listed. If one of its
        /// snapshots is locked, deleting the others would leave an incomplete point.
        LocksUnknown = "locks-unknown",
        /// The newest complete point that was not found corrupt: no policy prunes it.
        NewestComplete = "newest-complete",
        /// The latest complete point whose members are all `ok` and can be restored together. No
        /// policy prunes it.
        NewestVerified = "newest-verified",
        /// The last point of a volume that was replaced less than 30 days before the newest point,
        /// or the point that such a restore or undo went back to.
        VolumeReplaced = "volume-replaced",
        /// The first point of a replacement volume. It shows when the volume was replaced, so it is
        /// kept for as long as any point of the old volume is kept.
        ReplacementVolume = "replacement-volume",
        /// The last point that `verify` read before etcd's data was replaced without a volume
        /// restore, if that was less than 30 days before the latest point.
        DataReplaced = "data-replaced",
        /// The first point that `verify` read after etcd's data was replaced. It shows when the
        /// data was replaced, so it is kept for as long as any point with the old data is kept.
        ReplacementData = "replacement-data",
        /// The point existed when a quorum of the members got blank volumes. It is kept until a
        /// valid point is 30 days after that, and 31 days after this one.
        BeforeBlankVolumes = "before-blank-volumes",
        /// Too few volumes are attached for a quorum, and the point would stay without the last two
        /// hours' points, or is one of them. The nodes may have been stopped to restore it.
        ClusterStopped = "cluster-stopped",
        /// The point was found corrupt, or has a flaw. It is kept for as long as a good point would
        /// be, so that such a finding never causes an earlier deletion.
        WouldStayIfSound = "would-stay-if-sound",
        /// The point may be the last good one before damage or replaced data that `verify` found.
        /// It is either unverified, or was checked and falls within the day before the last good
        /// point. The point that a restore would recommend is also kept for this reason.
        MayBeLastGood = "may-be-last-good",
        /// The point shows where damage began, and no later point is verified yet.
        ShowsDamage = "shows-damage",
        /// The point is a manual backup taken less than 24 hours before the latest point, and the
        /// policy includes `keep-hourly`.
        ByHand = "by-hand",
        /// The point was tagged by `accept_deletion`, and is less than 37 days older than the
        /// latest point.
        AcceptsDeletion = "accepts-deletion",
        /// The point belongs to the current run.
        ThisRun = "this-run",
        /// An unfinished restore has created volumes from this point.
        RestoreUnderWay = "restore-under-way",
        /// `recover` restored this point, or took it from a surviving member, less than 30 days
        /// before the newest point.
        Recovery = "recovery",
        /// `--fresh` took this point or the one after it, less than 24 hours before the newest
        /// point. It is needed to replay etcd's history.
        History = "history",
        /// The point was taken with `accept_members`, and an earlier point with more members still
        /// exists and is at most seven days older.
        AcceptsMembers = "accepts-members",
        /// Some of its snapshots are still pending.
        Pending = "pending",
        /// The point is incomplete, but less than 24 hours older than the latest complete point.
        RecentPartial = "recent-partial",
        /// The point is not complete, but the etcd cluster has no complete point at all.
        NoCompletePoint = "no-complete-point",
        /// The point's remaining snapshots cannot be deleted, for example because they are pending
        /// or in the Recycle Bin.
        NotDeletable = "not-deletable",
        /// The point has expired, but this run failed to snapshot a member of its etcd cluster.
        MemberFailed = "member-failed",
        /// The point has expired, but its etcd cluster's snapshots may have been tampered with.
        DoubtfulSnapshots = "doubtful-snapshots",
        /// The point has expired, but pruning is off for this run.
        PruneOff = "prune-off",
        /// The point has expired, but this run has reached `MAX_PRUNE`.
        MaxPrune = "max-prune",
    }
}
