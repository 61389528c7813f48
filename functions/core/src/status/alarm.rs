//! Which etcd clusters the `quorum-lost` alarm counts.

use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::slot::{CLOCKS_DIFFER, Slot};
use crate::model::ec2::volume::Volume;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::restores::finished::finished;
use crate::model::trial;

/// An unfinished restore silences the alarm for this long, which is the timeout of an execution.
const RESTORED_WITHIN: SignedDuration = SignedDuration::from_hours(6);

pub(super) fn raises_quorum_alarm(
    state: &EtcdClusterState<'_>,
    volumes: &[Volume],
    now: Timestamp,
) -> bool {
    // While kops creates a cluster, its first volume lists members that have none yet.
    let is_new = state.own_points().is_empty();
    let is_trial = trial::is_cluster(state.etcd_cluster.cluster.as_str());
    if is_new || is_trial || state.is_deleted() || !state.judged.has_lost_quorum_to_volumes() {
        return false;
    }
    // Only a forged tag has a time in the future.
    let is_recent = |start| (-CLOCKS_DIFFER..RESTORED_WITHIN).contains(&now.duration_since(start));
    !starts_of_restores(state, volumes)
        .into_iter()
        .any(is_recent)
}

/// When each unfinished recovery, restore or undo started.
fn starts_of_restores(state: &EtcdClusterState<'_>, volumes: &[Volume]) -> Vec<Timestamp> {
    let mut starts = Vec::from_iter(state.recovery.as_ref().map(|recovery| recovery.began));
    for volume in volumes {
        if let Some((member, _)) = volume.waits_for()
            && member.etcd_cluster == state.etcd_cluster
        {
            starts.push(volume.created);
        }
    }
    for restore in finished(&state.etcd_cluster, volumes) {
        starts.extend(restore.undo_started(volumes).map(Slot::time));
    }
    starts
}
