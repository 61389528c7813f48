//! Tests for the supported database input formats.

use std::io::{Cursor, Read, Write};
use std::sync::LazyLock;

use etcd_backup_etcd::files::ReadOnlyFile;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::{GzEncoder, ZlibEncoder};
use proptest::prelude::*;
use proptest::sample::Index;
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use zip::write::SimpleFileOptions;

use super::search::{MAX_LAYERS, MAX_TRAILING_BYTES};
use super::*;

/// A database created by `etcdctl snapshot save`.
static DB: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut db = Vec::new();
    GzDecoder::new(&include_bytes!("../../../../etcd/tests/fixtures/objects/before.db.gz")[..])
        .read_to_end(&mut db)
        .unwrap();
    db
});

/// Returns the used pages of the test database.
fn used_pages() -> &'static [u8] {
    let etcd_backup_etcd::file_format::FileFormat::Database(bytes) =
        etcd_backup_etcd::file_format::FileFormat::detect(&DB)
    else {
        panic!("expected the fixture to be detected as a database")
    };
    &DB[..usize::try_from(bytes).unwrap()]
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).and(encoder.finish()).unwrap()
}

fn zlib(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(bytes).and(encoder.finish()).unwrap()
}

fn zstd(bytes: &[u8]) -> Vec<u8> {
    compress_to_vec(bytes, CompressionLevel::Fastest)
}

fn tar(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, bytes) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        archive.append_data(&mut header, name, *bytes).unwrap();
    }
    archive.into_inner().unwrap()
}

fn zip(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    archive
        .add_directory("backup", SimpleFileOptions::default())
        .unwrap();
    for (name, bytes) in files {
        archive
            .start_file(*name, SimpleFileOptions::default())
            .unwrap();
        archive.write_all(bytes).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

/// Opens a stream, and returns the database's bytes and warnings.
fn open_stream(mut stream: impl Read) -> Result<(Vec<u8>, Vec<Text>), String> {
    let opened = open("x", |search, name| search.scan_stream(name, &mut stream))
        .map_err(|reason| reason.to_string())?;
    let mut bytes = vec![0; usize::try_from(opened.file.size()).unwrap()];
    opened.file.read_at(0, &mut bytes).unwrap();
    Ok((bytes, opened.caveats))
}

fn open_error(stream: impl Read) -> String {
    open_stream(stream).map(drop).unwrap_err()
}

/// The test database in various archive and compression formats, all of which have a checksum.
static ARCHIVES: LazyLock<Vec<Vec<u8>>> = LazyLock::new(|| {
    let (first, second) = DB.split_at(5000);
    let skipped = b"\x50\x2a\x4d\x18\x04\0\0\0size";
    let others: [(&str, &[u8]); 3] = [
        ("backup/README", b"x^ is no zlib"),
        ("backup/empty", b""),
        ("backup/resources.tar.gz", &gzip(&tar(&[("a", b"b")]))),
    ];
    let entries = [&others[..], &[("backup/snapshot", &DB)]].concat();
    vec![
        gzip(&DB),
        [gzip(first), gzip(second)].concat(),
        zlib(&DB),
        zstd(&DB),
        [
            skipped.to_vec(),
            zstd(first),
            skipped.to_vec(),
            zstd(second),
        ]
        .concat(),
        gzip(&tar(&entries)),
        zstd(&tar(&[
            ("snap/db", &DB),
            ("snap/0000000000000007.snap.db", &DB),
        ])),
        zip(&entries),
        zip(&[("backup.tgz", &gzip(&tar(&[("etcd.backup.gz", &gzip(&DB))])))]),
    ]
});

#[test]
fn all_formats_yield_same_database() {
    for (index, packed) in ARCHIVES
        .iter()
        .chain([&*DB, &tar(&[("db", &DB)])])
        .enumerate()
    {
        let (bytes, caveats) =
            open_stream(packed.as_slice()).unwrap_or_else(|reason| panic!("{index}: {reason}"));
        assert!(bytes == *DB && caveats.is_empty(), "{index}: {caveats:?}");
    }
}

#[test]
fn checksum_is_verified_in_all_formats() {
    let verify = |mut packed: &[u8]| {
        let opened = open("x", |search, name| search.scan_stream(name, &mut packed)).unwrap();
        opened.verify_checksum().map(drop)
    };
    for packed in ARCHIVES.iter() {
        assert_eq!(verify(packed), Ok(()));
    }
    let mut damaged = DB.clone();
    damaged[3 * 4096] ^= 1;
    assert!(
        verify(&gzip(&damaged))
            .unwrap_err()
            .to_string()
            .contains("SHA-256")
    );
}

#[test]
fn multiple_databases_are_rejected() {
    let two: [(&str, &[u8]); 2] = [("monday.db", &DB), ("tuesday.db.gz", &gzip(&DB))];
    for archive in [zip(&two), gzip(&tar(&two))] {
        let message = open_error(archive.as_slice());
        assert!(
            message.starts_with("x: has 2 etcd databases")
                && message.contains("monday.db, tuesday.db.gz"),
            "{message}"
        );
    }
    let mut same = zip(&[("db-a", &DB), ("db-b", &DB)]);
    while let Some(at) = same.windows(4).position(|name| name == b"db-b") {
        same[at + 3] = b'a';
    }
    assert!(open_error(same.as_slice()).contains("several files with the same name"));
    let (_, caveats) =
        open_stream(tar(&[("monday.db", &DB), ("tuesday.db.xz", b"\xfd7zXZ\0")]).as_slice())
            .unwrap();
    assert!(
        caveats[0].contains("monday.db was read, but not x: tuesday.db.xz"),
        "{caveats:?}"
    );
}

/// A member receives the leader's database under a `tmp` name (`SaveDBFrom` in etcd's `snap`
/// package), and leaves the file behind if it is killed.
#[test]
fn partially_received_database_is_skipped() {
    let archive_with = |name| tar(&[(name, used_pages()), ("member/snap/db", &DB)]);
    let (bytes, _) = open_stream(archive_with("member/snap/tmp123").as_slice()).unwrap();
    assert!(bytes == *DB);
    for user_copy in ["member/snap/tmp-copy", "member/tmp123"] {
        assert!(open_stream(archive_with(user_copy).as_slice()).is_err());
    }
}

/// The magic bytes come from the format specifications, Go's `compress/lzw`, Gardener's
/// `etcd-backup-restore` (`pkg/snapshot/snapshotter`), and etcd's `wal` and `snap` packages.
#[test]
fn error_identifies_unreadable_format() {
    let (log, v2): (&[u8], &[u8]) = (
        b"\x04\0\0\0\0\0\0\x84\x08\x04\x10\0",
        b"\x08\xb1\x02\x12\x20\x0a\x10{\"Root\":{",
    );
    let mut damaged = DB.clone();
    damaged[40] ^= 1;
    damaged[4096 + 40] ^= 1;
    for (bytes, expected) in [
        (&b""[..], "x: is empty"),
        (&gzip(b""), "x: is empty"),
        (b"\xfd7zXZ\0\0\x04", "`xz -dc FILE`"),
        (b"BZh91AY&SY", "`bzip2 -dc FILE`"),
        (b"\x1f\x9d\x90", "LZW"),
        (b"\x00\x01\x08\x1c\x48", "Gardener's LZW"),
        (&gzip(br#"[{"etcdEvent":{"kv":{}}}]"#), "delta snapshot"),
        (b"SQLite format 3\0", "k3s"),
        (log, "segment of etcd's log"),
        (
            &tar(&[("member/wal/0.wal", log), ("member/snap/2.snap", v2)]),
            "x: member/snap/2.snap: is a `.snap` file",
        ),
        (
            b"<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error><Code>AccessDenied</Code>",
            "error page",
        ),
        (&zip(&[("notes", b"text")]), "x: has no etcd database"),
        (
            &damaged,
            "x: the database is damaged: both meta pages are bad",
        ),
        (&gzip(&DB)[..3000], "x: its gzip is damaged or truncated"),
        (&zip(&[("db", &DB)])[..3000], "x: cannot be read as zip"),
        (&gzip(&tar(&[("\u{1b}[2J", &damaged)])), "x: ?[2J: "),
    ] {
        let message = open_error(bytes);
        assert!(message.contains(expected), "{expected}: {message}");
    }
}

/// An endlessly repeating stream that panics if more than the given number of bytes is read.
struct RepeatingReader<'a>(Cursor<&'a [u8]>, u64);

impl Read for RepeatingReader<'_> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        if self.0.position() == self.0.get_ref().len() as u64 {
            self.0.set_position(0);
        }
        let read = self.0.read(buf)?;
        self.1 = self
            .1
            .checked_sub(read as u64)
            .expect("reads should stay within the byte limit");
        Ok(read)
    }
}

#[test]
fn size_and_nesting_limits_stop_extraction_early() {
    let megabyte = gzip(&vec![0; 1 << 20]);
    let zeros = |megabytes: u64| {
        RepeatingReader(
            Cursor::new(&megabyte),
            megabytes * megabyte.len() as u64 + (256 << 10),
        )
    };
    assert!(open_error(zeros(0)).contains("is neither a database of etcd"));
    assert!(
        open_error(gzip(&DB).as_slice().chain(zeros(MAX_TRAILING_BYTES >> 20)))
            .contains("more than 256 MiB follow")
    );

    for (kind, size, expected) in [
        (tar::EntryType::Regular, 33 << 30, "unpacking is 32 GiB"),
        (
            tar::EntryType::GNULongName,
            4 << 30,
            "the attributes of a file are too long",
        ),
    ] {
        let mut header = tar::Header::new_gnu();
        header.set_path("large").unwrap();
        header.set_entry_type(kind);
        header.set_size(size);
        header.set_cksum();
        let message = open_error(gzip(header.as_bytes()).as_slice().chain(zeros(2)));
        assert!(message.contains(expected), "{message}");
    }

    let packed = |times: usize| (0..times).fold(DB.clone(), |bytes, _| gzip(&bytes));
    assert!(open_stream(packed(MAX_LAYERS).as_slice()).is_ok());
    assert!(open_error(packed(MAX_LAYERS + 1).as_slice()).contains("limit of 8 nested"));
}

#[test]
fn bare_member_database_warns_of_missing_writes() {
    let (_, caveats) = open_stream(used_pages()).unwrap();
    assert!(caveats[0].contains("only in etcd's log"), "{caveats:?}");
}

/// Returns this process's peak resident memory in MiB, if the OS reports it.
fn peak_memory_mib() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let kib = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some(kib.trim().trim_end_matches(" kB").parse::<u64>().ok()? >> 10)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(1024) })]

    /// Mutations favor both ends of the file, where the headers and zip's central directory are.
    #[test]
    fn corrupted_archive_yields_same_database_or_error(
        which: Index,
        changes in prop::collection::vec((any::<Index>(), 0..3_u8, any::<u8>()), 0..4),
        cut in prop::option::weighted(0.3, any::<Index>()),
    ) {
        let mut packed = which.get(&ARCHIVES).clone();
        for (at, part, byte) in changes {
            let at = [at.index(packed.len()), at.index(64), packed.len() - 1 - at.index(400)][usize::from(part)];
            packed[at] = byte;
        }
        packed.truncate(cut.map_or(usize::MAX, |cut| cut.index(packed.len())));
        match open_stream(packed.as_slice()) {
            // Truncation between two frames is detected later, by the database parser.
            Ok((bytes, _)) => prop_assert!(DB.starts_with(&bytes)),
            Err(reason) => prop_assert!(reason.starts_with("x: ") && !reason.contains(char::is_control), "{reason}"),
        }
        prop_assert!(peak_memory_mib() < Some(256), "{:?} MiB", peak_memory_mib());
    }
}
