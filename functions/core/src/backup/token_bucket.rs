//! EC2's limits: how many calls it accepts, and how many snapshots can be pending.

use std::time::Duration;

/// The share of the bucket that is left to other callers.
const LEFT_TO_OTHERS: f64 = 0.1;
/// Once the bucket is half empty, calls start at most this many times as fast as the refill. So few
/// are under way, and few etcd clusters are snapshotted in pieces, when a refusal shows that others
/// use the bucket too.
const CAREFUL: f64 = 10.0;
/// Refusals within this time count as one, because their calls were sent together.
const SAME_REFUSAL: Duration = Duration::from_secs(1);
/// The share of the measured refill that is used, so that EC2's bucket does not run empty again at
/// once. Each time that it does, an etcd cluster is snapshotted in pieces.
const USED: f64 = 0.85;
/// The estimated refill never falls below this share of the limit: only further calls can show that
/// others have stopped.
const LEAST: f64 = 0.05;
/// The share of the limit that the estimated refill regains each second, as other callers stop.
const REGAINED: f64 = 0.002;

/// EC2's limit for one kind of call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CallRate {
    /// How many calls EC2 accepts at once.
    pub bucket: u32,
    /// How many more calls it accepts each second.
    pub refill: u32,
}

/// One caller's estimate of EC2's bucket for one kind of call. All times count from the same
/// moment.
#[derive(Debug, Clone)]
pub struct TokenBucket {
    limit: CallRate,
    tokens: f64,
    /// In tokens per second.
    refill: f64,
    filled: Duration,
    /// When the next calls may start, once the bucket is half empty.
    next: Duration,
    empty: Option<LastEmpty>,
}

/// When EC2's bucket was last known to be empty.
#[derive(Debug, Clone, Copy)]
struct LastEmpty {
    at: Duration,
    /// How many calls EC2 has accepted since.
    accepted: u32,
}

impl TokenBucket {
    /// A full bucket, because most runs are an hour apart.
    #[must_use]
    pub fn full(limit: CallRate) -> Self {
        let refill = f64::from(limit.refill);
        let mut bucket = Self {
            limit,
            tokens: 0.0,
            refill,
            filled: Duration::ZERO,
            next: Duration::ZERO,
            empty: None,
        };
        bucket.tokens = bucket.size();
        bucket
    }

    /// Takes the tokens for calls that start at the same moment. An error is the time to wait.
    pub fn take(&mut self, calls: u32, now: Duration) -> Result<(), Duration> {
        self.fill(now);
        let calls = f64::from(calls);
        let missing = calls.min(self.size()) - self.tokens;
        if missing > 0.0 {
            return Err(Duration::from_secs_f64(missing / self.refill));
        }
        if self.tokens < self.size() / 2.0 && now < self.next {
            return Err(self.next.saturating_sub(now));
        }
        self.tokens -= calls;
        self.next = now + Duration::from_secs_f64(calls / (CAREFUL * self.full_refill()));
        Ok(())
    }

    /// EC2 accepted a call.
    pub fn accepted(&mut self) {
        if let Some(empty) = &mut self.empty {
            empty.accepted += 1;
        }
    }

    /// EC2 refused a call: its bucket is empty, because others use it too. It was also empty at the
    /// last refusal, so the calls accepted since then show this caller's share.
    pub fn refused(&mut self, now: Duration) {
        self.fill(now);
        self.tokens = self.tokens.min(0.0);
        if let Some(LastEmpty { at, accepted }) = self.empty {
            let passed = now.saturating_sub(at);
            if passed < SAME_REFUSAL {
                return;
            }
            let room = USED * f64::from(accepted) / passed.as_secs_f64();
            let least = (self.refill / 2.0).max(self.full_refill() * LEAST);
            self.refill = room.max(least).min(self.refill);
        }
        self.empty = Some(LastEmpty {
            at: now,
            accepted: 0,
        });
    }

    fn fill(&mut self, now: Duration) {
        let passed = now.saturating_sub(self.filled).as_secs_f64();
        self.filled = now.max(self.filled);
        self.refill =
            (self.refill + self.full_refill() * REGAINED * passed).min(self.full_refill());
        self.tokens = (self.tokens + self.refill * passed).min(self.size());
    }

    fn size(&self) -> f64 {
        (f64::from(self.limit.bucket) * (1.0 - LEFT_TO_OTHERS)).max(1.0)
    }

    fn full_refill(&self) -> f64 {
        f64::from(self.limit.refill)
    }
}

/// EC2's limit. Service Quotas shows it as not adjustable.
const MOST: usize = 100;
/// For this long after a refusal, other callers' snapshots are assumed to be still pending.
const OTHERS_STAY: Duration = Duration::from_secs(15);
/// After that, so many more places are assumed to be free each second. If they are not, few etcd
/// clusters find out at the same time.
const FREED: f64 = 5.0;

/// One caller's estimate of how many of its snapshots can be pending at once.
#[derive(Debug, Clone, Copy, Default)]
pub struct PendingLimit {
    refused: Option<LastRefusal>,
}

/// When EC2 last refused a snapshot.
#[derive(Debug, Clone, Copy)]
struct LastRefusal {
    at: Duration,
    /// How many of this caller's were pending then.
    pending: usize,
}

impl LastRefusal {
    /// How many snapshots of this caller's can be pending by now.
    fn places(self, now: Duration) -> usize {
        let freed = now
            .saturating_sub(self.at + OTHERS_STAY)
            .mul_f64(FREED)
            .as_secs();
        MOST.min(self.pending + usize::try_from(freed).unwrap_or(MOST))
    }
}

impl PendingLimit {
    /// Whether this many snapshots can start at the same moment, while `pending` of this caller's
    /// are pending.
    #[must_use]
    pub fn has_room(&self, snapshots: usize, pending: usize, now: Duration) -> bool {
        let most = self.refused.map_or(MOST, |refusal| refusal.places(now));
        // With none of its own pending, the caller always tries: only a call shows whether others
        // have left a place.
        pending == 0 || pending + snapshots <= most
    }

    /// EC2 refused a snapshot while `pending` of this caller's were pending. So others have all the
    /// other places.
    pub fn refused(&mut self, pending: usize, now: Duration) {
        self.refused = Some(LastRefusal { at: now, pending });
    }
}
