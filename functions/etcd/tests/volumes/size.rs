//! Tests the estimate of a member's data size, which the `recover` function uses to decide whether
//! it can read a surviving member's data.

use std::sync::Arc;

use etcd_backup_etcd::files::mount;
use etcd_backup_etcd::{EtcdDatabase, data_bytes};

use crate::image::fixture;

#[test]
fn data_size_sums_existing_database_and_wal() {
    /// The size to which etcd preallocates each WAL segment (`SegmentSizeBytes`).
    const SEGMENT_BYTES: u64 = 64_000_000;
    let member = fixture("member-c");
    let files = mount(Arc::new(member.image())).expect("the image should mount");
    let data_dir = member
        .text("data_dir")
        .expect("data_dir should be recorded");
    let database = EtcdDatabase::open(files.as_ref(), data_dir).expect("the db should open");
    assert_eq!(
        data_bytes(files.as_ref(), data_dir),
        Ok(database.size() + SEGMENT_BYTES)
    );
    assert_eq!(data_bytes(files.as_ref(), "data/other"), Ok(0));
}
