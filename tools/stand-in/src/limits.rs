//! EC2's limits. Calls are limited by a token bucket for each kind of call, which other callers may
//! use too. The number of pending snapshots is also limited.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

/// EC2's documented limit for `CreateSnapshot`, and for `DeleteSnapshot`: the calls that it accepts
/// at once.
pub const BUCKET: f64 = 100.0;
/// The calls that EC2 accepts a second, when the bucket is empty.
pub const REFILL: f64 = 5.0;

/// For how long a snapshot is pending: from half the average to one and a half, in an order that
/// looks random.
pub fn pending_time(number: u32, average: Duration) -> Duration {
    average.mul_f64(0.5 + (f64::from(number) * 0.618).fract())
}

/// A bucket for each of the calls that are limited, and the snapshots that are pending.
pub(super) struct Limits {
    /// The share of the full bucket, and of each refill, that other callers use.
    taken_by_others: f64,
    buckets: BTreeMap<String, (f64, Instant)>,
    /// How many snapshots may be pending at once, and how long each one stays pending.
    pending: Option<(usize, Duration)>,
    /// When each of the started snapshots will be complete.
    complete: Vec<Instant>,
    begun: u32,
}

impl Limits {
    pub(super) fn new(taken_by_others: f64) -> Self {
        Self {
            taken_by_others,
            buckets: BTreeMap::new(),
            pending: None,
            complete: Vec::new(),
            begun: 0,
        }
    }

    /// The same, with at most `most` pending snapshots at once. On average, each is pending for
    /// this long.
    pub(super) fn with_pending(self, most: usize, each: Duration) -> Self {
        Self {
            pending: Some((most, each)),
            ..self
        }
    }

    /// When a new snapshot will be complete. `None` if EC2 refuses it.
    pub(super) fn begin(&mut self, now: Instant) -> Option<Instant> {
        let Some((most, average)) = self.pending else {
            return Some(now);
        };
        self.complete.retain(|complete| *complete > now);
        if self.complete.len() >= most {
            return None;
        }
        self.begun += 1;
        let complete = now + pending_time(self.begun, average);
        self.complete.push(complete);
        Some(complete)
    }

    /// Whether EC2 accepts this call.
    pub(super) fn take(&mut self, action: &str, now: Instant) -> bool {
        if !matches!(action, "CreateSnapshot" | "DeleteSnapshot") {
            return true;
        }
        let left = 1.0 - self.taken_by_others;
        let (tokens, filled) = self
            .buckets
            .entry(action.to_owned())
            .or_insert((BUCKET * left, now));
        *tokens = (*tokens + now.duration_since(*filled).as_secs_f64() * REFILL * left).min(BUCKET);
        *filled = now;
        let takes = *tokens >= 1.0;
        *tokens -= f64::from(u8::from(takes));
        takes
    }
}
