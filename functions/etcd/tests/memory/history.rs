//! Tests that a replay keeps keys but not values in memory, and reads each database once.

use std::fs;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use etcd_backup_etcd::files::{
    DataError, DirectoryEntry, FileKind, FileSystem, FreeSpace, ReadOnlyFile,
};
use etcd_backup_etcd::history::{History, LogEntries, Spool};
use etcd_writers::database;
use etcd_writers::mvcc::KeyValueSpec;
use etcd_writers::protobuf::{bytes, message};
use etcd_writers::wal::WalWriter;

use crate::db::metadata_buckets;
use crate::peak_memory;

/// Number of keys in the database. The WAL rewrites each of them once.
const KEY_COUNT: u64 = 40_000;
/// The length of a value in bytes.
const VALUE_LEN: usize = 1000;
const KEYS_PER_PAGE: usize = 1000;
/// Memory limit in bytes for one key and its change.
const MAX_BYTES_PER_KEY: u64 = 400;
/// Memory limit for everything other than the keys and their changes.
const MAX_OVERHEAD_BYTES: u64 = 8 << 20;

const SEGMENT_NAME: &str = "0000000000000000-0000000000000000.wal";
/// The environment variable that passes the fixture directory to [`measured`].
const FIXTURE_DIR_VAR: &str = "LARGE_HISTORY";

fn key(i: u64) -> Vec<u8> {
    format!("/registry/configmaps/a-namespace/an-object-{i}").into()
}

/// Writes a database that has this many versions of each key.
fn write_database(path: &Path, versions: u64) {
    let element = |i: u64| {
        let key_value = KeyValueSpec {
            key: &key(i % KEY_COUNT),
            create_revision: 2 + i % KEY_COUNT,
            mod_revision: 2 + i,
            version: 1 + i / KEY_COUNT,
            value: &[7; VALUE_LEN],
            lease: 0,
        };
        key_value.at_revision(key_value.mod_revision)
    };
    let revisions = (0..versions * KEY_COUNT).map(element);
    let buckets = metadata_buckets((versions - 1) * KEY_COUNT);
    database::write(path, revisions, KEYS_PER_PAGE, &buckets).expect("the db should be written");
}

fn build_wal() -> Vec<u8> {
    let mut log = WalWriter::new();
    for i in 0..KEY_COUNT {
        let put = message(4, &[bytes(1, &key(i)), bytes(2, &[7; VALUE_LEN])]);
        log.entry(1, 1 + i, &put);
    }
    log.drain()
}

#[test]
fn replay_uses_bounded_memory_and_single_pass() {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("large-history");
    fs::create_dir_all(&dir).expect("the directory should be created");
    write_database(&dir.join("earlier"), 1);
    write_database(&dir.join("later"), 2);
    fs::write(dir.join(SEGMENT_NAME), build_wal()).expect("the file should be writable");
    fs::write(dir.join("spool"), []).expect("the file should be writable");
    let measured = crate::test_subprocess()
        .args(["--exact", "history::measured", "--ignored", "--nocapture"])
        .env(FIXTURE_DIR_VAR, &dir)
        .status();
    fs::remove_dir_all(dir).expect("the directory should be removed");
    assert!(measured.expect("the child test should start").success());
}

#[test]
#[ignore = "run by the test above, in a process of its own"]
fn measured() {
    let dir = HistoryFixtureDir(
        std::env::var_os(FIXTURE_DIR_VAR)
            .expect("the parent test should set the variable")
            .into(),
    );
    let earlier = Arc::new(dir.file("earlier"));
    let later = Arc::new(dir.file("later"));
    let before = peak_memory();
    let log = LogEntries::read(&dir, "", 0, Box::new(dir.file("spool")))
        .expect("the WAL should be readable");
    let history = History::replay_between(earlier.clone(), later.clone(), &log)
        .expect("the replay should succeed");
    for db in [earlier, later] {
        assert!(db.bytes_read.load(Relaxed) < db.size() + db.size() / 10);
    }
    let mut versions = 0;
    let result = history.for_each_version(i64::MAX, &mut |_| {
        versions += 1;
        Ok(())
    });
    result.expect("the versions should be readable");
    assert_eq!(versions, 2 * KEY_COUNT);
    let used = peak_memory() - before;
    println!("a replay: {} MiB", used >> 20);
    assert!(
        used <= KEY_COUNT * MAX_BYTES_PER_KEY + MAX_OVERHEAD_BYTES,
        "{} MiB",
        used >> 20
    );
}

/// The directory that holds the databases and the single WAL segment.
struct HistoryFixtureDir(PathBuf);

impl HistoryFixtureDir {
    fn file(&self, name: &str) -> CountingDiskFile {
        let file = fs::File::options()
            .read(true)
            .write(true)
            .open(self.0.join(name));
        CountingDiskFile {
            file: file.expect("the file should open"),
            bytes_read: AtomicU64::new(0),
        }
    }
}

impl FileSystem for HistoryFixtureDir {
    fn list(&self, _: &str) -> Result<Vec<DirectoryEntry>, DataError> {
        Ok(vec![DirectoryEntry {
            name: SEGMENT_NAME.to_owned(),
            kind: FileKind::File,
        }])
    }

    fn open(&self, _: &str) -> Result<Box<dyn ReadOnlyFile>, DataError> {
        Ok(Box::new(self.file(SEGMENT_NAME)))
    }

    fn free_space(&self) -> FreeSpace {
        FreeSpace {
            bytes: 0,
            inodes: 0,
        }
    }
}

/// A file on disk that counts the bytes that are read.
struct CountingDiskFile {
    file: fs::File,
    bytes_read: AtomicU64,
}

impl ReadOnlyFile for CountingDiskFile {
    fn size(&self) -> u64 {
        self.file
            .metadata()
            .expect("the file should have metadata")
            .len()
    }

    fn read_at(&self, offset: u64, buf: &mut [u8]) -> Result<(), DataError> {
        self.bytes_read.fetch_add(buf.len() as u64, Relaxed);
        self.file
            .read_exact_at(buf, offset)
            .expect("the file should be readable");
        Ok(())
    }

    fn prefetch(&self, _: &[Range<u64>]) {}
}

impl Spool for CountingDiskFile {
    fn append(&mut self, bytes: &[u8]) -> Result<(), DataError> {
        self.file
            .write_all_at(bytes, self.size())
            .expect("the file should be writable");
        Ok(())
    }
}
