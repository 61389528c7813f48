//! Tests of the Raft state in the database: voters and term.

use super::*;
use crate::EtcdId;
use crate::store::DbMetadata;
use crate::version::EtcdVersion;

#[test]
fn voters_come_from_list_containing_member() {
    // The WAL belongs to member 10, but the database's `members` bucket contains only another
    // member.
    let voters = |conf_state: &str| {
        let mut tree = build_data_dir(8);
        tree.0.insert(
            DB_PATH.to_owned(),
            DbFixture::etcd_3_5(8, conf_state, &1_u64.to_be_bytes()).to_bytes(),
        );
        tree_findings(&tree, InspectionDepth::Shallow).voters
    };
    assert_eq!(
        voters(r#"{"voters":[10,11]}"#),
        Some(vec![EtcdId(10), EtcdId(11)])
    );
    assert_eq!(voters(r#"{"voters":[11,12],"learners":[10]}"#), None);
    let member = |id, is_learner| crate::EtcdMember {
        id,
        name: String::new(),
        peer_urls: Vec::new(),
        is_learner,
    };
    let log = crate::wal::WalReplay::default();
    let store = |is_learner| DbMetadata {
        conf_state: Some(Ok(
            serde_json::from_str(r#"{"voters":[7,8]}"#).expect("the JSON should parse")
        )),
        members: vec![member(10, false), member(11, false), member(12, is_learner)],
        ..DbMetadata::default()
    };
    assert_eq!(
        directory::voters(&store(false), &log, 10),
        Some(vec![10, 11, 12]),
        "the stale voters that an etcdutl restore leaves should be ignored"
    );
    assert_eq!(
        directory::voters(&store(true), &log, 10),
        Some(vec![10, 11])
    );
    assert_eq!(
        directory::voters(&store(true), &log, 12),
        None,
        "a learner should report no voters"
    );
    let with_version = |version: &str| DbMetadata {
        version: EtcdVersion::parse_supported(version).ok(),
        ..store(false)
    };
    assert_eq!(
        directory::voters(&with_version("3.6"), &log, 7),
        Some(vec![7, 8])
    );
    assert_eq!(
        directory::voters(&with_version("3.7"), &log, 7),
        None,
        "since 3.7, the voters should come from etcd's member list"
    );
}

#[test]
fn db_term_ahead_of_wal_is_degraded() {
    let db = |term: u64| {
        DbFixture::etcd_3_5(
            8,
            r#"{"voters":[10,10501334649042878790],"auto_leave":false}"#,
            &term.to_be_bytes(),
        )
        .to_bytes()
    };
    let with_term = |term: u64| {
        let mut tree = build_data_dir(8);
        tree.0.insert(DB_PATH.to_owned(), db(term));
        tree
    };
    let same = tree_findings(&with_term(2), InspectionDepth::Shallow);
    let voters = [10, 0x91bc_3c39_8fb3_c146].map(EtcdId).into();
    assert_eq!(
        (same.verdict, same.term, same.voters),
        (Intact, Some(2), Some(voters))
    );
    assert_eq!(
        tree_findings(&with_term(1), InspectionDepth::Shallow).term,
        Some(2),
        "the WAL's later term should be reported"
    );
    let later = tree_findings(&with_term(3), InspectionDepth::Shallow);
    assert_eq!(
        later.verdict, Degraded,
        "a db with a later term should only be degraded"
    );
    assert_eq!(
        later.reason.as_deref(),
        Some("the db has reached term 3, but the WAL only term 2")
    );
    let mut stateless = Wal::new();
    stateless.entries(1, 1..=9);
    let stateless = InMemoryFs::new([(DB_PATH, db(3)), (FIRST_WAL_PATH, stateless.bytes())]);
    assert_eq!(
        tree_findings(&stateless, InspectionDepth::Shallow).reason,
        None,
        "a WAL without a HardState should be accepted"
    );
    let mut db_only = with_term(3);
    db_only.0.retain(|path, _| path == DB_PATH);
    assert_eq!(
        tree_findings(&db_only, InspectionDepth::Shallow).term,
        Some(3),
        "the db's term should be reported if there is no WAL"
    );
}
