//! The time by which decisions are made.

use std::sync::atomic::{AtomicI64, Ordering};

use jiff::{SignedDuration, Timestamp};

/// How many seconds AWS's clock is ahead of this machine's. In Lambda they agree.
static AHEAD: AtomicI64 = AtomicI64::new(0);

/// The time. It is AWS's, also on a laptop whose clock is wrong: such a clock must not shorten a
/// wait.
#[must_use]
pub fn now() -> Timestamp {
    let ahead = SignedDuration::from_secs(AHEAD.load(Ordering::Relaxed));
    Timestamp::now()
        .checked_add(ahead)
        .unwrap_or_else(|_| Timestamp::now())
}

/// Says what time it is.
pub fn set(now: Timestamp) {
    AHEAD.store(
        now.duration_since(Timestamp::now()).as_secs(),
        Ordering::Relaxed,
    );
}
