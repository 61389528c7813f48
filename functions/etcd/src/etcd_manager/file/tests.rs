use std::convert::Infallible;

use proptest::prelude::*;
use sha2::{Digest, Sha256};

use super::*;

fn write_backup(db: &[u8], chunk_size: usize) -> Vec<u8> {
    let mut writer = BackupFileWriter::new(Vec::new());
    db.chunks(chunk_size)
        .for_each(|chunk| writer.write(chunk).expect("the write should succeed"));
    let (digest, bytes) = writer.finish().expect("the stream should finish");
    assert_eq!(digest.db_bytes, db.len() as u64);
    bytes
}

fn read_back(file: &[u8], max_bytes: u64) -> Result<Vec<u8>, String> {
    let mut db = Vec::new();
    let on_chunk = |chunk: &[u8]| -> Result<(), Infallible> {
        db.extend_from_slice(chunk);
        Ok(())
    };
    let read = read(file, max_bytes, on_chunk).map_err(|error| error.to_string())?;
    assert_eq!(read.db_bytes, db.len() as u64);
    Ok(db)
}

#[test]
fn output_is_deterministic_without_timestamp() {
    let db = vec![7; 3 * 4096];
    assert_eq!(write_backup(&db, 4096), write_backup(&db, 1000));
    assert_eq!(write_backup(&db, 4096)[..8], [0x1f, 0x8b, 8, 0, 0, 0, 0, 0]);
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
    gzip.write_all(bytes).expect("the write should succeed");
    gzip.finish().expect("the stream should finish")
}

fn with_hash(db: &[u8]) -> Vec<u8> {
    [db, &Sha256::digest(db)[..]].concat()
}

fn read_error(reader: impl io::BufRead) -> BackupReadError<Infallible> {
    read(reader, 1 << 20, |_| Ok(())).expect_err("the backup should be rejected")
}

#[test]
fn invalid_files_return_specific_errors() {
    let db = [7; 4096];
    let file = write_backup(&db, 4096);
    assert!(matches!(
        read_error(&b"no gzip at all"[..]),
        BackupReadError::NotGzip
    ));
    for kept in [
        0,
        1,
        9,
        10,
        11,
        file.len() / 2,
        file.len() - 8,
        file.len() - 1,
    ] {
        assert!(
            matches!(read_error(&file[..kept]), BackupReadError::Truncated),
            "{kept} bytes"
        );
    }
    for after in [&b"\0\0\0\0\0\0\0\0\0\0\0\0"[..], b"not a member of a gzip"] {
        assert!(
            matches!(
                read_error(&[&file[..], after].concat()[..]),
                BackupReadError::Damaged(_)
            ),
            "{after:?}"
        );
    }
    for (bytes, length) in [(&db[..], 4096), (&db[..32], 32), (&db[..31], 31), (&[], 0)] {
        assert!(
            matches!(read_error(&gzip(bytes)[..]), BackupReadError::MissingHash(reported) if reported == length),
            "{length}"
        );
    }
    let odd = with_hash(&db[..1000]);
    assert!(
        matches!(
            read_error(&gzip(&odd)[..]),
            BackupReadError::MissingHash(1032)
        ),
        "1000 bytes should be rejected as a db size"
    );
    let other = [&db[..], &[0; SHA256_LEN]].concat();
    assert!(matches!(
        read_error(&gzip(&other)[..]),
        BackupReadError::HashMismatch
    ));
}

#[test]
fn multi_member_gzip_is_accepted() {
    let db = vec![7; 4096];
    let whole = with_hash(&db);
    for cut in [1, 100, 4096, 4100, whole.len() - 1] {
        let (first, second) = whole.split_at(cut);
        let members = [gzip(first), gzip(&[]), gzip(second)].concat();
        assert_eq!(
            read_back(&members, 1 << 20).as_ref(),
            Ok(&db),
            "cut at {cut}"
        );
    }
}

#[test]
fn io_error_is_not_reported_as_corruption() {
    struct FailingReader;
    impl io::Read for FailingReader {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            Err(io::ErrorKind::ConnectionReset.into())
        }
    }
    let file = write_backup(&[7; 4096], 4096);
    let reader = io::Read::chain(&file[..file.len() / 2], FailingReader);
    assert!(matches!(
        read_error(io::BufReader::new(reader)),
        BackupReadError::Io(_)
    ));
}

#[test]
fn gzip_bomb_stops_at_size_limit() {
    let file = write_backup(&vec![0; 64 << 20], 1 << 20);
    assert!(file.len() < 1 << 20);
    let mut received = 0;
    let result = read(&file[..], 1 << 20, |chunk| -> Result<(), Infallible> {
        received += chunk.len();
        Ok(())
    });
    assert!(
        matches!(result, Err(BackupReadError::TooLarge(max_bytes)) if max_bytes == 1 << 20),
        "{result:?}"
    );
    assert!(
        received <= 1 << 20,
        "the limit should hold, but got {received} bytes"
    );
    let at_limit = write_backup(&vec![0; 1 << 20], 1 << 20);
    assert_eq!(
        read_back(&at_limit, 1 << 20).map(|db| db.len()),
        Ok(1 << 20),
        "a db exactly at the limit should be accepted"
    );
}

#[test]
fn read_stops_when_callback_fails() {
    let file = write_backup(&vec![7; 4096], 4096);
    let result = read(&file[..], 1 << 20, |_| Err("enough"));
    assert!(matches!(result, Err(BackupReadError::Callback("enough"))));
}

proptest! {
    #[test]
    fn backup_file_round_trips(sectors in 1..40_usize, seed in any::<u8>(), chunk_size in 1..9000_usize) {
        let db: Vec<u8> = (0..=250_u8).cycle().map(|byte| byte ^ seed).take(sectors * 512).collect();
        prop_assert_eq!(read_back(&write_backup(&db, chunk_size), 1 << 20), Ok(db));
    }

    #[test]
    fn flipped_bit_is_detected(at in any::<prop::sample::Index>(), bit in 0..8_u8) {
        let db: Vec<u8> = (0..=250_u8).cycle().take(4096).collect();
        let mut file = write_backup(&db, 4096);
        let at = at.index(file.len());
        file[at] ^= 1 << bit;
        // Some bits do not affect the data: the header, and the padding in the last byte before the
        // eight-byte trailer.
        if let Ok(read) = read_back(&file, 1 << 20) {
            prop_assert!(read == db && (at < 10 || at == file.len() - 9), "byte {}", at);
        }
    }
}
