//! Logs a backup run: one line per warning and failed member, and one structured event that
//! summarizes the whole run for querying.

use std::time::Duration;

use etcd_backup_core::backup::{
    Action, BackupReport, BackupRunRequest, UnhealthyClusters, failure_cause,
};
use etcd_backup_core::model::settings::BackupSettings;
use tracing::{error, info, warn};

pub(crate) fn log_report(
    request: &BackupRunRequest,
    report: &BackupReport,
    settings: &BackupSettings,
    elapsed: Duration,
) {
    let result = &report.result;
    for warning in &result.warnings {
        warn!("{warning}");
    }
    for point in &result.recovery_points {
        for member in point
            .members
            .iter()
            .filter(|member| member.action == Action::Failed)
        {
            error!(
                "No usable snapshot: {}",
                failure_cause(point, member).as_str()
            );
        }
    }
    if let Some(failure) = &report.failure {
        error!("Backup incomplete: {}", failure.as_str());
    }
    // This comes last, because the dashboard's table shows only the newest lines.
    let unhealthy = UnhealthyClusters::find(report, settings);
    if unhealthy.count() > 1 {
        warn!("{unhealthy}");
    }
    let members = || {
        result
            .recovery_points
            .iter()
            .flat_map(|point| &point.members)
    };
    let count = |action| members().filter(|member| member.action == action).count();
    let skew_ms = result
        .recovery_points
        .iter()
        .filter_map(|point| point.skew_ms)
        .max();
    let created = count(Action::Created);
    let existing = count(Action::Existing);
    let failed = count(Action::Failed);
    info!(
        outcome = ?result.outcome,
        failure = report.failure.as_deref(),
        slot = %result.slot,
        trigger = request.trigger.as_str(),
        dry_run = request.dry_run,
        etcd_clusters = result.recovery_points.len(),
        members = members().count(),
        created,
        existing,
        failed,
        pruned = result.pruned.len(),
        backlog = report.metrics.iter().map(|metrics| metrics.backlog).sum::<usize>(),
        kept = result.kept,
        doubtful = report.untrusted,
        skew_ms,
        warnings = result.warnings.len(),
        took_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX),
        "Slot {}: {created} snapshots created, {existing} existing, {failed} failed; {} pruned, \
         {} points kept",
        result.slot,
        result.pruned.len(),
        result.kept
    );
}
