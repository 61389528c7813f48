//! Databases that claim to be larger than they are, or that are as large as the limits allow.

use etcd_writers::bbolt::{
    self, ELEMENT_HEADER_SIZE, FIRST_PAGE, LeafItem, LeafItemKind, PAGE_HEADER_SIZE, PAGE_SIZE,
    PageFlag, PageSpec, branch_element, bucket, header, inline_bucket, leaf_element, page_span,
    value,
};
use etcd_writers::mvcc::revision;
use etcd_writers::protobuf::bytes;

/// The largest supported page size in bytes, including overflow.
const MAX_NODE_SIZE: usize = 32 << 20;
/// The ID of the first page after the root.
const FIRST_DATA_PAGE: u64 = FIRST_PAGE + 1;

/// Builds a leaf page with one value.
fn leaf(id: u64, key: &[u8], contents: &[u8]) -> Vec<u8> {
    PageSpec::Leaf(vec![value(key, contents)]).encode(id)
}

fn max_size_branch(id: u64, children: Vec<(Vec<u8>, u64)>) -> Vec<u8> {
    PageSpec::Branch(children).encode_padded(id, MAX_NODE_SIZE)
}

/// Builds a leaf page with one member, which etcd needs in order to start.
fn member_leaf(id: u64) -> Vec<u8> {
    leaf(
        id,
        b"91bc3c398fb3c146",
        br#"{"id":10501334649042878790,"name":"a"}"#,
    )
}

/// Builds a database with `pages` starting at [`FIRST_DATA_PAGE`]. `key` and `members` are the root
/// pages of those buckets.
fn build_db(consistent_index: u64, key: u64, members: u64, pages: &[Vec<u8>]) -> Vec<u8> {
    let cluster = inline_bucket("cluster", vec![value(b"clusterVersion", b"3.4.0")]);
    build_db_with_cluster(cluster, consistent_index, key, members, pages)
}

fn build_db_with_cluster(
    cluster: LeafItem,
    consistent_index: u64,
    key: u64,
    members: u64,
    pages: &[Vec<u8>],
) -> Vec<u8> {
    let index = value(b"consistent_index", &consistent_index.to_be_bytes());
    let root = PageSpec::Leaf(vec![
        cluster,
        bucket("key", key),
        bucket("members", members),
        inline_bucket("meta", vec![index]),
    ]);
    let pages = [&[root.encode(FIRST_PAGE)], pages].concat();
    bbolt::file([(FIRST_PAGE, 9); 2], &pages)
}

/// Returns the buckets other than `key` that a valid database has.
pub(crate) fn metadata_buckets(consistent_index: u64) -> [(&'static str, Vec<LeafItem>); 3] {
    let index = value(b"consistent_index", &consistent_index.to_be_bytes());
    [
        ("cluster", vec![value(b"clusterVersion", b"3.4.0")]),
        ("members", Vec::new()),
        ("meta", vec![index]),
    ]
}

/// Builds a database with a 16 MiB page of a thousand values, each of which extends to the end of
/// the page.
pub(crate) fn overlapping_values(consistent_index: u64) -> Vec<u8> {
    let (length, count) = (16 << 20, 1000);
    let mut page = header(FIRST_DATA_PAGE, PageFlag::Leaf, count, length);
    let keys = PAGE_HEADER_SIZE + count * ELEMENT_HEADER_SIZE;
    for i in 0..count {
        let (from, key) = (PAGE_HEADER_SIZE + i * ELEMENT_HEADER_SIZE, keys + i * 4);
        page.extend(leaf_element(
            LeafItemKind::Value,
            key - from,
            4,
            length - key - 4,
        ));
    }
    page.extend((0..count).flat_map(|i| {
        u32::try_from(i)
            .expect("the index should fit")
            .to_be_bytes()
    }));
    page.resize(length, b'x');
    let last = FIRST_DATA_PAGE + (length / PAGE_SIZE) as u64;
    build_db(
        consistent_index,
        last,
        FIRST_DATA_PAGE,
        &[page, leaf(last, &revision(1, 0), b"")],
    )
}

/// Builds a database with 30,000 overlapping keys, each a prefix of the next.
pub(crate) fn overlapping_keys(consistent_index: u64) -> Vec<u8> {
    let count = 30_000;
    let length = PAGE_HEADER_SIZE + count * (ELEMENT_HEADER_SIZE + 1) + 17;
    let mut page = header(FIRST_DATA_PAGE, PageFlag::Branch, count, length);
    for i in 0..count {
        page.extend(branch_element(
            (count - i) * ELEMENT_HEADER_SIZE,
            17 + i,
            FIRST_DATA_PAGE + 1000,
        ));
    }
    page.extend([revision(1, 0), vec![1; count]].concat());
    let last = FIRST_DATA_PAGE + page_span(&page);
    build_db(
        consistent_index,
        FIRST_DATA_PAGE,
        last,
        &[page, member_leaf(last)],
    )
}

/// Builds a database of nested branches with the maximum number of keys per page. Each branch is
/// the first child of its parent.
pub(crate) fn wide_branches(consistent_index: u64) -> Vec<u8> {
    let length = PAGE_HEADER_SIZE + 65_535 * (ELEMENT_HEADER_SIZE + 17);
    let size = length.div_ceil(PAGE_SIZE) as u64;
    // Each tree level varies a different 16-bit part of the revision key. These are the parts' bit
    // shifts, most significant first: three in the main revision and four in the sub revision.
    let digits = [47, 31, 15, 48, 32, 16, 0];
    let levels = digits.len() as u64;
    let last = FIRST_DATA_PAGE + levels * size;
    let level = |(level, shift): (usize, u64)| {
        let id = FIRST_DATA_PAGE + level as u64 * size;
        let key = |digit: u64| {
            if level < 3 {
                revision(digit << shift, 0)
            } else {
                revision(0, digit << shift)
            }
        };
        let child = |digit: u64| if digit == 0 { id + size } else { last };
        let keys: Vec<_> = (0..65_535)
            .map(|digit| (key(digit), child(digit)))
            .collect();
        PageSpec::Branch(keys).encode(id)
    };
    let mut pages: Vec<Vec<u8>> = digits.into_iter().enumerate().map(level).collect();
    pages.extend([
        leaf(last, &revision(1 << 62, 0), b""),
        member_leaf(last + 1),
    ]);
    build_db(consistent_index, FIRST_DATA_PAGE, last + 1, &pages)
}

/// Builds a database with two branches under a third. Each is a maximum-size page filled with
/// maximum-length keys.
pub(crate) fn long_keys(consistent_index: u64) -> Vec<u8> {
    const MAX_KEY_LEN: usize = 32 << 10;
    let count = (MAX_NODE_SIZE - PAGE_HEADER_SIZE) / (ELEMENT_HEADER_SIZE + MAX_KEY_LEN);
    let size = (MAX_NODE_SIZE / PAGE_SIZE) as u64;
    let [first, second, last] = [1, 2, 3].map(|i| FIRST_DATA_PAGE + i * size);
    let long = |prefix: [u16; 2]| {
        let mut key: Vec<u8> = prefix.into_iter().flat_map(u16::to_be_bytes).collect();
        key.resize(MAX_KEY_LEN, 0);
        key
    };
    let numbers = || 0..u16::try_from(count).expect("the count should fit");
    // These pages do not exist. A deep inspection hits the memory limit before it reaches them.
    let beyond = last + 2;
    let root = numbers().map(|i| {
        let child = [first, second]
            .get(usize::from(i))
            .copied()
            .unwrap_or(beyond + u64::from(i));
        (
            long([i, 0]),
            if usize::from(i) + 1 == count {
                last
            } else {
                child
            },
        )
    });
    let children = |parent: u16| {
        numbers()
            .map(move |i| (long([parent, i]), beyond + u64::from(i)))
            .collect::<Vec<_>>()
    };
    let pages = [
        max_size_branch(FIRST_DATA_PAGE, root.collect()),
        max_size_branch(first, children(0)),
        max_size_branch(second, children(1)),
        leaf(last, &revision(1 << 62, 0), b""),
        member_leaf(last + 1),
    ];
    let pages = [&pages[..], &vec![vec![0; PAGE_SIZE]; count]].concat();
    build_db(consistent_index, FIRST_DATA_PAGE, last + 1, &pages)
}

/// Builds a database with a maximum-size leaf under two maximum-size branches.
pub(crate) fn max_size_pages(consistent_index: u64) -> Vec<u8> {
    let size = (MAX_NODE_SIZE / PAGE_SIZE) as u64;
    let above = |i: u64| {
        max_size_branch(
            FIRST_DATA_PAGE + i * size,
            vec![(revision(1, 0), FIRST_DATA_PAGE + (i + 1) * size)],
        )
    };
    // A `mvccpb.KeyValue` that has only a value: the field's tag, its length in four bytes, and the
    // bytes.
    let length = MAX_NODE_SIZE - PAGE_HEADER_SIZE - ELEMENT_HEADER_SIZE - 17 - 5;
    let key_value = bytes(5, &vec![7; length]);
    let lowest = leaf(FIRST_DATA_PAGE + 2 * size, &revision(1, 0), &key_value);
    let last = FIRST_DATA_PAGE + 3 * size;
    build_db(
        consistent_index,
        FIRST_DATA_PAGE,
        last,
        &[above(0), above(1), lowest, member_leaf(last)],
    )
}

/// Builds a database whose cluster version fills a maximum-size page.
pub(crate) fn oversized_version(consistent_index: u64) -> Vec<u8> {
    let name = b"clusterVersion";
    let version = leaf(
        FIRST_DATA_PAGE,
        name,
        &vec![b'3'; MAX_NODE_SIZE - PAGE_HEADER_SIZE - ELEMENT_HEADER_SIZE - name.len()],
    );
    let last = FIRST_DATA_PAGE + (MAX_NODE_SIZE / PAGE_SIZE) as u64;
    build_db_with_cluster(
        bucket("cluster", FIRST_DATA_PAGE),
        consistent_index,
        last,
        last,
        &[version, member_leaf(last)],
    )
}
