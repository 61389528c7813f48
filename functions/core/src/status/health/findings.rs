//! Describes what `verify` has found in an etcd cluster's latest snapshots.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::warning::merge_warnings;

use crate::model::ec2::ids::EtcdClusterId;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::symptom::latest_inspected_snapshot;
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::ManagedSnapshot;
use crate::model::snapshot::verdict_warnings::VerdictWarnings;

pub(super) fn newest_point<'s>(state: &'s EtcdClusterState<'_>) -> Option<&'s RecoveryPoint> {
    let newest = state.newest_complete()?;
    state.points.iter().find(|point| point.slot == newest)
}

/// Describes the problems in the newest complete point. Returns `None` if `verify` found none, or
/// has not read it yet.
pub(super) fn findings_in_newest_point(state: &EtcdClusterState<'_>) -> Option<Text> {
    let point = newest_point(state).filter(|point| !point.has_outdated_verdict())?;
    describe_findings(
        &state.etcd_cluster,
        point.selected_snapshots().into_values(),
    )
}

/// Describes the findings in each member's last verified snapshot, if that snapshot is `degraded`.
/// Replacing the member's volume clears the findings. Having an older, intact recovery point does
/// not clear them.
pub(super) fn latest_damage(state: &EtcdClusterState<'_>) -> Option<Text> {
    let degraded = state
        .health
        .member_list
        .volumes
        .iter()
        .filter_map(|(member, volume)| latest_inspected_snapshot(&state.points, member, &volume.id))
        .filter(|snapshot| snapshot.verdict() == Some(Verdict::Degraded));
    describe_findings(&state.etcd_cluster, degraded)
}

/// Describes the problems that `verify` found in these snapshots, if any.
fn describe_findings<'s>(
    etcd_cluster: &EtcdClusterId,
    snapshots: impl Iterator<Item = &'s ManagedSnapshot>,
) -> Option<Text> {
    let mut not_ok = VerdictWarnings::new();
    for snapshot in snapshots {
        if let Some(found) = snapshot.verification_for_display() {
            not_ok.add(&snapshot.id, &snapshot.member_ref.member, &found);
        }
    }
    let warnings = not_ok.warnings(etcd_cluster);
    if warnings.is_empty() {
        return None;
    }
    let messages = merge_warnings(&warnings)
        .into_iter()
        .map(|warning| warning.message);
    Some(Text::join(messages, "; "))
}
