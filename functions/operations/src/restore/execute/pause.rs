//! How long a run waits for EC2 to show a change.

use std::time::Duration;

use tokio::time::Instant;

use crate::backoff::Backoff;

/// How long EC2's listings may lag behind a change.
const LAG: Duration = Duration::from_secs(30);

/// Growing pauses between two listings.
pub(crate) struct Pause {
    backoff: Backoff,
    until: Instant,
}

impl Pause {
    /// EC2 shows new tags within a moment.
    pub(crate) fn for_tags() -> Self {
        Self {
            backoff: Backoff::new(Duration::from_millis(200), Duration::from_secs(2)),
            until: Instant::now() + LAG,
        }
    }

    /// A new volume takes seconds or minutes.
    pub(crate) fn for_volumes() -> Self {
        Self {
            backoff: Backoff::new(Duration::from_secs(1), Duration::from_secs(5)),
            until: Instant::now() + LAG,
        }
    }

    /// Whether EC2 has had enough time to show what was done.
    pub(crate) fn is_over(&self) -> bool {
        Instant::now() >= self.until
    }

    /// The length of the next pause.
    pub(crate) fn next(&mut self) -> Duration {
        self.backoff.next_pause()
    }
}
