//! A snapshot file that `etcdctl snapshot save`, etcd-manager, k3s, RKE2 or OpenShift wrote.

use std::fs::File as OsFile;
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::Path;

use etcd_backup_etcd::files::File;
use flate2::CrcReader;
use flate2::bufread::DeflateDecoder;
use flate2::read::MultiGzDecoder;

use crate::blocks::LocalFile;

/// The first page has a header of 16 bytes, and then bbolt's magic.
const MAGIC_AT: u64 = 16;
const MAGIC: [u8; 4] = 0xED0C_DAED_u32.to_le_bytes();

/// Opens it, and unpacks it into a temporary file if it is compressed.
pub(crate) fn snapshot_file(path: &Path) -> Result<LocalFile, String> {
    let file = read(path).map_err(|error| format!("{}: {error}", path.display()))?;
    // Otherwise a wrong file would be reported as a damaged database.
    let mut magic = [0; 4];
    match file.read_at(MAGIC_AT, &mut magic) {
        Ok(()) if magic == MAGIC => Ok(file),
        _ => Err(format!("{}: is no database of etcd", path.display())),
    }
}

fn read(path: &Path) -> io::Result<LocalFile> {
    let file = OsFile::open(path)?;
    let mut head = [0; 30];
    let length = file.read_at(&mut head, 0)?;
    match &head[..length] {
        [0x1f, 0x8b, ..] => unpacked(&mut MultiGzDecoder::new(file)),
        [b'P', b'K', 3, 4, ..] => unzipped(file, &head),
        _ => LocalFile::of(file),
    }
}

/// The first file of a zip. k3s and RKE2 put the snapshot alone into one (`--etcd-snapshot-compress`).
fn unzipped(mut file: OsFile, head: &[u8; 30]) -> io::Result<LocalFile> {
    let number = |at: usize| u64::from(u16::from_le_bytes([head[at], head[at + 1]]));
    let (method, name, extra) = (number(8), number(26), number(28));
    if method != 8 {
        return Err(io::Error::other("is a zip that is not compressed by deflate"));
    }
    file.seek(SeekFrom::Start(30 + name + extra))?;
    let mut contents = CrcReader::new(DeflateDecoder::new(BufReader::new(file)));
    let local = unpacked(&mut contents)?;
    // The checksum stands in the head, or after the contents, there with or without a signature before it.
    let (sum, mut after) = (contents.crc().sum().to_le_bytes(), [0; 8]);
    contents.into_inner().into_inner().read_exact(&mut after)?;
    let is_whole = [&head[14..18], &after[..4], &after[4..]].contains(&&sum[..]);
    if is_whole { Ok(local) } else { Err(io::Error::other("is a damaged zip: its checksum is wrong")) }
}

fn unpacked(packed: &mut impl Read) -> io::Result<LocalFile> {
    let mut file = LocalFile::temporary()?;
    io::copy(packed, &mut file)?;
    Ok(file)
}
