//! A replay keeps keys in memory, but no values, and it reads each database once.

use std::fs;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use etcd_backup_etcd::files::{DataError, DirectoryEntry, File, FileKind, Files, Free};
use etcd_backup_etcd::history::{History, LogEntries, Spool};

use crate::db::{Element, NEXT, PAGE, branch, db, leaf, revision};
use crate::log::{bytes, number, segment};
use crate::most_held;

/// How many keys there are. The log writes each of them once more.
const KEYS: u64 = 40_000;
/// The length of a value in bytes.
const VALUE: usize = 1000;
const IN_PAGE: u64 = 1000;
/// The most memory in bytes for a key and its change, and for all the rest.
const PER_KEY: u64 = 400;
const BUFFERS: u64 = 8 << 20;

const SEGMENT: &str = "0000000000000000-0000000000000000.wal";
/// The variable that tells [`measured`] where the files are.
const FOLDER: &str = "LARGE_HISTORY";

fn key(at: u64) -> Vec<u8> {
    format!("/registry/configmaps/a-namespace/an-object-{at}").into()
}

/// A database that has this many versions of each key.
fn database(versions: u64) -> Vec<u8> {
    let element = |at: u64| -> Element {
        let created = 2 + at % KEYS;
        let modified = 2 + at;
        let fields = [
            bytes(1, &key(at % KEYS)),
            number(2, created),
            number(3, modified),
            number(4, 1 + at / KEYS),
            bytes(5, &[7; VALUE]),
        ];
        (0, revision(modified, 0), fields.concat())
    };
    let (members, root) = (NEXT, NEXT + 1);
    let mut pages = vec![leaf(members, &[]), Vec::new()];
    let mut children = Vec::new();
    let mut next = root + 1;
    for page in 0..versions * KEYS / IN_PAGE {
        let keys = page * IN_PAGE..(page + 1) * IN_PAGE;
        let elements: Vec<_> = keys.map(element).collect();
        children.push((elements[0].1.clone(), next));
        let page = leaf(next, &elements);
        next += (page.len() / PAGE) as u64;
        pages.push(page);
    }
    pages[1] = branch(root, &children, 0);
    db((versions - 1) * KEYS, root, members, &pages)
}

fn log() -> Vec<u8> {
    const ENTRY: u64 = 2;
    segment((0..KEYS).map(|at| {
        let put = bytes(4, &[bytes(1, &key(at)), bytes(2, &[7; VALUE])].concat());
        (
            ENTRY,
            [number(2, 1), number(3, 1 + at), bytes(4, &put)].concat(),
        )
    }))
}

#[test]
fn a_replay_keeps_no_values_and_reads_each_database_once() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("large-history");
    fs::create_dir_all(&folder).expect("a folder");
    fs::write(folder.join("earlier"), database(1)).expect("there is room");
    fs::write(folder.join("later"), database(2)).expect("there is room");
    fs::write(folder.join(SEGMENT), log()).expect("there is room");
    fs::write(folder.join("spool"), []).expect("there is room");
    let measured = Command::new(std::env::current_exe().expect("this test"))
        .args(["--exact", "history::measured", "--ignored", "--nocapture"])
        .env(FOLDER, &folder)
        .status();
    fs::remove_dir_all(folder).expect("no longer needed");
    assert!(measured.expect("it runs").success());
}

#[test]
#[ignore = "run by the test above, in a process of its own"]
fn measured() {
    let folder = Folder(
        std::env::var_os(FOLDER)
            .expect("said by the test above")
            .into(),
    );
    let earlier = Arc::new(folder.file("earlier"));
    let later = Arc::new(folder.file("later"));
    let before = most_held();
    let log = LogEntries::read(&folder, "", 0, Box::new(folder.file("spool"))).expect("sound");
    let history = History::replayed(earlier.clone(), later.clone(), &log).expect("proven");
    for db in [earlier, later] {
        assert!(db.bytes_read.load(Relaxed) < db.size() + db.size() / 10);
    }
    let mut versions = 0;
    let walked = history.each_version(i64::MAX, &mut |_| {
        versions += 1;
        Ok(())
    });
    walked.expect("sound");
    assert_eq!(versions, 2 * KEYS);
    let taken = most_held() - before;
    println!("a replay: {} MiB", taken >> 20);
    assert!(taken <= KEYS * PER_KEY + BUFFERS, "{} MiB", taken >> 20);
}

/// The folder with the databases and the only segment.
struct Folder(PathBuf);

impl Folder {
    fn file(&self, name: &str) -> Counted {
        let file = fs::File::options()
            .read(true)
            .write(true)
            .open(self.0.join(name));
        Counted {
            file: file.expect("written before"),
            bytes_read: AtomicU64::new(0),
        }
    }
}

impl Files for Folder {
    fn list(&self, _: &str) -> Result<Vec<DirectoryEntry>, DataError> {
        Ok(vec![DirectoryEntry {
            name: SEGMENT.to_owned(),
            kind: FileKind::File,
        }])
    }

    fn open(&self, _: &str) -> Result<Box<dyn File>, DataError> {
        Ok(Box::new(self.file(SEGMENT)))
    }

    fn free(&self) -> Free {
        Free {
            bytes: 0,
            inodes: 0,
        }
    }
}

/// A file on disk that counts the bytes that are read.
struct Counted {
    file: fs::File,
    bytes_read: AtomicU64,
}

impl File for Counted {
    fn size(&self) -> u64 {
        self.file.metadata().expect("a file").len()
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), DataError> {
        self.bytes_read.fetch_add(into.len() as u64, Relaxed);
        self.file
            .read_exact_at(into, offset)
            .expect("within the file");
        Ok(())
    }

    fn prefetch(&self, _: &[Range<u64>]) {}
}

impl Spool for Counted {
    fn append(&mut self, bytes: &[u8]) -> Result<(), DataError> {
        self.file
            .write_all_at(bytes, self.size())
            .expect("there is room");
        Ok(())
    }
}
