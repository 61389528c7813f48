//! Compares our verdicts with real etcd behavior: a volume is restorable if and only if etcd starts
//! from it, has all keys and accepts a new write. Use `--nocapture` to see each case.

use std::sync::atomic::{AtomicI64, Ordering};

use etcd_backup_etcd::{Findings, Verdict};

use crate::binary::EtcdBinary;
use crate::cluster::wait_until;
use crate::damage::{self, DamageCase, KEY_COUNT};
use crate::single::{SingleMemberEtcd, key};
use crate::volume::DirectoryVolume;

/// Number of copies taken by each [`StartupHarness::check_live_copies`].
const COPY_COUNT: i64 = 4;
const WRITES_PER_COPY: i64 = 35;

struct StartupHarness {
    program: EtcdBinary,
    volume: DirectoryVolume,
    /// The number of keys that etcd has acknowledged.
    key_count: AtomicI64,
}

impl StartupHarness {
    fn start(&self, flags: &[&str]) -> SingleMemberEtcd {
        SingleMemberEtcd::start(&self.program, &self.volume, flags).expect("etcd should start")
    }

    fn key_count(&self) -> i64 {
        self.key_count.load(Ordering::SeqCst)
    }

    fn write_up_to(&self, etcd: &SingleMemberEtcd, keys: i64) {
        for i in self.key_count()..keys {
            wait_until("etcd accepts a key", || etcd.put(&key(i)));
            self.key_count.store(i + 1, Ordering::SeqCst);
        }
    }

    /// Copies the volume during writes, then stops etcd and checks each copy's verdict.
    fn check_live_copies(&self, etcd: SingleMemberEtcd) {
        let mut copies = Vec::new();
        for _ in 0..COPY_COUNT {
            self.write_up_to(&etcd, self.key_count() + 5);
            // A single member may acknowledge its last write before it has logged it
            // (etcd-io/etcd#14370).
            let logged = self.key_count() - 1;
            std::thread::scope(|scope| {
                scope.spawn(|| self.write_up_to(&etcd, logged + WRITES_PER_COPY));
                copies.push((etcd.copy(&self.volume), logged));
            });
        }
        etcd.stop();

        let mut compared = 0;
        for (copy, keys) in copies {
            let findings = copy.inspect();
            // Even in a single-member cluster, the database can be ahead of the WAL. Do not compare
            // such a copy's verdict with etcd's behavior, because whether etcd then skips a
            // client's write is a matter of chance.
            if findings[0].consistent_index > findings[0].wal_last_index {
                assert_eq!(findings[0].verdict, Verdict::Corrupt);
                continue;
            }
            assert!(findings[0].verdict.is_restorable(), "{findings:?}");
            self.assert_verdict_matches_etcd("under writes", &copy, findings, keys);
            compared += 1;
        }
        assert!(compared > 0);
    }

    fn check_damage_cases(&self, damages: &[DamageCase]) {
        for (name, damage) in damages {
            self.check_damage(name, damage);
        }
    }

    fn check_damage(&self, name: &str, damage: impl Fn(&DirectoryVolume)) {
        let copy = self.volume.copy();
        damage(&copy);
        self.assert_verdict_matches_etcd(name, &copy, copy.inspect(), self.key_count());
    }

    #[allow(clippy::print_stdout, reason = "the test harness captures it")]
    fn assert_verdict_matches_etcd(
        &self,
        name: &str,
        volume: &DirectoryVolume,
        findings: [Findings; 2],
        keys: i64,
    ) {
        let version = format!("3.{}", self.program.minor);
        let started = SingleMemberEtcd::start(&self.program, volume, &[]);
        let starts = started.is_some();
        let working = started.filter(|etcd| etcd.key_count() >= keys && etcd.put("another"));
        let works = working.is_some();
        println!(
            "{version}, {name}: {}, starts: {starts}, works: {works}",
            findings[0].verdict
        );
        for findings in findings {
            let Some(etcd) = &working else {
                assert_eq!(findings.verdict, Verdict::Corrupt, "{name}: {findings:?}");
                continue;
            };
            assert!(findings.verdict.is_restorable(), "{name}: {findings:?}");
            assert_eq!(
                [
                    findings.term,
                    findings.commit,
                    findings.wal_last_index,
                    findings.wal_last_term
                ],
                ["term", "commit", "lastindex", "lastterm"]
                    .map(|name| etcd.raft_startup_value(name)),
                "{name}"
            );
            assert_eq!(findings.etcd_version.as_ref(), Some(&version));
        }
    }
}

fn assert_verdicts_agree(program: EtcdBinary) {
    let harness = StartupHarness {
        program,
        volume: DirectoryVolume::blank(),
        key_count: AtomicI64::new(0),
    };
    let etcd = harness.start(&[]);
    harness.write_up_to(&etcd, 10);
    etcd.stop();
    let early = harness.volume.copy();
    harness.check_live_copies(harness.start(&[]));

    let etcd = harness.start(&[]);
    harness.write_up_to(&etcd, KEY_COUNT);
    etcd.stop();
    harness.check_damage_cases(&damage::GENERAL_CASES);
    harness.check_damage("an old db", |volume| damage::roll_back_db(volume, &early));
    harness.check_damage("an old db beside the leader's", |volume| {
        damage::rename_db_as_received(volume);
        damage::roll_back_db(volume, &early);
    });

    let etcd = harness.start(&[]);
    wait_until("the log has three segments", || {
        for _ in 0..10 {
            etcd.grow_wal();
        }
        harness.volume.list_files("wal").len() == 3
    });
    // These writes trigger a snapshot in the last segment.
    harness.write_up_to(&etcd, KEY_COUNT + 110);
    etcd.stop();
    harness.check_damage_cases(&damage::MULTI_SEGMENT_CASES);

    let etcd = harness.start(&["--max-wals", "1"]);
    wait_until("etcd purges its log", || {
        harness.volume.list_files("wal").len() == 1
    });
    harness.check_live_copies(etcd);
    harness.check_damage_cases(&damage::PURGED_WAL_CASES);
}

#[test]
#[ignore = "needs etcd 3.1: make test-etcd"]
fn verdicts_agree_with_etcd_3_1() {
    assert_verdicts_agree(EtcdBinary::for_minor_version(1));
}

#[test]
#[ignore = "needs etcd 3.2: make test-etcd"]
fn verdicts_agree_with_etcd_3_2() {
    assert_verdicts_agree(EtcdBinary::for_minor_version(2));
}

#[test]
#[ignore = "needs etcd 3.3: make test-etcd"]
fn verdicts_agree_with_etcd_3_3() {
    assert_verdicts_agree(EtcdBinary::for_minor_version(3));
}
