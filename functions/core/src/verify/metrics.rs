//! Counts the verdicts of a run for each etcd cluster.

use std::collections::BTreeMap;

use etcd_backup_contract::metric::Metric;

use super::outcome::ExaminationOutcome;
use super::plan::Examination;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::outcomes::with_outcomes;
use crate::model::raft::verdict::Verdict;

/// The metrics of one etcd cluster after a run that examined some of its snapshots. All of them are
/// counts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifyMetrics {
    /// The etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// `SnapshotsVerified`: snapshots that this run read and judged, with any verdict.
    pub verified: usize,
    /// `SnapshotsCorrupt`: of these, the corrupt ones.
    pub corrupt: usize,
    /// `SnapshotsUnsupported`: of these, those that could not be read.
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
    pub(super) fn of(examinations: &[Examination], outcomes: &[ExaminationOutcome]) -> Vec<Self> {
        let mut by_etcd_cluster: BTreeMap<&EtcdClusterId, Self> = BTreeMap::new();
        for (examination, outcome) in with_outcomes(examinations, outcomes) {
            let Some(findings) = outcome.findings() else {
                continue;
            };
            let etcd_cluster = &examination.member_ref.etcd_cluster;
            let metrics = by_etcd_cluster.entry(etcd_cluster).or_insert_with(|| Self {
                etcd_cluster: etcd_cluster.clone(),
                verified: 0,
                corrupt: 0,
                unsupported: 0,
            });
            metrics.verified += 1;
            match findings.verdict {
                Verdict::Corrupt => metrics.corrupt += 1,
                Verdict::Unsupported => metrics.unsupported += 1,
                Verdict::Ok | Verdict::Degraded => {}
            }
        }
        by_etcd_cluster.into_values().collect()
    }
}
