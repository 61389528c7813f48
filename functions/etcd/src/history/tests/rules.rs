//! Tests of the effect of each kind of request. All start from `TestDbBuilder::base`.

use etcd_writers::protobuf::{bytes, number};

use super::builders::{BASE_INDEX, TestDbBuilder, build_log, render_tail, render_versions_after};
use super::requests::{
    CORRUPT, NO_SPACE, compact, compare, delete, delete_range, disarm_alarm, grant, grant_with_ttl,
    put, raise_alarm, read_at, request, revoke, transaction, unconditional_txn,
};
use crate::history::{History, ReplayError};

fn apply_requests(requests: &[Vec<u8>]) -> String {
    render_tail(&build_log(requests))
}

/// Asserts that replaying the tail stops within `requests`, with the given error.
fn assert_replay_stops(requests: &[Vec<u8>], reason: &ReplayError) {
    let mut all = vec![put("first", "1").to_request()];
    all.extend_from_slice(requests);
    all.push(delete("first").to_request());
    let history = History::with_tail(TestDbBuilder::base().to_file(), &build_log(&all))
        .expect("the tail should replay");
    assert_eq!(render_versions_after(4, &history), "5 first=1");
    assert_eq!(history.coverage().last, 5);
    assert_eq!(
        history.warnings(),
        [format!(
            "what happened after revision 5 is not known: {reason}"
        )]
    );
}

#[test]
fn only_key_changes_advance_revision() {
    let v2_request = [number(1, 7), bytes(2, b"PUT"), bytes(4, b"a value")].concat();
    let mut requests = vec![
        Vec::new(),
        v2_request,
        delete("none").to_request(),
        grant(8),
        revoke(8),
        compact(3),
    ];
    requests.extend([3, 11, 1100, 1300, 1301, 1302].map(|field| request(field, b"")));
    requests.push(unconditional_txn(&[put("c", "1"), delete("a")]).to_request());
    requests.push(put("c", "1").to_request());
    assert_eq!(apply_requests(&requests), "5 c=1, 5 -a, 6 c=1");
}

#[test]
fn delete_range_excludes_end() {
    for (key, end, deleted) in [
        ("a", "", "5 -a"),
        ("a", "b", "5 -a"),
        ("a", "c", "5 -a, 5 -b"),
        ("aa", "\0", "5 -b"),
        ("b", "a", ""),
        ("a", "a", ""),
    ] {
        assert_eq!(
            apply_requests(&[delete_range(key, end).to_request()]),
            deleted,
            "{key} {end}"
        );
    }
}

#[test]
fn compares_handle_ranges_and_missing_keys() {
    let passing = [
        "version a = 2",
        "created a = 2",
        "modified a = 3",
        "lease b = 7",
        "value a = x",
        "value a > w",
        "value a < y",
        "value a != y",
        "modified none = 0",
        "version c..d < 1",
        "modified a..c > 2",
    ];
    let failing = [
        "version a > 2",
        "version a < 2",
        "version a != 2",
        "value none = ",
        "value none != x",
        "modified a..c = 3",
        "modified a..c = 4",
        "version none > 0",
    ];
    for (texts, expected) in [(&passing[..], "5 c=yes"), (&failing[..], "5 c=no")] {
        for text in texts {
            let compares = [compare("version b = 1"), compare(text)];
            let request =
                transaction(&compares, &[put("c", "yes")], &[put("c", "no")]).to_request();
            assert_eq!(apply_requests(&[request]), expected, "{text}");
        }
    }
}

#[test]
fn recreated_key_starts_at_version_one() {
    let compares = [
        compare("version a = 1"),
        compare("created a = 6"),
        compare("value a = new"),
    ];
    let requests = [
        delete("a"),
        put("a", "new"),
        transaction(&compares, &[put("c", "1")], &[]),
    ];
    assert_eq!(
        apply_requests(&requests.map(|operation| operation.to_request())),
        "5 -a, 6 a=new, 7 c=1"
    );
}

#[test]
fn nested_compare_sees_state_before_transaction() {
    let nested = transaction(
        &[compare("version c = 0")],
        &[put("d", "before")],
        &[put("d", "after")],
    );
    assert_eq!(
        apply_requests(&[unconditional_txn(&[put("c", "1"), nested]).to_request()]),
        "5 c=1, 5 d=before"
    );
}

#[test]
fn invalid_put_fails_request_only_in_selected_branch() {
    for invalid in [
        put("c", "1").with_lease(8),
        put("c", "").with_ignore_value(),
        put("c", "1").with_ignore_lease(),
    ] {
        assert_eq!(apply_requests(&[invalid.to_request()]), "");
        let invalid = [invalid];
        assert_eq!(
            apply_requests(&[
                unconditional_txn(&[delete("a"), unconditional_txn(&invalid)]).to_request()
            ]),
            ""
        );
        assert_eq!(
            apply_requests(&[transaction(&[], &[delete("a")], &invalid).to_request()]),
            "5 -a"
        );
    }
}

#[test]
fn put_can_keep_value_or_lease() {
    assert_eq!(
        apply_requests(&[put("b", "").with_ignore_value().to_request(), revoke(7)]),
        "5 b=y"
    );
    assert_eq!(
        apply_requests(&[put("b", "z").with_ignore_lease().to_request(), revoke(7)]),
        "5 b=z, 6 -b"
    );
}

#[test]
fn revoke_deletes_attached_keys_in_order() {
    let requests = [
        put("c", "1").with_lease(7).to_request(),
        put("a", "1").with_lease(7).to_request(),
        grant(7),
        revoke(7),
        put("d", "1").with_lease(7).to_request(),
    ];
    assert_eq!(apply_requests(&requests), "5 c=1, 6 a=1, 7 -a, 7 -b, 7 -c");
    assert_eq!(
        apply_requests(&[
            delete("b").to_request(),
            put("b", "z").to_request(),
            revoke(7)
        ]),
        "5 -b, 6 b=z"
    );
}

#[test]
fn lease_above_max_ttl_is_not_granted() {
    let put = put("c", "1").with_lease(8).to_request();
    assert_eq!(
        apply_requests(&[grant_with_ttl(9_000_000_000, 8), put.clone()]),
        "5 c=1"
    );
    assert_eq!(apply_requests(&[grant_with_ttl(9_000_000_001, 8), put]), "");
}

#[test]
fn nospace_alarm_allows_only_deletions() {
    let requests = [
        raise_alarm(NO_SPACE, 1),
        raise_alarm(NO_SPACE, 2),
        disarm_alarm(NO_SPACE, 1),
        put("c", "1").to_request(),
        grant(8),
        transaction(&[], &[delete("b")], &[put("c", "1")]).to_request(),
        unconditional_txn(&[delete("a")]).to_request(),
        revoke(7),
        disarm_alarm(NO_SPACE, 2),
        put("c", "2").with_lease(8).to_request(),
        put("c", "3").to_request(),
    ];
    assert_eq!(apply_requests(&requests), "5 -a, 6 -b, 7 c=3");
}

#[test]
fn corrupt_alarm_rejects_all_writes() {
    let db = TestDbBuilder::base().with_alarm(CORRUPT, 1);
    let log = build_log(&[
        delete("a").to_request(),
        revoke(7),
        disarm_alarm(CORRUPT, 1),
        put("c", "1").to_request(),
    ]);
    let history = History::with_tail(db.to_file(), &log).expect("the tail should replay");
    assert_eq!(render_versions_after(4, &history), "5 c=1");
}

/// etcd 3.4 saves its consistent index only when a key changes (`saveIndex` in `mvcc/kvstore.go`),
/// so a database can lack an alarm that was still active at that index.
#[test]
fn tail_is_dropped_if_unknown_alarm_is_disarmed() {
    let log = build_log(&[put("c", "refused").to_request(), disarm_alarm(NO_SPACE, 1)]);
    let history = History::with_tail(TestDbBuilder::base().to_file(), &log)
        .expect("the history should open without its tail");
    assert_eq!(render_versions_after(4, &history), "");
    assert!(history.warnings()[0].contains("an alarm of etcd has ended"));
}

#[test]
fn tail_stops_before_version_dependent_request() {
    let uncertain = ReplayError::AmbiguousRequest {
        index: BASE_INDEX + 3,
    };
    let nested_put = unconditional_txn(&[unconditional_txn(&[put("c", "1")])]);
    assert_replay_stops(
        &[raise_alarm(NO_SPACE, 1), nested_put.to_request()],
        &uncertain,
    );
    for revision in [2, 6] {
        let reads = unconditional_txn(&[put("c", "1"), read_at(revision)]);
        assert_replay_stops(&[compact(3), reads.to_request()], &uncertain);
    }
    // The delete in this partly applied request must be discarded.
    let keeps_deleted =
        unconditional_txn(&[delete_range("a", "\0"), put("a", "").with_ignore_value()]);
    assert_replay_stops(&[Vec::new(), keeps_deleted.to_request()], &uncertain);

    let reads = unconditional_txn(&[put("c", "1"), read_at(3)]);
    assert_eq!(
        apply_requests(&[compact(3), compact(9), reads.to_request()]),
        "5 c=1"
    );
}

#[test]
fn tail_stops_before_unknown_request() {
    let mut too_deep = put("c", "1");
    for _ in 0..200 {
        too_deep = unconditional_txn(&[too_deep]);
    }
    for unknown in [
        request(12, b""),
        put("c", "1").with_number(7, 1).to_request(),
        delete("a").with_number(4, 1).to_request(),
        raise_alarm(3, 1),
        [grant(8), revoke(8)].concat(),
        too_deep.to_request(),
        unconditional_txn(&vec![delete("none"); 70_000]).to_request(),
        vec![0xff],
    ] {
        assert_replay_stops(
            &[unknown],
            &ReplayError::UnknownRequest {
                index: BASE_INDEX + 2,
            },
        );
    }
}

#[test]
fn authentication_prevents_replay() {
    assert_replay_stops(&[request(1000, b"")], &ReplayError::AuthenticationEnabled);
    let log = build_log(&[delete("a").to_request()]);
    let replay_error = |enabled| {
        History::with_tail(
            TestDbBuilder::base()
                .with_entry("auth", b"authEnabled", &[enabled])
                .to_file(),
            &log,
        )
        .err()
    };
    assert_eq!(replay_error(1), Some(ReplayError::AuthenticationEnabled));
    assert_eq!(replay_error(0), None);
}
