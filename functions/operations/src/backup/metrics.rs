//! Backup metrics. CloudWatch charges $0.30 a month per metric and dimension set, prorated by the
//! hours with data. Each etcd cluster therefore has only two metrics of its own, emitted only while
//! it is unhealthy.

use etcd_backup_contract::metric::Metric;
use etcd_backup_contract::warning::Warning;
use etcd_backup_core::backup::{BackupReport, EtcdClusterMetrics};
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
            values: totals(metrics, report.untrusted),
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
fn totals(metrics: &[EtcdClusterMetrics], untrusted: usize) -> Vec<MetricValue> {
    aggregate(
        metrics
            .iter()
            .flat_map(EtcdClusterMetrics::aggregate_values)
            .chain([(Metric::SnapshotsDoubtful, untrusted as f64)]),
    )
}
