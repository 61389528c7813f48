//! Tests of walking small trees.

use std::sync::Mutex;

use etcd_writers::bbolt::{PAGE_SIZE, PageSpec, bucket, inline_bucket, value};

use super::super::testing::DbFixture;
use super::*;
use crate::files::{InMemoryFile, ReadOnlyFile};

#[test]
fn too_many_buckets_are_unsupported() {
    let read = |count: usize| {
        let names = (0..count).map(|i| inline_bucket(&format!("{i:03}"), Vec::new()));
        let in_memory =
            InMemoryFile(DbFixture::new(&[PageSpec::Leaf(names.collect())], 2).to_bytes());
        BoltDb::open(&in_memory)?.walk_all_buckets(&mut |_, _, _| Ok(()))
    };
    assert_eq!(read(MAX_BUCKETS), Ok(()));
    assert!(matches!(
        read(MAX_BUCKETS + 1),
        Err(DataError::Unsupported(_))
    ));
}

/// A file that records the page of each read and the number of ranges in each prefetch.
struct RecordingFile {
    file: InMemoryFile<Vec<u8>>,
    reads: Mutex<Vec<u64>>,
    prefetches: Mutex<Vec<usize>>,
}

impl RecordingFile {
    fn new(pages: &[PageSpec]) -> Self {
        let file = InMemoryFile(DbFixture::new(pages, 2).to_bytes());
        Self {
            file,
            reads: Mutex::default(),
            prefetches: Mutex::default(),
        }
    }
}

impl ReadOnlyFile for RecordingFile {
    fn size(&self) -> u64 {
        self.file.size()
    }

    fn read_at(&self, offset: u64, buf: &mut [u8]) -> Result<(), DataError> {
        self.reads
            .lock()
            .expect("the lock should not be poisoned")
            .push(offset / PAGE_SIZE as u64);
        self.file.read_at(offset, buf)
    }

    fn prefetch(&self, ranges: &[Range<u64>]) {
        self.prefetches
            .lock()
            .expect("the lock should not be poisoned")
            .push(ranges.len());
    }
}

#[test]
fn each_level_is_read_once_in_file_order() {
    let branch = |children: &[(u8, u64)]| {
        PageSpec::Branch(
            children
                .iter()
                .map(|(key, page)| (vec![*key], *page))
                .collect(),
        )
    };
    let leaf = |key: u8| PageSpec::Leaf(vec![value(&[key], b"v")]);
    // In the order of their keys the leaves are 9, 5, 8, 6.
    let pages = [
        PageSpec::Leaf(vec![bucket("key", 3)]),
        branch(&[(1, 7), (5, 4)]),
        branch(&[(5, 8), (7, 6)]),
        leaf(3),
        leaf(7),
        branch(&[(1, 9), (3, 5)]),
        leaf(5),
        leaf(1),
    ];
    let file = RecordingFile::new(&pages);
    let db = BoltDb::open(&file).expect("the db should open");
    file.reads
        .lock()
        .expect("the lock should not be poisoned")
        .clear();
    let mut keys = Vec::new();
    let result = db.walk_all_buckets(&mut |_, key, _| {
        keys.push(key[0]);
        Ok(())
    });
    assert_eq!((result, keys), (Ok(()), vec![3, 7, 5, 1]));
    assert_eq!(
        *file.reads.lock().expect("the lock should not be poisoned"),
        [2, 3, 4, 7, 5, 6, 8, 9]
    );
}

/// A large tree's branches are far apart, so each one requires a separate block fetch.
#[test]
fn distant_pages_are_prefetched_together() {
    const PAGE_STRIDE: u64 = 256;
    let leaves = (0..40).map(|i| (vec![i], 3 + (1 + u64::from(i)) * PAGE_STRIDE));
    let mut pages = vec![
        PageSpec::Leaf(vec![bucket("key", 3)]),
        PageSpec::Branch(leaves.collect()),
    ];
    pages.resize(
        usize::try_from(41 * PAGE_STRIDE + 2).expect("the count should fit"),
        PageSpec::Leaf(Vec::new()),
    );
    let file = RecordingFile::new(&pages);
    let db = BoltDb::open(&file).expect("the db should open");
    file.prefetches
        .lock()
        .expect("the lock should not be poisoned")
        .clear();
    assert_eq!(db.walk_all_buckets(&mut |_, _, _| Ok(())), Ok(()));
    assert_eq!(
        *file
            .prefetches
            .lock()
            .expect("the lock should not be poisoned"),
        [1, 1, 40],
        "the root, the branch and all leaves should take one prefetch each"
    );
}
