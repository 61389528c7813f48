//! Tests of the same data directory under different etcd versions.

use etcd_writers::protobuf::{bytes, number};

use super::*;
use crate::snap;

const VERSIONS: [&str; 5] = ["3.4.0", "3.5.0", "3.6.0", "3.7.0", "3.8.0"];

/// Builds the standard data directory for an etcd version and applies `change` to it.
fn data_dir_for_version(
    version: &str,
    consistent_index: u64,
    change: impl Fn(&mut InMemoryFs),
) -> InMemoryFs {
    let mut tree = build_data_dir(consistent_index);
    tree.0.insert(
        DB_PATH.to_owned(),
        DbFixture::for_version(version, 7, consistent_index).to_bytes(),
    );
    change(&mut tree);
    tree
}

/// Asserts the verdict for each etcd version, and that the reason for each problem contains the
/// given text.
fn assert_verdicts_by_version(
    index: u64,
    change: impl Fn(&mut InMemoryFs),
    verdicts: [crate::Verdict; 5],
    expected_text: &str,
) {
    for (version, verdict) in VERSIONS.into_iter().zip(verdicts) {
        for depth in [InspectionDepth::Shallow, InspectionDepth::Deep] {
            let findings = tree_findings(&data_dir_for_version(version, index, &change), depth);
            let reason = findings.reason.unwrap_or_default();
            assert_eq!(findings.verdict, verdict, "{version} {depth:?}: {reason}");
            assert!(
                verdict == Intact || reason.contains(expected_text),
                "{version} {depth:?}: {reason}"
            );
        }
    }
}

#[test]
fn damage_is_detected_in_every_version() {
    let all = [Corrupt; 5];
    assert_verdicts_by_version(
        8,
        |tree| remove_file(tree, DB_PATH),
        all,
        "member/snap/db is missing",
    );
    assert_verdicts_by_version(
        8,
        |tree| {
            tree.0
                .get_mut(DB_PATH)
                .expect("the db should exist")
                .truncate(3 * PAGE_SIZE);
        },
        all,
        "shorter than its",
    );
    assert_verdicts_by_version(
        8,
        |tree| {
            tree.0
                .get_mut(DB_PATH)
                .expect("the db should exist")
                .clear();
        },
        all,
        "both meta pages are bad",
    );
    assert_verdicts_by_version(
        8,
        |tree| flip_bit(tree, DB_PATH, 40),
        [Degraded; 5],
        "meta page 0",
    );
    // These changes break the chain of checksums, or remove entries that etcd needs.
    assert_verdicts_by_version(
        8,
        |tree| remove_file(tree, SECOND_WAL_PATH),
        all,
        "/member/wal",
    );
    assert_verdicts_by_version(
        8,
        |tree| flip_bit(tree, THIRD_WAL_PATH, 60),
        all,
        "wrong checksum",
    );
    assert_verdicts_by_version(
        8,
        |tree| remove_file(tree, THIRD_WAL_PATH),
        all,
        "but the WAL ends at 6",
    );
    assert_verdicts_by_version(
        9,
        |tree| tree.0.retain(|path, _| !path.contains("/wal/")),
        all,
        "",
    );
}

fn remove_snap_files(tree: &mut InMemoryFs) {
    remove_file(tree, LATEST_SNAP_PATH);
    remove_file(tree, OLDER_SNAP_PATH);
}

#[test]
fn snap_files_are_ignored_since_3_7() {
    assert_verdicts_by_version(
        8,
        |tree| remove_file(tree, LATEST_SNAP_PATH),
        [Intact; 5],
        "",
    );
    // The database has reached the older snapshot, but not the latest one recorded in the WAL.
    let behind = "the db has applied entries only up to 3, but the newest snapshot is at index 4";
    assert_verdicts_by_version(
        3,
        |tree| remove_file(tree, LATEST_SNAP_PATH),
        [Intact, Intact, Degraded, Corrupt, Corrupt],
        behind,
    );
    let reason = tree_findings(
        &data_dir_for_version("3.6.0", 3, |tree| remove_file(tree, LATEST_SNAP_PATH)),
        InspectionDepth::Shallow,
    )
    .reason;
    assert_eq!(
        reason,
        Some(format!("etcd 3.7 would not start from it: {behind}"))
    );
}

#[test]
fn purged_wal_needs_snap_file_before_3_7() {
    let purged = |tree: &mut InMemoryFs| {
        remove_snap_files(tree);
        remove_file(tree, FIRST_WAL_PATH);
    };
    let verdicts = [Corrupt, Corrupt, Degraded, Degraded, Intact];
    assert_verdicts_by_version(8, purged, verdicts, "no WAL segment covers index 0");
    let reason = tree_findings(
        &data_dir_for_version("3.7.0", 8, purged),
        InspectionDepth::Shallow,
    )
    .reason
    .expect("the verdict should have a reason");
    assert!(
        reason.starts_with("after a downgrade etcd 3.6 would not start from it: "),
        "{reason}"
    );
}

#[test]
fn corrupt_snap_file_is_harmless_in_3_8() {
    let verdicts = [Degraded, Degraded, Degraded, Degraded, Intact];
    assert_verdicts_by_version(
        8,
        |tree| flip_bit(tree, LATEST_SNAP_PATH, 12),
        verdicts,
        "etcd would set it aside",
    );
}

#[test]
fn latest_snapshot_record_is_searched_backward() {
    // The newest committed snapshot record is at index 4. The record at index 9 in the last segment
    // is not committed, and the record in the first segment is older.
    let tree = |tree: &mut InMemoryFs| {
        remove_snap_files(tree);
        let segments = build_segments(|wal| wal.snapshot(9, 1));
        tree.0
            .extend(segments.map(|(path, bytes)| (path.to_owned(), bytes)));
    };
    assert_verdicts_by_version(4, tree, [Intact; 5], "");
    assert_verdicts_by_version(
        3,
        tree,
        [Intact, Intact, Degraded, Corrupt, Corrupt],
        "the newest snapshot is at index 4",
    );
}

#[test]
fn v2_request_is_corrupt_since_3_7() {
    let with_v2_request = |snapshot: bool| {
        move |tree: &mut InMemoryFs| {
            let mut wal = Wal::new();
            wal.entries(1, 1..=3);
            // etcd 3.5 writes this request to the v2 store when a member publishes its name.
            let request = [
                number(1, 7),
                bytes(2, b"PUT"),
                bytes(3, b"/0/members/a/attributes"),
            ];
            wal.entry(1, 4, &request.concat());
            wal.entries(1, 5..=9);
            if snapshot {
                wal.snapshot(5, 1);
            }
            wal.state(2, 8);
            remove_snap_files(tree);
            tree.0.retain(|path, _| !path.contains("/wal/"));
            tree.0.insert(FIRST_WAL_PATH.to_owned(), wal.bytes());
        }
    };
    let expected_text = "entry 4 of the WAL is a request to the v2 store";
    assert_verdicts_by_version(
        8,
        with_v2_request(false),
        [Intact, Intact, Degraded, Corrupt, Corrupt],
        expected_text,
    );
    assert_verdicts_by_version(8, with_v2_request(true), [Intact; 5], "");
    let mut new_cluster = build_data_dir(8);
    with_v2_request(false)(&mut new_cluster);
    let db = DbFixture::for_version("3.5.0", 7, 8).with_bucket("cluster", Vec::new());
    new_cluster.0.insert(DB_PATH.to_owned(), db.to_bytes());
    assert_eq!(
        tree_findings(&new_cluster, InspectionDepth::Shallow).reason,
        None,
        "a cluster without a version should be accepted, because it may be 3.5"
    );
}

#[test]
fn unknown_formats_are_unsupported_not_corrupt() {
    let newer = |tree: &mut InMemoryFs| {
        tree.0.insert(
            DB_PATH.to_owned(),
            DbFixture::for_version("3.9.0", 7, 99).to_bytes(),
        );
    };
    assert_verdict(
        newer,
        Unsupported,
        "the cluster has the version `3.9.0`: only versions 2.2 and 3.1 to 3.8 are supported",
    );
    let db_only = |tree: &mut InMemoryFs| {
        newer(tree);
        tree.0.retain(|path, _| path == DB_PATH);
    };
    assert_verdict(db_only, Unsupported, "`3.9.0`");
    let segment = THIRD_WAL_PATH.replace(".wal", ".v2.wal");
    assert_verdict(
        |tree| drop(tree.0.insert(segment, Vec::new())),
        Unsupported,
        "7.v2.wal: an unknown kind of segment",
    );
    let record = |tree: &mut InMemoryFs| {
        let mut wal = Wal::new();
        let unknown_type = 6;
        wal.record(unknown_type, b"?");
        tree.0
            .retain(|path, _| !path.contains("/wal/") && !path.contains(".snap"));
        tree.0.insert(FIRST_WAL_PATH.to_owned(), wal.bytes());
    };
    assert_verdict(record, Unsupported, "a record of the unknown kind 6");
}

#[test]
fn interrupted_snapshot_install_is_detected() {
    let add_received_db = |index: u64, revision: u64| {
        move |tree: &mut InMemoryFs| {
            let name = format!("data/t/member/snap/{}", snap::db_name(index));
            tree.0.insert(
                name,
                DbFixture::for_version("3.7.0", revision, index).to_bytes(),
            );
        }
    };
    let expected_text = "the db is at index 8 with revision 7, but 0000000000000008.snap.db, which the \
                 leader sent, has revision 9 at 8";
    assert_verdicts_by_version(8, add_received_db(8, 9), [Corrupt; 5], expected_text);
    assert_verdicts_by_version(8, add_received_db(8, 7), [Intact; 5], "");
    assert_verdicts_by_version(8, add_received_db(6, 6), [Intact; 5], "");
    assert_verdicts_by_version(8, add_received_db(9, 9), [Intact; 5], "");
    assert_verdicts_by_version(
        8,
        |tree| drop(tree.0.insert(RECEIVED_DB_PATH.to_owned(), vec![7; 100])),
        [Intact; 5],
        "",
    );
}
