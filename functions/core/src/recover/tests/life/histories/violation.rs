//! The ways in which a guarantee can be broken.

use jiff::Timestamp;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    #[default]
    Panic,
    /// A point with more wanted writes is not named.
    SilentLoss,
    /// A volume with more wanted writes is not named.
    SilentVolume,
    /// The verified point with all wanted writes is not restored.
    WrongPoint,
    /// The point that a late undo has left behind is not named.
    SilentUndo,
    /// Nothing says to wait for a pending point.
    NoWait,
    /// The summaries lead to no data, or form a loop.
    NoAnswer,
    /// The operator is asked, although no new etcd ran for a day.
    NeedlessQuestion,
    /// A new etcd that ran for a day is skipped without a question.
    NoQuestion,
    /// An answer to a question does not lead to the newest data of its kind.
    WrongAnswer,
    DiscardedWrites,
    FalseAlarm,
    NoAlarm,
    /// A late undo raises no alarm.
    NoUndoAlarm,
    /// The status reports replaced data, although none is lost.
    FalseStatus,
    /// The status is "backed up", although writes are lost.
    QuietStatus,
    /// Two ways to ask lead to different data.
    TwoAnswers,
    /// Pruning deletes the recommended data.
    PrunedBest,
    /// Pruning has deleted the last verified point that had some wanted write.
    PrunedWanted,
    /// Pruning leaves a day without a usable point.
    PrunedDay,
    /// A failover would get less than the source recommended an interval ago.
    StandbyBehind,
    /// The status or the readiness check measures other data than a failover would get.
    FalseHealth,
    /// `CopyAge` does.
    FalseAge,
    /// The readiness check passes without planning a failover.
    NotChecked,
    /// A deleted cluster is still copied, reported or offered.
    DeletedButReported,
}

#[derive(Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the bools are independent")]
pub(super) struct Violation {
    pub kind: Fault,
    pub details: String,
    /// The time that the operator asked for, or of the standby's last copy. An excuse that had ended by
    /// then does not count.
    pub as_of: Option<Timestamp>,
    /// Whether the operator asked for a time in the past.
    pub has_limit: bool,
    /// Whether a summary warned that its data may not be the wanted one.
    pub is_warned: bool,
    pub is_in_standby: bool,
    /// Whether the source has taken no usable backup since its last restore, undo or retagging.
    pub is_before_backup: bool,
}
