//! What can be said about a request.

use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::recover::Response;

use crate::model::continuation::Comparison;
use crate::model::ec2::ids::SnapshotId;
use crate::model::recovery::record::Record;
use crate::recover::action::AwsCall;
use crate::recover::survivors::probing::Unjudged;

/// What can be said about a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Proposed {
    /// Nothing yet. This must be read first.
    Read(Vec<Reading>),
    /// It is refused.
    Refused(Vec<Refusal>),
    /// It was done a moment ago.
    Ended(Box<Record>),
    /// It can begin, or go on.
    Ready(Box<Proposal>),
}

/// What a proposal has to know of snapshots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reading {
    /// Whether etcd would start from this one.
    Snapshot(SnapshotId),
    /// The same in depth, and the time of its last write.
    Survivor(SnapshotId),
    /// Whether the one is an ancestor of the other.
    Ancestry(Comparison),
}

/// What would happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    /// The recovery.
    pub record: Record,
    /// For the operator, who has to confirm it.
    pub response: Response,
    /// Calls like those that it will make. AWS must allow them.
    pub asked: Vec<AwsCall>,
    /// The calls that begin it, one after the other.
    pub begin: Vec<AwsCall>,
    /// The survivors that need a probe before it can be confirmed.
    pub unjudged: Option<Unjudged>,
}

/// Why there is no proposal, or none yet.
pub(super) enum NoProposal {
    /// This must be read first. Then the request is decided again, from its beginning.
    Unread(Vec<Reading>),
    Refused(Vec<Refusal>),
}

impl From<Refusal> for NoProposal {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(vec![refusal])
    }
}

impl From<NoProposal> for Proposed {
    fn from(none: NoProposal) -> Self {
        match none {
            NoProposal::Unread(readings) => Self::Read(readings),
            NoProposal::Refused(refusals) => Self::Refused(refusals),
        }
    }
}

/// Refuses the request, if there is a reason.
pub(super) fn refuse_if_any(refusals: Vec<Refusal>) -> Result<(), NoProposal> {
    if refusals.is_empty() {
        return Ok(());
    }
    Err(NoProposal::Refused(refusals))
}

/// Has these snapshots read, if there are any.
pub(super) fn read_if_any(unread: Vec<SnapshotId>) -> Result<(), NoProposal> {
    if unread.is_empty() {
        return Ok(());
    }
    let readings = unread.into_iter().map(Reading::Snapshot);
    Err(NoProposal::Unread(readings.collect()))
}
