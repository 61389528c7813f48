//! The client, and the limit of its concurrent calls.

use std::sync::Arc;

use aws_sdk_ec2::Client;
use aws_sdk_ec2::config::Builder;
use jiff::Timestamp;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::clock::Ec2Clock;
use crate::aws::error::AwsError;

/// The client. A call that an operation makes for each member or snapshot takes a [`Permit`], so
/// that at most `CONCURRENCY` of these run at once. The other calls are few, and take none.
#[derive(Debug, Clone)]
pub struct Ec2 {
    pub(super) client: Client,
    clock: Ec2Clock,
    in_flight: Arc<Semaphore>,
    concurrency: u32,
}

/// The right to make one call at a time.
#[derive(Debug)]
pub struct Permit(Option<OwnedSemaphorePermit>);

impl Ec2 {
    /// Wraps the SDK's client. At most `concurrency` calls run at any time.
    #[must_use]
    pub fn new(config: &aws_config::SdkConfig, concurrency: u32) -> Self {
        let in_flight = Arc::new(Semaphore::new(concurrency as usize));
        let clock = Ec2Clock::default();
        let config = Builder::from(config).interceptor(clock.clone()).build();
        Self {
            client: Client::from_conf(config),
            clock,
            in_flight,
            concurrency,
        }
    }

    /// EC2's time, according to its latest answer.
    #[must_use]
    pub fn now(&self) -> Timestamp {
        self.clock.now()
    }

    /// Asks EC2 for its time. This also shows whether the credentials are valid.
    pub async fn ask_the_time(&self) -> Result<Timestamp, AwsError> {
        let asked = self.client.describe_volumes().max_results(5).send().await;
        asked
            .map(|_| self.now())
            .map_err(|error| AwsError::of("DescribeVolumes", &error))
    }

    /// How many calls may run at once.
    #[must_use]
    pub fn concurrency(&self) -> usize {
        self.concurrency as usize
    }

    /// Waits until `calls` calls can start at the same moment, or as many as may run at once.
    pub async fn reserve(&self, calls: usize) -> Vec<Permit> {
        let calls = u32::try_from(calls)
            .unwrap_or(u32::MAX)
            .min(self.concurrency);
        let mut whole = self.acquire(calls).await;
        std::iter::from_fn(|| whole.0.as_mut()?.split(1))
            .map(|permit| Permit(Some(permit)))
            .collect()
    }

    /// Waits until one more call can start.
    pub async fn permit(&self) -> Permit {
        self.acquire(1).await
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
