//! A reader for bbolt, etcd's storage engine: a file of pages with a B+tree for each bucket.
//!
//! The format is little-endian, and is defined in bbolt's `internal/common` (before 1.4: `page.go`,
//! `bucket.go`, `db.go`). Only the two meta pages have checksums, so a changed byte inside a value
//! cannot be detected.

mod level;
mod meta;
mod node;
#[cfg(test)]
pub(crate) mod testing;
mod walk;

pub(crate) use meta::MetaPage;
pub use node::BoltBucket;
use node::{LeafContent, TreeNode};
pub(crate) use walk::WalkOrder;

use crate::error::{DataError, corrupt, to_usize};
use crate::files::{InMemoryFile, ReadOnlyFile};

/// Maximum supported database size in bytes. etcd recommends at most 8 GiB.
const MAX_DB_SIZE: u64 = 256 << 30;
/// Maximum size in bytes of a page including its overflow. An etcd value must fit in one request,
/// which is limited to 1.5 MiB by default (`--max-request-bytes`), and etcd warns about limits
/// above 10 MiB. The freelist may be larger, but is never read.
const MAX_NODE_SIZE: u64 = 32 << 20;
/// Maximum tree depth. Each level has dozens of times more pages than the one above it.
const MAX_TREE_DEPTH: usize = 32;
/// Maximum length in bytes of a value looked up by key. Such values are numbers, versions or single
/// member records.
const MAX_VALUE_LEN: usize = 64 << 10;
/// Maximum size in bytes of a bucket that is loaded into memory.
const MAX_LOADED_BUCKET_SIZE: usize = 512 << 10;

/// An open database.
pub struct BoltDb<'a> {
    file: &'a dyn ReadOnlyFile,
    meta: MetaPage,
    /// The defect in the unused meta page, if there is one.
    pub meta_defect: Option<String>,
}

/// A key and its value.
pub(crate) type BucketEntry = (Vec<u8>, Vec<u8>);

/// Returns the database size declared by the meta pages at the start of a file, or `None` if the
/// file is not a bbolt database.
pub(crate) fn declared_size(head: &[u8]) -> Option<Result<u64, DataError>> {
    match meta::read_latest(&InMemoryFile(head)) {
        Ok((meta, _)) => Some(Ok(meta.high_water.saturating_mul(meta.page_size))),
        Err(error) if meta::has_magic(head) => Some(Err(error)),
        Err(_) => None,
    }
}

impl<'a> BoltDb<'a> {
    /// Opens a database using its latest valid meta page, as bbolt does (`db.meta`).
    pub fn open(file: &'a dyn ReadOnlyFile) -> Result<Self, DataError> {
        if file.size() > MAX_DB_SIZE {
            return Err(DataError::Unsupported(format!(
                "{} bytes, more than this tool reads",
                file.size()
            )));
        }
        let (meta, meta_defect) = meta::read_latest(file)?;
        let needed = meta.high_water.checked_mul(meta.page_size);
        if needed.is_none_or(|needed| needed > file.size()) {
            return Err(corrupt(format!(
                "{} bytes, shorter than its {} pages of {}",
                file.size(),
                meta.high_water,
                meta.page_size
            )));
        }
        Ok(Self {
            file,
            meta,
            meta_defect,
        })
    }

    /// Returns the meta page that the database was opened with, for use with [`Self::reopen`].
    pub(crate) fn meta(&self) -> MetaPage {
        self.meta.clone()
    }

    /// Opens a database again at the same transaction, without reading anything.
    pub(crate) fn reopen(file: &'a dyn ReadOnlyFile, meta: MetaPage) -> Self {
        Self {
            file,
            meta,
            meta_defect: None,
        }
    }

    /// Returns the database size in bytes, up to the high-water mark.
    pub(crate) fn size(&self) -> u64 {
        self.meta.high_water * self.meta.page_size
    }

    /// Returns whether a transaction was committed since the database was opened. If so, its pages
    /// may have been reused.
    #[must_use]
    pub fn has_changed(&self) -> bool {
        !meta::read_latest(self.file).is_ok_and(|(now, _)| now == self.meta)
    }

    /// Finds a top-level bucket by its name.
    pub fn bucket(&self, name: &str) -> Result<Option<BoltBucket>, DataError> {
        self.find(&self.root(), name.as_bytes(), |found| match found {
            LeafContent::Bucket(bucket) => Ok(bucket),
            LeafContent::Value(_) => Err(corrupt(format!("{name} is a value, not a bucket"))),
        })
    }

    /// Looks up a value by key.
    pub(crate) fn get(&self, bucket: &BoltBucket, key: &str) -> Result<Option<Vec<u8>>, DataError> {
        self.find(bucket, key.as_bytes(), |found| match found {
            LeafContent::Value(value) if value.len() > MAX_VALUE_LEN => {
                Err(DataError::Unsupported(format!(
                    "{key}: {} bytes, more than this tool reads",
                    value.len()
                )))
            }
            LeafContent::Value(value) => Ok(value.to_vec()),
            LeafContent::Bucket(_) => Err(corrupt(format!("{key} is a bucket, not a value"))),
        })
    }

    /// Returns the last key in a bucket.
    pub(crate) fn last_key(&self, bucket: &BoltBucket) -> Result<Option<Vec<u8>>, DataError> {
        let leaf = self.descend(bucket, |branch| branch.len() - 1)?;
        Ok(leaf
            .len()
            .checked_sub(1)
            .map(|last| leaf.key(last).to_vec()))
    }

    /// Returns all keys and values of a small bucket.
    pub(crate) fn entries(&self, bucket: &BoltBucket) -> Result<Vec<BucketEntry>, DataError> {
        let mut entries = Vec::new();
        let mut total = 0;
        self.walk(bucket, WalkOrder::ByOffset, &mut |key, content, _| {
            let LeafContent::Value(value) = content else {
                return Ok(());
            };
            total += size_of::<BucketEntry>() + key.len() + value.len();
            if total > MAX_LOADED_BUCKET_SIZE {
                return Err(DataError::Unsupported(format!(
                    "a bucket of more than {MAX_LOADED_BUCKET_SIZE} bytes"
                )));
            }
            entries.push((key.to_vec(), value.to_vec()));
            Ok(())
        })?;
        Ok(entries)
    }

    fn root(&self) -> BoltBucket {
        BoltBucket::Paged(self.meta.root)
    }

    fn find<T>(
        &self,
        bucket: &BoltBucket,
        key: &[u8],
        convert: impl Fn(LeafContent<'_>) -> Result<T, DataError>,
    ) -> Result<Option<T>, DataError> {
        let leaf = self.descend(bucket, |branch| branch.find_child(key))?;
        let Some(position) = leaf.position(key) else {
            return Ok(None);
        };
        convert(leaf.content(position)?).map(Some)
    }

    /// Walks from a bucket's root to a leaf. `choose` selects the child of each branch.
    fn descend(
        &self,
        bucket: &BoltBucket,
        choose: impl Fn(&TreeNode) -> usize,
    ) -> Result<TreeNode, DataError> {
        let mut node = self.read_root(bucket)?;
        for _ in 0..MAX_TREE_DEPTH {
            if node.is_leaf {
                return Ok(node);
            }
            node = self.read_page(node.child(choose(&node)))?;
        }
        Err(corrupt(format!(
            "a tree deeper than {MAX_TREE_DEPTH} pages"
        )))
    }

    /// Reads the root of a bucket.
    fn read_root(&self, bucket: &BoltBucket) -> Result<TreeNode, DataError> {
        match bucket {
            BoltBucket::Paged(page) => self.read_page(*page),
            BoltBucket::Inline(bytes) => TreeNode::parse(bytes.clone())
                .map_err(|error| error.with_context("an inline bucket")),
        }
    }

    /// Reads a page of a tree with its overflow, and checks every element.
    fn read_page(&self, id: u64) -> Result<TreeNode, DataError> {
        let add_context = |error: DataError| error.with_context(&format!("page {id}"));
        let pages = self.meta.high_water;
        if !(2..pages).contains(&id) {
            return Err(corrupt(format!("page {id}: not one of the {pages} pages")));
        }
        let size = self.meta.page_size;
        let mut bytes = vec![0; to_usize(size)?];
        self.file
            .read_at(id * size, &mut bytes)
            .map_err(add_context)?;
        let overflow = node::overflow_count(&bytes, id).map_err(add_context)?;
        if id + overflow >= pages {
            return Err(add_context(corrupt(format!(
                "it continues for {overflow} pages, past the end of the db"
            ))));
        }
        let length = (1 + overflow) * size;
        if length > MAX_NODE_SIZE {
            return Err(add_context(DataError::Unsupported(format!(
                "{length} bytes long, more than this tool reads"
            ))));
        }
        if overflow > 0 {
            bytes.resize(to_usize(length)?, 0);
            self.file
                .read_at((id + 1) * size, &mut bytes[to_usize(size)?..])
                .map_err(add_context)?;
        }
        TreeNode::parse(bytes).map_err(add_context)
    }
}

#[cfg(test)]
mod tests {
    use etcd_writers::bbolt::{PAGE_SIZE, PageSpec, value};

    use super::testing::DbFixture;
    use super::*;

    fn read_members(file: &[u8]) -> Result<Vec<BucketEntry>, DataError> {
        let in_memory = InMemoryFile(file.to_vec());
        let db = BoltDb::open(&in_memory)?;
        let bucket = db.bucket("members")?.expect("the bucket should exist");
        db.entries(&bucket)
    }

    #[test]
    fn open_fails_only_if_both_meta_pages_are_corrupt() {
        let mut file = DbFixture::etcd_3_4().to_bytes();
        file[PAGE_SIZE + 40] ^= 1;
        let in_memory = InMemoryFile(file.clone());
        let db = BoltDb::open(&in_memory).expect("the other meta page should be used");
        assert_eq!(
            db.meta_defect.as_deref(),
            Some("meta page 1: its checksum is wrong")
        );
        file[16] ^= 1;
        assert_eq!(
            read_members(&file),
            Err(corrupt(
                "both meta pages are bad (0: no magic; 1: not found)"
            ))
        );
    }

    #[test]
    fn unknown_meta_version_is_unsupported() {
        let mut file = DbFixture::etcd_3_4().to_bytes();
        file[PAGE_SIZE + 20] = 3;
        let in_memory = InMemoryFile(file.clone());
        assert!(
            BoltDb::open(&in_memory).is_ok_and(|db| db.meta_defect.is_some()),
            "a meta page with a wrong checksum should count as damaged"
        );
        let checksum = meta::fnv1a(&file[PAGE_SIZE + 16..PAGE_SIZE + 72]);
        file[PAGE_SIZE + 72..PAGE_SIZE + 80].copy_from_slice(&checksum.to_le_bytes());
        let expected =
            DataError::Unsupported("bbolt's version is 3, but only 2 is supported".to_owned());
        assert_eq!(read_members(&file), Err(expected));
    }

    #[test]
    fn latest_meta_page_is_used() {
        for (transaction, is_selected) in [(9, false), (11, true)] {
            let file = DbFixture {
                metas: [(2, 10), (92, transaction)],
                ..DbFixture::etcd_3_4()
            };
            assert_eq!(
                read_members(&file.to_bytes()).is_err(),
                is_selected,
                "the invalid root should matter only if its meta page is the latest"
            );
        }
    }

    #[test]
    fn invalid_page_header_is_corrupt() {
        for (offset, expected) in [
            (8, "neither a branch nor a leaf"),
            (12, "past the end of the db"),
        ] {
            let mut file = DbFixture::etcd_3_4().to_bytes();
            file[2 * PAGE_SIZE + offset] ^= 0x40;
            let error = read_members(&file)
                .expect_err("the header should be rejected")
                .to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn unsorted_keys_are_corrupt() {
        let leaf = |keys: [&[u8]; 2]| {
            DbFixture::new(&[PageSpec::Leaf(keys.map(|key| value(key, b"")).into())], 2).to_bytes()
        };
        let open = |file: Vec<u8>| BoltDb::open(&InMemoryFile(file))?.bucket("none");
        assert_eq!(open(leaf([b"a", b"b"])), Ok(None));
        for keys in [[&b"b"[..], b"a"], [b"a", b"a"]] {
            assert_eq!(open(leaf(keys)), Err(corrupt("page 2: keys out of order")));
        }
    }

    #[test]
    fn oversized_bucket_is_unsupported() {
        let read = |pages| read_members(&DbFixture::with_member_pages(pages, 9).to_bytes());
        assert_eq!(read(100).expect("a small bucket should load").len(), 100);
        assert!(matches!(read(200), Err(DataError::Unsupported(_))));
    }

    #[test]
    fn cyclic_branch_hits_depth_limit() {
        let file = DbFixture::new(&[PageSpec::Branch(vec![(b"a".to_vec(), 2)])], 2).to_bytes();
        let in_memory = InMemoryFile(file);
        let db = BoltDb::open(&in_memory).expect("the meta pages should be valid");
        let error = db
            .bucket("key")
            .expect_err("a cycle should be rejected")
            .to_string();
        assert!(error.contains("deeper than"), "{error}");
    }
}
