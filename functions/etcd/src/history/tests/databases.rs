//! Tests of histories read from a database alone.

use std::ops::Range;
use std::sync::{Arc, Mutex};

use etcd_writers::bbolt::{PAGE_SIZE, PageSpec, bucket, value};
use etcd_writers::mvcc::revision;
use etcd_writers::protobuf::bytes;

use super::builders::{TestDbBuilder, render_versions_after};
use crate::bbolt::testing::DbFixture;
use crate::error::DataError;
use crate::files::{InMemoryFile, ReadOnlyFile};
use crate::history::stored::database_changed_error;
use crate::history::{History, RevisionCoverage, VersionLocation};

fn open_history(file: &DbFixture) -> Result<History, DataError> {
    History::from_database(Arc::new(InMemoryFile(file.to_bytes())))
}

#[test]
fn location_is_small_and_history_is_thread_safe() {
    fn assert_send_sync<T: Send + Sync>() {}
    assert_send_sync::<History>();
    assert_eq!(size_of::<VersionLocation>(), 16);
}

#[test]
fn coverage_spans_compaction_to_last_revision() {
    for (db, first, last) in [
        (TestDbBuilder::empty(), 1, 1),
        (TestDbBuilder::base(), 1, 4),
        (TestDbBuilder::base().compacted_at(3), 3, 4),
        // The compaction has removed the last revision, which was a deletion.
        (TestDbBuilder::base().compacted_at(5), 5, 5),
    ] {
        let history = History::from_database(db.to_file()).expect("the db should open");
        assert_eq!(
            history.coverage(),
            RevisionCoverage {
                first,
                last,
                last_verified: last
            }
        );
    }
}

#[test]
fn versions_are_visited_in_revision_or_file_order() {
    let leaf = |main| PageSpec::Leaf(vec![value(&revision(main, 0), &bytes(1, b"k"))]);
    let branch = PageSpec::Branch(vec![(revision(2, 0), 5), (revision(3, 0), 4)]);
    let pages = [
        PageSpec::Leaf(vec![bucket("key", 3)]),
        branch,
        leaf(3),
        leaf(2),
    ];
    let history = open_history(&DbFixture::new(&pages, 2))
        .expect("the db should open without a `meta` bucket");
    assert_eq!(render_versions_after(0, &history), "2 k=, 3 k=");
    for (up_to, expected) in [(3, &[3, 2][..]), (2, &[2])] {
        let mut revisions = Vec::new();
        let result = history.for_each_version_unordered(up_to, &mut |version| {
            revisions.push(version.revision);
            Ok(())
        });
        assert_eq!((result, &revisions[..]), (Ok(()), expected));
    }
}

/// A revision bump writes an empty record and marks its revision as compacted in the same
/// transaction (`modifyLatestRevision` in `etcdutl/snapshot/v3_snapshot.go`). An empty record that
/// is not compacted therefore indicates damage.
#[test]
fn empty_record_is_valid_only_if_compacted() {
    let db = || {
        TestDbBuilder::empty()
            .put("a", "1")
            .empty_record(1000)
            .put("b", "2")
    };
    let bumped =
        History::from_database(db().compacted_at(1000).to_file()).expect("the db should open");
    assert_eq!(render_versions_after(0, &bumped), "2 a=1, 1001 b=2");

    let damaged = History::from_database(db().compacted_at(999).to_file())
        .expect("opening the db should not read its keys");
    let result = damaged.for_each_version(i64::MAX, &mut |_| Ok(()));
    assert!(matches!(result, Err(DataError::Corrupt(_))), "{result:?}");
}

#[test]
fn db_without_key_bucket_is_unsupported() {
    let error = open_history(&DbFixture::new(&[PageSpec::Leaf(Vec::new())], 2)).err();
    assert!(
        matches!(error, Some(DataError::Unsupported(reason)) if reason.contains("no bucket `key`"))
    );
}

#[test]
fn damaged_meta_page_produces_warning() {
    let mut file = TestDbBuilder::base().to_bytes();
    file[PAGE_SIZE + 40] ^= 1;
    let history = History::from_database(Arc::new(InMemoryFile(file)))
        .expect("the other meta page should be used");
    let warning = "meta page 1: its checksum is wrong, so the last transaction of the database may \
                 be missing";
    assert_eq!(history.warnings(), [warning]);
}

/// A file whose contents can be changed while it is being read.
struct MutableFile(Mutex<Vec<u8>>);

impl ReadOnlyFile for MutableFile {
    fn size(&self) -> u64 {
        self.0
            .lock()
            .expect("the lock should not be poisoned")
            .len() as u64
    }

    fn read_at(&self, offset: u64, buf: &mut [u8]) -> Result<(), DataError> {
        InMemoryFile(&*self.0.lock().expect("the lock should not be poisoned")).read_at(offset, buf)
    }

    fn prefetch(&self, _: &[Range<u64>]) {}
}

#[test]
fn concurrent_modification_is_detected() {
    let file = Arc::new(MutableFile(Mutex::new(
        TestDbBuilder::empty().put("a", "1").to_bytes(),
    )));
    let history = History::from_database(file.clone()).expect("the db should open");
    let mut next = TestDbBuilder::empty().put("a", "2").to_bytes();
    let metas = DbFixture {
        metas: [(2, 10), (2, 11)],
        ..DbFixture::new(&vec![PageSpec::Leaf(Vec::new()); 2], 2)
    };
    next[..2 * PAGE_SIZE].copy_from_slice(&metas.to_bytes()[..2 * PAGE_SIZE]);
    let result = history.for_each_version(i64::MAX, &mut |version| {
        file.0
            .lock()
            .expect("the lock should not be poisoned")
            .clone_from(&next);
        assert_eq!(
            history.read(version.location),
            Err(database_changed_error())
        );
        Ok(())
    });
    assert_eq!(result, Err(database_changed_error()));
}
