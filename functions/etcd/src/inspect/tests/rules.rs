//! Tests that violate the consistency rules between the database, WAL and snapshots, one at a time.

use etcd_writers::bbolt::value;
use etcd_writers::wal::DEFAULT_MEMBER_ID;

use super::*;

#[test]
fn db_ahead_of_wal_is_corrupt() {
    assert_eq!(
        tree_findings(&build_data_dir(9), InspectionDepth::Shallow).verdict,
        Intact,
        "a db that is ahead of only the commit index should be intact"
    );
    let ahead = tree_findings(&build_data_dir(10), InspectionDepth::Shallow);
    assert_eq!(
        ahead.reason.as_deref(),
        Some("the db is at index 10, but the WAL ends at 9")
    );
    assert_verdict(
        |tree| {
            tree.0
                .get_mut(THIRD_WAL_PATH)
                .expect("the WAL should exist")
                .fill(0);
        },
        Corrupt,
        "but the WAL ends at",
    );
}

/// A follower's database can be ahead of its WAL, because a follower applies entries while it is
/// still writing them to the WAL (`raftNode.start` in etcd's `raft.go`).
#[test]
fn follower_db_ahead_of_open_wal_is_degraded() {
    let follower = |members: u8, change: fn(&mut Vec<u8>)| {
        let member = |id: u8| value(&[b'0' + id], format!("{{\"id\":{id}}}").as_bytes());
        let db = DbFixture::at_revision(7, 10)
            .with_bucket("members", (1..=members).map(member).collect());
        let mut tree = build_data_dir(8);
        tree.0.insert(DB_PATH.to_owned(), db.to_bytes());
        change(
            tree.0
                .get_mut(THIRD_WAL_PATH)
                .expect("the WAL should exist"),
        );
        tree_findings(&tree, InspectionDepth::Shallow).verdict
    };
    let preallocate = |log: &mut Vec<u8>| log.resize(log.len() + 4096, 0);
    assert_eq!(follower(3, preallocate), Degraded);
    assert_eq!(
        follower(1, preallocate),
        Corrupt,
        "a single member should be corrupt, because no leader has the entries"
    );
    assert_eq!(
        follower(3, |_| {}),
        Corrupt,
        "a full last segment should imply that the next one is missing"
    );
    assert_eq!(
        follower(3, |log| log.fill(0)),
        Corrupt,
        "an empty segment should be corrupt"
    );
}

#[test]
fn db_behind_snapshot_is_reported() {
    let behind = tree_findings(&build_data_dir(3), InspectionDepth::Shallow);
    assert_eq!(
        behind.reason.as_deref(),
        Some("the db has applied entries only up to 3, but the newest snapshot is at index 4")
    );
    assert_eq!(
        tree_findings(&build_data_dir(4), InspectionDepth::Shallow).verdict,
        Intact
    );
}

#[test]
fn db_received_from_leader_replaces_stale_db() {
    let inspect_received = |own_index: u64, bytes: Vec<u8>| {
        let mut tree = build_data_dir(own_index);
        tree.0.insert(RECEIVED_DB_PATH.to_owned(), bytes);
        let findings = tree_findings(&tree, InspectionDepth::Shallow);
        (findings.verdict, findings.reason.unwrap_or_default())
    };
    let (verdict, reason) = inspect_received(3, DbFixture::at_revision(7, 4).to_bytes());
    assert_eq!(
        verdict, Degraded,
        "the received db should be used: {reason}"
    );
    let truncated = DbFixture::at_revision(7, 4).to_bytes()[..3 * PAGE_SIZE].to_vec();
    let older = DbFixture::at_revision(7, 3).to_bytes();
    let mut rootless = DbFixture::at_revision(7, 4).to_bytes();
    rootless[2 * PAGE_SIZE..3 * PAGE_SIZE].fill(0);
    for (bytes, expected_text) in [
        (Vec::new(), "both meta pages are bad"),
        (truncated, "shorter than its"),
        (older, "at index 3, before its snapshot"),
        (rootless, "page 2: calls itself 0"),
    ] {
        let (verdict, reason) = inspect_received(3, bytes.clone());
        assert!(
            verdict == Corrupt && reason.contains("snap.db: ") && reason.contains(expected_text),
            "{reason}"
        );
        assert!(
            reason.contains("but the newest snapshot is at index 4"),
            "{reason}"
        );
        assert_eq!(
            inspect_received(4, bytes),
            (Intact, String::new()),
            "an unneeded received db should be ignored"
        );
    }
    let (verdict, reason) = inspect_received(3, DbFixture::for_version("4.0.0", 7, 4).to_bytes());
    assert!(
        verdict == Unsupported && reason.contains("4.0.0"),
        "{reason}"
    );
    let (verdict, reason) = inspect_received(3, DbFixture::with_member_pages(200, 4).to_bytes());
    assert_eq!(
        verdict, Unsupported,
        "the db should exceed the size limit: {reason}"
    );
    let mut directory = build_data_dir(3);
    directory
        .0
        .insert(format!("{RECEIVED_DB_PATH}/x"), Vec::new());
    assert_eq!(
        tree_findings(&directory, InspectionDepth::Shallow).verdict,
        Corrupt,
        "a directory in place of the received db should be corrupt"
    );
}

#[test]
fn wal_must_continue_from_snapshot() {
    let mut purged = build_data_dir(8);
    remove_file(&mut purged, FIRST_WAL_PATH);
    remove_file(&mut purged, OLDER_SNAP_PATH);
    assert_eq!(
        tree_findings(&purged, InspectionDepth::Shallow).verdict,
        Intact
    );
    let mut wal = Wal::new();
    wal.entries(1, 3..=9);
    let headless = InMemoryFs::new([
        (DB_PATH, DbFixture::at_revision(7, 8).to_bytes()),
        (FIRST_WAL_PATH, wal.bytes()),
    ]);
    let reason = tree_findings(&headless, InspectionDepth::Shallow)
        .reason
        .expect("the verdict should have a reason");
    assert_eq!(
        reason,
        "there is no snapshot, and the WAL's first entry is 3 instead of 1"
    );
}

#[test]
fn wal_must_record_starting_snapshot() {
    let mut wal = Wal::without_snapshot(DEFAULT_MEMBER_ID);
    wal.entries(1, 1..=9);
    let tree = InMemoryFs::new([
        (DB_PATH, DbFixture::at_revision(4, 9).to_bytes()),
        (FIRST_WAL_PATH, wal.bytes()),
    ]);
    let reason = tree_findings(&tree, InspectionDepth::Shallow)
        .reason
        .expect("the verdict should have a reason");
    assert_eq!(
        reason,
        "the WAL records neither its beginning nor a snapshot that exists"
    );
}

#[test]
fn wal_gap_or_missing_committed_entries_are_reported() {
    let log = |indexes: &[u64], commit| {
        let mut wal = Wal::new();
        wal.entries(1, indexes.iter().copied());
        wal.state(1, commit);
        let tree = InMemoryFs::new([
            (DB_PATH, DbFixture::at_revision(4, 2).to_bytes()),
            (FIRST_WAL_PATH, wal.bytes()),
        ]);
        tree_findings(&tree, InspectionDepth::Shallow)
            .reason
            .unwrap_or_default()
    };
    assert_eq!(log(&[1, 2, 3], 3), "");
    assert_eq!(log(&[1, 2, 4], 3), "the WAL has a gap: entry 4 follows 2");
    assert_eq!(
        log(&[1, 2, 3], 5),
        "the WAL ends at entry 3, but entries up to 5 are committed"
    );
}
