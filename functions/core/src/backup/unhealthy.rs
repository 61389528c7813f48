//! Finds the kops clusters that count toward `backup`'s alarms. Each of those alarms covers all
//! clusters, so once it fires, only this count shows that another cluster has a problem.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use etcd_backup_contract::advice::join;
use etcd_backup_contract::alarm::Alarm;

use super::metrics::EtcdClusterMetrics;
use super::report::BackupReport;
use crate::model::ec2::ids::Cluster;
use crate::model::settings::BackupSettings;

/// The clusters that count toward an alarm after a run, each with those alarms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnhealthyClusters(BTreeMap<Cluster, BTreeSet<Alarm>>);

impl UnhealthyClusters {
    /// Applies the alarms' thresholds to each cluster by itself.
    #[must_use]
    pub fn find(report: &BackupReport, settings: &BackupSettings) -> Self {
        let mut clusters: BTreeMap<Cluster, BTreeSet<Alarm>> = BTreeMap::new();
        let mut add = |cluster: &Cluster, alarm| {
            clusters.entry(cluster.clone()).or_default().insert(alarm);
        };
        for metrics in &report.metrics {
            for alarm in breached_alarms(metrics, settings) {
                add(&metrics.etcd_cluster.cluster, alarm);
            }
        }
        for cluster in &report.untrusted_clusters {
            add(cluster, Alarm::SnapshotsDoubtful);
        }
        Self(clusters)
    }

    /// Returns the value of `ClustersUnhealthy`.
    #[must_use]
    pub fn count(&self) -> usize {
        self.0.len()
    }
}

/// Formats the line that names the clusters on the dashboard.
impl fmt::Display for UnhealthyClusters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut clusters = Vec::new();
        for (cluster, alarms) in &self.0 {
            clusters.push(format!("{cluster} ({})", join(alarms)));
        }
        write!(f, "Unhealthy clusters: {}", clusters.join("; "))
    }
}

fn breached_alarms(metrics: &EtcdClusterMetrics, settings: &BackupSettings) -> Vec<Alarm> {
    let max_age = settings.interval.max_point_age();
    let is_old = metrics.age.is_some_and(|age| age > max_age);
    let verified = metrics.verified_age.zip(settings.verification_lag);
    // Until its first point is complete, an old cluster in a new stack only looks overdue.
    let is_unverified =
        metrics.has_complete_point && verified.is_some_and(|(age, lag)| age > max_age + lag);
    let alarms = [
        (Alarm::RecoveryPointTooOld, is_old),
        (Alarm::VerifiedPointTooOld, is_unverified),
        (Alarm::MembersMissing, metrics.missing > 0),
        (Alarm::MembersStalled, metrics.stalled > 0),
        (Alarm::MembersNotWorking, metrics.not_working > 0),
        (Alarm::PruneBacklog, metrics.backlog > 0),
    ];
    let breached = alarms.into_iter().filter(|(_, is_breached)| *is_breached);
    breached.map(|(alarm, _)| alarm).collect()
}
