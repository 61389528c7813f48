//! A page of a tree: a branch or a leaf, with its elements.

use std::ops::Range;

use crate::error::{DataError, corrupt};
use crate::files::{InMemoryFile, ReadOnlyFile};

/// The length of a page's header in bytes: id (8), flags (2), count (2), overflow (4).
pub(super) const PAGE_HEADER_LEN: usize = 16;
/// The length of an element's header in bytes. The keys and values follow after all headers.
const ELEMENT_HEADER_LEN: usize = 16;
/// The length of a bucket header in bytes: root (8), sequence (8). An inline bucket's page follows
/// the header.
const BUCKET_HEADER_LEN: usize = 16;
const BRANCH_PAGE_FLAG: u16 = 1;
const LEAF_PAGE_FLAG: u16 = 2;
/// The flag that marks a leaf element as a bucket.
const BUCKET_LEAF_FLAG: u32 = 1;

/// Maximum length of an inline bucket in bytes: a quarter of the largest page size (`inlineable` in
/// `bucket.go`).
const MAX_INLINE_BUCKET_LEN: usize = 16 << 10;
/// Maximum key length in bytes (bbolt's `MaxKeySize`).
const MAX_KEY_LEN: usize = 32 << 10;

/// A bbolt bucket, identified by where its root is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BoltBucket {
    /// The bucket's root is the page with this ID.
    Paged(u64),
    /// The bucket is so small that it is stored in its parent's value.
    Inline(Vec<u8>),
}

impl BoltBucket {
    /// Reads a value at an offset reported by an earlier walk of this bucket.
    pub fn read_at(
        &self,
        file: &dyn ReadOnlyFile,
        offset: u64,
        buf: &mut [u8],
    ) -> Result<(), DataError> {
        match self {
            Self::Paged(_) => file.read_at(offset, buf),
            Self::Inline(page) => InMemoryFile(page).read_at(offset, buf),
        }
    }
}

/// The value of a key in a leaf.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LeafContent<'n> {
    Value(&'n [u8]),
    Bucket(BoltBucket),
}

/// A validated tree page: its elements are in bounds, do not overlap and have ascending keys.
#[derive(Debug)]
pub(crate) struct TreeNode {
    bytes: Vec<u8>,
    pub(crate) is_leaf: bool,
    elements: Vec<NodeElement>,
}

#[derive(Debug)]
struct NodeElement {
    key: Range<usize>,
    /// The value's byte range. Only used in leaves.
    value: Range<usize>,
    is_bucket: bool,
    /// The child's page ID. Only used in branches.
    child: u64,
}

/// Returns the overflow page count from a page header, after checking that the header's page ID is
/// `id`.
pub(crate) fn overflow_count(page: &[u8], id: u64) -> Result<u64, DataError> {
    let header_id = u64_at(page, 0);
    if header_id != id {
        return Err(corrupt(format!("calls itself {header_id}")));
    }
    Ok(u64::from(u32_at(page, 12)))
}

impl TreeNode {
    /// Parses and validates a page. bbolt itself would trust its contents.
    pub(crate) fn parse(bytes: Vec<u8>) -> Result<Self, DataError> {
        let (Some(flags), Some(count)) = (bytes.get(8..10), bytes.get(10..12)) else {
            return Err(corrupt("shorter than a page's header"));
        };
        let is_leaf = match u16::from_le_bytes([flags[0], flags[1]]) {
            LEAF_PAGE_FLAG => true,
            BRANCH_PAGE_FLAG => false,
            other => {
                return Err(corrupt(format!(
                    "neither a branch nor a leaf but {other:#x}"
                )));
            }
        };
        let count = usize::from(u16::from_le_bytes([count[0], count[1]]));
        let elements = (0..count).map(|index| parse_element(&bytes, is_leaf, index));
        let elements: Vec<NodeElement> = elements
            .collect::<Option<_>>()
            .ok_or_else(|| corrupt("an element past the end of the page"))?;
        // Reject overlapping elements, which would let a page yield far more data than its own
        // length. bbolt always writes the elements one after the other (`WriteInodeToPage`; before
        // 1.4 `write` in `node.go`).
        let length =
            |element: &NodeElement| ELEMENT_HEADER_LEN + element.value.end - element.key.start;
        if PAGE_HEADER_LEN + elements.iter().map(length).sum::<usize>() > bytes.len() {
            return Err(corrupt("elements that overlap"));
        }
        if elements
            .iter()
            .any(|element| element.key.len() > MAX_KEY_LEN)
        {
            return Err(corrupt("a key longer than bbolt takes"));
        }
        if elements.is_empty() && !is_leaf {
            return Err(corrupt("a branch without children"));
        }
        let node = Self {
            bytes,
            is_leaf,
            elements,
        };
        if (1..node.len()).any(|index| node.key(index - 1) >= node.key(index)) {
            return Err(corrupt("keys out of order"));
        }
        Ok(node)
    }

    /// Returns the node's size in bytes, including overflow pages.
    pub(super) fn size(&self) -> u64 {
        self.bytes.len() as u64
    }

    pub(crate) fn len(&self) -> usize {
        self.elements.len()
    }

    pub(crate) fn key(&self, index: usize) -> &[u8] {
        &self.bytes[self.elements[index].key.clone()]
    }

    /// Returns the offset of a leaf element's value within the page.
    pub(super) fn value_offset(&self, index: usize) -> u64 {
        self.elements[index].value.start as u64
    }

    pub(crate) fn child(&self, index: usize) -> u64 {
        self.elements[index].child
    }

    /// Returns the index of the branch's child that would contain `key`: the last one whose first
    /// key is not greater.
    pub(super) fn find_child(&self, key: &[u8]) -> usize {
        self.elements
            .partition_point(|element| &self.bytes[element.key.clone()] <= key)
            .saturating_sub(1)
    }

    /// Returns the index of `key` in a leaf.
    pub(super) fn position(&self, key: &[u8]) -> Option<usize> {
        self.elements
            .binary_search_by(|element| self.bytes[element.key.clone()].cmp(key))
            .ok()
    }

    /// Returns the value or nested bucket of a leaf element.
    pub(crate) fn content(&self, index: usize) -> Result<LeafContent<'_>, DataError> {
        let element = &self.elements[index];
        let value = &self.bytes[element.value.clone()];
        if !element.is_bucket {
            return Ok(LeafContent::Value(value));
        }
        if value.len() < BUCKET_HEADER_LEN {
            return Err(corrupt("a bucket shorter than its header"));
        }
        if value.len() > BUCKET_HEADER_LEN + MAX_INLINE_BUCKET_LEN {
            return Err(DataError::Unsupported(
                "an inline bucket longer than bbolt makes them".to_owned(),
            ));
        }
        Ok(LeafContent::Bucket(match u64_at(value, 0) {
            0 => BoltBucket::Inline(value[BUCKET_HEADER_LEN..].to_vec()),
            root => BoltBucket::Paged(root),
        }))
    }
}

/// Parses an element, or returns `None` if it extends past the page. Its offsets are relative to
/// its own header.
fn parse_element(bytes: &[u8], is_leaf: bool, index: usize) -> Option<NodeElement> {
    let from = PAGE_HEADER_LEN + index * ELEMENT_HEADER_LEN;
    let element = bytes.get(from..from + ELEMENT_HEADER_LEN)?;
    let field = |offset| usize::try_from(u32_at(element, offset)).ok();
    let (position, key, value) = if is_leaf {
        (field(4)?, field(8)?, field(12)?)
    } else {
        (field(0)?, field(4)?, 0)
    };
    let key = from.checked_add(position)?..from.checked_add(position)?.checked_add(key)?;
    let value = key.end..key.end.checked_add(value)?;
    if value.end > bytes.len() {
        return None;
    }
    Some(NodeElement {
        is_bucket: is_leaf && u32_at(element, 0) & BUCKET_LEAF_FLAG != 0,
        child: u64_at(element, 8),
        key,
        value,
    })
}

/// Reads a little-endian `u32` at the given offset, which must be in bounds.
pub(super) fn u32_at(bytes: &[u8], offset: usize) -> u32 {
    bytes[offset..offset + 4]
        .iter()
        .rev()
        .fold(0, |number, byte| number << 8 | u32::from(*byte))
}

/// Reads a little-endian `u64` at the given offset, which must be in bounds.
pub(crate) fn u64_at(bytes: &[u8], offset: usize) -> u64 {
    u64::from(u32_at(bytes, offset)) | u64::from(u32_at(bytes, offset + 4)) << 32
}

#[cfg(test)]
mod tests {
    use etcd_writers::bbolt::{self, PAGE_SIZE, PageSpec, inline_bucket, value};

    use super::*;

    fn leaf(elements: Vec<bbolt::LeafItem>) -> Vec<u8> {
        PageSpec::Leaf(elements).encode(3)
    }

    fn parse_error(bytes: Vec<u8>) -> Option<DataError> {
        TreeNode::parse(bytes).err()
    }

    #[test]
    fn overlapping_elements_are_corrupt() {
        let mut page = leaf(vec![value(b"a", &[7; 100]), value(b"b", &[7; 100])]);
        assert_eq!(parse_error(page.clone()), None, "a full page should parse");
        // The first value now overlaps the second element.
        page[PAGE_HEADER_LEN + 12] += 1;
        assert_eq!(
            parse_error(page.clone()),
            Some(corrupt("elements that overlap"))
        );
        page.resize(PAGE_SIZE, 0);
        assert_eq!(
            parse_error(page),
            None,
            "an overlap should go undetected in a page that is not full"
        );
        let branch = PageSpec::Branch(vec![(b"ab".to_vec(), 4), (b"b".to_vec(), 5)]).encode(3);
        assert_eq!(parse_error(branch.clone()), None);
        // The second key now begins at the last byte of the first one.
        let mut shared = branch;
        shared[PAGE_HEADER_LEN + ELEMENT_HEADER_LEN] -= 1;
        shared[PAGE_HEADER_LEN + ELEMENT_HEADER_LEN + 4] += 1;
        assert_eq!(parse_error(shared), Some(corrupt("elements that overlap")));
    }

    #[test]
    fn oversized_key_is_corrupt() {
        assert_eq!(parse_error(leaf(vec![value(&[7; MAX_KEY_LEN], b"")])), None);
        let longer = leaf(vec![value(&[7; MAX_KEY_LEN + 1], b"")]);
        assert_eq!(
            parse_error(longer),
            Some(corrupt("a key longer than bbolt takes"))
        );
    }

    #[test]
    fn oversized_inline_bucket_is_unsupported() {
        let bucket = |length: usize| {
            let page = leaf(vec![inline_bucket(
                "b",
                vec![value(
                    b"k",
                    &vec![7; length - PAGE_HEADER_LEN - ELEMENT_HEADER_LEN - 1],
                )],
            )]);
            TreeNode::parse(page)
                .expect("the page should parse")
                .content(0)
                .map(|_| ())
        };
        assert_eq!(bucket(MAX_INLINE_BUCKET_LEN), Ok(()));
        assert!(matches!(
            bucket(MAX_INLINE_BUCKET_LEN + 1),
            Err(DataError::Unsupported(_))
        ));
    }
}
