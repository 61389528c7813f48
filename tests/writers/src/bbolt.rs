//! Encodes bbolt pages. The caller assigns the page IDs, and so can link pages arbitrarily.

/// The page size in bytes. A longer page overflows into the following page IDs.
pub const PAGE_SIZE: usize = 4096;
/// The length of a page's header in bytes.
pub const PAGE_HEADER_SIZE: usize = 16;
/// The length of an element's header in bytes.
pub const ELEMENT_HEADER_SIZE: usize = 16;
/// The ID of the first page after the two meta pages.
pub const FIRST_PAGE: u64 = 2;

/// A key-value pair in a leaf page.
#[derive(Clone)]
pub struct LeafItem {
    /// The key. A valid leaf is sorted by key.
    pub key: Vec<u8>,
    /// The value, or the header of a nested bucket.
    pub value: Vec<u8>,
    kind: LeafItemKind,
}

/// The type of a leaf element, as stored in its flags.
#[derive(Clone, Copy)]
pub enum LeafItemKind {
    /// A plain value.
    Value = 0,
    /// A nested bucket.
    Bucket = 1,
}

/// Builds a plain key-value element.
pub fn value(key: &[u8], value: &[u8]) -> LeafItem {
    LeafItem {
        key: key.to_vec(),
        value: value.to_vec(),
        kind: LeafItemKind::Value,
    }
}

/// Builds a bucket element whose tree is rooted at page `root`.
pub fn bucket(name: &str, root: u64) -> LeafItem {
    let sequence = 0;
    LeafItem {
        key: name.into(),
        value: [root, sequence].map(u64::to_le_bytes).concat(),
        kind: LeafItemKind::Bucket,
    }
}

/// Builds an inline bucket, which is stored in its parent's value.
pub fn inline_bucket(name: &str, elements: Vec<LeafItem>) -> LeafItem {
    let mut bucket = bucket(name, 0);
    bucket.value.extend(PageSpec::Leaf(elements).encode(0));
    bucket
}

/// A page of a bucket's tree.
#[derive(Clone)]
pub enum PageSpec {
    /// A branch page, with the first key and page ID of each child.
    Branch(Vec<(Vec<u8>, u64)>),
    /// A leaf page, which holds values and nested buckets.
    Leaf(Vec<LeafItem>),
}

impl PageSpec {
    /// Encodes the page, without padding after its last element.
    pub fn encode(&self, id: u64) -> Vec<u8> {
        self.encode_padded(id, 0)
    }

    /// Encodes the page, zero-padded to a minimum of `min_length` bytes.
    pub fn encode_padded(&self, id: u64, min_length: usize) -> Vec<u8> {
        let (kind, count) = match self {
            Self::Branch(children) => (PageFlag::Branch, children.len()),
            Self::Leaf(elements) => (PageFlag::Leaf, elements.len()),
        };
        let mut headers = Vec::new();
        let mut data = Vec::new();
        for index in 0..count {
            let distance = (count - index) * ELEMENT_HEADER_SIZE + data.len();
            match self {
                Self::Branch(children) => {
                    let (key, child) = &children[index];
                    headers.extend(branch_element(distance, key.len(), *child));
                    data.extend_from_slice(key);
                }
                Self::Leaf(elements) => {
                    let LeafItem {
                        key,
                        value,
                        kind: element_kind,
                    } = &elements[index];
                    headers.extend(leaf_element(
                        *element_kind,
                        distance,
                        key.len(),
                        value.len(),
                    ));
                    data.extend_from_slice(key);
                    data.extend_from_slice(value);
                }
            }
        }
        let length = min_length.max(PAGE_HEADER_SIZE + headers.len() + data.len());
        let mut page = [header(id, kind, count, length), headers, data].concat();
        page.resize(length, 0);
        page
    }
}

/// The type of a page, as stored in its flags.
#[derive(Clone, Copy)]
pub enum PageFlag {
    /// See [`PageSpec::Branch`].
    Branch = 1,
    /// See [`PageSpec::Leaf`].
    Leaf = 2,
    /// A meta page. The first two pages have this type.
    Meta = 4,
}

/// Encodes the header of a page with `count` elements and a total of `length` bytes.
pub fn header(id: u64, kind: PageFlag, count: usize, length: usize) -> Vec<u8> {
    let count = u16::try_from(count).expect("the count should fit in u16");
    let overflow = length.div_ceil(PAGE_SIZE) - 1;
    [
        &id.to_le_bytes()[..],
        &(kind as u16).to_le_bytes(),
        &count.to_le_bytes(),
        &encode_u32(overflow),
    ]
    .concat()
}

/// Encodes a branch element's header. `distance` is the key's byte offset from the start of this
/// header.
pub fn branch_element(distance: usize, key_length: usize, child: u64) -> Vec<u8> {
    [
        &encode_u32(distance)[..],
        &encode_u32(key_length),
        &child.to_le_bytes(),
    ]
    .concat()
}

/// Encodes a leaf element's header. `distance` is the key's byte offset from the start of this
/// header.
pub fn leaf_element(
    kind: LeafItemKind,
    distance: usize,
    key_length: usize,
    value_length: usize,
) -> Vec<u8> {
    [kind as usize, distance, key_length, value_length]
        .map(encode_u32)
        .concat()
}

/// Returns the number of page IDs that `page` occupies, including overflow.
pub fn page_span(page: &[u8]) -> u64 {
    page.len().div_ceil(PAGE_SIZE) as u64
}

/// Encodes a complete file: two meta pages, each given as a root page and transaction ID, followed
/// by `pages` from [`FIRST_PAGE`] on.
pub fn file(metas: [(u64, u64); 2], pages: &[Vec<u8>]) -> Vec<u8> {
    let high_water = FIRST_PAGE + pages.iter().map(|page| page_span(page)).sum::<u64>();
    let mut file = meta_pages(metas, high_water);
    for page in pages {
        append_padded(&mut file, page);
    }
    file
}

/// Encodes the two meta pages of a file whose first unused page ID is `high_water`.
pub(crate) fn meta_pages(metas: [(u64, u64); 2], high_water: u64) -> Vec<u8> {
    const MAGIC: usize = 0xED0C_DAED;
    const VERSION: usize = 2;
    const NO_FREELIST: u64 = u64::MAX;
    let (flags, sequence) = (0, 0);
    let mut pages = Vec::new();
    for (id, (root, transaction)) in (0..).zip(metas) {
        let mut meta = [MAGIC, VERSION, PAGE_SIZE, flags].map(encode_u32).concat();
        for number in [root, sequence, NO_FREELIST, high_water, transaction] {
            meta.extend(number.to_le_bytes());
        }
        meta.extend(checksum(&meta).to_le_bytes());
        append_padded(
            &mut pages,
            &[header(id, PageFlag::Meta, 0, PAGE_SIZE), meta].concat(),
        );
    }
    pages
}

/// Computes the 64-bit FNV-1a hash.
fn checksum(bytes: &[u8]) -> u64 {
    const OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
    const PRIME: u64 = 0x0100_0000_01b3;
    let step = |sum: u64, byte: &u8| (sum ^ u64::from(*byte)).wrapping_mul(PRIME);
    bytes.iter().fold(OFFSET_BASIS, step)
}

fn append_padded(file: &mut Vec<u8>, page: &[u8]) {
    file.extend_from_slice(page);
    file.resize(file.len().next_multiple_of(PAGE_SIZE), 0);
}

fn encode_u32(number: usize) -> [u8; 4] {
    u32::try_from(number)
        .expect("the number should fit in u32")
        .to_le_bytes()
}
