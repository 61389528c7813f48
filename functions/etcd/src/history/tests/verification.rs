//! Tests that a replay from an earlier database is either correct or rejected with the right
//! reason.

use super::builders::{
    BASE_INDEX, TestDbBuilder, build_log, build_segment, read_segment, render_versions_after,
};
use super::requests::{
    NO_SPACE, delete, grant, put, raise_alarm, request, revoke, unconditional_txn,
};
use crate::history::{History, ReplayError, ReplayMismatch, RevisionCoverage};

/// Returns the requests that turn `TestDbBuilder::base` into [`later_db`].
pub(super) fn sample_requests() -> Vec<Vec<u8>> {
    vec![
        put("c", "1").to_request(),
        grant(8),
        unconditional_txn(&[put("c", "2").with_lease(8)]).to_request(),
        delete("a").to_request(),
        raise_alarm(NO_SPACE, 1),
    ]
}

const LATER_INDEX: u64 = BASE_INDEX + 5;

pub(super) fn later_db() -> TestDbBuilder {
    TestDbBuilder::base()
        .put("c", "1")
        .with_lease(8)
        .put_with_lease("c", "2", 8)
        .delete("a")
        .with_alarm(NO_SPACE, 1)
        .at_index(LATER_INDEX)
}

fn run_replay(
    earlier: &TestDbBuilder,
    later: &TestDbBuilder,
    requests: &[Vec<u8>],
) -> Result<History, ReplayError> {
    History::replay_between(earlier.to_file(), later.to_file(), &build_log(requests))
}

#[test]
fn replay_covers_earlier_compaction_through_tail() {
    let mut requests = sample_requests();
    requests.push(revoke(7));
    let history = run_replay(
        &TestDbBuilder::base().compacted_at(3),
        &later_db().compacted_at(7),
        &requests,
    )
    .expect("the replay should succeed");
    assert_eq!(
        history.coverage(),
        RevisionCoverage {
            first: 3,
            last: 8,
            last_verified: 7
        }
    );
    assert_eq!(
        render_versions_after(2, &history),
        "3 a=x, 4 b=y, 5 c=1, 6 c=2, 7 -a, 8 -b"
    );

    let mut last = 0;
    let result = history.for_each_version(6, &mut |version| {
        last = version.revision;
        Ok(())
    });
    assert_eq!((result, last), (Ok(()), 6));
}

#[test]
fn missing_or_changed_entry_fails_verification() {
    for (index, replacement, mismatch) in [
        (
            0,
            Vec::new(),
            ReplayMismatch::Revision {
                replayed: 6,
                stored: 7,
            },
        ),
        (0, put("c", "other").to_request(), ReplayMismatch::Versions),
        (
            2,
            put("c", "other").with_lease(8).to_request(),
            ReplayMismatch::Keys,
        ),
        (2, put("c", "2").to_request(), ReplayMismatch::Keys),
        (3, delete("b").to_request(), ReplayMismatch::Keys),
        (4, grant(9), ReplayMismatch::Leases),
        (4, Vec::new(), ReplayMismatch::Alarms),
    ] {
        let mut requests = sample_requests();
        requests[index] = replacement;
        assert_eq!(
            run_replay(&TestDbBuilder::base(), &later_db(), &requests).err(),
            Some(mismatch.into()),
            "{index}"
        );
    }
}

#[test]
fn diverged_database_fails_verification_without_entries() {
    let start = || TestDbBuilder::empty().put("a", "1").at_index(BASE_INDEX);
    // Each later database is compacted, unless only its older versions differ.
    for (earlier, later, mismatch) in [
        (
            start(),
            start().put("b", "1"),
            ReplayMismatch::Revision {
                replayed: 2,
                stored: 3,
            },
        ),
        (
            start().put("b", "1"),
            start().put("b", "2").compacted_at(3),
            ReplayMismatch::Keys,
        ),
        (
            start().put("b", "1").delete("b"),
            start().put("b", "1").put("b", "2").compacted_at(4),
            ReplayMismatch::Keys,
        ),
        (
            start().put("b", "1").delete("b"),
            start().put("a", "2").put("a", "3").compacted_at(4),
            ReplayMismatch::Keys,
        ),
        (
            start().put("b", "1").delete("b"),
            start().put("b", "2").delete("b"),
            ReplayMismatch::Versions,
        ),
        (
            start().with_lease(1),
            start().with_lease(2),
            ReplayMismatch::Leases,
        ),
    ] {
        assert_eq!(
            run_replay(&earlier, &later, &[]).err(),
            Some(mismatch.into())
        );
        assert!(run_replay(&later, &later, &[]).is_ok());
    }
}

#[test]
fn database_from_other_cluster_fails_verification() {
    let earlier = TestDbBuilder::base().with_member(1);
    let other = later_db().with_member(2);
    assert_eq!(
        run_replay(&earlier, &other, &sample_requests()).err(),
        Some(ReplayMismatch::Members.into())
    );
    let replaced = other.with_entry("members_removed", b"1", b"removed");
    assert!(run_replay(&earlier, &replaced, &sample_requests()).is_ok());
}

#[test]
fn wal_must_connect_both_databases() {
    let base = TestDbBuilder::base();
    assert_eq!(
        run_replay(&later_db(), &base, &sample_requests()).err(),
        Some(ReplayError::OutOfOrder {
            earlier: LATER_INDEX,
            later: BASE_INDEX
        })
    );
    assert_eq!(
        run_replay(&base, &later_db(), &sample_requests()[..4]).err(),
        Some(ReplayError::EndsEarly {
            last: LATER_INDEX - 1,
            needed: LATER_INDEX
        })
    );
    assert_eq!(
        run_replay(&TestDbBuilder::empty(), &later_db(), &sample_requests()).err(),
        Some(ReplayError::Purged { needed: 1 })
    );
    let mut requests = sample_requests();
    requests[1] = request(12, b"");
    assert_eq!(
        run_replay(&base, &later_db(), &requests).err(),
        Some(ReplayError::UnknownRequest {
            index: BASE_INDEX + 2
        })
    );
}

/// etcd does not sync the WAL when only the commit index changes (`MustSync` in `raft/node.go`).
#[test]
fn later_db_may_be_ahead_of_logged_commit() {
    let mut segment = build_segment(&[]);
    for (request, index) in sample_requests().iter().zip(BASE_INDEX + 1..) {
        segment.entry(1, index, request);
    }
    let log = read_segment(&segment).expect("the WAL should be readable");
    let history =
        History::replay_between(TestDbBuilder::base().to_file(), later_db().to_file(), &log);
    assert_eq!(
        history.expect("the replay should succeed").coverage().last,
        7
    );
}

/// etcd 3.4 saves its consistent index only when a key changes (`saveIndex` in `mvcc/kvstore.go`),
/// so a database's leases can be newer than that index.
#[test]
fn leases_may_lead_index_until_next_key_change() {
    let base = TestDbBuilder::base();
    let later = TestDbBuilder::base().with_lease(8);
    let put = put("c", "1").to_request();
    assert!(run_replay(&base, &later, &[Vec::new(), grant(8), put.clone()]).is_ok());
    assert_eq!(
        run_replay(&base, &later, &[put, grant(8)]).err(),
        Some(ReplayMismatch::Leases.into())
    );
}

/// etcd rejects a nested put under the NOSPACE alarm since 3.5.33, 3.6.14 and 3.7.1
/// (`server/storage/quota.go`).
#[test]
fn verification_resolves_nested_put_under_nospace() {
    let requests = [
        raise_alarm(NO_SPACE, 1),
        unconditional_txn(&[unconditional_txn(&[put("c", "1")])]).to_request(),
    ];
    let full = || {
        TestDbBuilder::base()
            .with_alarm(NO_SPACE, 1)
            .at_index(BASE_INDEX + 2)
    };
    let render = |later: TestDbBuilder| {
        run_replay(&TestDbBuilder::base(), &later, &requests)
            .map(|history| render_versions_after(4, &history))
    };
    assert_eq!(render(full().put("c", "1")), Ok("5 c=1".into()));
    assert_eq!(render(full()), Ok(String::new()));
    let mismatched = render(full().put("c", "2"));
    assert!(matches!(
        mismatched,
        Err(ReplayError::VerificationFailed(_))
    ));
}
