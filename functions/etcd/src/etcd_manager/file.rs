//! A backup's data: a gzip of the file that `etcdctl snapshot save` writes, which is the pages of
//! the database followed by their SHA-256.

use std::io::{self, Write};

use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;
use flate2::{Compression, GzBuilder};
use ring::digest::{Context, SHA256};

/// The length of a SHA-256 in bytes.
const HASH: usize = 32;
/// The size of a database is a multiple of this. So a file with 32 more bytes has a SHA-256 at its
/// end (etcd's `etcdutl`, `hasChecksum`).
const SECTOR: u64 = 512;
/// How much is read at once, in bytes.
const PIECE: usize = 256 << 10;
/// From 1 to 9. Measured with 256 MB of made-up pages: level 1 compresses 268 MB/s by a factor of
/// 3.4. Level 6 is half as fast, with a factor of 4.0. Level 9 has a fifth of the speed, and
/// compresses no better than 6.
const LEVEL: u32 = 1;

/// Writes a backup's data. The same database always gives the same bytes.
pub struct Writer<W: Write> {
    gzip: GzEncoder<W>,
    /// Less than one piece. The sizes of the writes must not influence the output.
    held: Vec<u8>,
    hash: Context,
    bytes: u64,
}

/// The database that a backup's data contain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DbDigest {
    /// The size of the database in bytes.
    pub db_bytes: u64,
    /// Its SHA-256.
    pub sha256: [u8; HASH],
}

impl<W: Write> Writer<W> {
    /// Writes into this.
    #[must_use]
    pub fn new(into: W) -> Self {
        // The file has no time and no name, because they would differ each time.
        let gzip = GzBuilder::new().write(into, Compression::new(LEVEL));
        Self {
            gzip,
            held: Vec::with_capacity(PIECE),
            hash: Context::new(&SHA256),
            bytes: 0,
        }
    }

    /// Writes the next bytes of the database.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.hash.update(bytes);
        self.bytes += bytes.len() as u64;
        let mut rest = bytes;
        while !rest.is_empty() {
            let (now, later) = rest.split_at(rest.len().min(PIECE - self.held.len()));
            self.held.extend_from_slice(now);
            rest = later;
            if self.held.len() == PIECE {
                self.gzip.write_all(&self.held)?;
                self.held.clear();
            }
        }
        Ok(())
    }

    /// Ends the file, and returns the inner writer.
    pub fn finish(mut self) -> io::Result<(DbDigest, W)> {
        let sha256 = finish_hash(self.hash);
        self.held.extend_from_slice(&sha256);
        self.gzip.write_all(&self.held)?;
        Ok((
            DbDigest {
                db_bytes: self.bytes,
                sha256,
            },
            self.gzip.finish()?,
        ))
    }
}

fn finish_hash(hash: Context) -> [u8; HASH] {
    let mut sha256 = [0; HASH];
    sha256.copy_from_slice(hash.finish().as_ref());
    sha256
}

/// Why a backup's data cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ReadError<E> {
    /// The data could not be read to their end, which says nothing about the backup.
    #[error("it could not be read: {0}")]
    Unread(io::Error),
    /// It does not begin like a gzip file.
    #[error("it is not a complete gzip file: it does not begin like one")]
    NotGzip,
    /// It ends too early, as after an interrupted upload.
    #[error("it is not a complete gzip file: it is cut off")]
    CutOff,
    /// It begins like a gzip file, but then it is damaged, or other data follow.
    #[error("it is not a complete gzip file: {0}")]
    Damaged(io::Error),
    /// There is no SHA-256 after the database, without which etcd restores nothing. The value is
    /// the length in bytes.
    #[error("{0} bytes: not a complete db followed by its SHA-256")]
    NoHash(u64),
    /// The SHA-256 does not match the database.
    #[error("the SHA-256 after the db does not match the db")]
    WrongHash,
    /// The database is larger than this number of bytes, which is the limit.
    #[error("more than {0} bytes")]
    TooLarge(u64),
    /// The receiver of the database has stopped.
    #[error(transparent)]
    Taken(#[from] E),
}

impl<E> ReadError<E> {
    /// Reads an error of flate2 from before the end of the first gzip header.
    fn before_header(error: io::Error) -> Self {
        match Self::after_header(error) {
            Self::Damaged(_) => Self::NotGzip,
            other => other,
        }
    }

    /// Reads a later error of flate2. Every other kind of error comes from the source of the data.
    fn after_header(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => Self::CutOff,
            io::ErrorKind::InvalidInput | io::ErrorKind::InvalidData => Self::Damaged(error),
            _ => Self::Unread(error),
        }
    }
}

/// Reads a backup's data, up to this size of a database, and passes the database on piece by piece.
/// The pieces are only valid if the function succeeds. Like etcd-manager, it accepts a gzip file of
/// several members, and nothing else after them.
pub fn read<E>(
    from: impl io::BufRead,
    most: u64,
    mut take: impl FnMut(&[u8]) -> Result<(), E>,
) -> Result<DbDigest, ReadError<E>> {
    let mut gzip = MultiGzDecoder::new(from);
    let mut hash = Context::new(&SHA256);
    let mut length = 0;
    // The last bytes may be the SHA-256.
    let mut held = Vec::with_capacity(HASH + PIECE);
    let mut piece = vec![0; PIECE];
    loop {
        let got = match io::Read::read(&mut gzip, &mut piece) {
            Ok(got) => got,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => {
                let has_begun = gzip.header().is_some() || length > 0 || !held.is_empty();
                if has_begun {
                    return Err(ReadError::after_header(error));
                }
                return Err(ReadError::before_header(error));
            }
        };
        if got == 0 {
            break;
        }
        held.extend_from_slice(&piece[..got]);
        let db = held.len().saturating_sub(HASH);
        length += db as u64;
        if length > most {
            return Err(ReadError::TooLarge(most));
        }
        hash.update(&held[..db]);
        take(&held[..db])?;
        held.drain(..db);
    }
    if held.len() < HASH || length == 0 || length % SECTOR != 0 {
        return Err(ReadError::NoHash(length + held.len() as u64));
    }
    let sha256 = finish_hash(hash);
    if held != sha256 {
        return Err(ReadError::WrongHash);
    }
    Ok(DbDigest {
        db_bytes: length,
        sha256,
    })
}

#[cfg(test)]
mod tests;
