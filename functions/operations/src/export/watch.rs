//! The scheduled check that etcd-manager is still creating its own backups. Once a day, it also
//! verifies the latest one.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::FailureKind;
use etcd_backup_contract::export::WatchResult;
use etcd_backup_contract::metric::Metric;
use etcd_backup_contract::printable;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::export::{self, BackupIntegrity, BackupToVerify, StoreToWatch, WatchReport};
use etcd_backup_core::model::ec2::ids::EtcdClusterId;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::snapshot_selection::ListedSnapshots;
use etcd_backup_etcd::etcd_manager::BackupName;
use jiff::Timestamp;
use tokio::time::{Instant, timeout_at};

use crate::aws::store::convert_location;
use crate::aws::time;
use crate::export::ExportService;
use crate::{OperationError, PartialResult, RunContext};

/// Runs one check. Fails if a store puts etcd's data at risk or cannot be listed, or if a backup
/// cannot be read.
pub(crate) async fn watch(
    exporter: &ExportService,
    observed: &ListedSnapshots,
    time: Timestamp,
    RunContext { deadline, sink, .. }: RunContext<'_>,
) -> Result<WatchResult, OperationError> {
    let stores = stores_to_watch(exporter, observed).await;
    let report = export::watch(&stores, time, time::now());
    #[expect(clippy::cast_precision_loss, reason = "seconds are far below 2^52")]
    let age = report
        .max_age()
        .map(|age| (Metric::StoreBackupAge, age as f64));
    let mut failures = report.risks();
    let WatchReport {
        mut result,
        to_verify,
        error,
        ..
    } = report;
    // Emit the backup age metric first, because reading the backups may take all the time that is
    // left.
    if let Err(warning) = sink.totals(age.as_slice()) {
        result.warnings.push(warning);
    }

    let contents = check_contents(exporter, to_verify, deadline.stop_starting).await;
    result.warnings.extend(contents.warnings);
    let unrestorable = f64::from(contents.unrestorable);
    if let Err(warning) = sink.totals(&[(Metric::StoreBackupsUnsound, unrestorable)]) {
        result.warnings.push(warning);
    }

    failures.extend(error.into_iter().chain(contents.failures).map(Text::from));
    if failures.is_empty() {
        return Ok(result);
    }
    let error = OperationError::failed(FailureKind::ExportIncomplete, Text::join(failures, "; "));
    Err(error.with_partial_result(PartialResult::Watch(result)))
}

/// Lists the store of each etcd cluster that has recovery points, and was not deleted on purpose.
async fn stores_to_watch(
    exporter: &ExportService,
    observed: &ListedSnapshots,
) -> BTreeMap<EtcdClusterId, StoreToWatch> {
    let scope = Scope {
        clusters: exporter.config.settings.clusters.clone(),
        etcd_cluster: None,
    };
    let mut all_points = observed.point_time_ranges();
    for deleted in observed.accepted_deletions() {
        all_points.remove(&deleted);
    }
    let mut stores = BTreeMap::new();
    for (etcd_cluster, store) in exporter
        .store
        .list_all(observed.etcd_clusters(&scope))
        .await
    {
        if let Some(points) = all_points.remove(&etcd_cluster) {
            let location = convert_location(&exporter.store.location(&etcd_cluster));
            let is_parked = scope.clusters.is_parked(&etcd_cluster.cluster);
            stores.insert(
                etcd_cluster,
                StoreToWatch {
                    location,
                    store,
                    points,
                    is_parked,
                },
            );
        }
    }
    stores
}

/// The results of checking the backups that were due.
#[derive(Default)]
struct BackupCheckResults {
    /// The number of backups that etcd-manager could not restore.
    unrestorable: u32,
    /// Warnings about unrestorable backups, and about those skipped for lack of time.
    warnings: Vec<Warning>,
    /// Error messages for the backups that could not be read.
    failures: Vec<String>,
}

/// Reads and checks each backup in full, sequentially.
async fn check_contents(
    exporter: &ExportService,
    due: Vec<BackupToVerify>,
    until: Instant,
) -> BackupCheckResults {
    let mut checked = BackupCheckResults::default();
    let mut out_of_time = Vec::new();
    for BackupToVerify {
        etcd_cluster,
        backup,
    } in due
    {
        let Ok(name) = BackupName::parse(&backup) else {
            continue;
        };
        let location = exporter.store.location(&etcd_cluster);
        let reading = Box::pin(exporter.store.check_backup(&location, &name, until));
        let Ok(read) = timeout_at(until, reading).await else {
            out_of_time.push(etcd_cluster.to_string());
            continue;
        };
        match read {
            Ok(Some(BackupIntegrity::Damaged(reason))) => {
                checked.unrestorable += 1;
                let message = format!(
                    "{etcd_cluster}: etcd-manager would fail to restore its newest backup \
                     {backup}: {reason}"
                );
                checked
                    .warnings
                    .push(etcd_cluster.warning(WarningType::StoreBackupUnsound, message));
            }
            // A missing backup was deleted by etcd-manager's cleanup after the listing.
            Ok(Some(BackupIntegrity::Intact { .. }) | None) => {}
            Err(error) if Instant::now() < until => {
                let reason = format!("{etcd_cluster}: {backup} could not be read: {error}");
                checked.failures.push(reason);
            }
            Err(_) => out_of_time.push(etcd_cluster.to_string()),
        }
    }
    if !out_of_time.is_empty() {
        let message = format!(
            "there was no time to read the newest backup of {}. Tomorrow's check starts with a \
             different etcd cluster",
            printable::list(&out_of_time)
        );
        checked
            .warnings
            .push(Warning::new(WarningType::NotExamined, message));
    }
    checked
}
