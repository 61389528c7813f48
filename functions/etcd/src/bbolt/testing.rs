//! Builds small bbolt databases for this crate's tests.

use etcd_writers::bbolt::{
    self, FIRST_PAGE, LeafItem, PAGE_SIZE, PageSpec, bucket, inline_bucket, value,
};
use etcd_writers::mvcc::{KeyValueSpec, revision};

/// A test database: two meta pages, followed by the given pages.
#[derive(Clone)]
pub(crate) struct DbFixture {
    pub(crate) pages: Vec<PageSpec>,
    /// The root page ID and transaction ID of each meta page.
    pub(crate) metas: [(u64, u64); 2],
}

impl DbFixture {
    /// Creates a database from `pages`, which are numbered from 2. Meta page 0 is the newer one.
    pub(crate) fn new(pages: &[PageSpec], root: u64) -> Self {
        Self {
            pages: pages.to_vec(),
            metas: [(root, 10), (root, 9)],
        }
    }

    /// Creates an etcd 3.4 database with one member, at revision 4 and index 9.
    pub(crate) fn etcd_3_4() -> Self {
        Self::at_revision(4, 9)
    }

    pub(crate) fn at_revision(main: u64, consistent_index: u64) -> Self {
        Self::for_version("3.4.0", main, consistent_index)
    }

    /// Creates an etcd 3.5 database with these values in the `meta` bucket.
    pub(crate) fn etcd_3_5(consistent_index: u64, conf_state: &str, term: &[u8]) -> Self {
        let consistent_index = value(b"consistent_index", &consistent_index.to_be_bytes());
        let meta = vec![
            value(b"confState", conf_state.as_bytes()),
            consistent_index,
            value(b"term", term),
        ];
        Self::for_version("3.5.0", 7, 0).with_bucket("meta", meta)
    }

    /// Creates a database for the given etcd version. `main` is the revision of its last key.
    pub(crate) fn for_version(version: &str, main: u64, consistent_index: u64) -> Self {
        let member =
            br#"{"id":10501334649042878790,"peerURLs":["http://localhost:2380"],"name":"a"}"#;
        let root = PageSpec::Leaf(vec![
            inline_bucket(
                "cluster",
                vec![value(b"clusterVersion", version.as_bytes())],
            ),
            bucket("key", 3),
            inline_bucket("members", vec![value(b"91bc3c398fb3c146", member)]),
            inline_bucket(
                "meta",
                vec![value(b"consistent_index", &consistent_index.to_be_bytes())],
            ),
        ]);
        let branch = PageSpec::Branch(vec![(revision(1, 0), 4), (revision(3, 0), 5)]);
        let key_value = KeyValueSpec {
            create_revision: 1,
            mod_revision: 1,
            version: 1,
            ..KeyValueSpec::new(b"k", b"v")
        };
        let leaf =
            |keys: [u64; 2]| PageSpec::Leaf(keys.map(|main| key_value.at_revision(main)).into());
        Self::new(&[root, branch, leaf([1, 2]), leaf([3, main])], 2)
    }

    /// Creates a valid database whose `members` bucket has the given number of leaf pages.
    pub(crate) fn with_member_pages(pages: u8, consistent_index: u64) -> Self {
        let meta = inline_bucket(
            "meta",
            vec![value(b"consistent_index", &consistent_index.to_be_bytes())],
        );
        let root = PageSpec::Leaf(vec![bucket("key", 3), bucket("members", 4), meta]);
        let key = PageSpec::Leaf(vec![value(&revision(7, 0), b"kv")]);
        let branch = PageSpec::Branch((0..pages).map(|i| (vec![i], 5 + u64::from(i))).collect());
        let leaves = (0..pages).map(|i| PageSpec::Leaf(vec![value(&[i], &[7; 4000])]));
        let pages: Vec<PageSpec> = [root, key, branch].into_iter().chain(leaves).collect();
        Self::new(&pages, 2)
    }

    /// Returns a copy with the named top-level bucket replaced.
    pub(crate) fn with_bucket(&self, name: &str, elements: Vec<LeafItem>) -> Self {
        let mut other = self.clone();
        let PageSpec::Leaf(root) = &mut other.pages[0] else {
            panic!("the root should be a leaf")
        };
        root.retain(|bucket| bucket.key != name.as_bytes());
        root.push(inline_bucket(name, elements));
        root.sort_by(|a, b| a.key.cmp(&b.key));
        other
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let numbered = self.pages.iter().zip(FIRST_PAGE..);
        let pages: Vec<_> = numbered.map(|(page, id)| page.encode(id)).collect();
        assert!(
            pages.iter().all(|page| page.len() <= PAGE_SIZE),
            "each page should fit in PAGE_SIZE"
        );
        bbolt::file(self.metas, &pages)
    }
}
