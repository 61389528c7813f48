//! The actions that the recovery logic returns to its executor.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::recover::Way;
use serde::{Deserialize, Serialize};

use crate::model::ec2::ids::{InstanceId, SnapshotId, VolumeId};
use crate::model::ec2::tags::{self, Tags};
use crate::model::inventory::snapshot_tags::RESERVED_TAG_KEYS;
use crate::model::recovery::record::GroupSize;
use crate::model::recovery::storage::RecordTags;
use crate::model::restore_tags::id::RestoreId;
use crate::model::restore_tags::retirement::TagChange;
use crate::model::volume_plan::new_volume::{Blank, NewVolume};

/// The next action of a recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PhaseAction {
    /// The phase that the action belongs to.
    pub phase: RecoveryPhase,
    /// The action to perform, after which the executor observes AWS again.
    pub action: RecoveryAction,
}

/// The phases of a recovery and then those of a member replacement, each in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RecoveryPhase {
    /// Temporary snapshots of the survivors are taken. The plan is not confirmed yet.
    #[serde(rename = "Judge")]
    AssessSurvivors,
    /// The volumes that etcd will run on are created or, in an undo, checked.
    Prepare,
    /// The control-plane nodes are terminated.
    Stop,
    /// The group sizes are restored, because a run gave up while stopping the nodes.
    #[serde(rename = "GiveBack")]
    RestoreGroupSizes,
    /// The volumes are retagged.
    #[serde(rename = "CutOver")]
    Cutover,
    /// New nodes start, and the first stage elects a leader.
    Start,
    /// The other members join.
    Join,
    /// The temporary snapshots are deleted.
    CleanUp,
    /// The first phase of a member replacement: temporary snapshots are taken for its plan.
    InspectMembers,
    /// The replacement's checks are repeated before the volumes change.
    CheckQuorum,
    /// The broken volumes are retired, and blank ones are created.
    CreateBlank,
    /// The replacement's checks are repeated before the node is terminated.
    RecheckQuorum,
    /// The lost member's node is terminated.
    TerminateNode,
    /// A node attaches the blank volumes.
    Attach,
    /// etcd-manager adds the member again.
    Rejoin,
}

impl RecoveryPhase {
    /// Returns whether a member replacement in this phase has changes ahead of it.
    #[must_use]
    pub fn precedes_member_change(self) -> bool {
        (Self::CheckQuorum..=Self::TerminateNode).contains(&self)
    }

    /// Returns the phase's user-facing title.
    #[must_use]
    pub fn title(self, direction: Way) -> &'static str {
        match (self, direction) {
            (Self::AssessSurvivors, _) => "Snapshot each survivor",
            (Self::Prepare, Way::Forward) => "Create the new volumes",
            (Self::Prepare, Way::Back) => "Check the old volumes",
            (Self::Stop, _) => "Stop the control-plane nodes",
            (Self::RestoreGroupSizes, _) => "Restore the group sizes",
            (Self::Cutover, _) => "Switch the members' volumes",
            (Self::Start, _) => "Start new nodes and wait for etcd quorum",
            (Self::Join, _) => "Let the other members join",
            (Self::CleanUp, _) => "Delete temporary snapshots",
            (Self::InspectMembers, _) => "Snapshot each member",
            (Self::CheckQuorum, _) => "Check quorum and the stores",
            (Self::CreateBlank, _) => "Give the member a blank volume",
            (Self::RecheckQuorum, _) => "Check quorum and the stores again",
            (Self::TerminateNode, _) => "Terminate the member's node",
            (Self::Attach, _) => "Wait for a node to attach the volume",
            (Self::Rejoin, _) => "Wait for the member to join",
        }
    }
}

/// An action for the recovery's executor to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecoveryAction {
    /// Read these snapshots.
    Read(Vec<SnapshotId>),
    /// Read every database page and WAL record of this snapshot.
    ReadDeeply(SnapshotId),
    /// Make AWS calls, in three groups.
    Call {
        /// Calls whose permissions are checked first. AWS must allow all of them.
        dry_runs: Vec<AwsCall>,
        /// Best-effort calls, made next. The recovery continues if they fail.
        optional: Vec<AwsCall>,
        /// Calls that must succeed, made last and concurrently.
        required: Vec<AwsCall>,
    },
    /// Wait briefly before observing again.
    Wait {
        /// A description of what the recovery is waiting for.
        reason: Text,
        /// Advice to show if the wait lasts [too long](super::HELP_DELAY) or times out.
        help: Option<Text>,
    },
    /// Switch to this recovery, which another operator started concurrently.
    Adopt(RestoreId),
    /// Stop the run.
    Stop {
        /// The reason for stopping.
        reason: Text,
        /// The temporary snapshots to delete first.
        temp_snapshots: Vec<SnapshotId>,
    },
    /// Refuse an undo that has not changed anything yet, for reasons that only temporary snapshots
    /// could reveal.
    Refuse {
        /// The reasons for refusing.
        refusals: Vec<Refusal>,
        /// The temporary snapshots to delete first.
        temp_snapshots: Vec<SnapshotId>,
    },
    /// Nothing is left to do.
    Done,
}

/// A mutating AWS call. Each is safe to retry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AwsCall {
    /// Writes part of the recovery record.
    WriteRecord(RecordTags),
    /// Creates a volume.
    CreateVolume(Box<NewVolume>),
    /// Creates an empty volume that already has a member's tags.
    CreateBlankVolume(Box<NewVolume<Blank>>),
    /// Writes tags on a volume, and then removes others.
    Retag(TagChange),
    /// Creates a snapshot. A duplicate is harmless.
    CreateSnapshot(CreateSnapshotParams),
    /// Deletes a temporary snapshot.
    DeleteSnapshot(SnapshotId),
    /// Resizes an Auto Scaling group.
    Resize {
        /// The name of the Auto Scaling group.
        group: String,
        /// The new minimum size and desired capacity.
        size: GroupSize,
        /// The new maximum size, if it has to be raised.
        max: Option<u32>,
    },
    /// Terminates a control-plane node.
    Terminate(InstanceId),
}

/// The parameters of a snapshot that a recovery creates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CreateSnapshotParams {
    /// The volume to snapshot.
    pub volume: VolumeId,
    /// The snapshot's description.
    pub description: String,
    /// The tags that the snapshot must have.
    pub tags: Tags,
    /// The volume's custom tags. A policy may require one of these tags on the snapshot, or may
    /// forbid one.
    pub custom_tags: Tags,
}

impl CreateSnapshotParams {
    /// Returns the mandatory tags, plus as many custom tags as fit.
    #[must_use]
    pub fn all_tags(&self) -> Tags {
        let capacity = tags::MAX_TAGS.saturating_sub(self.tags.len() + RESERVED_TAG_KEYS.len());
        let mut all: Tags = self
            .custom_tags
            .clone()
            .into_iter()
            .rev()
            .take(capacity)
            .collect();
        all.extend(self.tags.clone());
        all
    }
}

/// The status of one recovery step. `Ok` means that AWS shows the step as complete. `Err` is not a
/// failure: it holds the action that must be performed first.
///
/// A function can therefore list its steps in order, each followed by `?`, and return at the first
/// incomplete one. The executor performs that action, observes AWS again, and calls the function
/// from the start. Each line can assume that all earlier steps are complete.
pub(super) type StepStatus<T = ()> = Result<T, RecoveryAction>;

impl RecoveryAction {
    /// Returns the action that writes part of the recovery record.
    pub(super) fn write_record(tags: RecordTags) -> Self {
        Self::required_calls(vec![AwsCall::WriteRecord(tags)])
    }

    fn required_calls(required: Vec<AwsCall>) -> Self {
        Self::Call {
            dry_runs: Vec::new(),
            optional: Vec::new(),
            required,
        }
    }

    /// Returns a wait action without advice, for delays that the operator cannot influence.
    pub(super) fn wait(reason: impl Into<Text>) -> Self {
        Self::Wait {
            reason: reason.into(),
            help: None,
        }
    }

    pub(super) fn wait_with_help(reason: impl Into<Text>, help: impl Into<Text>) -> Self {
        Self::Wait {
            reason: reason.into(),
            help: Some(help.into()),
        }
    }

    /// Returns a stop action that keeps all temporary snapshots for the next run.
    pub(super) fn stop(reason: impl Into<Text>) -> Self {
        Self::Stop {
            reason: reason.into(),
            temp_snapshots: Vec::new(),
        }
    }
}

/// Requests these mandatory calls. The step is complete when there are none.
pub(super) fn require_calls(calls: impl IntoIterator<Item = AwsCall>) -> StepStatus {
    let required: Vec<AwsCall> = calls.into_iter().collect();
    if required.is_empty() {
        return Ok(());
    }
    Err(RecoveryAction::required_calls(required))
}

/// Requests best-effort snapshots. When the executor gives up on one, it records the volume in
/// [`ObservedCluster::not_snapshotted`](super::ObservedCluster::not_snapshotted). The caller must
/// skip those volumes, or the step would never complete.
pub(super) fn try_snapshots(
    snapshots: impl IntoIterator<Item = CreateSnapshotParams>,
) -> StepStatus {
    try_calls(snapshots.into_iter().map(AwsCall::CreateSnapshot))
}

/// Requests best-effort calls. The step is complete when there are none.
pub(super) fn try_calls(calls: impl IntoIterator<Item = AwsCall>) -> StepStatus {
    let optional: Vec<AwsCall> = calls.into_iter().collect();
    if optional.is_empty() {
        return Ok(());
    }
    Err(RecoveryAction::Call {
        dry_runs: Vec::new(),
        optional,
        required: Vec::new(),
    })
}
