//! Waits between attempts.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::operations::Deadline;

/// The deadline for a refusal that may last: a fifth of the time that is left, so that the alarm
/// comes early.
pub(crate) fn gives_up_early(deadline: Deadline) -> Deadline {
    const SHARES: u32 = 5;
    deadline.at_most(deadline.left() / SHARES)
}

/// Growing pauses: each is twice as long as the one before, up to 15 s, which is the distance that
/// EC2 wants between two snapshots of one volume. Half of each pause is random, so that not all
/// members come back at once.
#[derive(Debug)]
pub(crate) struct Backoff {
    next: Duration,
}

impl Backoff {
    const FIRST: Duration = Duration::from_millis(500);
    const LONGEST: Duration = Duration::from_secs(15);

    pub(crate) fn new() -> Self {
        Self { next: Self::FIRST }
    }

    /// Pauses. Returns `false` at once if the pause would pass the deadline.
    pub(crate) async fn pause(&mut self, deadline: Deadline) -> bool {
        let pause = self.next.mul_f64(0.5 + fastrand::f64() / 2.0);
        self.next = (self.next * 2).min(Self::LONGEST);
        if Instant::now() + pause >= deadline.stop_starting {
            return false;
        }
        sleep(pause).await;
        true
    }
}
