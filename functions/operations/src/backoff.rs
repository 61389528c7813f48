//! Growing pauses between attempts. Each caller decides itself whether another attempt is safe.

use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};

/// Pauses without end. Each is twice as long as the one before, up to the longest.
#[derive(Debug)]
pub struct Backoff {
    pauses: ExponentialBackoff,
    longest: Duration,
}

impl Backoff {
    pub(crate) fn new(first: Duration, longest: Duration) -> Self {
        let pauses = doubling(first, longest).build();
        Self { pauses, longest }
    }

    /// Half of each pause is random, so that callers who were refused together do not come back
    /// together.
    #[must_use]
    pub fn with_jitter(first: Duration, longest: Duration) -> Self {
        // `backon` makes a pause up to twice as long.
        let pauses = doubling(first / 2, longest / 2).with_jitter().build();
        Self { pauses, longest }
    }

    /// How long to wait before the next attempt.
    pub fn next_pause(&mut self) -> Duration {
        self.pauses.next().unwrap_or(self.longest)
    }
}

fn doubling(first: Duration, longest: Duration) -> ExponentialBuilder {
    ExponentialBuilder::new()
        .with_min_delay(first)
        .with_max_delay(longest)
        .without_max_times()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The deadlines of the callers rely on the longest pause.
    #[test]
    fn pauses_double_up_to_the_longest_and_jitter_only_shortens_them() {
        let (first, longest) = (Duration::from_secs(1), Duration::from_secs(6));
        let mut plain = Backoff::new(first, longest);
        let mut jittered = Backoff::with_jitter(first, longest);
        for expected in [1, 2, 4, 6, 6].map(Duration::from_secs) {
            assert_eq!(plain.next_pause(), expected);
            assert!((expected / 2..=expected).contains(&jittered.next_pause()));
        }
    }
}
