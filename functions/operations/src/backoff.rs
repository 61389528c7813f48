//! Exponential backoff. Callers decide for themselves whether a retry is safe.

use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};

/// An endless sequence of delays that double up to a maximum.
#[derive(Debug)]
pub struct Backoff {
    delays: ExponentialBackoff,
    max: Duration,
}

impl Backoff {
    /// Creates delays that double from `initial` up to `max`.
    #[must_use]
    pub fn new(initial: Duration, max: Duration) -> Self {
        let delays = exponential_builder(initial, max).build();
        Self { delays, max }
    }

    /// Creates a backoff in which half of each delay is random, so that callers throttled together
    /// do not retry together.
    #[must_use]
    pub fn with_jitter(initial: Duration, max: Duration) -> Self {
        // Halve the bounds, because `backon`'s jitter can double a delay.
        let delays = exponential_builder(initial / 2, max / 2)
            .with_jitter()
            .build();
        Self { delays, max }
    }

    /// How long to wait before the next attempt.
    pub fn next_delay(&mut self) -> Duration {
        self.delays.next().unwrap_or(self.max)
    }
}

fn exponential_builder(initial: Duration, max: Duration) -> ExponentialBuilder {
    ExponentialBuilder::new()
        .with_min_delay(initial)
        .with_max_delay(max)
        .without_max_times()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Callers' deadlines rely on the maximum delay never being exceeded.
    #[test]
    fn delays_double_to_max_and_jitter_only_shortens() {
        let (initial, max) = (Duration::from_secs(1), Duration::from_secs(6));
        let mut plain = Backoff::new(initial, max);
        let mut jittered = Backoff::with_jitter(initial, max);
        for expected in [1, 2, 4, 6, 6].map(Duration::from_secs) {
            assert_eq!(plain.next_delay(), expected);
            assert!((expected / 2..=expected).contains(&jittered.next_delay()));
        }
    }
}
