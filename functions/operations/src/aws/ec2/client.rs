//! The EC2 client and its concurrency limit.

use std::sync::Arc;

use aws_sdk_ec2::Client;
use aws_sdk_ec2::config::{Builder, SharedCredentialsProvider};
use jiff::Timestamp;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::clock::Ec2Clock;
use crate::aws::error::AwsError;

/// An EC2 client. Per-member and per-snapshot calls require a [`Permit`], which limits them to
/// `CONCURRENCY` at a time. Other calls are infrequent and need none.
#[derive(Debug, Clone)]
pub struct Ec2Client {
    pub(super) client: Client,
    pub(super) credentials: Option<SharedCredentialsProvider>,
    clock: Ec2Clock,
    in_flight: Arc<Semaphore>,
    concurrency: u32,
}

/// A permit to have one EC2 call in flight.
#[derive(Debug)]
pub struct Permit(Option<OwnedSemaphorePermit>);

impl Ec2Client {
    /// Wraps the SDK's client. At most `concurrency` calls run at any time.
    #[must_use]
    pub fn new(config: &aws_config::SdkConfig, concurrency: u32) -> Self {
        let in_flight = Arc::new(Semaphore::new(concurrency as usize));
        let clock = Ec2Clock::default();
        let credentials = config.credentials_provider();
        let config = Builder::from(config).interceptor(clock.clone()).build();
        Self {
            client: Client::from_conf(config),
            credentials,
            clock,
            in_flight,
            concurrency,
        }
    }

    /// Returns the current time on EC2's clock, estimated from its latest response.
    #[must_use]
    pub fn now(&self) -> Timestamp {
        self.clock.now()
    }

    /// Calls EC2 to get its current time. This also validates the credentials.
    pub async fn sync_clock(&self) -> Result<Timestamp, AwsError> {
        let response = self.client.describe_volumes().max_results(5).send().await;
        response
            .map(|_| self.now())
            .map_err(|error| AwsError::from_sdk("DescribeVolumes", &error))
    }

    /// Returns the maximum number of concurrent calls.
    #[must_use]
    pub fn concurrency(&self) -> usize {
        self.concurrency as usize
    }

    /// Acquires permits for `calls` simultaneous calls, capped at the concurrency limit.
    pub async fn reserve(&self, calls: usize) -> Vec<Permit> {
        let calls = u32::try_from(calls)
            .unwrap_or(u32::MAX)
            .min(self.concurrency);
        let mut combined = self.acquire(calls).await;
        std::iter::from_fn(|| combined.0.as_mut()?.split(1))
            .map(|permit| Permit(Some(permit)))
            .collect()
    }

    /// Waits until one more call can start.
    pub async fn permit(&self) -> Permit {
        self.acquire(1).await
    }

    /// Returns the region that the client calls.
    #[must_use]
    pub fn region(&self) -> Option<String> {
        self.client.config().region().map(ToString::to_string)
    }

    async fn acquire(&self, calls: u32) -> Permit {
        // The semaphore is never closed, so there always is a permit.
        Permit(
            Arc::clone(&self.in_flight)
                .acquire_many_owned(calls)
                .await
                .ok(),
        )
    }
}
