//! Tests of reading metadata from small databases.

use etcd_writers::bbolt::value;
use etcd_writers::mvcc::revision as revision_key;
use etcd_writers::protobuf::{bytes, number};

use super::*;
use crate::bbolt::testing::DbFixture;
use crate::files::InMemoryFile;

fn read_metadata(file: &DbFixture) -> Result<DbMetadata, DataError> {
    read(&BoltDb::open(&InMemoryFile(file.to_bytes()))?)
}

#[test]
fn reads_version_position_and_members() {
    let peer_urls = vec!["http://localhost:2380".to_owned()];
    let member = EtcdMember {
        id: 0x91bc_3c39_8fb3_c146,
        name: "a".to_owned(),
        peer_urls,
        is_learner: false,
    };
    let expected = DbMetadata {
        revision: 7,
        consistent_index: 12,
        version: Some(EtcdVersion::parse_supported("3.4").expect("3.4 should be supported")),
        etcd_version: Some("3.4".to_owned()),
        members: vec![member],
        ..DbMetadata::default()
    };
    assert_eq!(read_metadata(&DbFixture::at_revision(7, 12)), Ok(expected));
}

/// The term, and the Raft voters and learners.
type TermAndConfState = (Option<u64>, Option<Result<(Vec<u64>, Vec<u64>), String>>);

fn raft_state(file: &DbFixture) -> Result<TermAndConfState, DataError> {
    let store = read_metadata(file)?;
    let raft = store.conf_state.map(|raft| match raft {
        Ok(raft) => Ok((raft.voters().to_vec(), raft.learners().to_vec())),
        Err(reason) => Err(reason.to_string()),
    });
    Ok((store.term, raft))
}

const TERM: [u8; 8] = [0, 0, 0, 0, 0, 0, 0, 3];

#[test]
fn term_and_conf_state_are_read_since_3_5() {
    let conf_state = r#"{"voters":[1,18446744073709551615],"learners":[7],"auto_leave":false}"#;
    let expected = Ok((Some(3), Some(Ok((vec![1, u64::MAX], vec![7])))));
    assert_eq!(
        raft_state(&DbFixture::etcd_3_5(12, conf_state, &TERM)),
        expected
    );
    let migrated = DbFixture::etcd_3_5(12, r#"{"auto_leave":false}"#, &TERM);
    assert_eq!(
        raft_state(&migrated),
        Ok((Some(3), Some(Ok((Vec::new(), Vec::new())))))
    );
    let after_3_5 = DbFixture::etcd_3_5(12, conf_state, &TERM);
    let downgraded = after_3_5.with_bucket("cluster", vec![value(b"clusterVersion", b"3.4.0")]);
    assert_eq!(
        raft_state(&downgraded),
        Ok((None, None)),
        "stale raft state should be ignored after a downgrade to 3.4"
    );
}

#[test]
fn invalid_term_is_fatal_but_conf_state_is_not() {
    assert_eq!(
        raft_state(&DbFixture::etcd_3_5(12, "{}", &TERM[1..])),
        Err(corrupt("`term` in `meta` is not a number"))
    );
    let longer = [&TERM[..], b"x"].concat();
    assert_eq!(
        raft_state(&DbFixture::etcd_3_5(12, "{}", &longer)),
        Ok((Some(3), Some(Ok((Vec::new(), Vec::new())))))
    );
    let (term, raft) =
        raft_state(&DbFixture::etcd_3_5(12, "{", &TERM)).expect("the db should be readable");
    assert_eq!(term, Some(3));
    assert!(
        raft.expect("confState should exist")
            .expect_err("confState should be invalid")
            .contains("cannot be read")
    );
}

#[test]
fn revision_accounts_for_compaction() {
    for (scheduled, finished, expected) in [(9, 8, 9), (8, 9, 9), (5, 5, 7)] {
        let keys = [
            (&b"finishedCompactRev"[..], finished),
            (b"scheduledCompactRev", scheduled),
        ];
        let meta = keys
            .map(|(key, revision)| value(key, &revision_key(revision, 0)))
            .into();
        assert_eq!(
            read_metadata(&DbFixture::at_revision(7, 12).with_bucket("meta", meta))
                .expect("the db should be readable")
                .revision,
            expected
        );
    }
}

#[test]
fn invalid_member_id_or_compact_revision_is_corrupt() {
    for (bucket, key, contents, reason) in [
        (
            "members",
            &b"91bx"[..],
            &br#"{"id":1}"#[..],
            "an invalid member id in `members`",
        ),
        (
            "members_removed",
            b"91bx",
            b"removed",
            "an invalid member id in `members_removed`",
        ),
        (
            "meta",
            b"finishedCompactRev",
            &[0; 16],
            "`finishedCompactRev` in `meta` is not a revision",
        ),
    ] {
        let file = DbFixture::etcd_3_4().with_bucket(bucket, vec![value(key, contents)]);
        assert_eq!(read_metadata(&file), Err(corrupt(reason)));
    }
}

#[test]
fn malformed_revision_keys_are_rejected() {
    let key = |length: usize, end: u8| {
        let mut key = revision_key(5, 0);
        key.resize(length, end);
        key
    };
    assert_eq!(parse_revision(&key(17, 0)), Ok(5));
    assert_eq!(parse_revision(&key(18, b't')), Ok(5));
    for bad in [
        key(18, b'x'),
        key(16, 0),
        key(9, 0),
        Vec::new(),
        vec![0xff; 17],
        revision_key(0, 0),
    ] {
        assert!(parse_revision(&bad).is_err(), "{bad:?}");
    }
}

#[test]
fn unknown_version_stops_reading() {
    let unknown = |version: &str, storage_version: Option<&str>| {
        let mut meta = vec![value(b"consistent_index", &8_u64.to_be_bytes())];
        meta.extend(storage_version.map(|version| value(b"storageVersion", version.as_bytes())));
        let store = read_metadata(&DbFixture::for_version(version, 7, 8).with_bucket("meta", meta))
            .expect("the db should be readable");
        (store.unknown_version, store.consistent_index)
    };
    assert_eq!(unknown("3.6.0", Some("3.6.0")), (None, 8));
    assert_eq!(unknown("3.5.0", None), (None, 8));
    for (version, storage_version, expected) in [
        ("3.9.0", None, "the cluster has the version `3.9.0`"),
        ("3.8.0", Some("3.9.0"), "the db has the version `3.9.0`"),
    ] {
        let (message, index) = unknown(version, storage_version);
        assert!(
            message
                .expect("the version should be reported")
                .starts_with(expected)
        );
        assert_eq!(index, 0, "nothing else should be read");
    }
}

#[test]
fn undecodable_key_value_is_corrupt() {
    let key_value = [
        bytes(1, b"k"),
        number(2, 7),
        number(3, 7),
        number(4, 1),
        bytes(5, b"v"),
        number(6, 9),
    ]
    .concat();
    assert!(is_key_value(&key_value) && is_key_value(b""));
    assert!(is_key_value(
        &[&key_value[..], &bytes(9, b"a field of later")].concat()
    ));
    let check_entry = |key: &[u8], contents: &[u8]| {
        let file = InMemoryFile(
            DbFixture::etcd_3_4()
                .with_bucket("key", vec![value(key, contents)])
                .to_bytes(),
        );
        check_all_pages(&BoltDb::open(&file).expect("the db should open"))
    };
    let key = revision_key(7, 0);
    assert_eq!(check_entry(&key, &key_value), Ok(()));
    let expected = corrupt("bucket key: revision 7 in `key` holds no key and value");
    assert_eq!(check_entry(&key, b"kv"), Err(expected));
    assert_eq!(
        check_entry(&[&key[..], b"t"].concat(), b"kv"),
        Ok(()),
        "the value of a deletion should not be parsed"
    );
    for bad in [
        &key_value[..key_value.len() - 1],
        &bytes(2, b"7"),
        &number(1, 7),
        b"kv",
    ] {
        assert!(!is_key_value(bad), "{bad:?}");
    }
}
