//! The time limit for lookups that a backup or restore can do without.

use std::time::Duration;

use tokio::time::timeout;

use crate::aws::error::AwsError;

/// Long enough for the SDK's backoff, or to retry one attempt that hangs.
const OPTIONAL_LOOKUP_TIMEOUT: Duration = Duration::from_secs(20);

/// Awaits a lookup, but gives up early enough to leave time for the job itself.
pub(crate) async fn optional_lookup<T>(
    call: &'static str,
    lookup: impl Future<Output = Result<T, AwsError>>,
) -> Result<T, AwsError> {
    timeout(OPTIONAL_LOOKUP_TIMEOUT, Box::pin(lookup))
        .await
        .unwrap_or_else(|_| Err(AwsError::no_response(call)))
}
