//! The read-only `status` operation, which reports the state of each etcd cluster. It uses the same
//! settings as `backup`, so it can predict what the next run will keep.

use std::time::Duration;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::console::Event;
use etcd_backup_core::model::ec2::ids::EtcdClusterId;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::groups::ScalingGroup;
use etcd_backup_core::model::inventory::listing::Ec2Listing;
use etcd_backup_core::model::store::contents::UnreadableStore;
use etcd_backup_core::status::{ListedStores, Status, assess, stores_to_list};
use etcd_backup_etcd::etcd_manager::StoreTemplate;
use futures::future::join_all;
use tokio::sync::OnceCell;
use tokio::time::{timeout, timeout_at};

use super::sink::ProgressUpdate;
use super::{Operation, OperationError, RunContext};
use crate::aws::autoscaling::AutoScalingClient;
use crate::aws::clients::SdkConfig;
use crate::aws::config::{BackupConfig, SnapshotLocks};
use crate::aws::ec2::Ec2Client;
use crate::aws::error::{AwsError, AwsErrorKind};
use crate::aws::s3::S3Client;
use crate::aws::store::convert_location;

/// Timeout for listing the Auto Scaling groups. Short, because the status is still useful without
/// them.
const LIST_GROUPS_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for listing a backup store. Short, because the status is still useful without it.
const LIST_STORE_TIMEOUT: Duration = Duration::from_secs(5);

/// The `status` operation, with its configuration and clients.
pub struct StatusService {
    /// The `backup` settings against which the backups are assessed.
    pub config: BackupConfig,
    /// The client for listing volumes and snapshots.
    pub ec2: Ec2Client,
    /// The client for listing the control-plane groups.
    pub auto_scaling: AutoScalingClient,
}

impl Operation for StatusService {
    type Config = BackupConfig;
    type Event = Event;
    type Request = Scope;
    type Response = Status;

    fn new(config: BackupConfig, sdk: &SdkConfig) -> Self {
        Self {
            ec2: Ec2Client::new(sdk, config.shared.concurrency),
            auto_scaling: AutoScalingClient::new(sdk),
            config,
        }
    }

    fn validate(&self, event: Event, _: RunContext<'_>) -> Result<Scope, Text> {
        self.config
            .shared
            .clusters
            .narrow(event.cluster.as_deref(), event.etcd_cluster.as_deref())
    }

    async fn run(&self, scope: Scope, run: RunContext<'_>) -> Result<Status, OperationError> {
        let listing = observe(&self.ec2, &self.auto_scaling, self.config.locks, run).await?;
        Ok(self.evaluate(&listing, &scope))
    }
}

impl StatusService {
    /// Computes the status of the in-scope etcd clusters, using EC2's clock.
    #[must_use]
    pub fn evaluate(&self, listing: &Ec2Listing, scope: &Scope) -> Status {
        let now = self.ec2.now();
        assess(listing, scope, &self.config.settings, now).into_status(now)
    }
}

/// Lists all resources, and then reads their status checks. Needs none of the stack's settings, so the caller can
/// fetch those concurrently.
pub async fn observe(
    ec2: &Ec2Client,
    auto_scaling: &AutoScalingClient,
    locks: SnapshotLocks,
    run: RunContext<'_>,
) -> Result<Ec2Listing, OperationError> {
    run.sink.progress(ProgressUpdate::LISTING);
    let all = Box::pin(async {
        let groups = async { Ok(list_groups(auto_scaling).await) };
        tokio::try_join!(ec2.list_for_dashboard(locks), groups)
    });
    let Ok(listed) = timeout_at(run.deadline.stop_waiting, all).await else {
        return Err(OperationError::external(
            "EC2 did not respond in time: try again",
        ));
    };
    let (mut listing, groups) = listed.map_err(|error| OperationError::external(error.message))?;
    match groups {
        Ok(groups) => listing.groups = groups,
        Err(error) if error.kind == AwsErrorKind::Denied => {
            let advice = "Allow autoscaling:DescribeAutoScalingGroups";
            listing.groups_error = Some(error.append_request_id(advice).to_string());
        }
        Err(error) => listing.groups_error = Some(error.to_string()),
    }

    let members = listing.groups.iter().flat_map(|group| &group.members);
    let statuses = ec2.status_checks(&listing.volumes, members.map(|node| &node.id));
    match timeout_at(run.deadline.stop_waiting, Box::pin(statuses)).await {
        Ok(statuses) => (listing.status_checks, listing.inactive_nodes) = statuses,
        Err(_) => listing.status_checks.read_error = Some("No time was left".to_owned()),
    }
    Ok(listing)
}

pub(crate) async fn list_groups(
    auto_scaling: &AutoScalingClient,
) -> Result<Vec<ScalingGroup>, AwsError> {
    timeout(LIST_GROUPS_TIMEOUT, auto_scaling.control_plane_groups())
        .await
        .unwrap_or_else(|_| Err(AwsError::no_response("DescribeAutoScalingGroups")))
}

/// Lists the control files in the stores that matter for this status.
pub async fn list_stores(
    sdk: &SdkConfig,
    template: &StoreTemplate,
    status: &Status,
) -> ListedStores {
    // Look up the bucket's region lazily, so that this call is also subject to the timeout.
    let s3 = OnceCell::new();
    let list = async |etcd_cluster: &EtcdClusterId| {
        let s3 = s3
            .get_or_init(|| S3Client::for_bucket(sdk, template.bucket()))
            .await;
        let location = template.resolve(etcd_cluster.cluster.as_str(), etcd_cluster.name.as_str());
        Ok((
            convert_location(&location),
            s3.list_control(&location).await?,
        ))
    };
    let list_with_timeout = async |etcd_cluster: EtcdClusterId| {
        let listed = timeout(LIST_STORE_TIMEOUT, Box::pin(list(&etcd_cluster)))
            .await
            .unwrap_or_else(|_| Err(AwsError::no_response("ListObjectsV2")));
        (etcd_cluster, listed.map_err(UnreadableStore::new))
    };
    let listings = join_all(stores_to_list(status).into_iter().map(list_with_timeout)).await;
    listings.into_iter().collect()
}
