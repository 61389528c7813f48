//! Tests on in-memory data directories that are either intact or have a single defect.

mod damage;
mod old_versions;
mod raft;
mod rules;
mod selection;
mod versions;
mod volume;

use etcd_writers::bbolt::PAGE_SIZE;
use etcd_writers::wal::WalWriter as Wal;

use super::*;
use crate::Verdict::{Corrupt, Degraded, Ok as Intact, Unsupported};
use crate::bbolt::testing::DbFixture;
use crate::snap::testing::snap;
use crate::tests::InMemoryFs;

const DB_PATH: &str = "data/t/member/snap/db";
const LATEST_SNAP_PATH: &str = "data/t/member/snap/0000000000000001-0000000000000004.snap";
const OLDER_SNAP_PATH: &str = "data/t/member/snap/0000000000000001-0000000000000002.snap";
const RECEIVED_DB_PATH: &str = "data/t/member/snap/0000000000000004.snap.db";
const FIRST_WAL_PATH: &str = "data/t/member/wal/0000000000000000-0000000000000000.wal";
const SECOND_WAL_PATH: &str = "data/t/member/wal/0000000000000001-0000000000000004.wal";
const THIRD_WAL_PATH: &str = "data/t/member/wal/0000000000000002-0000000000000007.wal";

/// Builds three WAL segments with entries 1 to 9 and snapshots at 2 and 4. Entries up to 8 are
/// committed. The callback can append more records.
fn build_segments(append: impl FnOnce(&mut Wal)) -> [(&'static str, Vec<u8>); 3] {
    let mut wal = Wal::new();
    wal.entries(1, 1..=3);
    wal.snapshot(2, 1);
    wal.state(1, 3);
    let first = wal.rotate_segment();
    wal.entries(1, 4..=6);
    wal.snapshot(4, 1);
    wal.state(1, 6);
    let second = wal.rotate_segment();
    wal.entries(1, 7..=9);
    wal.state(2, 8);
    append(&mut wal);
    [
        (FIRST_WAL_PATH, first),
        (SECOND_WAL_PATH, second),
        (THIRD_WAL_PATH, wal.bytes()),
    ]
}

/// Builds a data directory with the standard test WAL, its `.snap` files and a database at
/// `consistent_index`.
fn build_data_dir(consistent_index: u64) -> InMemoryFs {
    let db = DbFixture::at_revision(7, consistent_index).to_bytes();
    InMemoryFs::new(
        [
            (DB_PATH, db),
            (LATEST_SNAP_PATH, snap(4, 1)),
            (OLDER_SNAP_PATH, snap(2, 1)),
        ]
        .into_iter()
        .chain(build_segments(|_| ())),
    )
}

fn inspect_tree(tree: &InMemoryFs, depth: InspectionDepth) -> VolumeInspection {
    inspect_file_system(tree, depth, 1 << 30).expect("the inspection should run")
}

fn tree_findings(tree: &InMemoryFs, depth: InspectionDepth) -> Findings {
    inspect_tree(tree, depth).findings
}

/// Applies `change` to an intact data directory, then asserts the shallow verdict and a substring
/// of its reason.
fn assert_verdict(change: impl FnOnce(&mut InMemoryFs), verdict: crate::Verdict, reason: &str) {
    let mut tree = build_data_dir(8);
    change(&mut tree);
    let findings = tree_findings(&tree, InspectionDepth::Shallow);
    let actual = findings.reason.unwrap_or_default();
    assert_eq!(findings.verdict, verdict, "{actual}");
    assert!(actual.contains(reason), "{actual}");
}

fn flip_bit(tree: &mut InMemoryFs, path: &str, offset: usize) {
    tree.0.get_mut(path).expect("the file should exist")[offset] ^= 1;
}

fn remove_file(tree: &mut InMemoryFs, path: &str) {
    tree.0.remove(path).expect("the file should exist");
}
