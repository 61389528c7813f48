//! What the shell is told to do.

use super::probe::NewSnapshot;
use crate::contract::advice::Text;
use crate::contract::error::Refusal;
use crate::model::ec2::ids::{InstanceId, SnapshotId};
use crate::model::ec2::tags::Tags;
use crate::model::recovery::record::Size;
use crate::model::restoration::new_volume::NewVolume;
use crate::model::restore_marks::id::RestoreId;
use crate::model::restore_marks::parking::TagChange;

/// The next action of a recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Next {
    /// What it belongs to.
    pub phase: Phase,
    /// What to do. After that, the shell looks again.
    pub action: Action,
}

/// The parts of a recovery, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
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

/// One action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Read these snapshots.
    Read(Vec<SnapshotId>),
    /// Make calls.
    Call {
        /// First, AWS must say that it would allow these.
        asked: Vec<Call>,
        /// Then these are tried. The recovery can do without them.
        optional: Vec<Call>,
        /// Then these are made, all at once.
        needed: Vec<Call>,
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
    /// Stop, for this reason, after these probes are deleted.
    Stop(Text, Vec<SnapshotId>),
    /// Refuse an undo that has changed nothing yet, after these probes are deleted. Only they could
    /// show the reason.
    Refuse(Vec<Refusal>, Vec<SnapshotId>),
    /// Nothing is left to do.
    Done,
}

/// A call that changes something. Each is safe to repeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    /// Writes a part of the record.
    Record(SnapshotId, Tags),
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

/// `Err` is what has to be done before a recovery may go on, so that `?` leaves at the first step
/// that is due.
pub(super) type Due<T = ()> = Result<T, Action>;

impl Action {
    pub(super) fn call(call: Call) -> Self {
        Self::Call {
            asked: Vec::new(),
            optional: Vec::new(),
            needed: vec![call],
        }
    }

    pub(super) fn wait(why: impl Into<Text>) -> Self {
        Self::Wait {
            why: why.into(),
            help: None,
        }
    }

    pub(super) fn stop(why: impl Into<Text>) -> Self {
        Self::Stop(why.into(), Vec::new())
    }
}

/// These calls are due, if there are any.
pub(super) fn call_all(calls: impl IntoIterator<Item = Call>) -> Due {
    let needed: Vec<Call> = calls.into_iter().collect();
    if needed.is_empty() {
        Ok(())
    } else {
        Err(Action::Call {
            asked: Vec::new(),
            optional: Vec::new(),
            needed,
        })
    }
}

/// The same for calls that may fail.
pub(super) fn try_all(calls: impl IntoIterator<Item = Call>) -> Due {
    let optional: Vec<Call> = calls.into_iter().collect();
    if optional.is_empty() {
        Ok(())
    } else {
        Err(Action::Call {
            asked: Vec::new(),
            optional,
            needed: Vec::new(),
        })
    }
}

/// The recovery stops, if there is a reason.
pub(super) fn stop_if(why: Option<impl Into<Text>>) -> Due {
    why.map_or(Ok(()), |why| Err(Action::stop(why)))
}
