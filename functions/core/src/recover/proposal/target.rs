//! An etcd cluster that a recovery may have to restore.

use super::outcome::{ProposalError, RequiredRead};
use super::proposer::Proposer;
use super::request::RecoveryRequest;
use crate::model::ec2::volume::{Volume, is_blank};
use crate::model::members::diagnosis::Treatment;
use crate::model::members::{MembershipHealth, QuorumState};
use crate::recover::observed::ObservedCluster;
use crate::recover::points::PointCatalog;
use crate::recover::temp_snapshots;

/// An etcd cluster, with its recovery points and its members.
pub(super) struct RecoveryTarget<'a> {
    pub points: PointCatalog<'a>,
    pub members: MembershipHealth<'a>,
}

impl<'a> RecoveryTarget<'a> {
    /// Assesses the members, after requesting reads of any points that could hide a loss.
    pub(super) fn assess(
        proposer: &Proposer<'_>,
        points: PointCatalog<'a>,
    ) -> Result<Self, ProposalError> {
        let observed = points.observed;
        let is_backed_up = |volume: &Volume| {
            observed
                .snapshots
                .iter()
                .any(|snapshot| snapshot.volume == volume.id)
        };
        // If a live volume may be blank, read the newest recovery points first. A point taken of
        // blank volumes looks valid until it is read, and would hide the loss.
        if let Some(oldest) = points.all.last()
            && observed
                .live_volumes(points.name())
                .iter()
                .filter(|volume| !proposer.defer_reads || is_backed_up(volume))
                .any(|volume| is_blank(volume, oldest.started()))
        {
            points.newest_restorable(None)?;
        }
        let members =
            MembershipHealth::assess(&points.etcd_cluster, observed.health_signals(), &points.all);
        if proposer.request.wants_newest_data() && !members.needs_recovery() {
            for (_, volume) in &members.member_list.volumes {
                read_replacement_snapshot(observed, volume)?;
            }
        }
        Ok(Self { points, members })
    }

    /// Returns whether the etcd cluster has lost quorum. Damaged members count as lost only if the
    /// request allows a survivor rebuild and a survivor exists. Otherwise the recovery would roll
    /// them back, which requires `--replace`.
    pub(super) fn is_lost(&self, request: &RecoveryRequest) -> bool {
        let can_rebuild = self.members.treatment() == Some(Treatment::Rebuild);
        self.members.quorum() == QuorumState::Lost || (can_rebuild && request.wants_newest_data())
    }
}

/// Requests a deep read of the volume's latest snapshot from a member replacement, if there is one.
/// A replacement that finds damage leaves its snapshot, because no recovery point shows that yet.
pub(super) fn read_replacement_snapshot(
    observed: &ObservedCluster,
    volume: &Volume,
) -> Result<(), ProposalError> {
    let latest = temp_snapshots::of_replacements(observed)
        .filter(|snapshot| snapshot.volume == volume.id && snapshot.check_readable().is_none())
        .max_by_key(|snapshot| snapshot.started);
    match latest {
        Some(snapshot) if !observed.last_writes.contains_key(&snapshot.id) => Err(
            ProposalError::NeedsReads(vec![RequiredRead::Leftover(snapshot.id.clone())]),
        ),
        _ => Ok(()),
    }
}
