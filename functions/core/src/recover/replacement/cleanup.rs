//! Decides which temporary snapshots are no longer needed.

use jiff::Timestamp;

use super::evidence::{is_expired, is_in_first_round, member_prefix, run_prefix};
use crate::model::ec2::ids::{Member, SnapshotId};
use crate::model::ec2::volume::Volume;
use crate::model::members::MembershipHealth;
use crate::model::raft::verdict::Verdict;
use crate::model::restore_tags::id::RestoreId;
use crate::model::snapshot::Snapshot;
use crate::recover::observed::ObservedCluster;
use crate::recover::temp_snapshots::of_replacements;

/// The temporary snapshots that are no longer needed, besides expired ones.
#[derive(Debug, Clone, Copy)]
pub enum SnapshotCleanup<'a> {
    /// No others, because a plan or run may still be using them.
    OnlyExpired,
    /// Those of the member's plan, so that the next plan takes new ones.
    Plan(&'a Member),
    /// Those of one run that has stopped.
    Run(&'a Member, &'a RestoreId),
    /// All of a member that has joined, including those of killed runs.
    Member(&'a Member),
}

/// Returns the temporary snapshots of all plans and runs.
#[must_use]
pub fn all_temp_snapshots(observed: &ObservedCluster) -> Vec<SnapshotId> {
    of_replacements(observed)
        .map(|snapshot| snapshot.id.clone())
        .collect()
}

/// Returns the temporary snapshots to delete.
#[must_use]
pub fn snapshots_to_delete(
    observed: &ObservedCluster,
    cleanup: SnapshotCleanup<'_>,
    now: Timestamp,
) -> Vec<SnapshotId> {
    let prefix = match cleanup {
        SnapshotCleanup::OnlyExpired => None,
        SnapshotCleanup::Plan(member) => Some(run_prefix(member, None)),
        SnapshotCleanup::Run(member, id) => Some(run_prefix(member, Some(id))),
        SnapshotCleanup::Member(member) => Some(member_prefix(member)),
    };
    let is_selected = |snapshot: &Snapshot| {
        prefix
            .as_ref()
            .is_some_and(|prefix| snapshot.description.starts_with(prefix))
    };
    of_replacements(observed)
        .filter(|snapshot| is_selected(snapshot) || is_expired(snapshot, now))
        .filter(|snapshot| {
            matches!(cleanup, SnapshotCleanup::Member(_))
                || !is_left_as_evidence(observed, snapshot)
        })
        .filter(|snapshot| !is_needed_by_recovery(observed, snapshot))
        .map(|snapshot| snapshot.id.clone())
        .collect()
}

/// Returns whether an earlier cleanup has spared the snapshot, and this run has not read it. Only a
/// spared snapshot outlives its earlier rounds.
fn is_left_as_evidence(observed: &ObservedCluster, snapshot: &Snapshot) -> bool {
    !is_in_first_round(snapshot)
        && !observed.unread([snapshot]).is_empty()
        && observed
            .volume(&snapshot.volume)
            .is_some_and(|volume| !volume.is_retired())
        && of_replacements(observed)
            .all(|other| other.volume != snapshot.volume || other.started >= snapshot.started)
}

/// Returns whether the snapshot shows damage that has cost a quorum. Without it, `recover` would
/// trust older verdicts and refuse. The recovery deletes it.
fn is_needed_by_recovery(observed: &ObservedCluster, snapshot: &Snapshot) -> bool {
    let id = &snapshot.volume;
    let shows_damage = observed
        .fresh_reads()
        .latest(id)
        .is_some_and(|(latest, findings)| {
            latest.id == snapshot.id && findings.verdict == Verdict::Corrupt
        });
    if !shows_damage || observed.volume(id).is_none_or(Volume::is_retired) {
        return false;
    }
    // A recovery's advice can be to untag the damaged volume.
    let is_untagged = observed
        .all_live_volumes()
        .iter()
        .all(|live| live.id != *id);
    observed
        .assess_live_clusters()
        .into_iter()
        .filter(MembershipHealth::needs_recovery)
        .any(|health| is_untagged || health.volumes_with_data.contains(id))
}
