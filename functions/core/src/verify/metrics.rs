//! Counts the verdicts of a run for each etcd cluster.

use std::collections::BTreeMap;

use etcd_backup_contract::metric::Metric;

use super::outcome::InspectionOutcome;
use super::plan::SnapshotInspection;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::outcomes::zip_outcomes;
use crate::model::raft::verdict::Verdict;

/// One etcd cluster's snapshot counts from a `verify` run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifyMetrics {
    /// The etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// `SnapshotsVerified`: snapshots that got any verdict in this run.
    pub verified: usize,
    /// `SnapshotsCorrupt`: snapshots that this run found corrupt, except for a new member's blank
    /// volume.
    pub corrupt: usize,
    /// `SnapshotsUnsupported`: snapshots that this run gave the `unsupported` verdict.
    pub unsupported: usize,
}

impl VerifyMetrics {
    /// Each metric with its value.
    #[must_use]
    pub fn counts(&self) -> [(Metric, usize); 3] {
        [
            (Metric::SnapshotsVerified, self.verified),
            (Metric::SnapshotsCorrupt, self.corrupt),
            (Metric::SnapshotsUnsupported, self.unsupported),
        ]
    }

    /// The metrics of each etcd cluster that has a new verdict.
    pub(super) fn from_outcomes(
        inspections: &[SnapshotInspection],
        outcomes: &[InspectionOutcome],
    ) -> Vec<Self> {
        let mut by_etcd_cluster: BTreeMap<&EtcdClusterId, Self> = BTreeMap::new();
        for (inspection, outcome) in zip_outcomes(inspections, outcomes) {
            let Some(findings) = outcome.findings() else {
                continue;
            };
            let etcd_cluster = &inspection.member_ref.etcd_cluster;
            let metrics = by_etcd_cluster.entry(etcd_cluster).or_insert_with(|| Self {
                etcd_cluster: etcd_cluster.clone(),
                verified: 0,
                corrupt: 0,
                unsupported: 0,
            });
            metrics.verified += 1;
            // A backup can run before etcd has started on a volume that kops has just created.
            let has_not_started = inspection.is_new_member
                && inspection.source_region.is_none()
                && findings.layout.is_none();
            match findings.verdict {
                Verdict::Corrupt if !has_not_started => metrics.corrupt += 1,
                Verdict::Unsupported => metrics.unsupported += 1,
                Verdict::Ok | Verdict::Degraded | Verdict::Corrupt => {}
            }
        }
        by_etcd_cluster.into_values().collect()
    }
}
