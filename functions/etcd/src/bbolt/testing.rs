//! Builds small databases byte by byte.

use super::meta::fnv;
use crate::protobuf::testing::{bytes, number};

/// The size of a page in these databases.
pub(crate) const PAGE: usize = 4096;

/// A page's elements.
#[derive(Clone)]
pub(crate) enum Page {
    /// Keys and the pages under them.
    Branch(Vec<(Vec<u8>, u64)>),
    Leaf(Vec<Element>),
}

/// A leaf's element: flags, key, value.
pub(crate) type Element = (u32, Vec<u8>, Vec<u8>);

pub(crate) fn value(key: &[u8], value: &[u8]) -> Element {
    (0, key.to_vec(), value.to_vec())
}

pub(crate) fn bucket(name: &str, root: u64) -> Element {
    (
        1,
        name.as_bytes().to_vec(),
        [root.to_le_bytes(), [0; 8]].concat(),
    )
}

/// A bucket that is stored in its parent's value.
pub(crate) fn inline(name: &str, elements: Vec<Element>) -> Element {
    let page = Page::Leaf(elements).bytes(0);
    (1, name.as_bytes().to_vec(), [vec![0; 16], page].concat())
}

/// A revision's key, as etcd's `mvcc` writes it.
pub(crate) fn revision(main: u64, sub: u64) -> Vec<u8> {
    [&main.to_be_bytes()[..], b"_", &sub.to_be_bytes()].concat()
}

/// A key and its value, as `mvcc` writes them.
fn key_value() -> Vec<u8> {
    [
        bytes(1, b"k"),
        number(2, 1),
        number(3, 1),
        number(4, 1),
        bytes(5, b"v"),
    ]
    .concat()
}

impl Page {
    pub(crate) fn bytes(&self, id: u64) -> Vec<u8> {
        let elements: Vec<Element> = match self {
            Self::Leaf(elements) => elements.clone(),
            Self::Branch(children) => children
                .iter()
                .map(|(key, _)| (0, key.clone(), Vec::new()))
                .collect(),
        };
        let number = |n: usize| u32::try_from(n).expect("small").to_le_bytes();
        let mut heads = Vec::new();
        let mut data = Vec::new();
        for (at, (flags, key, value)) in elements.iter().enumerate() {
            let position = number((elements.len() - at) * 16 + data.len());
            match self {
                Self::Leaf(_) => {
                    heads.extend(
                        [
                            flags.to_le_bytes(),
                            position,
                            number(key.len()),
                            number(value.len()),
                        ]
                        .concat(),
                    );
                }
                Self::Branch(children) => {
                    heads.extend([position, number(key.len())].concat());
                    heads.extend(children[at].1.to_le_bytes());
                }
            }
            data.extend([&key[..], value].concat());
        }
        let flags: u16 = if matches!(self, Self::Leaf(_)) { 2 } else { 1 };
        let mut page = id.to_le_bytes().to_vec();
        page.extend(flags.to_le_bytes());
        page.extend(u16::try_from(elements.len()).expect("few").to_le_bytes());
        page.extend([0; 4]);
        page.extend([heads, data].concat());
        page
    }
}

/// A database: two metas, followed by the given pages.
#[derive(Clone)]
pub(crate) struct DbFile {
    pub(crate) pages: Vec<Page>,
    /// Root and transaction of each meta.
    pub(crate) metas: [(u64, u64); 2],
}

impl DbFile {
    /// The pages begin at number 2. Meta 0 is the newer one.
    pub(crate) fn new(pages: &[Page], root: u64) -> Self {
        Self {
            pages: pages.to_vec(),
            metas: [(root, 10), (root, 9)],
        }
    }

    /// A database of etcd 3.4, with one member, revision 4 and index 9.
    pub(crate) fn etcd() -> Self {
        Self::etcd_at(4, 9)
    }

    pub(crate) fn etcd_at(main: u64, consistent_index: u64) -> Self {
        Self::etcd_of("3.4.0", main, consistent_index)
    }

    /// A database of etcd 3.5, with these values in `meta`.
    pub(crate) fn etcd_3_5(consistent_index: u64, conf_state: &str, term: &[u8]) -> Self {
        let consistent_index = value(b"consistent_index", &consistent_index.to_be_bytes());
        let meta = vec![
            value(b"confState", conf_state.as_bytes()),
            consistent_index,
            value(b"term", term),
        ];
        Self::etcd_of("3.5.0", 7, 0).with_bucket("meta", meta)
    }

    /// A database of this version of etcd. `main` is the revision of its last key.
    pub(crate) fn etcd_of(version: &str, main: u64, consistent_index: u64) -> Self {
        let member =
            br#"{"id":10501334649042878790,"peerURLs":["http://localhost:2380"],"name":"a"}"#;
        let root = Page::Leaf(vec![
            inline(
                "cluster",
                vec![value(b"clusterVersion", version.as_bytes())],
            ),
            bucket("key", 3),
            inline("members", vec![value(b"91bc3c398fb3c146", member)]),
            inline(
                "meta",
                vec![value(b"consistent_index", &consistent_index.to_be_bytes())],
            ),
        ]);
        let branch = Page::Branch(vec![(revision(1, 0), 4), (revision(3, 0), 5)]);
        let leaf = |keys: [u64; 2]| {
            Page::Leaf(
                keys.map(|main| value(&revision(main, 0), &key_value()))
                    .into(),
            )
        };
        Self::new(&[root, branch, leaf([1, 2]), leaf([3, main])], 2)
    }

    /// A sound database whose bucket `members` has that many pages.
    pub(crate) fn of_many_members(pages: u8, consistent_index: u64) -> Self {
        let meta = inline(
            "meta",
            vec![value(b"consistent_index", &consistent_index.to_be_bytes())],
        );
        let root = Page::Leaf(vec![bucket("key", 3), bucket("members", 4), meta]);
        let key = Page::Leaf(vec![value(&revision(7, 0), b"kv")]);
        let branch = Page::Branch((0..pages).map(|at| (vec![at], 5 + u64::from(at))).collect());
        let leaves = (0..pages).map(|at| Page::Leaf(vec![value(&[at], &[7; 4000])]));
        let pages: Vec<Page> = [root, key, branch].into_iter().chain(leaves).collect();
        Self::new(&pages, 2)
    }

    /// Replaces the top-level bucket of that name.
    pub(crate) fn with_bucket(&self, name: &str, elements: Vec<Element>) -> Self {
        let mut other = self.clone();
        let Page::Leaf(root) = &mut other.pages[0] else {
            panic!("the root is a leaf")
        };
        root.retain(|(_, key, _)| key != name.as_bytes());
        root.push(inline(name, elements));
        root.sort_by(|a, b| a.1.cmp(&b.1));
        other
    }

    pub(crate) fn bytes(&self) -> Vec<u8> {
        let mut file = Vec::new();
        for (id, (root, txid)) in self.metas.into_iter().enumerate() {
            let mut meta: Vec<u8> = [0xED0C_DAED_u32, 2, 4096, 0]
                .into_iter()
                .flat_map(u32::to_le_bytes)
                .collect();
            let high_water = 2 + self.pages.len() as u64;
            meta.extend(
                [root, 0, u64::MAX, high_water, txid]
                    .into_iter()
                    .flat_map(u64::to_le_bytes),
            );
            meta.extend(fnv(&meta).to_le_bytes());
            let header = [&(id as u64).to_le_bytes()[..], &[4, 0, 0, 0, 0, 0, 0, 0]].concat();
            file.extend([header, meta].concat());
            file.resize((id + 1) * PAGE, 0);
        }
        for (at, page) in self.pages.iter().enumerate() {
            file.extend(page.bytes(2 + at as u64));
            file.resize((3 + at) * PAGE, 0);
        }
        file
    }
}
