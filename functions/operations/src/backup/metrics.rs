//! Backup metrics. CloudWatch charges $0.30 a month per metric and dimension set, prorated by the
//! hours with data. Each etcd cluster therefore has only two metrics of its own, emitted only while
//! it is unhealthy.

use etcd_backup_contract::metric::Metric;
use etcd_backup_contract::warning::Warning;
use etcd_backup_core::backup::{BackupReport, EtcdClusterMetrics, UnhealthyClusters};
use etcd_backup_core::model::settings::BackupSettings;

use crate::sink::{MetricRecord, MetricValue, Sink, aggregate};

/// Emits a run's metrics. For each [unhealthy](EtcdClusterMetrics::is_healthy) etcd cluster, these
/// are the age of its latest recovery point and the number of missing members.
///
/// A run that covered all etcd clusters also emits aggregates without dimensions: the maximum ages
/// and skew, and the summed counts. One alarm can then watch everything and detect missing data. A
/// manual run for one cluster omits them, because it says nothing about the others.
pub(crate) fn emit(
    report: &BackupReport,
    covers_all: bool,
    settings: &BackupSettings,
    sink: &dyn Sink,
) -> Result<(), Warning> {
    let metrics = &report.metrics;
    let to_record = |metrics: &EtcdClusterMetrics| MetricRecord {
        values: metrics.per_cluster_values(),
        etcd_cluster: Some(metrics.etcd_cluster.clone()),
    };
    let mut records: Vec<MetricRecord> = metrics
        .iter()
        .filter(|metrics| !metrics.is_healthy(settings.interval))
        .map(to_record)
        .collect();
    if covers_all && !metrics.is_empty() {
        records.push(MetricRecord {
            values: totals(report, settings),
            etcd_cluster: None,
        });
    } else if covers_all && settings.is_standby && report.failure.is_none() {
        // Nothing runs here, but the alarm must still notice if this function stops.
        records.push(MetricRecord {
            values: vec![(Metric::RecoveryPointAge, 0.0)],
            etcd_cluster: None,
        });
    }
    sink.metrics(&records)
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
fn totals(report: &BackupReport, settings: &BackupSettings) -> Vec<MetricValue> {
    let unhealthy = UnhealthyClusters::find(report, settings).count();
    let metrics = report.metrics.iter();
    aggregate(
        metrics
            .flat_map(EtcdClusterMetrics::aggregate_values)
            .chain([
                (Metric::SnapshotsDoubtful, report.untrusted as f64),
                (Metric::ClustersUnhealthy, unhealthy as f64),
            ]),
    )
}
