//! The possible results of evaluating a recovery request.

use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::recover::Response;

use crate::model::ec2::ids::SnapshotId;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::survivor_rebuild::AncestryQuery;
use crate::recover::action::AwsCall;
use crate::recover::survivors::inspection::UnverifiedSurvivors;

/// The result of evaluating a recovery request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProposalOutcome {
    /// These reads are needed before a decision can be made.
    NeedsReads(Vec<RequiredRead>),
    /// The request is refused.
    Refused(Vec<Refusal>),
    /// The requested recovery finished recently.
    AlreadyFinished(Box<RecoveryRecord>),
    /// The recovery can start or resume.
    Ready(Box<RecoveryProposal>),
}

/// A snapshot read that a proposal depends on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequiredRead {
    /// Check whether etcd would start from this snapshot.
    Snapshot(SnapshotId),
    /// Verify a survivor's snapshot in depth and find the time of its last write.
    Survivor(SnapshotId),
    /// Verify in depth a snapshot that a member replacement has left, unless it has become unreadable.
    Leftover(SnapshotId),
    /// Check whether one snapshot's log is an ancestor of the other's.
    Ancestry(AncestryQuery),
}

/// A recovery plan that has not been confirmed yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecoveryProposal {
    /// The recovery record.
    pub record: RecoveryRecord,
    /// The plan as shown to the operator for confirmation.
    pub response: Response,
    /// Representative calls for checking that AWS permits the recovery.
    pub preflight_calls: Vec<AwsCall>,
    /// The calls that start the recovery, to be made in order.
    pub start_calls: Vec<AwsCall>,
    /// The survivors that need a temporary snapshot before the plan can be confirmed.
    pub unverified: Option<UnverifiedSurvivors>,
}

/// The reason that planning stopped without a proposal.
pub(super) enum ProposalError {
    /// These reads are needed first. The request is then evaluated again from the start.
    NeedsReads(Vec<RequiredRead>),
    Refused(Vec<Refusal>),
}

impl From<Refusal> for ProposalError {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(vec![refusal])
    }
}

impl From<ProposalError> for ProposalOutcome {
    fn from(error: ProposalError) -> Self {
        match error {
            ProposalError::NeedsReads(reads) => Self::NeedsReads(reads),
            ProposalError::Refused(refusals) => Self::Refused(refusals),
        }
    }
}

/// Fails with the given refusals, unless there are none.
pub(super) fn refuse_if_any(refusals: Vec<Refusal>) -> Result<(), ProposalError> {
    if refusals.is_empty() {
        return Ok(());
    }
    Err(ProposalError::Refused(refusals))
}

/// Requests a read of these snapshots, unless there are none.
pub(super) fn request_reads(unread: Vec<SnapshotId>) -> Result<(), ProposalError> {
    if unread.is_empty() {
        return Ok(());
    }
    let reads = unread.into_iter().map(RequiredRead::Snapshot);
    Err(ProposalError::NeedsReads(reads.collect()))
}
