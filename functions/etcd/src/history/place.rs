//! Where a version stands on disk, and what is kept of it in memory.

use crate::error::{DataError, broken};

/// The length of an offset in bytes. It is enough for 256 TiB.
const OFFSET: usize = 6;

/// Where a version stands, so that it can be read again. It takes 16 bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Place {
    offset: [u8; OFFSET],
    pub(super) source: VersionFile,
    /// A deletion in the log has no bytes of its own. Its place is that of the version before.
    pub(super) is_deletion: bool,
    pub(super) length: u32,
    /// That of the key and the value, which is the same in each source.
    pub(super) checksum: u32,
}

/// The file in which a version stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum VersionFile {
    /// As an `mvccpb.KeyValue`.
    Database,
    /// As an `etcdserverpb.PutRequest`.
    Spool,
}

impl Place {
    /// The place of a message with this [`checksum`].
    pub(super) fn new(
        source: VersionFile,
        offset: u64,
        length: usize,
        checksum: u32,
    ) -> Result<Self, DataError> {
        let [offset @ .., 0, 0] = offset.to_le_bytes() else {
            return Err(broken("a version beyond the end of any file"));
        };
        let length = u32::try_from(length).map_err(|_| broken("a version longer than any"))?;
        Ok(Self {
            offset,
            source,
            is_deletion: false,
            length,
            checksum,
        })
    }

    pub(super) fn offset(self) -> u64 {
        let mut bytes = [0; 8];
        bytes[..OFFSET].copy_from_slice(&self.offset);
        u64::from_le_bytes(bytes)
    }
}

/// Shows whether two versions have the same key and value, without reading either again.
pub(super) fn checksum(key: &[u8], value: &[u8]) -> u32 {
    // The length says where the key ends.
    let sum = crc32c::crc32c(&key.len().to_le_bytes());
    let sum = crc32c::crc32c_append(sum, key);
    crc32c::crc32c_append(sum, value)
}

/// A revision, and the number of a change within it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Revision {
    pub(super) main: i64,
    pub(super) sub: i64,
}

/// What etcd stores about a version besides its key and value. A deletion has only zeros.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub(super) struct Numbers {
    /// The revision that has created the key.
    pub(super) created: i64,
    /// How often the key was written since then.
    pub(super) version: i64,
    /// 0 if it has none.
    pub(super) lease: i64,
}

/// A version without its key and its value.
#[derive(Debug, Clone, Copy)]
pub(super) struct Written {
    pub(super) revision: Revision,
    pub(super) numbers: Numbers,
    pub(super) place: Place,
}
