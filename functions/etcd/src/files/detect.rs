//! Detects an ext4 file system and checks whether this crate supports it.

use std::ops::Range;

use fs_ext4::Superblock;
use fs_ext4::features::{Compat, Incompat, RoCompat, check_mountable};

use crate::blocks::BlockSource;
use crate::error::{DataError, corrupt};

/// The offset and length of the superblock, in bytes.
const SUPERBLOCK_START: u64 = 1024;
const SUPERBLOCK_BYTES: usize = 1024;
/// The ext4 magic number, and its byte range in the superblock.
const MAGIC: [u8; 2] = [0x53, 0xef];
const MAGIC_FIELD: Range<usize> = 0x38..0x3a;
/// The byte range of the checksum, which is the superblock's last field.
const CHECKSUM_FIELD: Range<usize> = 0x3fc..0x400;

/// The offset, signature and name of other disk formats. kops only creates ext4, but volumes can
/// also be formatted manually.
const OTHER_FORMATS: [(u64, &[u8], &str); 8] = [
    (0, b"XFSB", "XFS"),
    (0x1_0040, b"_BHRfS_M", "btrfs"),
    (0, b"LUKS\xba\xbe", "LUKS"),
    (512, b"LABELONE", "LVM"),
    (512, b"EFI PART", "a partition table (GPT)"),
    (1024, &[0x10, 0x20, 0xf5, 0xf2], "F2FS"),
    (4086, b"SWAPSPACE2", "swap"),
    // Checked last, because an ext4 volume with a boot loader in its first sector has the same
    // signature.
    (510, &[0x55, 0xaa], "a partition table or a boot sector"),
];

/// Maximum number of block groups, enough for the largest EBS volume (64 TiB) with 4 KiB blocks.
/// The library allocates memory for every group that the superblock declares.
const MAX_BLOCK_GROUPS: u64 = 1 << 19;

/// Reads the superblock, and fails unless the volume has a supported ext4 file system.
pub(super) fn read_superblock(blocks: &dyn BlockSource) -> Result<Superblock, DataError> {
    let raw = read_bytes(blocks, SUPERBLOCK_START, SUPERBLOCK_BYTES)?
        .ok_or_else(|| corrupt("too small for a file system"))?;
    if raw[MAGIC_FIELD] != MAGIC {
        return Err(diagnose_non_ext4(blocks)?);
    }
    parse_superblock(raw, blocks.size())
}

/// Parses a superblock and validates it against the volume's size.
pub(super) fn parse_superblock(raw: Vec<u8>, volume_size: u64) -> Result<Superblock, DataError> {
    let parsed = Superblock::parse(raw).map_err(|error| corrupt(format!("ext4: {error}")))?;
    // Verify the checksum before the feature flags, because a flipped bit would look like an
    // unsupported feature.
    let has_checksum = parsed.feature_ro_compat & RoCompat::METADATA_CSUM.bits() != 0;
    if has_checksum && !checksum_matches(&parsed.raw) {
        return Err(corrupt("ext4: the superblock's checksum is wrong"));
    }
    check_supported(&parsed)?;
    parsed
        .check_fits_device(volume_size)
        .map_err(|error| corrupt(format!("ext4: {error}")))?;
    Ok(parsed)
}

/// Verifies the superblock checksum. The kernel uses a CRC32C seeded with all ones and without
/// final inversion, over everything but the checksum field.
fn checksum_matches(raw: &[u8]) -> bool {
    let computed = !crc32c::crc32c(&raw[..CHECKSUM_FIELD.start]);
    raw[CHECKSUM_FIELD] == computed.to_le_bytes()
}

fn check_supported(superblock: &Superblock) -> Result<(), DataError> {
    let unsupported = |message: String| Err(DataError::Unsupported(message));
    if superblock.feature_incompat & Incompat::JOURNAL_DEV.bits() != 0 {
        return unsupported("an ext4 journal device, not a file system".to_owned());
    }
    if superblock.feature_incompat & Incompat::EXTENTS.bits() == 0 {
        return unsupported("ext2 or ext3: files without extents".to_owned());
    }
    if superblock.feature_compat & Compat::HAS_JOURNAL.bits() != 0 && superblock.journal_inode == 0
    {
        return unsupported("ext4: its journal is on another device".to_owned());
    }
    if let Err(error) = check_mountable(superblock.feature_incompat, superblock.feature_ro_compat) {
        return unsupported(format!("ext4: {error}"));
    }
    if superblock.block_group_count() > MAX_BLOCK_GROUPS {
        return unsupported(format!("ext4: more than {MAX_BLOCK_GROUPS} block groups"));
    }
    Ok(())
}

/// Returns the error that describes a volume without an ext4 superblock. A volume with no known
/// signature counts as a damaged ext4, because its kops tags imply ext4.
fn diagnose_non_ext4(blocks: &dyn BlockSource) -> Result<DataError, DataError> {
    for (offset, signature, name) in OTHER_FORMATS {
        if read_bytes(blocks, offset, signature.len())?.as_deref() == Some(signature) {
            return Ok(DataError::Unsupported(format!("not ext4 but {name}")));
        }
    }
    Ok(corrupt(
        "no ext4 superblock, nor the signature of another file system",
    ))
}

/// Reads a byte range, or returns `None` if the volume is too small.
fn read_bytes(
    blocks: &dyn BlockSource,
    offset: u64,
    length: usize,
) -> Result<Option<Vec<u8>>, DataError> {
    if offset + length as u64 > blocks.size() {
        return Ok(None);
    }
    let mut bytes = vec![0; length];
    blocks.read_at(offset, &mut bytes)?;
    Ok(Some(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::InMemoryVolume;

    fn superblock_error(change: impl FnOnce(&mut Vec<u8>)) -> DataError {
        let mut volume = vec![0; 128 << 10];
        change(&mut volume);
        read_superblock(&InMemoryVolume(volume))
            .map(|_| ())
            .expect_err("the volume should be rejected")
    }

    #[test]
    fn other_file_systems_are_unsupported_not_corrupt() {
        for (offset, signature, name) in OTHER_FORMATS {
            let start = usize::try_from(offset).expect("the offset should fit");
            let error = superblock_error(|volume| {
                volume[start..start + signature.len()].copy_from_slice(signature);
            });
            assert_eq!(
                error,
                DataError::Unsupported(format!("not ext4 but {name}"))
            );
        }
        assert!(
            matches!(superblock_error(|_| ()), DataError::Corrupt(_)),
            "a blank volume should be corrupt"
        );
        assert!(
            matches!(
                superblock_error(|volume| volume.truncate(1500)),
                DataError::Corrupt(_)
            ),
            "a truncated volume should be corrupt"
        );
        assert!(
            matches!(
                superblock_error(|volume| volume.truncate(4096)),
                DataError::Corrupt(_)
            ),
            "a small blank volume should be corrupt"
        );
    }

    #[test]
    fn ext4_magic_with_invalid_superblock_is_corrupt() {
        let error = superblock_error(|volume| {
            volume[1024 + 0x38..1024 + 0x3a].copy_from_slice(&[0x53, 0xef]);
        });
        assert!(matches!(error, DataError::Corrupt(_)), "{error}");
    }
}
