//! What the shell is told to do.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::recover::Way;
use serde::{Deserialize, Serialize};

use crate::model::ec2::ids::{InstanceId, SnapshotId, VolumeId};
use crate::model::ec2::tags::{self, Tags};
use crate::model::inventory::snapshot_tags::LATER;
use crate::model::recovery::record::Size;
use crate::model::recovery::stored::RecordTags;
use crate::model::restoration::new_volume::NewVolume;
use crate::model::restore_marks::id::RestoreId;
use crate::model::restore_marks::retirement::TagChange;

/// The next action of a recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Next {
    /// What it belongs to.
    pub phase: Phase,
    /// What to do. After that, the shell looks again.
    pub action: Action,
}

/// The parts of a recovery, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    /// The survivors get their probes. Nothing is confirmed yet.
    Judge,
    /// The volumes on which etcd is to run are made, or read.
    Prepare,
    /// The control-plane nodes are terminated.
    Stop,
    /// A run has given up while the nodes were being stopped, and the groups get their sizes back.
    GiveBack,
    /// The volumes' tags are changed.
    CutOver,
    /// New nodes start, and the first stage elects a leader.
    Start,
    /// The other members join.
    Join,
    /// The probes are deleted.
    CleanUp,
}

impl Phase {
    /// What a run does in it, for people.
    #[must_use]
    pub fn title(self, way: Way) -> &'static str {
        match (self, way) {
            (Self::Judge, _) => "Snapshot each survivor",
            (Self::Prepare, Way::Forward) => "Create the new volumes",
            (Self::Prepare, Way::Back) => "Check the old volumes",
            (Self::Stop, _) => "Stop the control-plane nodes",
            (Self::GiveBack, _) => "Restore the group sizes",
            (Self::CutOver, _) => "Switch the members' volumes",
            (Self::Start, _) => "Start new nodes and wait for etcd quorum",
            (Self::Join, _) => "Let the other members join",
            (Self::CleanUp, _) => "Delete temporary snapshots",
        }
    }
}

/// One action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Read these snapshots.
    Read(Vec<SnapshotId>),
    /// Make calls.
    Call {
        /// First, AWS must say that it would allow these.
        asked: Vec<AwsCall>,
        /// Then these are tried. The recovery can do without them.
        optional: Vec<AwsCall>,
        /// Then these are made, all at once.
        needed: Vec<AwsCall>,
    },
    /// Wait for a moment.
    Wait {
        /// For what.
        why: Text,
        /// What may help, if the wait lasts [long](super::HELP_AFTER) or has to end.
        help: Option<Text>,
    },
    /// Go on with this recovery instead. Another operator began it at the same time.
    Adopt(RestoreId),
    /// Stop.
    Stop {
        /// The reason.
        why: Text,
        /// The probes to delete first.
        probes: Vec<SnapshotId>,
    },
    /// Refuse an undo that has changed nothing yet. Only probes could show the reason.
    Refuse {
        /// The reasons.
        refusals: Vec<Refusal>,
        /// The probes to delete first.
        probes: Vec<SnapshotId>,
    },
    /// Nothing is left to do.
    Done,
}

/// A call that changes something. Each is safe to repeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AwsCall {
    /// Writes a part of the record.
    Record(RecordTags),
    /// Makes a volume.
    Create(Box<NewVolume>),
    /// Writes tags on a volume, and then removes others.
    Retag(TagChange),
    /// Takes a snapshot. A second one does no harm.
    Snapshot(NewSnapshot),
    /// Deletes a probe.
    Delete(SnapshotId),
    /// Sets the size of a group.
    Resize {
        /// The group.
        group: String,
        /// Its size.
        size: Size,
        /// Its maximum, if that has to rise.
        max: Option<u32>,
    },
    /// Terminates a control-plane node.
    Terminate(InstanceId),
}

/// A snapshot to take.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewSnapshot {
    /// Of this volume.
    pub volume: VolumeId,
    /// Its description.
    pub description: String,
    /// The tags that it needs.
    pub tags: Tags,
    /// The volume's custom tags. A policy may require one of them, or deny one.
    pub custom_tags: Tags,
}

impl NewSnapshot {
    /// Its tags, with as many custom tags as fit.
    #[must_use]
    pub fn all_tags(&self) -> Tags {
        let room = tags::MOST.saturating_sub(self.tags.len() + LATER.len());
        let mut all: Tags = self
            .custom_tags
            .clone()
            .into_iter()
            .rev()
            .take(room)
            .collect();
        all.extend(self.tags.clone());
        all
    }
}

/// How far one step of a recovery is. `Ok` means that AWS shows the step as done. `Err` is no
/// failure: it is the action that is due first.
///
/// So a function lists its steps in their order, each followed by `?`, and leaves at the first one
/// that is not done. The shell carries that action out, looks again, and calls the same function
/// from its beginning. Every line can rely on all lines above it.
pub(super) type Due<T = ()> = Result<T, Action>;

impl Action {
    /// Writes a part of the record.
    pub(super) fn record(tags: RecordTags) -> Self {
        Self::needing(vec![AwsCall::Record(tags)])
    }

    fn needing(needed: Vec<AwsCall>) -> Self {
        Self::Call {
            asked: Vec::new(),
            optional: Vec::new(),
            needed,
        }
    }

    /// Waits for something against which the operator can do nothing.
    pub(super) fn wait(why: impl Into<Text>) -> Self {
        Self::Wait {
            why: why.into(),
            help: None,
        }
    }

    pub(super) fn wait_with_help(why: impl Into<Text>, help: impl Into<Text>) -> Self {
        Self::Wait {
            why: why.into(),
            help: Some(help.into()),
        }
    }

    /// Stops, and leaves all probes for the next run.
    pub(super) fn stop(why: impl Into<Text>) -> Self {
        Self::Stop {
            why: why.into(),
            probes: Vec::new(),
        }
    }
}

/// These calls are due. The step is done when there are none.
pub(super) fn call_all(calls: impl IntoIterator<Item = AwsCall>) -> Due {
    let needed: Vec<AwsCall> = calls.into_iter().collect();
    if needed.is_empty() {
        return Ok(());
    }
    Err(Action::needing(needed))
}

/// The same for snapshots that may fail. The shell notes the volume of one that it has given up in
/// [`Observed::not_snapshotted`](super::Observed::not_snapshotted). The caller must leave those
/// out, or the step would never be done.
pub(super) fn try_all(snapshots: impl IntoIterator<Item = NewSnapshot>) -> Due {
    try_calls(snapshots.into_iter().map(AwsCall::Snapshot))
}

/// These calls are due, and the recovery can do without them.
pub(super) fn try_calls(calls: impl IntoIterator<Item = AwsCall>) -> Due {
    let optional: Vec<AwsCall> = calls.into_iter().collect();
    if optional.is_empty() {
        return Ok(());
    }
    Err(Action::Call {
        asked: Vec::new(),
        optional,
        needed: Vec::new(),
    })
}
