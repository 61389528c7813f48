//! Tests of selecting the data directory when a volume has several or none.

use super::*;

#[test]
fn most_advanced_data_dir_is_inspected() {
    let mut tree = build_data_dir(8);
    let mut wal = Wal::new();
    wal.entries(1, 1..=20);
    tree.0.insert(
        "data/u/member/snap/db".to_owned(),
        DbFixture::at_revision(4, 20).to_bytes(),
    );
    tree.0
        .insert(FIRST_WAL_PATH.replace("/t/", "/u/"), wal.bytes());
    let VolumeInspection {
        findings, data_dir, ..
    } = inspect_tree(&tree, InspectionDepth::Shallow);
    assert_eq!(
        (data_dir.as_deref(), findings.wal_last_index),
        (Some("data/u"), Some(20))
    );
    assert_eq!(findings.verdict, Degraded);
    assert_eq!(
        findings.reason.as_deref(),
        Some("2 etcd data directories: data/t, data/u")
    );
}

#[test]
fn missing_data_dir_is_corrupt() {
    let VolumeInspection {
        findings, data_dir, ..
    } = inspect_tree(
        &InMemoryFs::new([("lost+found/x", Vec::new())]),
        InspectionDepth::Shallow,
    );
    assert_eq!((findings.verdict, data_dir), (Corrupt, None));
    let reason = findings.reason.expect("the verdict should have a reason");
    assert!(
        reason.ends_with("; has etcd ever started on this volume?"),
        "{reason}"
    );
}
