//! Outlasts a line that is down for a while.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::aws::error::{AwsError, Meaning};
use crate::blocks::LONGEST_STALL;
use crate::sink::{Progress, Sink};

/// The pause before a call is repeated, and between two looks while the API is down.
pub(super) const SHORT_PAUSE: Duration = Duration::from_secs(1);

/// Repeats the calls while they get no response. That must be safe.
pub(super) async fn patiently<T>(
    sink: &dyn Sink,
    mut calls: impl AsyncFnMut() -> Result<T, AwsError>,
) -> Result<T, AwsError> {
    let began = Instant::now();
    loop {
        match Box::pin(calls()).await {
            Err(failure)
                if failure.meaning == Meaning::Unknown && began.elapsed() < LONGEST_STALL =>
            {
                sink.progress(Progress::Waiting(&failure.message));
                sleep(SHORT_PAUSE).await;
            }
            result => return result,
        }
    }
}
