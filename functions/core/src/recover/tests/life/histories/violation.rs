//! The ways in which a guarantee can be broken.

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
    /// Nothing says to wait for a pending point.
    NoWait,
    /// The summaries lead to no data, or form a loop.
    NoAnswer,
    /// The operator is asked, although no new etcd ran for a day.
    NeedlessQuestion,
    /// A new etcd that ran for a day is skipped without a question.
    NoQuestion,
    DiscardedWrites,
    FalseAlarm,
    NoAlarm,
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
}

#[derive(Default)]
pub(super) struct Violation {
    pub kind: Fault,
    pub details: String,
    /// Whether the operator asked for a time in the past.
    pub has_limit: bool,
    /// Whether the plan warned that its data may not be the wanted one.
    pub is_warned: bool,
}
