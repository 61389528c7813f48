//! Tests the limit on pending snapshots against a simulated EC2, in which others may have pending
//! snapshots too.

use std::time::Duration;

use crate::backup::PendingLimit;

const MAX_PENDING: usize = 100;
const MEMBERS: usize = 3;

/// Simulates backing up this many etcd clusters in sequence, in 100 ms ticks. Each snapshot stays
/// pending for about a minute. Returns the elapsed seconds, and the number of etcd clusters whose
/// snapshots did not start together.
fn simulate(etcd_clusters: usize, foreign_pending: impl Fn(Duration) -> usize) -> (f64, usize) {
    let mut limit = PendingLimit::default();
    let mut completion_times = Vec::<Duration>::new();
    let mut skewed = 0;
    let mut now = Duration::ZERO;
    let mut taken = 0;
    for _ in 0..etcd_clusters {
        let tick = |now: &mut Duration, completion_times: &mut Vec<Duration>| {
            *now += Duration::from_millis(100);
            completion_times.retain(|at| at > now);
        };
        while !limit.has_capacity(MEMBERS, completion_times.len(), now) {
            tick(&mut now, &mut completion_times);
        }
        let started = now;
        for _ in 0..MEMBERS {
            while completion_times.len() + foreign_pending(now) >= MAX_PENDING {
                limit.record_rejection(completion_times.len(), now);
                tick(&mut now, &mut completion_times);
            }
            taken += 1;
            completion_times.push(now + Duration::from_millis(30_000 + taken * 7_919 % 60_000));
        }
        skewed += usize::from(now > started);
    }
    (now.as_secs_f64(), skewed)
}

#[test]
fn snapshots_start_together_without_contention() {
    let (elapsed, skewed) = simulate(600, |_| 0);
    assert_eq!(skewed, 0);
    assert!(
        elapsed < 1.1 * 60.0 * 17.0,
        "{elapsed} s is too slow for 18 batches of 100 snapshots"
    );
}

#[test]
fn contention_skews_few_points_and_uses_free_capacity() {
    let (elapsed, skewed) = simulate(200, |_| 50);
    assert!(skewed <= 50, "{skewed} of 200");
    assert!(
        elapsed < 1.2 * 60.0 * 11.0,
        "{elapsed} s is too slow for 12 batches of 50 snapshots"
    );

    let (elapsed, _) = simulate(30, |now| {
        if now < Duration::from_mins(1) {
            MAX_PENDING
        } else {
            0
        }
    });
    assert!(
        (60.0..100.0).contains(&elapsed),
        "{elapsed} s: the run should wait a minute for the pending snapshot quota"
    );
}
