//! The snapshots that were selected for a request, and what was learnt on the way.

use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::warning::Warning;
use jiff::SignedDuration;

use crate::model::ec2::slot::Slot;
use crate::model::raft::set::Set;
use crate::model::restoration::source::Sources;

/// The snapshots of a restore.
#[derive(Debug)]
pub(crate) struct Selection<'a> {
    pub sources: Sources<'a>,
    /// The recovery point, if the snapshots are of one.
    pub slot: Option<Slot>,
    /// The time between the first and the last snapshot, if it is known.
    pub skew: Option<SignedDuration>,
    /// How the members can start together; `None` if the question does not arise.
    pub set: Option<Set>,
    /// How many revisions a newer point of the same etcd is ahead of this one, as far as `verify` has read. The etcd cluster goes back at least that far.
    pub roll_back: Option<RollBack>,
    /// If `latest` was requested: a newer point that only has to be read before it can be restored.
    pub newer_unread: Option<Slot>,
    /// Why the restore would now use another snapshot than the plan showed, if so.
    pub supplanted: Option<String>,
    /// The reasons against these snapshots.
    pub refusals: Vec<Refusal>,
    pub warnings: Vec<Warning>,
}

impl<'a> Selection<'a> {
    /// These sources, about which nothing else is known yet.
    pub(super) fn new(sources: Sources<'a>) -> Self {
        Self {
            sources,
            slot: None,
            skew: None,
            set: None,
            roll_back: None,
            newer_unread: None,
            supplanted: None,
            refusals: Vec::new(),
            warnings: Vec::new(),
        }
    }
}

/// How far an etcd cluster goes back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RollBack {
    /// The revision to which it goes back: the highest one of its members.
    pub to: i64,
    /// The newest point of the same etcd in which `verify` has found a higher revision.
    pub newest: Slot,
    /// Its revision.
    pub from: i64,
}
