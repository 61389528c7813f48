//! Recognises an ext4 file system, and checks whether this crate can read it.

use std::ops::Range;

use fs_ext4::Superblock;
use fs_ext4::features::{Compat, Incompat, RoCompat, check_mountable};

use crate::blocks::Blocks;
use crate::error::{DataError, broken};

/// The beginning and the length of the superblock, in bytes.
const SUPERBLOCK_AT: u64 = 1024;
const SUPERBLOCK_BYTES: usize = 1024;
/// ext4's magic number, and its place in the superblock.
const MAGIC: [u8; 2] = [0x53, 0xef];
const MAGIC_AT: Range<usize> = 0x38..0x3a;
/// The place of the checksum, which ends the superblock.
const CHECKSUM_AT: Range<usize> = 0x3fc..0x400;

/// The signatures of other formats, and their positions. kops only makes ext4, but people can make
/// volumes by hand.
const OTHERS: [(u64, &[u8], &str); 8] = [
    (0, b"XFSB", "XFS"),
    (0x1_0040, b"_BHRfS_M", "btrfs"),
    (0, b"LUKS\xba\xbe", "LUKS"),
    (512, b"LABELONE", "LVM"),
    (512, b"EFI PART", "a partition table (GPT)"),
    (1024, &[0x10, 0x20, 0xf5, 0xf2], "F2FS"),
    (4086, b"SWAPSPACE2", "swap"),
    // This is the last one, because the first sector of an ext4 can contain a boot loader, and then
    // has the same signature.
    (510, &[0x55, 0xaa], "a partition table or a boot sector"),
];

/// The most block groups that are read: those of the largest EBS volume, 64 TiB, in blocks of 4
/// KiB. The reader reserves memory for all groups that the superblock claims.
const MOST_GROUPS: u64 = 1 << 19;

/// Reads the superblock, if it is an ext4 that this crate can read.
pub(super) fn superblock(blocks: &dyn Blocks) -> Result<Superblock, DataError> {
    let raw = bytes(blocks, SUPERBLOCK_AT, SUPERBLOCK_BYTES)?
        .ok_or_else(|| broken("too small for a file system"))?;
    if raw[MAGIC_AT] != MAGIC {
        return Err(stranger(blocks)?);
    }
    checked(raw, blocks.size())
}

/// Checks the superblock of a volume of this size.
pub(super) fn checked(raw: Vec<u8>, volume: u64) -> Result<Superblock, DataError> {
    let parsed = Superblock::parse(raw).map_err(|error| broken(format!("ext4: {error}")))?;
    // This comes before the features, because a flipped bit in them would look like another
    // feature.
    let has_checksum = parsed.feature_ro_compat & RoCompat::METADATA_CSUM.bits() != 0;
    if has_checksum && !checksum_matches(&parsed.raw) {
        return Err(broken("ext4: the superblock's checksum is wrong"));
    }
    supported(&parsed)?;
    parsed
        .check_fits_device(volume)
        .map_err(|error| broken(format!("ext4: {error}")))?;
    Ok(parsed)
}

/// The kernel's checksum: a CRC32C that starts with all ones and has no final inversion. It covers
/// everything except itself.
fn checksum_matches(raw: &[u8]) -> bool {
    let computed = !crc32c::crc32c(&raw[..CHECKSUM_AT.start]);
    raw[CHECKSUM_AT] == computed.to_le_bytes()
}

fn supported(superblock: &Superblock) -> Result<(), DataError> {
    let unsupported = |what: String| Err(DataError::Unsupported(what));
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
    if superblock.block_group_count() > MOST_GROUPS {
        return unsupported(format!("ext4: more than {MOST_GROUPS} block groups"));
    }
    Ok(())
}

/// Says what a volume without an ext4 superblock contains. If it has no signature at all, it counts
/// as a damaged ext4, because kops' tags promise an ext4.
fn stranger(blocks: &dyn Blocks) -> Result<DataError, DataError> {
    for (offset, signature, name) in OTHERS {
        if bytes(blocks, offset, signature.len())?.as_deref() == Some(signature) {
            return Ok(DataError::Unsupported(format!("not ext4 but {name}")));
        }
    }
    Ok(broken(
        "no ext4 superblock, nor the signature of another file system",
    ))
}

/// This range of bytes, if the volume is large enough.
fn bytes(blocks: &dyn Blocks, offset: u64, length: usize) -> Result<Option<Vec<u8>>, DataError> {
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
    use crate::tests::Bytes;

    fn judged(change: impl FnOnce(&mut Vec<u8>)) -> DataError {
        let mut volume = vec![0; 128 << 10];
        change(&mut volume);
        superblock(&Bytes(volume)).map(|_| ()).expect_err("no ext4")
    }

    #[test]
    fn other_file_systems_are_not_broken_ones() {
        for (offset, signature, name) in OTHERS {
            let at = usize::try_from(offset).expect("small");
            let fault =
                judged(|volume| volume[at..at + signature.len()].copy_from_slice(signature));
            assert_eq!(
                fault,
                DataError::Unsupported(format!("not ext4 but {name}"))
            );
        }
        assert!(matches!(judged(|_| ()), DataError::Broken(_)), "blank");
        assert!(
            matches!(judged(|volume| volume.truncate(1500)), DataError::Broken(_)),
            "cut"
        );
        assert!(
            matches!(judged(|volume| volume.truncate(4096)), DataError::Broken(_)),
            "blank and small"
        );
    }

    #[test]
    fn an_ext4_magic_alone_is_a_broken_ext4() {
        let fault =
            judged(|volume| volume[1024 + 0x38..1024 + 0x3a].copy_from_slice(&[0x53, 0xef]));
        assert!(matches!(fault, DataError::Broken(_)), "{fault}");
    }
}
