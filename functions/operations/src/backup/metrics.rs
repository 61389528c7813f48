//! The metrics of a backup. CloudWatch charges $0.30 a month for each metric of each set of
//! dimensions, by the hours in which it is written. So an etcd cluster has only two metrics of its
//! own, and only while something is wrong with it.

use etcd_backup_contract::metric::Metric;
use etcd_backup_contract::warning::Warning;
use etcd_backup_core::backup::{EtcdClusterMetrics, Report};
use etcd_backup_core::model::ec2::slot::Period;

use crate::sink::{Figure, MetricRecord, Sink, summed};

/// Writes a run's metrics. Each etcd cluster that [is not well](EtcdClusterMetrics::is_well) gets
/// the age of its newest point and the number of missing members. If the run was about all etcd
/// clusters, everything is also written once without dimensions: the highest ages and skew, and the
/// sums of the counts. So one alarm can watch everything, and also notices missing data. A run by
/// hand of one cluster must not speak for the others.
pub(crate) fn emit(
    report: &Report,
    is_about_all: bool,
    period: Period,
    sink: &dyn Sink,
) -> Result<(), Warning> {
    let metrics = &report.metrics;
    let own = |metrics: &EtcdClusterMetrics| MetricRecord {
        figures: metrics.own(),
        etcd_cluster: Some(metrics.etcd_cluster.clone()),
    };
    let mut records: Vec<MetricRecord> = metrics
        .iter()
        .filter(|metrics| !metrics.is_well(period))
        .map(own)
        .collect();
    if is_about_all && !metrics.is_empty() {
        records.push(MetricRecord {
            figures: total(metrics, report.doubtful),
            etcd_cluster: None,
        });
    }
    sink.metrics(&records)
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
fn total(metrics: &[EtcdClusterMetrics], doubtful: usize) -> Vec<Figure> {
    summed(
        metrics
            .iter()
            .flat_map(EtcdClusterMetrics::all)
            .chain([(Metric::SnapshotsDoubtful, doubtful as f64)]),
    )
}
