//! Runs a function's readiness check for each cluster. A failure or hang in one cluster does not
//! affect the others.

use std::time::Duration;

use etcd_backup_contract::readiness::{Report, Response};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::model::ec2::ids::{Cluster, EtcdClusterId};
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::inventory::listing::Ec2Listing;
use etcd_backup_core::model::readiness::{ReadinessSelection, select};
use futures::{StreamExt, stream};
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::RunContext;
use crate::aws::autoscaling::AutoScalingClient;
use crate::aws::config::RestoreConfig;
use crate::aws::ec2::Ec2Client;
use crate::aws::error::AwsError;
use crate::status::list_groups;

/// The delay between starting two clusters' checks. Each needs about six dry runs of both
/// `CreateVolume` and `CreateSnapshot`, and EC2 allows five of each per second per account.
const START_INTERVAL: Duration = Duration::from_secs(2);
const CLUSTER_CONCURRENCY: usize = 4;
/// Timeout for one cluster's check. Applies only if clusters have to queue.
const CLUSTER_TIMEOUT: Duration = Duration::from_mins(3);

/// An operation that can run its own preflight checks without changing anything.
pub trait Preflight {
    /// Whether the operation restores scheduled copies.
    const RESTORES_COPIES: bool = false;

    /// Returns the operation's restore settings.
    fn restore_config(&self) -> &RestoreConfig;

    /// The client that lists the clusters.
    fn ec2(&self) -> Ec2Client;

    /// The client that lists the control-plane groups.
    fn auto_scaling(&self) -> AutoScalingClient;

    /// Checks these etcd clusters of one cluster.
    fn check_cluster(
        &self,
        cluster: &Cluster,
        etcd_clusters: &[EtcdClusterId],
        run: RunContext<'_>,
    ) -> impl Future<Output = Report>;
}

/// Checks every etcd cluster in the scope. A failure is reported as a problem.
pub async fn check<P: Preflight>(operation: &P, scope: &Scope, run: RunContext<'_>) -> Response {
    let ec2 = operation.ec2();
    let end = run.deadline.stop_starting;
    let listed = timeout_at(end, Box::pin(list(&ec2, &operation.auto_scaling()))).await;
    let ReadinessSelection {
        mut to_check,
        standby,
        mut report,
    } = match listed.unwrap_or_else(|_| Err(AwsError::no_response("EC2"))) {
        Ok(listing) => select(
            &listing,
            &operation.restore_config().shared.clusters,
            scope,
            operation.restore_config().period,
            ec2.now(),
        ),
        Err(error) => return Report::failed(None, error.message).into(),
    };

    if P::RESTORES_COPIES {
        for id in standby {
            to_check.entry(id.cluster.clone()).or_default().push(id);
        }
    }

    let staggered = stream::iter(to_check.iter().enumerate()).then(async |(index, cluster)| {
        if index > 0 {
            sleep_until(end.min(Instant::now() + START_INTERVAL)).await;
        }
        cluster
    });
    let mut reports: Vec<(&Cluster, Option<Report>)> = staggered
        .map(async |(cluster, etcd_clusters)| {
            if Instant::now() >= end {
                return (cluster, None);
            }
            let until = if to_check.len() > CLUSTER_CONCURRENCY {
                end.min(Instant::now() + CLUSTER_TIMEOUT)
            } else {
                end
            };
            let checking = Box::pin(operation.check_cluster(cluster, etcd_clusters, run));
            (cluster, timeout_at(until, checking).await.ok())
        })
        .buffer_unordered(CLUSTER_CONCURRENCY)
        .collect()
        .await;
    reports.sort_by_key(|(cluster, _)| *cluster);
    for (cluster, finished) in reports {
        match finished {
            Some(cluster_report) => report.merge(cluster_report),
            None => report.missed.push(cluster.to_string()),
        }
    }
    report.into()
}

async fn list(ec2: &Ec2Client, auto_scaling: &AutoScalingClient) -> Result<Ec2Listing, AwsError> {
    let volumes = async { ec2.etcd_volumes(&ec2.permit().await).await };
    let ((snapshots, mut parse_warnings), (volumes, unreadable_volumes)) =
        tokio::try_join!(Box::pin(ec2.etcd_snapshots()), volumes)?;
    parse_warnings.extend(unreadable_volumes);
    let mut listing = Ec2Listing {
        volumes,
        snapshots,
        parse_warnings,
        ..Ec2Listing::default()
    };
    if listing.has_cluster_without_volumes() {
        match Box::pin(list_groups(auto_scaling)).await {
            Ok(groups) => listing.groups = groups,
            Err(error) => {
                let message = format!(
                    "the Auto Scaling groups could not be read, so a lost cluster may count as \
                     deleted: {error}"
                );
                let warning = Warning::new(WarningType::AnswerIncomplete, message);
                listing.parse_warnings.push(warning);
            }
        }
    }
    Ok(listing)
}
