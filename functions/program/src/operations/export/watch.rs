//! By schedule: checks whether etcd-manager still makes its own backups, and once a day whether the
//! newest one is sound.

use std::collections::BTreeMap;

use etcd_backup_core::contract::error::FailureKind;
use etcd_backup_core::contract::export::WatchResult;
use etcd_backup_core::contract::metric::Metric;
use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_core::export::{ContentsDue, Soundness, watch as judge};
use etcd_backup_core::model::ec2::printable;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::reading::Observed;
use etcd_backup_etcd::etcd_manager::Name;
use jiff::Timestamp;
use tokio::time::{Instant, timeout_at};

use crate::aws::time;
use crate::operations::export::Export;
use crate::operations::{Done, Run, Stopped};

/// One check.
pub(crate) async fn watch(
    exporter: &Export,
    observed: &Observed,
    time: Timestamp,
    Run { deadline, sink, .. }: Run<'_>,
) -> Result<WatchResult, Stopped> {
    let scope = Scope {
        clusters: exporter.config.settings.clusters.clone(),
        etcd_cluster: None,
    };
    let points = observed.points();
    let stores: BTreeMap<_, _> = exporter
        .stores(observed, &scope)
        .await
        .into_iter()
        .filter_map(|(etcd_cluster, store)| {
            Some((
                etcd_cluster.clone(),
                (store, points.get(&etcd_cluster)?.clone()),
            ))
        })
        .collect();
    let mut report = judge(&stores, time, time::now());
    // Reading the backups may take all the time that is left.
    #[expect(clippy::cast_precision_loss, reason = "seconds are far below 2^52")]
    let age = report
        .greatest_age()
        .map(|age| (Metric::StoreBackupAge, age as f64));
    report
        .result
        .warnings
        .extend(sink.totals(age.as_slice()).err());
    let (mut unsound, mut unread) = (0.0, Vec::new());
    let mut failures: Vec<String> = report.failure.clone().into_iter().collect();
    let until = deadline.stop_starting;
    for ContentsDue {
        etcd_cluster,
        backup,
    } in std::mem::take(&mut report.due)
    {
        let Ok(name) = Name::parse(&backup) else {
            continue;
        };
        let place = exporter.place(&etcd_cluster);
        match timeout_at(until, Box::pin(exporter.read_back(&place, &name, until))).await {
            Ok(Ok(Some(Soundness::Unsound(why)))) => {
                unsound += 1.0;
                let message = format!(
                    "{etcd_cluster}: etcd-manager could not restore its newest backup {backup}: \
                     {why}"
                );
                report
                    .result
                    .warnings
                    .push(etcd_cluster.warning(WarningType::StoreBackupUnsound, message));
            }
            // If it is gone, etcd-manager's cleanup has deleted it since the listing.
            Ok(Ok(Some(Soundness::Sound { .. }) | None)) => {}
            Ok(Err(failure)) if Instant::now() < until => {
                failures.push(format!(
                    "{etcd_cluster}: {backup} could not be read: {failure}"
                ));
            }
            Ok(Err(_)) | Err(_) => unread.push(etcd_cluster.to_string()),
        }
    }
    if !unread.is_empty() {
        let message = format!(
            "there was no time to read the newest backup of {}. Tomorrow the check begins with \
             another etcd cluster",
            printable::list(&unread)
        );
        report
            .result
            .warnings
            .push(Warning::new(WarningType::NotExamined, message));
    }
    let written = sink.totals(&[(Metric::StoreBackupsUnsound, unsound)]);
    report.result.warnings.extend(written.err());
    match failures.as_slice() {
        [] => Ok(report.result),
        _ => Err(
            Stopped::failed(FailureKind::ExportIncomplete, failures.join("; "))
                .after(Done::Watch(report.result)),
        ),
    }
}
