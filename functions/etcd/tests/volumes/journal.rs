//! Journal replay tests on real volumes whose journaled blocks have been edited. The data is
//! correct only after the replay.

use std::ops::Range;
use std::sync::Arc;

use etcd_backup_etcd::files::{self, ReadOnlyFile};
use etcd_backup_etcd::{BlockSource, InspectionDepth, Verdict, inspect};

use crate::image::{VolumeImage, fixture};

/// A fixture without journal or file system checksums, so that both can be edited.
pub(crate) const FIXTURE: &str = "no-snap-3.4";
/// The fixture's block size in bytes.
pub(crate) const BLOCK_SIZE: u64 = 4096;
/// jbd2's magic number. The constants below are types of blocks that start with it.
pub(crate) const MAGIC: [u8; 4] = [0xc0, 0x3b, 0x39, 0x98];
const DESCRIPTOR: u32 = 1;
const SUPERBLOCK: u32 = 4;
/// Descriptor tag flag for a block that started with the magic number. The next two flags mean that
/// no UUID follows and that this is the last tag.
const FLAG_ESCAPE: u8 = 1;
const FLAG_SAME_UUID: u8 = 2;
const FLAG_LAST_TAG: u8 = 8;

pub(crate) fn read<const N: usize>(image: &VolumeImage, offset: u64) -> [u8; N] {
    let mut bytes = [0; N];
    image
        .read_at(offset, &mut bytes)
        .expect("the image should be readable");
    bytes
}

/// Returns the type of the journal block at the given offset, or `None` for a data block.
fn block_type(image: &VolumeImage, offset: u64) -> Option<u32> {
    let head: [u8; 8] = read(image, offset);
    let kind = head[4..]
        .try_into()
        .map(u32::from_be_bytes)
        .expect("the slice should have 4 bytes");
    if head[..4] == MAGIC { Some(kind) } else { None }
}

/// A journaled block: the offsets of its tag and data, and its target block number on the volume.
#[derive(Debug, Clone, Copy)]
struct JournaledBlockLocation {
    tag_offset: u64,
    data_offset: u64,
    block: u32,
}

/// Returns the blocks listed by the descriptor at the given offset. Their data follows the
/// descriptor.
fn descriptor_entries(image: &VolumeImage, descriptor: u64) -> Vec<JournaledBlockLocation> {
    let (mut logged, mut tag_offset) = (Vec::new(), descriptor + 12);
    loop {
        let data_offset = descriptor + (1 + logged.len() as u64) * BLOCK_SIZE;
        let block = u32::from_be_bytes(read(image, tag_offset));
        let [flags] = read(image, tag_offset + 7);
        logged.push(JournaledBlockLocation {
            tag_offset,
            data_offset,
            block,
        });
        if flags & FLAG_LAST_TAG != 0 {
            return logged;
        }
        tag_offset += if flags & FLAG_SAME_UUID != 0 { 8 } else { 24 };
    }
}

/// The offset of the journal's first block.
pub(crate) fn start_offset(image: &VolumeImage) -> u64 {
    let mut blocks = (0..image.size()).step_by(4096);
    blocks
        .find(|offset| block_type(image, *offset) == Some(SUPERBLOCK))
        .expect("the image should have a journal")
}

/// Returns all journaled blocks in order. Assumes that the journal is contiguous and does not wrap
/// around.
fn journaled_blocks(image: &VolumeImage) -> Vec<JournaledBlockLocation> {
    let mut offset = start_offset(image) + BLOCK_SIZE;
    let mut all = Vec::new();
    while let Some(kind) = block_type(image, offset) {
        if kind == DESCRIPTOR {
            let entries = descriptor_entries(image, offset);
            offset += entries.len() as u64 * BLOCK_SIZE;
            all.extend(entries);
        }
        offset += BLOCK_SIZE;
    }
    all
}

fn open(image: &VolumeImage, path: &str) -> Box<dyn ReadOnlyFile> {
    files::mount(Arc::new(image.clone()))
        .expect("the image should mount")
        .open(path)
        .expect("the file should open")
}

/// If a block begins with jbd2's own magic number, jbd2 stores four zeros instead, and sets a flag
/// in the tag.
#[test]
fn replay_restores_magic_of_escaped_block() {
    let mut image = fixture(FIXTURE).image();
    let db = "var/etcd/data-events/member/snap/db";
    let page: Range<u64> = 2 * BLOCK_SIZE..3 * BLOCK_SIZE;
    let offset = image.physical_offset(db, page.clone());
    let all = journaled_blocks(&image);
    // Find a block that is journaled twice, so that its first version is redundant. Change that
    // version's target to a database page.
    let is_superseded = |at: &usize| {
        all[at + 1..]
            .iter()
            .any(|later| later.block == all[*at].block)
    };
    let redirected = all[(0..all.len())
        .find(is_superseded)
        .expect("the journal should log some block twice")];
    image.write(
        redirected.tag_offset,
        &u32::try_from(offset / BLOCK_SIZE)
            .expect("the block number should fit")
            .to_be_bytes(),
    );
    let [flags] = read(&image, redirected.tag_offset + 7);
    image.write(redirected.tag_offset + 7, &[flags | FLAG_ESCAPE]);
    image.write(redirected.data_offset, &[0; 4]);
    let mut expected: [u8; 4096] = read(&image, redirected.data_offset);
    expected[..4].copy_from_slice(&MAGIC);
    let mut replayed = [0; 4096];
    open(&image, db)
        .read_at(page.start, &mut replayed)
        .expect("the file should be readable");
    assert!(
        replayed == expected,
        "unexpected page, starting with {:02x?}",
        &replayed[..4]
    );
}

/// Like the kernel, the reader ignores a journal without the flag `needs_recovery`, even if the
/// journal is not empty.
#[test]
fn journal_is_ignored_without_recovery_flags() {
    const SUPERBLOCK_OFFSET: u64 = 1024;
    const HAS_JOURNAL: (u64, u8) = (SUPERBLOCK_OFFSET + 0x5c, 4);
    const NEEDS_RECOVERY: (u64, u8) = (SUPERBLOCK_OFFSET + 0x60, 4);
    let image = fixture(FIXTURE).image();
    let findings_for = |image: VolumeImage| {
        inspect(Arc::new(image), InspectionDepth::Shallow).expect("the inspection should run")
    };
    let without = |(at, flag): (u64, u8)| {
        let mut image = image.clone();
        let [flags] = read(&image, at);
        assert_eq!(flags & flag, flag);
        image.write(at, &[flags & !flag]);
        image
    };
    let mut empty = image.clone();
    empty.write(start_offset(&image) + 0x1c, &[0; 4]);
    let unreplayed = findings_for(empty);
    assert_ne!(findings_for(image.clone()), unreplayed);
    assert_eq!(findings_for(without(NEEDS_RECOVERY)), unreplayed);
    assert_eq!(findings_for(without(HAS_JOURNAL)), unreplayed);
}

#[test]
fn external_journal_is_unsupported() {
    let mut image = fixture(FIXTURE).image();
    let journal_inode = 1024 + 0xe0;
    image.write(journal_inode, &[0; 4]);
    let findings =
        inspect(Arc::new(image), InspectionDepth::Shallow).expect("the inspection should run");
    assert_eq!(findings.verdict, Verdict::Unsupported);
    assert_eq!(
        findings.reason.as_deref(),
        Some("ext4: its journal is on another device")
    );
}

/// Before the replay, the group descriptors are outdated. If the file system has grown, they do not
/// even list all groups. Here the journal moves the first group's inodes, so only the new
/// descriptors lead to them.
#[test]
fn group_descriptors_are_reread_after_replay() {
    const DESCRIPTOR_BLOCK: u32 = 1;
    const SHIFT_BLOCKS: u32 = 100;
    let mut image = fixture(FIXTURE).image();
    let all = journaled_blocks(&image);
    let inodes = u32::from_le_bytes(read(&image, BLOCK_SIZE + 8));
    for logged in all.iter().filter(|logged| logged.block == DESCRIPTOR_BLOCK) {
        image.write(
            logged.data_offset + 8,
            &(inodes + SHIFT_BLOCKS).to_le_bytes(),
        );
    }
    // These two blocks contain 32 inodes.
    for logged in all
        .iter()
        .filter(|logged| (inodes..inodes + 2).contains(&logged.block))
    {
        image.write(
            logged.tag_offset,
            &(logged.block + SHIFT_BLOCKS).to_be_bytes(),
        );
    }
    let findings =
        inspect(Arc::new(image), InspectionDepth::Shallow).expect("the inspection should run");
    assert_eq!(findings.verdict, Verdict::Ok, "{:?}", findings.reason);
}
