//! Timeouts and retries for reading a snapshot from EBS.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use etcd_backup_contract::text;
use etcd_backup_etcd::{BlockSourceError, SourceFault};
use tokio::time::{Instant, sleep, timeout_at};

use crate::aws::error::{AwsError, AwsErrorKind};

/// How long calls may fail continuously before the read is aborted. A home router takes about two
/// minutes to restart.
pub(crate) const MAX_STALL: Duration = Duration::from_mins(3);
/// The delay before retrying a call.
const RETRY_DELAY: Duration = Duration::from_secs(2);

/// Determines when a snapshot read gives up.
pub(super) enum ReadRetryPolicy {
    /// Fail at this deadline, or on the first failed call.
    Until(Instant),
    /// Retry until the read has stalled for too long, with no overall time limit.
    WhileProgressing(StallTracker),
}

/// Tracks how long all calls of one snapshot read have been failing.
#[derive(Default)]
pub(super) struct StallTracker {
    /// The time of the first failure since the last success. A call that is merely slow does not
    /// count as a stall: if data stops arriving altogether, the client fails the call.
    failing_since: Mutex<Option<Instant>>,
}

impl ReadRetryPolicy {
    /// Runs a call under this policy. The given message is reported if the deadline expires.
    pub(super) async fn call<T, F>(
        &self,
        timeout_message: &str,
        call: impl Fn() -> F,
    ) -> Result<T, BlockSourceError>
    where
        F: Future<Output = Result<T, AwsError>>,
    {
        let response = match self {
            Self::Until(deadline) => timeout_at(*deadline, call())
                .await
                .map_err(|_| BlockSourceError::transient(timeout_message))?,
            Self::WhileProgressing(stall) => stall.retry(call).await,
        };
        response.map_err(|error| to_read_error(&error))
    }

    pub(super) fn is_past_deadline(&self) -> bool {
        matches!(self, Self::Until(deadline) if Instant::now() >= *deadline)
    }
}

impl StallTracker {
    /// Retries a call on transient errors until the stall limit is reached. The limit is checked
    /// only after a failure and never interrupts a call, because a slow connection that has just
    /// recovered needs time to deliver its first block.
    async fn retry<T, F>(&self, call: impl Fn() -> F) -> Result<T, AwsError>
    where
        F: Future<Output = Result<T, AwsError>>,
    {
        let since = || {
            self.failing_since
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        loop {
            let mut error = match call().await {
                Ok(response) => {
                    *since() = None;
                    return Ok(response);
                }
                Err(error) => error,
            };
            // Retrying with expired credentials would not help, because they are not refreshed
            // while a command runs.
            if !error.is_transient() || error.kind == AwsErrorKind::CredentialsExpired {
                return Err(error);
            }
            let stalled_for = since().get_or_insert_with(Instant::now).elapsed();
            if stalled_for >= MAX_STALL {
                let minutes = stalled_for.as_secs() / 60;
                error.message = text![
                    "no call has succeeded for {minutes} minutes: ",
                    error.message
                ];
                return Err(error);
            }
            sleep(RETRY_DELAY).await;
        }
    }
}

/// Converts an AWS error to the parsers' error type.
fn to_read_error(error: &AwsError) -> BlockSourceError {
    let fault = if error.kind == AwsErrorKind::KeyUnusable {
        Some(SourceFault::UnusableKey)
    } else {
        error.is_server_error.then_some(SourceFault::Internal)
    };
    BlockSourceError {
        reason: error.to_string(),
        is_transient: error.is_transient(),
        // Every snapshot is read with the same kind of request, so a permanent error must be caused
        // by this particular snapshot. Either it was deleted, or its KMS key is denied, disabled or
        // deleted.
        is_inaccessible: !error.is_transient(),
        fault,
    }
}
