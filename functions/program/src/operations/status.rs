//! The state of each etcd cluster. It has the same settings as `backup`, so it knows what the next
//! run will keep. It changes nothing.

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::console::Event;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::inventory::listing::Listing;
use etcd_backup_core::status::{Status, assess};
use tokio::time::timeout_at;

use super::sink::Progress;
use super::{Operation, Run, Stopped};
use crate::aws::clients::SdkConfig;
use crate::aws::config::BackupConfig;
use crate::aws::ec2::Ec2;

/// The operation, ready for its requests.
pub(crate) struct Overview {
    pub(crate) config: BackupConfig,
    pub(crate) ec2: Ec2,
}

impl Operation for Overview {
    type Config = BackupConfig;
    type Event = Event;
    type Request = Scope;
    type Answer = Status;

    fn new(config: BackupConfig, sdk: &SdkConfig) -> Self {
        Self {
            ec2: Ec2::new(sdk, config.shared.concurrency),
            config,
        }
    }

    fn accept(&self, event: Event, _: Run<'_>) -> Result<Scope, Text> {
        self.config
            .shared
            .clusters
            .narrowed(event.cluster.as_deref(), event.etcd_cluster.as_deref())
    }

    async fn run(&self, scope: Scope, run: Run<'_>) -> Result<Status, Stopped> {
        Ok(self.judge(&observe(&self.ec2, run).await?, &scope))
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
pub(crate) async fn observe(ec2: &Ec2, run: Run<'_>) -> Result<Listing, Stopped> {
    run.sink.progress(Progress::LISTING);
    match timeout_at(
        run.deadline.stop_waiting,
        Box::pin(ec2.list_for_dashboard()),
    )
    .await
    {
        Ok(listed) => listed.map_err(|failure| Stopped::outside(failure.message)),
        Err(_) => Err(Stopped::outside("EC2 did not respond in time: try again")),
    }
}
