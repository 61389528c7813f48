//! Builds test databases and WALs, and renders histories as text.

use std::collections::BTreeMap;
use std::sync::Arc;

use etcd_writers::bbolt::{LeafItem, PageSpec, bucket, value};
use etcd_writers::mvcc::{KeyValueSpec, revision, tombstone};
use etcd_writers::protobuf::number;
use etcd_writers::wal::{WalWriter, segment_name};

use crate::bbolt::testing::DbFixture;
use crate::files::{InMemoryFile, ReadOnlyFile};
use crate::history::{History, LogEntries, ReplayError};
use crate::tests::InMemoryFs;

/// The consistent index of [`TestDbBuilder::base`].
pub(super) const BASE_INDEX: u64 = 10;

/// A builder for test databases.
#[derive(Clone, Default)]
pub(super) struct TestDbBuilder {
    buckets: BTreeMap<&'static str, BTreeMap<Vec<u8>, Vec<u8>>>,
    /// The last revision.
    revision: u64,
    /// The create revision and version of each live key.
    live_keys: BTreeMap<String, [u64; 2]>,
}

impl TestDbBuilder {
    pub(super) fn empty() -> Self {
        Self {
            revision: 1,
            ..Self::default()
        }
        .at_index(0)
    }

    /// Creates a database at revision 4, with `a=x` at version 2 and `b=y` attached to lease 7.
    pub(super) fn base() -> Self {
        Self::empty()
            .put("a", "w")
            .put("a", "x")
            .with_lease(7)
            .put_with_lease("b", "y", 7)
            .at_index(BASE_INDEX)
    }

    pub(super) fn with_entry(mut self, bucket: &'static str, key: &[u8], value: &[u8]) -> Self {
        self.buckets
            .entry(bucket)
            .or_default()
            .insert(key.to_vec(), value.to_vec());
        self
    }

    pub(super) fn at_index(self, index: u64) -> Self {
        self.with_entry("meta", b"consistent_index", &index.to_be_bytes())
    }

    pub(super) fn put(self, key: &str, value: &str) -> Self {
        self.put_with_lease(key, value, 0)
    }

    pub(super) fn put_with_lease(mut self, key: &str, value: &str, lease: u64) -> Self {
        self.revision += 1;
        let main = self.revision;
        let [created, version] = self.live_keys.entry(key.to_owned()).or_insert([main, 0]);
        *version += 1;
        let key_value = KeyValueSpec {
            key: key.as_bytes(),
            create_revision: *created,
            mod_revision: main,
            version: *version,
            value: value.as_bytes(),
            lease,
        };
        let element = key_value.at_revision(main);
        self.with_entry("key", &element.key, &element.value)
    }

    pub(super) fn delete(mut self, key: &str) -> Self {
        self.revision += 1;
        self.live_keys.remove(key);
        let tombstone = tombstone(self.revision, key);
        self.with_entry("key", &tombstone.key, &tombstone.value)
    }

    pub(super) fn empty_record(mut self, main: u64) -> Self {
        self.revision = main;
        self.with_entry("key", &revision(main, 0), b"")
    }

    /// Records a scheduled compaction that has not removed anything yet.
    pub(super) fn compacted_at(self, main: u64) -> Self {
        self.with_entry("meta", b"scheduledCompactRev", &revision(main, 0))
    }

    pub(super) fn with_lease(self, id: u64) -> Self {
        self.with_entry("lease", &id.to_be_bytes(), &number(1, id))
    }

    pub(super) fn with_alarm(self, kind: u64, member: u64) -> Self {
        self.with_entry("alarm", &[number(1, member), number(2, kind)].concat(), b"")
    }

    pub(super) fn with_member(self, id: u64) -> Self {
        self.with_entry(
            "members",
            format!("{id:x}").as_bytes(),
            format!(r#"{{"id":{id}}}"#).as_bytes(),
        )
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let elements = |name| -> Vec<LeafItem> {
            let pairs = self.buckets.get(name).into_iter().flatten();
            pairs.map(|(key, content)| value(key, content)).collect()
        };
        let pages = [
            PageSpec::Leaf(vec![bucket("key", 3)]),
            PageSpec::Leaf(elements("key")),
        ];
        let mut file = DbFixture::new(&pages, 2);
        for name in self.buckets.keys().filter(|name| **name != "key") {
            file = file.with_bucket(name, elements(name));
        }
        file.to_bytes()
    }

    pub(super) fn to_file(&self) -> Arc<dyn ReadOnlyFile> {
        Arc::new(InMemoryFile(self.to_bytes()))
    }
}

/// Builds a data directory from WAL segments, each given with its sequence number and first index.
pub(super) fn data_dir(segments: impl IntoIterator<Item = ([u64; 2], Vec<u8>)>) -> InMemoryFs {
    let mut tree = InMemoryFs::new([]);
    for ([sequence, index], bytes) in segments {
        tree.0.insert(
            format!("data/member/wal/{}", segment_name(sequence, index)),
            bytes,
        );
    }
    tree
}

pub(super) fn read_log(files: &InMemoryFs, after_index: u64) -> Result<LogEntries, ReplayError> {
    LogEntries::read(
        files,
        "data",
        after_index,
        Box::new(InMemoryFile(Vec::new())),
    )
}

/// Reads the entries after [`BASE_INDEX`] from a single-segment WAL.
pub(super) fn read_segment(segment: &WalWriter) -> Result<LogEntries, ReplayError> {
    read_log(&data_dir([([0, 0], segment.bytes())]), BASE_INDEX)
}

/// Builds a segment with these committed requests, starting after [`BASE_INDEX`].
pub(super) fn build_segment(requests: &[Vec<u8>]) -> WalWriter {
    let mut segment = WalWriter::new();
    for (request, index) in requests.iter().zip(BASE_INDEX + 1..) {
        segment.entry(1, index, request);
    }
    segment.state(1, BASE_INDEX + requests.len() as u64);
    segment
}

pub(super) fn build_log(requests: &[Vec<u8>]) -> LogEntries {
    read_segment(&build_segment(requests)).expect("the WAL should be readable")
}

/// Renders the versions after `revision`, for example as `5 a=x, 6 -a`.
pub(super) fn render_versions_after(revision: i64, history: &History) -> String {
    let mut rendered = Vec::new();
    let result = history.for_each_version(i64::MAX, &mut |version| {
        let reread = history.read(version.location)?;
        assert_eq!(reread.key, version.key);
        assert_eq!(reread.value, version.value.unwrap_or_default());
        let key = String::from_utf8_lossy(version.key);
        if version.revision > revision {
            rendered.push(match version.value {
                Some(value) => format!(
                    "{} {key}={}",
                    version.revision,
                    String::from_utf8_lossy(value)
                ),
                None => format!("{} -{key}", version.revision),
            });
        }
        Ok(())
    });
    result.expect("the versions should be readable");
    rendered.join(", ")
}

/// Renders the versions that `log` adds to [`TestDbBuilder::base`].
pub(super) fn render_tail(log: &LogEntries) -> String {
    let history =
        History::with_tail(TestDbBuilder::base().to_file(), log).expect("the tail should replay");
    assert_eq!(history.warnings(), [""; 0]);
    render_versions_after(4, &history)
}
