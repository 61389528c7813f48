//! Builds file systems whose journal, directories and extents reach the readers' limits.

use crate::volume::{BLOCK_SIZE, EditableVolume, RawExtent, extent_node, index_entry, leaf_entry};

/// Maximum number of blocks that a journal may change (96 MiB).
const MAX_REPLAYED_BLOCKS: u64 = 24_576;
/// Number of blocks in a 128 MiB journal, the largest on a volume below 128 GiB.
const JOURNAL_BLOCKS: u64 = 1 << 15;
/// The jbd2 magic number, followed by the journal block types.
const JBD2_MAGIC: u32 = 0xc03b_3998;
const DESCRIPTOR_BLOCK: u32 = 1;
const COMMIT_BLOCK: u32 = 2;
const SUPERBLOCK: u32 = 4;
const REVOKE_BLOCK: u32 = 5;
/// The number of records in a revoke block.
const REVOKES_PER_BLOCK: u32 = 1020;
/// The maximum number of blocks per directory, and of extents per file.
const MAX_DIRECTORY_BLOCKS: u64 = 1024;
const MAX_EXTENTS: u64 = 1 << 18;
/// The number of entries in a block of an extent tree.
const FANOUT: usize = 340;

fn numbers(numbers: &[u32]) -> Vec<u8> {
    numbers
        .iter()
        .flat_map(|number| number.to_be_bytes())
        .collect()
}

/// Turns a range of blocks into the journal, and marks it as needing replay. The first block is the
/// journal superblock.
fn install_journal(volume: &mut EditableVolume, start: u64, length: u64) {
    let blocks = u32::try_from(length).expect("the count should fit");
    volume.write(
        start * BLOCK_SIZE,
        &numbers(&[JBD2_MAGIC, SUPERBLOCK, 0, 4096, blocks, 1, 9, 1]),
    );
    volume.remap_file(volume.inode_offset(8), length * BLOCK_SIZE, start);
    let [incompat] = volume.read(1024 + 0x60);
    volume.write(1024 + 0x60, &[incompat | 4]);
}

/// Writes a journal that changes the maximum number of blocks. One of them is a database page, and
/// the rest are free blocks.
pub(crate) fn write_large_journal(volume: &mut EditableVolume, db: u64) {
    const TAGS_PER_BLOCK: u64 = 500;
    let first_page = volume.first_block(db);
    let mut targets = std::iter::once(first_page)
        .chain(volume.allocate(MAX_REPLAYED_BLOCKS)..)
        .take(24_576);
    let length = MAX_REPLAYED_BLOCKS + MAX_REPLAYED_BLOCKS.div_ceil(TAGS_PER_BLOCK) + 2;
    let start = volume.allocate(length);
    let (mut block, mut left) = (start + 1, MAX_REPLAYED_BLOCKS);
    while left > 0 {
        let tags = left.min(TAGS_PER_BLOCK);
        let mut descriptor = numbers(&[JBD2_MAGIC, DESCRIPTOR_BLOCK, 9]);
        for (tag, target) in targets
            .by_ref()
            .take(usize::try_from(tags).expect("the count should fit"))
            .enumerate()
        {
            // Flag 2 means the same UUID as the previous tag, and flag 8 marks the last tag.
            let flags = if tag as u64 + 1 == tags { 2 | 8 } else { 2 };
            descriptor.extend(numbers(&[
                u32::try_from(target).expect("the block number should fit"),
                flags,
            ]));
        }
        volume.write(block * BLOCK_SIZE, &descriptor);
        block += 1 + tags;
        left -= tags;
    }
    volume.write(block * BLOCK_SIZE, &numbers(&[JBD2_MAGIC, COMMIT_BLOCK, 9]));
    install_journal(volume, start, length);
}

/// Writes a full journal of revoke records, all for different blocks. With `with_commits`, every
/// second block is a commit block.
pub(crate) fn write_revoke_journal(volume: &mut EditableVolume, with_commits: bool) {
    let start = volume.allocate(JOURNAL_BLOCKS);
    let (mut sequence, mut next) = (9, 0);
    for block in start + 1..start + JOURNAL_BLOCKS {
        if with_commits && (block - start).is_multiple_of(2) {
            volume.write(
                block * BLOCK_SIZE,
                &numbers(&[JBD2_MAGIC, COMMIT_BLOCK, sequence]),
            );
            sequence += 1;
            continue;
        }
        let mut revoke = numbers(&[
            JBD2_MAGIC,
            REVOKE_BLOCK,
            sequence,
            16 + REVOKES_PER_BLOCK * 4,
        ]);
        revoke.extend((next..next + REVOKES_PER_BLOCK).flat_map(u32::to_be_bytes));
        next += REVOKES_PER_BLOCK;
        volume.write(block * BLOCK_SIZE, &revoke);
    }
    install_journal(volume, start, JOURNAL_BLOCKS);
}

/// Fills a directory with the shortest names, up to the maximum number of blocks. The original
/// names are in the last block.
pub(crate) fn fill_directory(volume: &mut EditableVolume, directory: u64) {
    let entry = |i: u16| {
        [
            &2_u32.to_le_bytes()[..],
            &[12, 0, 2, 1],
            &i.to_le_bytes(),
            &[0; 2],
        ]
        .concat()
    };
    let mut block: Vec<u8> = (0..341).flat_map(entry).collect();
    // The last entry extends to the end of the block.
    block.resize(4096, 0);
    block[340 * 12 + 4] += 4;
    let before: [u8; 4096] = volume.read(volume.first_block(directory) * BLOCK_SIZE);
    let first = volume.append_repeated(&block, MAX_DIRECTORY_BLOCKS - 1);
    volume.append(&before);
    volume.remap_file(directory, MAX_DIRECTORY_BLOCKS * BLOCK_SIZE, first);
}

/// Adds extents past the end of the file, up to the maximum number.
pub(crate) fn add_max_extents(volume: &mut EditableVolume, file: u64) {
    let original = volume.extents(file);
    let beyond = original
        .last()
        .map_or(0, |(start, blocks, _)| start + blocks);
    let more = MAX_EXTENTS - original.len() as u64;
    let extents: Vec<RawExtent> = original
        .into_iter()
        .chain((0..more).map(|i| (beyond + 2 * i, 1, 1)))
        .collect();
    let mut level: Vec<(u64, [u8; 12])> = extents
        .iter()
        .map(|extent| (extent.0, leaf_entry(extent)))
        .collect();
    let mut depth = 0;
    while level.len() > 4 {
        let nodes = level.chunks(FANOUT).map(|entries| {
            let below: Vec<[u8; 12]> = entries.iter().map(|(_, entry)| *entry).collect();
            let block = volume.append(&extent_node(depth, &below));
            (entries[0].0, index_entry(entries[0].0, block))
        });
        level = nodes.collect();
        depth += 1;
    }
    let root: Vec<[u8; 12]> = level.iter().map(|(_, entry)| *entry).collect();
    volume.write(file + 40, &extent_node(depth, &root));
}
