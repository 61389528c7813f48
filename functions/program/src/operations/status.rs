//! The state of each etcd cluster. It has the same settings as `backup`, so it knows what the next
//! run will keep. It changes nothing.

use std::time::Duration;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::console::Event;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::groups::Group;
use etcd_backup_core::model::inventory::listing::Listing;
use etcd_backup_core::status::{Status, assess};
use tokio::time::{timeout, timeout_at};

use super::sink::Progress;
use super::{Operation, OperationError, Run};
use crate::aws::autoscaling::AutoScaling;
use crate::aws::clients::SdkConfig;
use crate::aws::config::BackupConfig;
use crate::aws::ec2::Ec2;
use crate::aws::error::{AwsError, Meaning};

/// A status is still worth having without the groups, so it does not wait long for them.
const GROUPS_WITHIN: Duration = Duration::from_secs(5);

/// The operation, ready for its requests.
pub(crate) struct Overview {
    pub(crate) config: BackupConfig,
    pub(crate) ec2: Ec2,
    pub(crate) auto_scaling: AutoScaling,
}

impl Operation for Overview {
    type Config = BackupConfig;
    type Event = Event;
    type Request = Scope;
    type Response = Status;

    fn new(config: BackupConfig, sdk: &SdkConfig) -> Self {
        Self {
            ec2: Ec2::new(sdk, config.shared.concurrency),
            auto_scaling: AutoScaling::new(sdk),
            config,
        }
    }

    fn accept(&self, event: Event, _: Run<'_>) -> Result<Scope, Text> {
        self.config
            .shared
            .clusters
            .narrowed(event.cluster.as_deref(), event.etcd_cluster.as_deref())
    }

    async fn run(&self, scope: Scope, run: Run<'_>) -> Result<Status, OperationError> {
        Ok(self.judge(&observe(&self.ec2, &self.auto_scaling, run).await?, &scope))
    }
}

impl Overview {
    pub(crate) fn judge(&self, listing: &Listing, scope: &Scope) -> Status {
        let now = self.ec2.now();
        assess(listing, scope, &self.config.settings, now).status(now)
    }
}

/// Lists everything in one round of calls. That needs no settings, so a caller can fetch those
/// meanwhile.
pub(crate) async fn observe(
    ec2: &Ec2,
    auto_scaling: &AutoScaling,
    run: Run<'_>,
) -> Result<Listing, OperationError> {
    run.sink.progress(Progress::LISTING);
    let both = Box::pin(async {
        let groups = async { Ok(groups(auto_scaling).await) };
        tokio::try_join!(ec2.list_for_dashboard(), groups)
    });
    let Ok(listed) = timeout_at(run.deadline.stop_waiting, both).await else {
        return Err(OperationError::outside(
            "EC2 did not respond in time: try again",
        ));
    };
    let (mut listing, groups) =
        listed.map_err(|failure| OperationError::outside(failure.message))?;
    match groups {
        Ok(groups) => listing.groups = groups,
        // The roles of version 0.5 lack this permission.
        Err(failure) if failure.meaning == Meaning::Denied => {
            let advice = "Allow autoscaling:DescribeAutoScalingGroups, or update the stack";
            listing.groups_unknown = Some(advice.to_owned());
        }
        Err(failure) => listing.groups_unknown = Some(failure.to_string()),
    }
    Ok(listing)
}

async fn groups(auto_scaling: &AutoScaling) -> Result<Vec<Group>, AwsError> {
    timeout(GROUPS_WITHIN, auto_scaling.groups_with_etcd())
        .await
        .unwrap_or_else(|_| Err(AwsError::no_response("DescribeAutoScalingGroups")))
}
