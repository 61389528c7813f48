//! Tests against etcd 2.2.1 volumes and damaged copies of them. The expected behavior comes from
//! the 2.2.1 sources: `wal/decoder.go`, `wal/repair.go` and `snap/snapshotter.go`.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, LazyLock};

use etcd_backup_etcd::files::{DataError, mount};
use etcd_backup_etcd::{BlockSource, EtcdDatabase, InspectionDepth, Verdict};

use crate::image::{VolumeImage, inspect_image};

const DATA_DIR: &str = "var/etcd/data";
const SNAP: &str = "var/etcd/data/member/snap/0000000000000002-0000000000000033.snap";
const WAL: &str = "var/etcd/data/member/wal/0000000000000000-0000000000000000.wal";
/// The size of member a's WAL.
const WAL_BYTES: u64 = 13_118;

static MEMBER_A: LazyLock<VolumeImage> = LazyLock::new(|| image("2.2.1-a"));

fn image(name: &str) -> VolumeImage {
    let path = format!("tests/fixtures/protokube/{name}.img.zst");
    VolumeImage::open(&Path::new(env!("CARGO_MANIFEST_DIR")).join(path))
}

fn with_flipped_byte(path: &str, at: u64) -> VolumeImage {
    let mut image = MEMBER_A.fresh_copy();
    let offset = image.physical_offset(path, at..at + 1);
    let mut byte = [0];
    image
        .read_at(offset, &mut byte)
        .expect("the image should be readable");
    image.write(offset, &[!byte[0]]);
    image
}

#[test]
fn etcd_2_has_position_but_no_database() {
    let mut clusters = BTreeSet::new();
    // The IDs come from `/0/members` in the `.snap` files.
    for (image, id) in [
        (MEMBER_A.fresh_copy(), 0xb2d7_b835_ca9f_3eef),
        (image("2.2.1-b"), 0xf7e9_1546_2127_6467),
        (image("2.2.1-c"), 0x0978_ec31_0d47_3244),
    ] {
        let findings = inspect_image(&image, InspectionDepth::Shallow);
        assert_eq!(findings, inspect_image(&image, InspectionDepth::Deep));
        assert_eq!(findings.verdict, Verdict::Ok, "{findings:?}");
        assert_eq!(findings.etcd_version.as_deref(), Some("2.2"));
        assert_eq!(findings.member_id.map(|id| id.0), Some(id));
        assert_eq!(
            (findings.snapshot_index, findings.wal_last_term),
            (0x33, Some(2))
        );
        assert_eq!(
            (findings.commit, findings.wal_last_index),
            (Some(99), Some(99))
        );
        assert_eq!(
            (
                findings.revision,
                findings.consistent_index,
                findings.db_bytes
            ),
            (None, None, None)
        );
        clusters.insert(findings.cluster_id.expect("the cluster should have an ID"));

        let files = mount(Arc::new(image)).expect("the image should mount");
        assert_eq!(
            EtcdDatabase::open(files.as_ref(), DATA_DIR).err(),
            Some(DataError::Etcd2)
        );
    }
    assert_eq!(clusters.len(), 1);
}

#[test]
fn etcd_2_with_damaged_snap_replays_full_wal() {
    let intact = inspect_image(&MEMBER_A, InspectionDepth::Shallow);
    for at in (0..16_000).step_by(1000) {
        let findings = inspect_image(&with_flipped_byte(SNAP, at), InspectionDepth::Shallow);
        assert_eq!(
            (findings.verdict, findings.snapshot_index),
            (Verdict::Degraded, 0)
        );
        assert_eq!(findings.wal_last_index, intact.wal_last_index);
    }
}

/// If the damage makes a record's length extend past the end of the file, the WAL looks truncated
/// rather than corrupt. etcd cannot tell the difference either.
#[test]
fn damaged_etcd_2_wal_is_corrupt_or_truncated() {
    let intact = inspect_image(&MEMBER_A, InspectionDepth::Shallow);
    let mut shortened = 0;
    for at in (0..12_500).step_by(50) {
        let findings = inspect_image(&with_flipped_byte(WAL, at), InspectionDepth::Shallow);
        if findings.verdict != Verdict::Corrupt {
            assert!(
                findings.wal_last_index < intact.wal_last_index,
                "{at}: {findings:?}"
            );
            shortened += 1;
        }
    }
    assert!(shortened < 10, "{shortened} of 250");
}

#[test]
fn zeroed_etcd_2_wal_tail_is_corrupt() {
    for length in 600..800 {
        let mut image = MEMBER_A.fresh_copy();
        let offset = image.physical_offset(WAL, WAL_BYTES - length..WAL_BYTES);
        image.write(
            offset,
            &vec![0; usize::try_from(length).expect("the size should fit")],
        );
        let findings = inspect_image(&image, InspectionDepth::Shallow);
        assert_eq!(findings.verdict, Verdict::Corrupt, "{length}");
        assert_eq!(findings.etcd_version.as_deref(), Some("2.2"));
    }
}
