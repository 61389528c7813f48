//! Waits between attempts.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::Deadline;
use crate::backoff::Backoff;

/// The deadline for a refusal that may last: a fifth of the time that is left, so that the alarm
/// comes early.
pub(crate) fn gives_up_early(deadline: Deadline) -> Deadline {
    const SHARES: u32 = 5;
    deadline.at_most(deadline.left() / SHARES)
}

/// The pauses between attempts at a call. The longest is the distance that EC2 wants between two
/// snapshots of one volume.
pub(crate) fn ec2_backoff() -> Backoff {
    Backoff::with_jitter(Duration::from_millis(500), Duration::from_secs(15))
}

/// Sleeps for the next pause. Returns `false` at once if the pause would pass the deadline.
pub(crate) async fn pause(backoff: &mut Backoff, deadline: Deadline) -> bool {
    let pause = backoff.next_pause();
    if Instant::now() + pause >= deadline.stop_starting {
        return false;
    }
    sleep(pause).await;
    true
}
