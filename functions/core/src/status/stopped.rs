//! How the status treats a cluster whose nodes are all stopped, which is often intended.

use std::collections::BTreeSet;

use etcd_backup_contract::status::{Need, TroubleKind};

use super::health_report::HealthReport;
use crate::model::ec2::ids::Cluster;
use crate::model::members::HealthSignals;
use crate::model::members::diagnosis::EtcdClusterDiagnosis;

/// Returns whether every member's node is stopped, and starting them is all that the members need.
/// `on_nodes` has the etcd clusters of one cluster.
pub(super) fn is_only_stopped<'a>(
    on_nodes: impl Iterator<Item = &'a EtcdClusterDiagnosis<'a>>,
    signals: HealthSignals<'_>,
) -> bool {
    let mut existing = on_nodes.filter(|it| it.need != Some(Need::Deleted));
    existing.all(|diagnosis| {
        let health = diagnosis.health;
        let stopped = health
            .faults()
            .filter(|it| it.kind() == TroubleKind::Stopped);
        diagnosis.need == Some(Need::Start)
            && stopped.count() == health.names().len()
            && diagnosis.faulty_members().is_empty()
            && !health.lacks_control_plane(signals)
    })
}

/// Ranks these stopped clusters as the least urgent problem, so that they hide no other cluster's.
/// One whose restore has steps left keeps its rank.
pub(super) fn rank_last(reports: &mut [HealthReport], mut stopped: BTreeSet<&Cluster>) {
    for report in reports.iter().filter(|report| report.has_closing_steps) {
        stopped.remove(&report.etcd_cluster.cluster);
    }
    for report in reports {
        if stopped.contains(&report.etcd_cluster.cluster) {
            report.urgency.may_be_intended = true;
        }
    }
}
