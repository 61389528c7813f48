//! Writes the small databases and the protobuf messages that this crate's tests read.

/// The size of a page in these databases.
const PAGE: usize = 4096;
/// The page with the names of the buckets, and the one with the bucket `key`.
const ROOT_PAGE: u64 = 2;
const KEYS_PAGE: u64 = 3;

/// An empty map in CBOR. Kubernetes 1.34 stores a custom object with the same first three bytes if
/// the feature gate `CBORServingAndStorage` is on (`NewCRDRESTOptionsGetter`).
pub(crate) const IN_CBOR: &[u8] = b"\xd9\xd9\xf7\xa0";

/// An element of a leaf of bbolt.
#[derive(Clone)]
pub(crate) struct Element {
    is_bucket: bool,
    key: Vec<u8>,
    value: Vec<u8>,
}

pub(crate) fn value(key: &[u8], value: &[u8]) -> Element {
    Element {
        is_bucket: false,
        key: key.to_vec(),
        value: value.to_vec(),
    }
}

/// A revision's key, as etcd's `mvcc` writes it.
pub(crate) fn revision(main: u64, sub: u64) -> Vec<u8> {
    [&main.to_be_bytes()[..], b"_", &sub.to_be_bytes()].concat()
}

/// A value as etcd's `mvcc` writes it.
fn key_value(key: &str, value: &[u8]) -> Vec<u8> {
    [
        bytes(1, key.as_bytes()),
        number(2, 1),
        number(3, 1),
        number(4, 1),
        bytes(5, value),
    ]
    .concat()
}

pub(crate) fn put(main: u64, key: &str, object: &[u8]) -> Element {
    value(&revision(main, 0), &key_value(key, object))
}

pub(crate) fn deleted(main: u64, key: &str) -> Element {
    value(
        &[&revision(main, 0)[..], b"t"].concat(),
        &bytes(1, key.as_bytes()),
    )
}

/// An object in the form of the API server.
pub(crate) fn stored(api_version: &str, kind: &str, raw: &[u8]) -> Vec<u8> {
    let of = [bytes(1, api_version.as_bytes()), bytes(2, kind.as_bytes())].concat();
    [b"k8s\0", &bytes(1, &of)[..], &bytes(2, raw)].concat()
}

/// A database that has only the bucket `key`, in one page, which is as long as the elements need.
pub(crate) fn db(elements: impl IntoIterator<Item = Element>) -> Vec<u8> {
    db_after(10, elements)
}

/// The same, as the transaction with this number has left it.
pub(crate) fn db_after(transaction: u64, elements: impl IntoIterator<Item = Element>) -> Vec<u8> {
    let keys = leaf(KEYS_PAGE, &Vec::from_iter(elements));
    let pages = KEYS_PAGE + (keys.len() / PAGE) as u64;
    let root = leaf(ROOT_PAGE, &[bucket("key", KEYS_PAGE)]);
    [meta(0, transaction, pages), meta(1, 9, pages), root, keys].concat()
}

/// A database whose compaction up to this revision has begun, and has not removed anything yet.
pub(crate) fn db_compacted(up_to: u64, elements: impl IntoIterator<Item = Element>) -> Vec<u8> {
    let keys = leaf(KEYS_PAGE, &Vec::from_iter(elements));
    let notes_page = KEYS_PAGE + (keys.len() / PAGE) as u64;
    let notes = leaf(
        notes_page,
        &[value(b"scheduledCompactRev", &revision(up_to, 0))],
    );
    let root = leaf(
        ROOT_PAGE,
        &[bucket("key", KEYS_PAGE), bucket("meta", notes_page)],
    );
    let pages = notes_page + 1;
    [meta(0, 10, pages), meta(1, 9, pages), root, keys, notes].concat()
}

fn bucket(name: &str, page: u64) -> Element {
    Element {
        is_bucket: true,
        key: name.as_bytes().to_vec(),
        value: [page.to_le_bytes(), [0; 8]].concat(),
    }
}

fn meta(id: u64, transaction: u64, pages: u64) -> Vec<u8> {
    const META: u16 = 4;
    let mut body = [0xED0C_DAED, 2, small(PAGE), 0]
        .map(u32::to_le_bytes)
        .concat();
    body.extend(
        [ROOT_PAGE, 0, u64::MAX, pages, transaction]
            .map(u64::to_le_bytes)
            .concat(),
    );
    // The checksum is FNV-1a.
    let mut checksum = 0xcbf2_9ce4_8422_2325_u64;
    for byte in &body {
        checksum = (checksum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    }
    body.extend(checksum.to_le_bytes());
    page(id, META, 0, &body)
}

fn leaf(id: u64, elements: &[Element]) -> Vec<u8> {
    const LEAF: u16 = 2;
    let mut heads = Vec::new();
    let mut data = Vec::new();
    for (
        nth,
        Element {
            is_bucket,
            key,
            value,
        },
    ) in elements.iter().enumerate()
    {
        let position = (elements.len() - nth) * 16 + data.len();
        for number in [usize::from(*is_bucket), position, key.len(), value.len()] {
            heads.extend(small(number).to_le_bytes());
        }
        data.extend([&key[..], value].concat());
    }
    page(id, LEAF, elements.len(), &[heads, data].concat())
}

fn page(id: u64, flags: u16, count: usize, body: &[u8]) -> Vec<u8> {
    let pages = (16 + body.len()).div_ceil(PAGE);
    let mut page = id.to_le_bytes().to_vec();
    page.extend(flags.to_le_bytes());
    page.extend(u16::try_from(count).expect("few").to_le_bytes());
    page.extend(small(pages - 1).to_le_bytes());
    page.extend(body);
    page.resize(pages * PAGE, 0);
    page
}

fn small(number: usize) -> u32 {
    u32::try_from(number).expect("small")
}

/// A varint of protobuf.
pub(crate) fn varint(mut number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number > 0x7f {
        bytes.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    bytes.push(number.to_le_bytes()[0]);
    bytes
}

/// A field of protobuf with a number.
pub(crate) fn number(field: u64, number: u64) -> Vec<u8> {
    [varint(field << 3), varint(number)].concat()
}

/// A field of protobuf with bytes.
pub(crate) fn bytes(field: u64, bytes: &[u8]) -> Vec<u8> {
    [
        &varint(field << 3 | 2)[..],
        &varint(bytes.len() as u64),
        bytes,
    ]
    .concat()
}
