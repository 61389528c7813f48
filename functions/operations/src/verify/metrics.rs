//! The metrics of `verify`. A run that has nothing to count writes none, because CloudWatch charges
//! for a metric by the hours in which it is written.

use etcd_backup_contract::metric::Metric;
use etcd_backup_contract::warning::Warning;
use etcd_backup_core::verify::VerifyMetrics;

use crate::sink::{Sink, summed};

/// Writes how many snapshots a run has judged, if there were any, and how many etcd clusters have
/// other data than before.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
pub(crate) fn judged(
    metrics: &[VerifyMetrics],
    replaced: usize,
    sink: &dyn Sink,
) -> Result<(), Warning> {
    if metrics.is_empty() {
        return Ok(());
    }
    let counts = metrics
        .iter()
        .flat_map(VerifyMetrics::counts)
        .chain([(Metric::DataReplaced, replaced)]);
    let total = summed(counts.map(|(metric, count)| (metric, count as f64)));
    if total.is_empty() {
        Ok(())
    } else {
        sink.totals(&total)
    }
}

/// Writes how many notifications could not be handled, if there were any.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
pub(crate) fn notifications_failed(count: usize, sink: &dyn Sink) -> Result<(), Warning> {
    if count == 0 {
        Ok(())
    } else {
        sink.totals(&[(Metric::NotificationsFailed, count as f64)])
    }
}
