//! How long the reading of a snapshot waits for EBS.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use etcd_backup_contract::text;
use etcd_backup_etcd::Unreadable;
use tokio::time::{Instant, sleep, timeout_at};

use crate::aws::error::{AwsError, Meaning};

/// For how long all calls may fail. A router at home needs about two minutes to restart.
pub(crate) const LONGEST_STALL: Duration = Duration::from_mins(3);
/// The pause before a call is repeated.
const PAUSE: Duration = Duration::from_secs(2);

/// When a reading gives up.
pub(super) enum Patience {
    /// At this deadline, or when a call fails.
    Until(Instant),
    /// When it has stalled for too long. Its total time has no limit.
    WhileItAdvances(Stall),
}

/// What all calls of one reading know of each other.
#[derive(Default)]
pub(super) struct Stall {
    /// The time of the first failure after the last success. A call that is only slow is no stall:
    /// the client fails it if its bytes stop.
    since: Mutex<Option<Instant>>,
}

impl Patience {
    /// Makes a call. `late` is the reason if the deadline ends it.
    pub(super) async fn call<T, F>(&self, late: &str, call: impl Fn() -> F) -> Result<T, Unreadable>
    where
        F: Future<Output = Result<T, AwsError>>,
    {
        let response = match self {
            Self::Until(deadline) => timeout_at(*deadline, call())
                .await
                .map_err(|_| Unreadable::for_now(late))?,
            Self::WhileItAdvances(stall) => stall.outlast(call).await,
        };
        response.map_err(|failure| unreadable(&failure))
    }

    pub(super) fn is_past_its_deadline(&self) -> bool {
        matches!(self, Self::Until(deadline) if Instant::now() >= *deadline)
    }
}

impl Stall {
    /// Repeats a call while waiting may help. Each call gives up for itself, because a slow line
    /// that has come back needs a while for its first whole block.
    async fn outlast<T, F>(&self, call: impl Fn() -> F) -> Result<T, AwsError>
    where
        F: Future<Output = Result<T, AwsError>>,
    {
        let since = || self.since.lock().unwrap_or_else(PoisonError::into_inner);
        loop {
            let mut failure = match call().await {
                Ok(response) => {
                    *since() = None;
                    return Ok(response);
                }
                Err(failure) => failure,
            };
            // Nobody renews the credentials of a running command.
            if !failure.is_passing() || failure.meaning == Meaning::Expired {
                return Err(failure);
            }
            let has_lasted = since().get_or_insert_with(Instant::now).elapsed();
            if has_lasted >= LONGEST_STALL {
                let minutes = has_lasted.as_secs() / 60;
                failure.message = text![
                    "no call has succeeded for {minutes} minutes: ",
                    failure.message
                ];
                return Err(failure);
            }
            sleep(PAUSE).await;
        }
    }
}

/// Converts a failed call into the error of the readers.
fn unreadable(failure: &AwsError) -> Unreadable {
    Unreadable {
        why: failure.to_string(),
        is_passing: failure.is_passing(),
        // The call is the same for every snapshot, so EBS refuses it for good only because of this
        // one: it is gone, or its key is denied, disabled or deleted.
        is_withheld: !failure.is_passing(),
    }
}
