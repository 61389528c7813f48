//! The snapshots of members that have survived a loss. Their data are newer than the recovery point.

use jiff::Timestamp;

use crate::backup::{self, NewSnapshot, Trigger};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::volume::Volume;
use crate::model::restore_marks::id::RestoreId;
use crate::model::settings::BackupSettings;

/// The snapshots to take of these volumes. They are like those of a backup by hand, so that they
/// count, and their descriptions name the recovery.
pub(super) fn snapshots(
    volumes: &[Volume],
    recovery: &RestoreId,
    clusters: &ClusterSet,
    settings: &BackupSettings,
    now: Timestamp,
) -> Vec<NewSnapshot> {
    let scope = Scope {
        clusters: clusters.clone(),
        etcd_cluster: None,
    };
    let request = backup::Request::new(recovery.as_str(), Trigger::Manual, scope);
    let observed = backup::Observed {
        volumes: volumes.to_vec(),
        ..backup::Observed::default()
    };
    let plan = backup::plan(observed, &request, settings, now);
    plan.etcd_clusters
        .iter()
        .flat_map(backup::EtcdClusterPlan::new_snapshots)
        .map(|(_, new)| new.clone())
        .collect()
}
