//! Ways to damage etcd's files.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::FileExt;
use std::path::Path;

use crate::single::key;
use crate::volume::DirectoryVolume;

pub(crate) type DamageCase = (&'static str, fn(&DirectoryVolume));

/// Number of keys in the volume used for [`GENERAL_CASES`]. That volume's latest `.snap` file is at
/// a Raft index of about 300.
pub(crate) const KEY_COUNT: i64 = 350;
const PAGE_SIZE: usize = 4096;

pub(crate) const GENERAL_CASES: [DamageCase; 19] = [
    ("none", |_| ()),
    ("no db", |volume| remove(&volume.db())),
    ("an empty db", |volume| truncate(&volume.db(), 0)),
    ("a short db", |volume| truncate(&volume.db(), 4 * PAGE_SIZE)),
    ("no first meta page", |volume| {
        write(&volume.db(), 0, &[0; PAGE_SIZE]);
    }),
    ("no second meta page", |volume| {
        write(&volume.db(), PAGE_SIZE, &[0; PAGE_SIZE]);
    }),
    ("no meta page", |volume| {
        write(&volume.db(), 0, &[0; 2 * PAGE_SIZE]);
    }),
    ("only meta pages", |volume| {
        write(&volume.db(), 2 * PAGE_SIZE, &vec![0; 4 << 20]);
    }),
    ("no newest snap", |volume| {
        remove(&volume.latest_file("snap"));
    }),
    ("a changed snap", |volume| {
        write(&volume.latest_file("snap"), 99, b"?");
    }),
    ("an empty snap", |volume| {
        truncate(&volume.latest_file("snap"), 0);
    }),
    ("no snap", remove_snaps),
    ("an empty log", |volume| {
        truncate(&volume.latest_file("wal"), 0);
    }),
    ("a changed old entry", |volume| {
        write(&volume.latest_file("wal"), entry_offset(volume, 20), b"?");
    }),
    ("a changed new entry", |volume| {
        write(
            &volume.latest_file("wal"),
            entry_offset(volume, KEY_COUNT - 5),
            b"?",
        );
    }),
    ("a log that ends before the snap", |volume| {
        truncate(&volume.latest_file("wal"), entry_offset(volume, 250));
    }),
    ("a log that ends before the db", |volume| {
        truncate(
            &volume.latest_file("wal"),
            entry_offset(volume, KEY_COUNT - 30),
        );
    }),
    ("a torn last record", |volume| {
        append_partial_record(volume);
    }),
    ("a last record that is cut off", |volume| {
        truncate(&volume.latest_file("wal"), append_partial_record(volume));
    }),
];

/// Damage cases for a three-segment WAL, of which etcd needs only the last segment.
pub(crate) const MULTI_SEGMENT_CASES: [DamageCase; 3] = [
    ("no middle segment", |volume| {
        remove(&volume.list_files("wal")[1]);
    }),
    ("a changed first segment", |volume| {
        write(&volume.list_files("wal")[0], 30, b"????");
    }),
    ("no last segment", |volume| {
        remove(&volume.latest_file("wal"));
    }),
];

pub(crate) const PURGED_WAL_CASES: [DamageCase; 2] =
    [("purged", |_| ()), ("purged, and no snap", remove_snaps)];

/// Replaces the volume's database with an earlier one.
pub(crate) fn roll_back_db(volume: &DirectoryVolume, earlier: &DirectoryVolume) {
    fs::copy(earlier.db(), volume.db()).expect("the db should be copied");
}

/// Renames the database as if it had been received from the leader with the latest snapshot.
pub(crate) fn rename_db_as_received(volume: &DirectoryVolume) {
    let snap = volume.latest_file("snap").display().to_string();
    let (_, index_and_ending) = snap
        .rsplit_once('-')
        .expect("the name should have a term and an index");
    let sent = volume.db().with_file_name(format!("{index_and_ending}.db"));
    fs::rename(volume.db(), sent).expect("the db should be renamed");
}

fn remove_snaps(volume: &DirectoryVolume) {
    for snap in volume.list_files("snap") {
        remove(&snap);
    }
}

/// Appends the first bytes of a long record to the WAL, and returns the offset after them.
fn append_partial_record(volume: &DirectoryVolume) -> usize {
    let log = read_wal_prefix(volume);
    let last = log
        .iter()
        .rposition(|byte| *byte != 0)
        .expect("the WAL should have records");
    let end = (last + 1).next_multiple_of(8);
    let beginning = [2000_u64.to_le_bytes(), [0xff; 8]].concat();
    write(&volume.latest_file("wal"), end, &beginning);
    end + beginning.len()
}

/// Returns an offset within the WAL entry that wrote the key with the given number.
fn entry_offset(volume: &DirectoryVolume, i: i64) -> usize {
    let key = key(i);
    let is_key = |bytes: &[u8]| bytes == key.as_bytes();
    read_wal_prefix(volume)
        .windows(key.len())
        .position(is_key)
        .expect("the WAL should contain the key")
}

/// Reads the first MiB of the WAL, which omits most of the trailing zeros.
fn read_wal_prefix(volume: &DirectoryVolume) -> Vec<u8> {
    let mut log = vec![0; 1 << 20];
    open(&volume.latest_file("wal"))
        .read_exact(&mut log)
        .expect("the WAL should be readable");
    log
}

fn open(path: &Path) -> File {
    File::options()
        .read(true)
        .write(true)
        .open(path)
        .expect("the file should open")
}

fn write(path: &Path, offset: usize, bytes: &[u8]) {
    open(path)
        .write_all_at(bytes, offset as u64)
        .expect("the file should be writable");
}

fn truncate(path: &Path, length: usize) {
    open(path)
        .set_len(length as u64)
        .expect("the file should be resized");
}

fn remove(path: &Path) {
    fs::remove_file(path).expect("the file should be removed");
}
