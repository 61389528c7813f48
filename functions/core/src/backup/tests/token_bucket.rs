//! Tests the rate limiter against a simulated EC2 token bucket that other callers may share.

use std::time::Duration;

use proptest::prelude::*;

use crate::backup::{CallRate, TokenBucket};

const LIMIT: CallRate = CallRate {
    bucket: 100,
    refill: 5,
};
const MEMBERS: usize = 3;

/// A simulation of EC2's token bucket, from which other callers take a fixed number of tokens per
/// second.
struct SimulatedEc2Bucket {
    tokens: f64,
    competing_rate: f64,
    last_refill: Duration,
}

impl SimulatedEc2Bucket {
    fn try_call(&mut self, now: Duration) -> bool {
        let elapsed = now.saturating_sub(self.last_refill).as_secs_f64();
        self.last_refill = now;
        self.tokens = (self.tokens + (f64::from(LIMIT.refill) - self.competing_rate) * elapsed)
            .min(f64::from(LIMIT.bucket));
        let accepted = self.tokens >= 1.0;
        self.tokens -= f64::from(u8::from(accepted));
        accepted
    }
}

/// The result of snapshotting a fleet.
struct ThrottlingStats {
    elapsed: Duration,
    throttled: usize,
    /// The number of etcd clusters whose members were snapshotted more than 100 ms apart.
    skewed: usize,
}

/// Snapshots this many etcd clusters of three members, one after the other. Calls take no time.
fn simulate(etcd_clusters: usize, tokens: f64, competing_rate: f64) -> ThrottlingStats {
    let (mut ec2, mut bucket) = (
        SimulatedEc2Bucket {
            tokens,
            competing_rate,
            last_refill: Duration::ZERO,
        },
        TokenBucket::new(LIMIT),
    );
    let mut run = ThrottlingStats {
        elapsed: Duration::ZERO,
        throttled: 0,
        skewed: 0,
    };
    let wait = |bucket: &mut TokenBucket, calls, now: &mut Duration| {
        while let Err(delay) = bucket.try_acquire(calls, *now) {
            *now += delay.max(Duration::from_millis(1));
        }
    };
    for _ in 0..etcd_clusters {
        wait(&mut bucket, 3, &mut run.elapsed);
        let started = run.elapsed;
        for _ in 0..MEMBERS {
            while !ec2.try_call(run.elapsed) {
                run.throttled += 1;
                bucket.record_throttle(run.elapsed);
                wait(&mut bucket, 1, &mut run.elapsed);
            }
            bucket.record_success();
        }
        run.skewed += usize::from(run.elapsed > started + Duration::from_millis(100));
    }
    run
}

#[test]
fn uncontended_caller_is_fast_and_never_throttled() {
    for (etcd_clusters, ideal_secs) in [(20, 1.0), (80, 28.0), (600, 340.0)] {
        let run = simulate(etcd_clusters, 100.0, 0.0);
        assert_eq!(
            (run.throttled, run.skewed),
            (0, 0),
            "{etcd_clusters} etcd clusters"
        );
        assert!(
            run.elapsed.as_secs_f64() <= ideal_secs * 1.15,
            "{etcd_clusters} etcd clusters: {:?}",
            run.elapsed
        );
    }
}

#[test]
fn contended_caller_uses_remaining_rate() {
    for (etcd_clusters, ideal_secs) in [(80, 76.0), (600, 700.0)] {
        let run = simulate(etcd_clusters, 50.0, 2.5);
        let calls = etcd_clusters * MEMBERS + run.throttled;
        assert!(
            run.elapsed.as_secs_f64() <= ideal_secs * 1.15,
            "{etcd_clusters} etcd clusters: {:?}",
            run.elapsed
        );
        assert!(
            run.throttled * 20 <= calls,
            "{} of {calls} calls were refused",
            run.throttled
        );
        assert!(
            run.skewed * 20 <= etcd_clusters,
            "{} of {etcd_clusters} points were skewed",
            run.skewed
        );
    }
}

#[test]
fn initially_drained_bucket_recovers_full_rate() {
    let run = simulate(600, 20.0, 0.0);
    assert!(
        run.elapsed.as_secs_f64() <= 356.0 * 1.05,
        "{:?}",
        run.elapsed
    );
}

#[test]
fn batch_larger_than_bucket_is_admitted() {
    let mut bucket = TokenBucket::new(CallRate {
        bucket: 2,
        refill: 1,
    });
    assert_eq!(bucket.try_acquire(7, Duration::ZERO), Ok(()));
    let wait = bucket.try_acquire(1, Duration::ZERO).unwrap_err();
    assert!(
        (6.0..8.0).contains(&wait.as_secs_f64()),
        "{wait:?}: the wait should repay the borrowed tokens"
    );
}

proptest! {
    /// The wait stays short no matter how often EC2 throttles.
    #[test]
    fn wait_never_exceeds_thirty_seconds(throttle_delays in prop::collection::vec(0_u64..5000, 1..60)) {
        let mut bucket = TokenBucket::new(LIMIT);
        let mut now = Duration::ZERO;
        for delay in throttle_delays {
            now += Duration::from_millis(delay);
            bucket.record_throttle(now);
            if let Err(wait) = bucket.try_acquire(3, now) {
                prop_assert!(wait <= Duration::from_secs(30), "{wait:?}");
            }
        }
    }
}
