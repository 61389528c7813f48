//! Verifies that completed snapshots contain restorable etcd data.

mod batch;
mod clients;
mod error;
mod inspect;
mod log;
mod metrics;
mod run;
mod verdict_tag;

use etcd_backup_contract::advice::Text;
use etcd_backup_core::verify::{Event, Response, VerifyRequest};

pub use self::clients::VerifyService;
pub use self::error::{nothing_verified_error, with_plan_options};
use self::run::VerifyRunner;
use super::{Operation, OperationError, RunContext};
use crate::aws::clients::SdkConfig;
use crate::aws::config::VerifyConfig;
use crate::aws::ebs::EbsClient;
use crate::aws::ec2::Ec2Client;
use crate::aws::events::EventPublisher;
use crate::aws::time;

impl Operation for VerifyService {
    type Config = VerifyConfig;
    type Event = Event;
    type Request = VerifyRequest;
    type Response = Response;

    fn new(config: VerifyConfig, sdk: &SdkConfig) -> Self {
        let ec2 = Ec2Client::new(sdk, config.shared.concurrency);
        let events = EventPublisher::new(sdk, config.shared.event_bus.clone());
        Self {
            config,
            ec2,
            ebs: EbsClient::new(sdk),
            events,
        }
    }

    fn validate(&self, mut event: Event, _: RunContext<'_>) -> Result<VerifyRequest, Text> {
        // The function's own region selects no copies.
        if event.source_region == self.ec2.region() {
            event.source_region = None;
        }
        VerifyRequest::from_event(&event, &self.config.shared.clusters, time::now())
    }

    async fn run(
        &self,
        request: VerifyRequest,
        run: RunContext<'_>,
    ) -> Result<Response, OperationError> {
        VerifyRunner { verify: self, run }.respond(&request).await
    }
}
