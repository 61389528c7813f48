//! Replays the WALs of real etcd servers, and compares each history with the events recorded by a
//! watch. [`start_checks`] compares verdicts with etcd's actual behavior.
//!
//! `make test-etcd` installs the etcd binaries and runs these tests. Set `ETCD_SEED` to generate
//! different requests.
#![cfg(target_os = "linux")]
#![allow(clippy::expect_used, reason = "a test fails by panicking")]

mod binary;
mod bumped_revision;
mod cluster;
mod copy;
mod damage;
mod gateway;
mod recording;
mod requests;
mod single;
mod start_checks;
mod volume;

use std::time::Duration;

use etcd_backup_etcd::history::History;
use serde_json::json;

use crate::binary::EtcdBinary;
use crate::cluster::{LocalEtcdCluster, MEMBER_COUNT};
use crate::copy::MemberCopy;
use crate::gateway::encode_base64;
use crate::recording::WatchRecording;
use crate::requests::RequestGenerator;

/// Number of requests sent between two copies of a member.
const REQUESTS_PER_ROUND: usize = 120;
/// The value of the puts that a leader logs while it is isolated.
const NEVER_COMMITTED: &str = "never committed";

/// A cluster under random writes, with its recorded events and the copies taken of its members.
struct ReplayHarness {
    cluster: LocalEtcdCluster,
    requests: RequestGenerator,
    recording: WatchRecording,
    /// The member copies taken so far, oldest first.
    copies: Vec<MemberCopy>,
}

impl ReplayHarness {
    /// Sends random requests and immediately copies a member, so that its WAL is ahead of its
    /// database.
    fn run_round(&mut self) {
        for _ in 0..REQUESTS_PER_ROUND {
            self.requests.send_one(&self.cluster);
        }
        self.copy_member(self.copies.len() % MEMBER_COUNT);
    }

    fn copy_member(&mut self, member: usize) {
        self.copies.push(self.cluster.copy(member));
    }

    /// Compacts all but a few revisions. Updates the watch recording first, because compacted
    /// events can no longer be watched.
    fn compact(&mut self) {
        self.recording.catch_up(&self.cluster);
        let revision = self.recording.revision() - 5;
        self.cluster.call_ok(
            "kv/compaction",
            &json!({"revision": revision, "physical": true}),
        );
    }

    fn run_round_with_alarm(&mut self, kind: &str) {
        let alarm = |action| json!({"action": action, "memberID": 7, "alarm": kind});
        self.cluster
            .call_ok("maintenance/alarm", &alarm("ACTIVATE"));
        self.run_round();
        self.cluster
            .call_ok("maintenance/alarm", &alarm("DEACTIVATE"));
    }

    /// Waits until a lease with two keys has expired.
    fn expire_lease(&mut self) {
        let lease = self.cluster.call_ok("lease/grant", &json!({"TTL": 2}))["ID"].clone();
        for key in ["expires/b", "expires/a"] {
            self.cluster.call_ok(
                "kv/put",
                &json!({"key": encode_base64(key), "lease": lease}),
            );
        }
        self.run_round();
        cluster::wait_until("the lease expires", || {
            let found = self
                .cluster
                .call_ok("kv/range", &json!({"key": encode_base64("expires/a")}));
            found["kvs"].is_null()
        });
    }

    /// Isolates the leader so that it logs entries that the next leader overwrites.
    fn isolate_leader(&mut self) {
        // Retry, because on a busy machine the leader may step down before the first request
        // reaches it.
        cluster::wait_until("a leader without followers logs an entry", || {
            self.write_without_followers()
        });
    }

    /// Sends writes to the leader while its followers are down. Returns whether the leader logged
    /// them.
    fn write_without_followers(&mut self) -> bool {
        let leader = self.cluster.leader();
        let followers = [(leader + 1) % MEMBER_COUNT, (leader + 2) % MEMBER_COUNT];
        // Kill the followers, because a paused one would still receive the entries from its socket
        // buffer.
        for follower in followers {
            self.cluster.kill(follower);
        }
        let put = json!({"key": encode_base64("k1"), "value": encode_base64(NEVER_COMMITTED)});
        for _ in 0..3 {
            let response = self.cluster.gateway(leader).call_with_timeout(
                Duration::from_millis(100),
                "kv/put",
                &put,
            );
            assert!(response.is_none());
        }
        self.copy_member(leader);
        self.cluster.pause(leader);
        for follower in followers {
            self.cluster.start_member(follower);
        }
        self.cluster.wait_until_ready(followers[0]);
        self.cluster.resume(leader);
        self.cluster.wait_until_ready(leader);
        self.run_round();
        self.copy_member(leader);
        let copy = self.copies.last().expect("a copy should exist");
        copy.wal_contains(NEVER_COMMITTED)
    }
}

fn assert_replays_match_watch(program: EtcdBinary) {
    let minor = program.minor;
    let seed = std::env::var_os("ETCD_SEED").map_or(1, |seed| {
        seed.to_string_lossy()
            .parse()
            .expect("the seed should be a number")
    });
    let mut harness = ReplayHarness {
        cluster: LocalEtcdCluster::start(program),
        requests: RequestGenerator::new(seed, minor),
        recording: WatchRecording::default(),
        copies: Vec::new(),
    };
    harness.run_round();
    harness.run_round();
    harness.compact();
    harness.expire_lease();
    harness.run_round_with_alarm("NOSPACE");
    harness.run_round();
    harness.compact();
    harness.isolate_leader();
    // The CORRUPT alarm was introduced in etcd 3.3.
    if minor >= 3 {
        harness.run_round_with_alarm("CORRUPT");
    } else {
        harness.run_round();
    }
    harness.run_round();
    harness.compact();
    harness.run_round();
    harness.recording.catch_up(&harness.cluster);
    assert!(!harness.recording.has_value(NEVER_COMMITTED));

    let mut tails = 0;
    let mut replays = 0;
    for (i, later) in harness.copies.iter().enumerate() {
        let own = History::with_tail(later.db(), &later.log_after(later))
            .expect("the WAL should be readable");
        harness.recording.assert_equals(&own);
        tails += own.coverage().last - own.coverage().last_verified;
        for earlier in &harness.copies[..i] {
            // Skip the pair if the later copy's database is behind the earlier copy's. This can
            // happen when the copies come from different members.
            if earlier.index() > later.index() {
                continue;
            }
            let history =
                History::replay_between(earlier.db(), later.db(), &later.log_after(earlier));
            let history = history.unwrap_or_else(|error| {
                panic!("from {} to {}: {error}", earlier.index(), later.index())
            });
            harness.recording.assert_equals(&history);
            assert!(history.coverage().last >= own.coverage().last);
            replays += 1;
        }
    }
    assert!(
        replays > 40 && tails > 0,
        "too little coverage: {replays} replays, {tails} revisions in tails"
    );
}

#[test]
#[ignore = "needs etcd 3.1: make test-etcd"]
fn etcd_3_1_replay_matches_watch() {
    assert_replays_match_watch(EtcdBinary::for_minor_version(1));
}

#[test]
#[ignore = "needs etcd 3.2: make test-etcd"]
fn etcd_3_2_replay_matches_watch() {
    assert_replays_match_watch(EtcdBinary::for_minor_version(2));
}

#[test]
#[ignore = "needs etcd 3.3: make test-etcd"]
fn etcd_3_3_replay_matches_watch() {
    assert_replays_match_watch(EtcdBinary::for_minor_version(3));
}

#[test]
#[ignore = "needs etcd: make test-etcd"]
fn etcd_3_4_replay_matches_watch() {
    assert_replays_match_watch(EtcdBinary::for_minor_version(4));
}

#[test]
#[ignore = "needs etcd 3.5: make test-etcd"]
fn etcd_3_5_replay_matches_watch() {
    assert_replays_match_watch(EtcdBinary::for_minor_version(5));
}
