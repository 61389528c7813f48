//! Tests of the verdicts for a database's alarms and members.

use etcd_writers::bbolt::value;
use etcd_writers::protobuf::number;

use super::*;
use crate::Verdict::{self, Corrupt, Degraded, Ok as Intact};
use crate::bbolt::BoltDb;
use crate::bbolt::testing::DbFixture;
use crate::files::InMemoryFile;
use crate::store;

/// The ID of the member under test.
const OWN_ID: u64 = 10;

fn check_db(file: &DbFixture) -> (Verdict, String) {
    let in_memory = InMemoryFile(file.to_bytes());
    let store = store::read(&BoltDb::open(&in_memory).expect("the db should open"))
        .expect("the db should be readable");
    let mut problems = VolumeProblems::default();
    check(&store, OWN_ID, &mut problems);
    let (verdict, reason) = problems.into_verdict();
    (verdict, reason.unwrap_or_default())
}

fn db_with_alarm(member: u64, kind: u64) -> DbFixture {
    DbFixture::for_version("3.6.0", 7, 8).with_bucket(
        "alarm",
        vec![value(&[number(1, member), number(2, kind)].concat(), b"")],
    )
}

#[test]
fn alarm_verdict_depends_on_type_and_member() {
    for (member, kind, verdict, expected) in [
        (
            OWN_ID,
            1,
            Degraded,
            "the alarm NOSPACE is set for member a: etcd accepts no writes",
        ),
        (11, 1, Degraded, "NOSPACE is set for member b"),
        (
            OWN_ID,
            2,
            Corrupt,
            "this member's data differ from the others'",
        ),
        (
            11,
            2,
            Degraded,
            "etcd serves nobody until you run `etcdctl alarm disarm`",
        ),
        (11, 7, Degraded, "an unknown alarm"),
    ] {
        let (found, reason) = check_db(&db_with_alarm(member, kind));
        assert_eq!(found, verdict, "{reason}");
        assert!(reason.contains(expected), "{reason}");
    }
    assert_eq!(
        check_db(&DbFixture::for_version("3.6.0", 7, 8).with_bucket("alarm", Vec::new())),
        (Intact, String::new())
    );
}

#[test]
fn empty_member_list_is_corrupt_since_3_6() {
    for (version, verdict) in [
        ("3.4.0", Degraded),
        ("3.5.0", Degraded),
        ("3.6.0", Corrupt),
        ("3.8.0", Corrupt),
    ] {
        let (found, reason) =
            check_db(&DbFixture::for_version(version, 7, 8).with_bucket("members", Vec::new()));
        assert_eq!(found, verdict, "{version}: {reason}");
        assert!(reason.starts_with("the db has no members"), "{reason}");
    }
    let new_cluster = DbFixture::for_version("3.6.0", 7, 8)
        .with_bucket("cluster", Vec::new())
        .with_bucket("members", Vec::new());
    assert_eq!(
        check_db(&new_cluster).0,
        Intact,
        "a cluster without a version should be intact"
    );
}

/// Returns the verdict for a database with these members and this Raft configuration. IDs above 100
/// are learners.
fn membership_verdict(ids: &[u64], conf_state: &str) -> (Verdict, String) {
    let member = |id: &u64| {
        let learner = if *id > 100 {
            r#","isLearner":true"#
        } else {
            ""
        };
        value(
            format!("{id:016x}").as_bytes(),
            format!(r#"{{"id":{id},"name":"x"{learner}}}"#).as_bytes(),
        )
    };
    let file = DbFixture::etcd_3_5(8, conf_state, &1_u64.to_be_bytes());
    check_db(&file.with_bucket("members", ids.iter().map(member).collect()))
}

#[test]
fn member_list_inconsistent_with_raft_is_degraded() {
    let raft = r#"{"voters":[10,11],"learners":[101]}"#;
    assert_eq!(
        membership_verdict(&[10, 11, 101], raft),
        (Intact, String::new())
    );
    assert_eq!(
        membership_verdict(&[10, 11], raft).0,
        Intact,
        "only etcd's own member list should count"
    );
    let (verdict, reason) = membership_verdict(&[10, 11, 12], raft);
    assert_eq!(verdict, Degraded);
    assert!(
        reason.starts_with("these removed members are still listed: c."),
        "{reason}"
    );
    let (verdict, reason) = membership_verdict(&[10, 101], r#"{"voters":[10,101]}"#);
    assert_eq!(verdict, Degraded);
    assert!(
        reason.starts_with("these voting members are listed as learners: 65."),
        "{reason}"
    );
    let file = DbFixture::for_version("3.4.0", 7, 8).with_bucket(
        "members_removed",
        vec![value(b"91bc3c398fb3c146", b"removed")],
    );
    assert!(
        check_db(&file)
            .1
            .starts_with("these removed members are still listed: 91bc3c398fb3c146.")
    );
    let other = DbFixture::for_version("3.4.0", 7, 8)
        .with_bucket("members_removed", vec![value(b"ff", b"removed")]);
    assert_eq!(check_db(&other).0, Intact);
    let stale_conf_state = r#"{"voters":[20,21]}"#;
    assert_eq!(
        membership_verdict(&[10, 11, 12], stale_conf_state).0,
        Intact,
        "the stale confState that `etcdutl snapshot restore` leaves should be accepted"
    );
}
