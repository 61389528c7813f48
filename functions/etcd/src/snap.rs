//! Reads `.snap` files, from which etcd starts its replay.
//!
//! The format is defined by etcd's `api/snap` (3.4: `etcdserver/api/snap`, `snapshotter.go`): a
//! `snappb.Snapshot` that contains a CRC32C and a `raftpb.Snapshot`. The latter's payload, the old
//! v2 store, is not inspected. It can be several hundred MB (etcd-io/etcd#20732), so messages are
//! parsed directly from the file and the checksum is computed in chunks.

use std::ops::Range;

use crate::error::{DataError, corrupt, to_usize};
use crate::files::{DirectoryEntry, FileKind, ReadOnlyFile};
use crate::protobuf::{self, FieldHeader};
use crate::wal::WalPosition;

/// Maximum `.snap` file size in bytes. etcd itself reads the whole file into memory.
const MAX_SNAP_SIZE: u64 = 2 << 30;
/// Maximum number of fields per message. Real messages have two or three.
const MAX_FIELDS: usize = 64;
/// The read size and the prefetch window, in bytes.
const CHUNK_SIZE: u64 = 1 << 20;
const PREFETCH_WINDOW: u64 = 16 << 20;

/// Number of bytes to prefetch before a file is read. Few files are larger.
const INITIAL_PREFETCH_SIZE: u64 = 256 << 10;

/// The field numbers of `snappb.Snapshot`.
const CRC_FIELD: u64 = 1;
const DATA_FIELD: u64 = 2;
/// The field numbers of the metadata in `raftpb.Snapshot`, and of the metadata's own fields.
const METADATA_FIELD: u64 = 2;
const CONF_STATE_FIELD: u64 = 1;
const INDEX_FIELD: u64 = 2;
const TERM_FIELD: u64 = 3;

/// The metadata of a `.snap` file.
#[derive(Debug, Default)]
pub(crate) struct SnapMetadata {
    pub(crate) position: WalPosition,
    /// The IDs of the Raft voters and learners. Empty if they cannot be parsed.
    pub(crate) members: Vec<u64>,
}

/// Returns the names of a directory's `.snap` files, newest first, in the same order as etcd's
/// `snapNames`.
pub(crate) fn file_names(entries: &[DirectoryEntry]) -> Vec<&str> {
    names_newest_first(entries, is_snap)
}

fn names_newest_first(entries: &[DirectoryEntry], predicate: fn(&str) -> bool) -> Vec<&str> {
    let files = entries.iter().filter(|entry| entry.kind == FileKind::File);
    let mut names: Vec<&str> = files
        .map(|entry| entry.name.as_str())
        .filter(|name| predicate(name))
        .collect();
    names.sort_unstable_by(|a, b| b.cmp(a));
    names
}

/// Returns whether `name` is a `.snap` file. This excludes `.snap.db` and `.snap.broken`.
fn is_snap(name: &str) -> bool {
    name.strip_suffix(".snap")
        .is_some_and(|stem| !stem.is_empty())
}

/// Parses the index from a file name of the form `<term>-<index>.snap`. Returns 0 if there is none.
pub(crate) fn index_from_name(name: &str) -> u64 {
    let Some(stem) = name.strip_suffix(".snap") else {
        return 0;
    };
    let Some((_term, index)) = stem.split_once('-') else {
        return 0;
    };
    u64::from_str_radix(index, 16).unwrap_or_default()
}

/// Prefetches the start of a `.snap` file.
pub(crate) fn prefetch(file: &dyn ReadOnlyFile) {
    file.prefetch(std::slice::from_ref(&(0..INITIAL_PREFETCH_SIZE)));
}

/// Returns the file name under which a follower stores a database received from the leader, until
/// it replaces the follower's own (`Snapshotter.DBFilePath`).
pub(crate) fn db_name(index: u64) -> String {
    format!("{index:016x}.snap.db")
}

/// Returns the file names of the databases received from a leader, newest first.
pub(crate) fn db_names(entries: &[DirectoryEntry]) -> Vec<&str> {
    names_newest_first(entries, is_db_name)
}

fn is_db_name(name: &str) -> bool {
    let index = name
        .strip_suffix(".snap.db")
        .and_then(|index| u64::from_str_radix(index, 16).ok());
    index.is_some_and(|index| name == db_name(index))
}

/// Reads a `.snap` file like etcd's `Read`.
pub(crate) fn read(file: &dyn ReadOnlyFile) -> Result<SnapMetadata, DataError> {
    if file.size() > MAX_SNAP_SIZE {
        return Err(DataError::Unsupported(format!(
            "{} bytes, more than this tool reads",
            file.size()
        )));
    }
    let mut crc = 0;
    let mut data = 0..0;
    for field in read_fields(file, &(0..file.size()))? {
        match field {
            (CRC_FIELD, SnapFieldValue::Number(number)) => crc = number,
            (DATA_FIELD, SnapFieldValue::Bytes(range)) => data = range,
            (CRC_FIELD | DATA_FIELD, _) => return Err(corrupt("no snapshot")),
            _ => {}
        }
    }
    if crc == 0 || data.is_empty() {
        return Err(corrupt("empty"));
    }
    if crc != u64::from(checksum(file, &data)?) {
        return Err(corrupt("its checksum is wrong"));
    }
    read_metadata(file, &data)
}

/// Reads the metadata of a `raftpb.Snapshot`.
fn read_metadata(file: &dyn ReadOnlyFile, message: &Range<u64>) -> Result<SnapMetadata, DataError> {
    let mut position = WalPosition::default();
    let mut members = Vec::new();
    for field in read_fields(file, message)? {
        let (METADATA_FIELD, metadata) = field else {
            continue;
        };
        let SnapFieldValue::Bytes(metadata) = metadata else {
            return Err(corrupt("no raft snapshot"));
        };
        for field in read_fields(file, &metadata)? {
            match field {
                (CONF_STATE_FIELD, SnapFieldValue::Bytes(conf_state)) => {
                    members = read_members(file, &conf_state)?;
                }
                (INDEX_FIELD, SnapFieldValue::Number(number)) => position.index = number,
                (TERM_FIELD, SnapFieldValue::Number(number)) => position.term = number,
                (INDEX_FIELD | TERM_FIELD, _) => return Err(corrupt("no raft snapshot")),
                _ => {}
            }
        }
    }
    Ok(SnapMetadata { position, members })
}

/// Reads the member IDs from a `raftpb.ConfState`. They do not affect the verdict, so parse errors
/// are ignored.
fn read_members(file: &dyn ReadOnlyFile, conf_state: &Range<u64>) -> Result<Vec<u64>, DataError> {
    const VOTERS: u64 = 1;
    const LEARNERS: u64 = 2;
    let fields = match read_fields(file, conf_state) {
        Err(unreadable @ DataError::Unreadable(_)) => return Err(unreadable),
        read => read.unwrap_or_default(),
    };
    let mut ids = Vec::new();
    for field in fields {
        if let (VOTERS | LEARNERS, SnapFieldValue::Number(id)) = field {
            ids.push(id);
        }
    }
    Ok(ids)
}

/// A protobuf field value in a file. Length-delimited values are given as a byte range.
#[derive(Debug, Clone, PartialEq, Eq)]
enum SnapFieldValue {
    Number(u64),
    Bytes(Range<u64>),
}

/// Reads the field numbers and values of the message in the given range of the file.
fn read_fields(
    file: &dyn ReadOnlyFile,
    message: &Range<u64>,
) -> Result<Vec<(u64, SnapFieldValue)>, DataError> {
    let mut parts = Vec::new();
    let mut field_count = 0;
    let mut offset = message.start;
    while offset < message.end {
        let mut bytes = [0; protobuf::MAX_FIELD_HEADER_LEN];
        let length = to_usize((message.end - offset).min(bytes.len() as u64))?;
        file.read_at(offset, &mut bytes[..length])?;
        let malformed = || corrupt(format!("at byte {offset}: no protobuf"));
        let (id, head, length) =
            protobuf::parse_field_header(&bytes[..length]).ok_or_else(malformed)?;
        let from = offset + length as u64;
        let following = match head {
            FieldHeader::Number(_) => 0,
            FieldHeader::Bytes(length) => length,
            FieldHeader::Fixed(length) => length as u64,
        };
        let to = match from.checked_add(following) {
            Some(to) if to <= message.end => to,
            _ => return Err(malformed()),
        };
        match head {
            FieldHeader::Number(number) => parts.push((id, SnapFieldValue::Number(number))),
            FieldHeader::Bytes(_) => parts.push((id, SnapFieldValue::Bytes(from..to))),
            FieldHeader::Fixed(_) => {}
        }
        offset = to;
        // Skipped fields also count toward the field limit, because each one costs a read.
        field_count += 1;
        if field_count > MAX_FIELDS {
            return Err(DataError::Unsupported(format!(
                "more than {MAX_FIELDS} fields in a message"
            )));
        }
    }
    Ok(parts)
}

/// Computes the CRC32C of a range of the file.
fn checksum(file: &dyn ReadOnlyFile, bytes: &Range<u64>) -> Result<u32, DataError> {
    let mut crc = 0;
    let mut offset = bytes.start;
    let mut prefetched = bytes.start;
    let mut chunk = vec![0; to_usize(CHUNK_SIZE.min(bytes.end - bytes.start))?];
    while offset < bytes.end {
        if prefetched < bytes.end && offset + PREFETCH_WINDOW / 2 >= prefetched {
            let until = bytes.end.min(offset + PREFETCH_WINDOW);
            file.prefetch(std::slice::from_ref(&(prefetched..until)));
            prefetched = until;
        }
        let chunk = &mut chunk[..to_usize(CHUNK_SIZE.min(bytes.end - offset))?];
        file.read_at(offset, chunk)?;
        crc = crc32c::crc32c_append(crc, chunk);
        offset += chunk.len() as u64;
    }
    Ok(crc)
}

/// Builds `.snap` files for tests.
#[cfg(test)]
pub(crate) mod testing {
    use etcd_writers::protobuf::{bytes, number};

    pub(crate) fn snap(index: u64, term: u64) -> Vec<u8> {
        let metadata = [bytes(1, &number(1, 0xa)), number(2, index), number(3, term)].concat();
        let snapshot = [bytes(1, b"{}"), bytes(2, &metadata)].concat();
        [
            number(1, crc32c::crc32c(&snapshot).into()),
            bytes(2, &snapshot),
        ]
        .concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(file: &dyn ReadOnlyFile) -> Result<WalPosition, DataError> {
        Ok(super::read(file)?.position)
    }

    use crate::files::InMemoryFile;

    #[test]
    fn damaged_snap_is_rejected() {
        let valid = testing::snap(501, 2);
        assert_eq!(
            read(&InMemoryFile(valid.clone())),
            Ok(WalPosition {
                index: 501,
                term: 2
            })
        );
        for offset in 0..valid.len() {
            let mut bytes = valid.clone();
            bytes[offset] ^= 1;
            assert!(read(&InMemoryFile(bytes)).is_err(), "byte {offset}");
        }
        assert!(read(&InMemoryFile(Vec::new())).is_err());
        assert!(read(&InMemoryFile(vec![0; 4096])).is_err());
    }

    /// A file that allows reads of at most this many bytes.
    struct ReadLimitedFile(InMemoryFile<Vec<u8>>, usize);

    impl ReadOnlyFile for ReadLimitedFile {
        fn size(&self) -> u64 {
            self.0.size()
        }

        fn read_at(&self, offset: u64, buf: &mut [u8]) -> Result<(), DataError> {
            assert!(
                buf.len() <= self.1,
                "the read is too large: {} bytes",
                buf.len()
            );
            self.0.read_at(offset, buf)
        }

        fn prefetch(&self, _: &[Range<u64>]) {}
    }

    #[test]
    fn large_snap_is_read_in_chunks() {
        use etcd_writers::protobuf::{bytes, number};
        let data = bytes(1, &vec![7; 5 << 20]);
        let metadata = bytes(2, &[number(2, 501), number(3, 2)].concat());
        for parts in [[&data[..], &metadata], [&metadata[..], &data]] {
            let snapshot = parts.concat();
            let encoded = [
                number(1, crc32c::crc32c(&snapshot).into()),
                bytes(2, &snapshot),
            ]
            .concat();
            assert_eq!(
                read(&ReadLimitedFile(InMemoryFile(encoded), 1 << 20)),
                Ok(WalPosition {
                    index: 501,
                    term: 2
                })
            );
        }
        let fixed32_field = vec![(9 << 3) | 5, 0, 0, 0, 0];
        for field in [number(9, 1), fixed32_field] {
            let many = field.repeat(MAX_FIELDS + 1);
            assert!(matches!(
                read(&InMemoryFile(many)),
                Err(DataError::Unsupported(_))
            ));
        }
    }

    #[test]
    fn snap_names_are_filtered_and_sorted() {
        let entry = |name: &str| DirectoryEntry {
            name: name.to_owned(),
            kind: FileKind::File,
        };
        let entries = [
            "1-1.snap",
            "db",
            "2-5.snap",
            "2-9.snap.db",
            "2-9.snap.broken",
            ".snap",
        ]
        .map(entry);
        assert_eq!(file_names(&entries), ["2-5.snap", "1-1.snap"]);
        let indexes = [
            "0000000000000002-00000000000000ab.snap",
            "x.snap",
            "1-x.snap",
        ]
        .map(index_from_name);
        assert_eq!(indexes, [0xab, 0, 0]);
        assert_eq!(db_name(0xab), "00000000000000ab.snap.db");
    }
}
