//! Tests of damage to individual files. See [`super::versions`] for more.

use super::*;

#[test]
fn shallow_inspection_misses_damage_in_unread_data() {
    let verdicts = |path: &str, change: fn(&mut [u8])| {
        let mut tree = build_data_dir(8);
        change(tree.0.get_mut(path).expect("the file should exist"));
        [InspectionDepth::Shallow, InspectionDepth::Deep]
            .map(|depth| tree_findings(&tree, depth).verdict)
    };
    assert_eq!(
        verdicts(FIRST_WAL_PATH, |wal| wal[100] ^= 1),
        [Intact, Corrupt],
        "only a deep inspection should find a damaged entry before the snapshot"
    );
    assert_eq!(
        verdicts(DB_PATH, |db| db[4 * PAGE_SIZE..5 * PAGE_SIZE].fill(0)),
        [Intact, Corrupt],
        "only a deep inspection should find a damaged page of keys"
    );
    let corrupt_value = |db: &mut [u8]| {
        *db.iter_mut()
            .rfind(|byte| **byte == b'v')
            .expect("the db should have a value") = b'w';
    };
    assert_eq!(
        verdicts(DB_PATH, corrupt_value),
        [Intact, Intact],
        "a changed value should go undetected, because pages have no checksums"
    );
}

#[test]
fn wrong_page_id_and_invalid_conf_state_are_reported() {
    assert_verdict(
        |tree| flip_bit(tree, DB_PATH, 2 * PAGE_SIZE),
        Corrupt,
        "page 2: calls itself 3",
    );
    let db = DbFixture::etcd_3_5(8, "[", &2_u64.to_be_bytes()).to_bytes();
    assert_verdict(
        |tree| drop(tree.0.insert(DB_PATH.to_owned(), db)),
        Degraded,
        "member/snap/db: confState in `meta`: ",
    );
}

#[test]
fn snapshot_not_recorded_in_wal_is_skipped() {
    // The WAL records neither of these snapshots, and the second is not even committed.
    for index in [8, 9] {
        let mut tree = build_data_dir(8);
        tree.0.insert(
            format!("data/t/member/snap/0000000000000001-{index:016x}.snap"),
            snap(index, 1),
        );
        assert_eq!(
            tree_findings(&tree, InspectionDepth::Shallow).reason,
            None,
            "{index}"
        );
    }
}

#[test]
fn snapshot_with_mismatched_term_is_skipped() {
    let mut tree = build_data_dir(8);
    tree.0.insert(LATEST_SNAP_PATH.to_owned(), snap(4, 2));
    assert_eq!(
        tree_findings(&tree, InspectionDepth::Shallow).reason,
        None,
        "the previous snapshot should be used"
    );
    remove_file(&mut tree, OLDER_SNAP_PATH);
    remove_file(&mut tree, FIRST_WAL_PATH);
    let reason = tree_findings(&tree, InspectionDepth::Shallow)
        .reason
        .expect("the verdict should have a reason");
    assert!(reason.contains("no WAL segment covers index 0"), "{reason}");
}
