//! The inputs to a recovery proposal.

use std::borrow::Cow;

use jiff::{SignedDuration, Timestamp};

use super::outcome::ProposalError;
use super::request::RecoveryRequest;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::inventory::snapshot_listing::SnapshotListing;
use crate::model::recovery::record::{Milestone, RecoveryRecord};
use crate::model::restore_tags::id::RestoreId;
use crate::recover::observed::{ObservedCluster, RecoverySettings};
use crate::recover::points::PointCatalog;

/// Time after a recovery finishes during which the same command only reports its result. The
/// original run may have been killed before reporting.
const DUPLICATE_REQUEST_WINDOW: SignedDuration = SignedDuration::from_hours(1);

/// A recovery request and the state needed to evaluate it.
pub(super) struct Proposer<'a> {
    pub observed: &'a ObservedCluster,
    pub request: &'a RecoveryRequest,
    pub settings: &'a RecoverySettings,
    /// The ID to assign to a new recovery.
    pub id: &'a RestoreId,
    pub now: Timestamp,
    /// The cluster's recovery records.
    pub records: Vec<RecoveryRecord>,
    /// The observed snapshots, with the verdicts of this run.
    pub snapshots: Cow<'a, SnapshotListing>,
    /// Whether unread points are assumed to be usable. The resulting proposal may only be used to
    /// create temporary snapshots.
    pub defer_reads: bool,
}

impl<'a> Proposer<'a> {
    pub(super) fn new(
        observed: &'a ObservedCluster,
        request: &'a RecoveryRequest,
        settings: &'a RecoverySettings,
        id: &'a RestoreId,
    ) -> Self {
        let now = id.planned_at();
        Self {
            observed,
            request,
            settings,
            id: request.id.as_ref().unwrap_or(id),
            now,
            records: observed.records(),
            snapshots: observed.snapshots_with_verdicts(),
            defer_reads: false,
        }
    }

    /// Returns an etcd cluster's recovery points, with this run's verdicts applied.
    pub(super) fn points(&self, name: &EtcdCluster) -> PointCatalog<'a> {
        PointCatalog::new(self.observed, &self.snapshots, name)
    }

    /// Lets a check pass provisionally if it needs a read that is deferred until after the
    /// temporary snapshots.
    pub(super) fn allow_deferred_read(
        &self,
        check: Result<(), ProposalError>,
    ) -> Result<(), ProposalError> {
        match check {
            Err(ProposalError::NeedsReads(_)) if self.defer_reads => Ok(()),
            check => check,
        }
    }

    /// Returns whether the recovery finished so recently that the same command only reports its
    /// result.
    pub(super) fn has_just_finished(&self, record: &RecoveryRecord) -> bool {
        let ended = record.reached_at(record.direction(), Milestone::Finished);
        ended.is_some_and(|at| self.now.duration_since(at) < DUPLICATE_REQUEST_WINDOW)
    }
}
