//! An enlarged fixture volume whose files can be replaced. Repeated blocks are stored once, and
//! zero blocks are omitted.

use std::collections::HashMap;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use etcd_backup_etcd::{BlockSource, BlockSourceError};

use crate::image::{VolumeFixture, fixture};

/// The size of the file system's blocks in bytes.
pub(crate) const BLOCK_SIZE: u64 = 4096;
/// Volume size in blocks (1 GiB).
const BLOCK_COUNT: u64 = 1 << 18;
const BLOCKS_PER_GROUP: u64 = 1 << 15;
/// The size of an inode in bytes.
const INODE_SIZE: u64 = 256;
const ROOT_INODE: u32 = 2;
/// Maximum length of an extent, in blocks.
const MAX_EXTENT_BLOCKS: u64 = 1 << 15;

/// A contiguous run of file blocks: first logical block, block count and first physical block.
pub(crate) type RawExtent = (u64, u64, u64);

pub(crate) struct EditableVolume {
    blocks: HashMap<u64, Arc<[u8]>>,
    /// The first free block.
    next_free: u64,
}

impl EditableVolume {
    /// Loads a fixture that has no metadata checksums, so that it can be edited.
    pub(crate) fn new() -> (Self, VolumeFixture) {
        let fixture = fixture("clean-3.4");
        let image = fixture.image();
        let mut volume = Self {
            blocks: HashMap::new(),
            next_free: image.size() / BLOCK_SIZE,
        };
        for offset in (0..image.size())
            .step_by(4096)
            .filter(|offset| image.has_data(*offset..offset + BLOCK_SIZE))
        {
            let mut block = vec![0; 4096];
            image
                .read_at(offset, &mut block)
                .expect("the image should be readable");
            volume.blocks.insert(offset / BLOCK_SIZE, block.into());
        }
        volume.write(
            1024 + 4,
            &u32::try_from(BLOCK_COUNT)
                .expect("the count should fit")
                .to_le_bytes(),
        );
        // The new groups share the second group's inode table, because their inodes are never used.
        let descriptor: [u8; 32] = volume.read(BLOCK_SIZE + 32);
        for group in 2..BLOCK_COUNT / BLOCKS_PER_GROUP {
            volume.write(BLOCK_SIZE + group * 32, &descriptor);
        }
        (volume, fixture)
    }

    pub(crate) fn read<const N: usize>(&self, offset: u64) -> [u8; N] {
        let mut bytes = [0; N];
        self.read_at(offset, &mut bytes)
            .expect("the image should be readable");
        bytes
    }

    fn read_u32(&self, offset: u64) -> u32 {
        u32::from_le_bytes(self.read(offset))
    }

    /// Overwrites bytes within a single block.
    pub(crate) fn write(&mut self, offset: u64, bytes: &[u8]) {
        let mut block: [u8; 4096] = self.read(offset / BLOCK_SIZE * BLOCK_SIZE);
        let within = usize::try_from(offset % BLOCK_SIZE).expect("the offset should fit");
        block[within..within + bytes.len()].copy_from_slice(bytes);
        self.blocks.insert(offset / BLOCK_SIZE, block.into());
    }

    /// Allocates `blocks` free blocks and returns the first block number.
    pub(crate) fn allocate(&mut self, blocks: u64) -> u64 {
        self.next_free += blocks;
        assert!(self.next_free <= BLOCK_COUNT, "the volume is full");
        self.next_free - blocks
    }

    /// Writes `bytes` to newly allocated blocks and returns the first block number.
    pub(crate) fn append(&mut self, bytes: &[u8]) -> u64 {
        let first = self.allocate((bytes.len() as u64).div_ceil(BLOCK_SIZE));
        for (number, block) in (first..)
            .zip(bytes.chunks(4096))
            .filter(|(_, block)| block.iter().any(|byte| *byte != 0))
        {
            let mut padded = block.to_vec();
            padded.resize(4096, 0);
            self.blocks.insert(number, padded.into());
        }
        first
    }

    /// Writes `times` copies of `block` to newly allocated blocks and returns the first block
    /// number.
    pub(crate) fn append_repeated(&mut self, block: &[u8], times: u64) -> u64 {
        let (first, block): (u64, Arc<[u8]>) = (self.allocate(times), block.into());
        self.blocks
            .extend((first..first + times).map(|number| (number, block.clone())));
        first
    }

    /// Returns the offset of the inode at `path`. Each path component is matched as a name suffix.
    pub(crate) fn inode(&self, path: &str) -> u64 {
        path.split('/')
            .fold(self.inode_offset(ROOT_INODE), |directory, part| {
                self.inode_offset(self.find_child(directory, part))
            })
    }

    pub(crate) fn inode_offset(&self, ino: u32) -> u64 {
        // All used inodes are in the first group.
        let table = u64::from(self.read_u32(BLOCK_SIZE + 8)) * BLOCK_SIZE;
        table + u64::from(ino - 1) * INODE_SIZE
    }

    fn find_child(&self, directory: u64, name_suffix: &str) -> u32 {
        let block: [u8; 4096] = self.read(self.first_block(directory) * BLOCK_SIZE);
        let mut entry = &block[..];
        while entry.len() > 8 {
            let length = usize::from(u16::from_le_bytes([entry[4], entry[5]]));
            let name = &entry[8..8 + usize::from(entry[6])];
            if name.ends_with(name_suffix.as_bytes()) {
                return u32::from_le_bytes(
                    entry[..4]
                        .try_into()
                        .expect("the slice should have 4 bytes"),
                );
            }
            entry = &entry[length..];
        }
        panic!("no directory entry ends with {name_suffix}");
    }

    /// Returns the first block of the file whose inode is at offset `inode`.
    pub(crate) fn first_block(&self, inode: u64) -> u64 {
        self.read_u32(inode + 40 + 12 + 8).into()
    }

    /// Returns the extents of the file whose inode is at offset `inode`. They must all be stored in
    /// the inode itself.
    pub(crate) fn extents(&self, inode: u64) -> Vec<RawExtent> {
        let entries = self.read::<60>(inode + 40);
        let count = usize::from(entries[2]);
        let number = |bytes: &[u8]| {
            bytes
                .iter()
                .rev()
                .fold(0, |number, byte| number << 8 | u64::from(*byte))
        };
        let entries = entries.chunks_exact(12).skip(1).take(count);
        entries
            .map(|entry| {
                (
                    number(&entry[..4]),
                    number(&entry[4..6]),
                    number(&entry[8..]),
                )
            })
            .collect()
    }

    /// Sets a file's size and maps its contents to the blocks starting at `first`.
    pub(crate) fn remap_file(&mut self, inode: u64, size: u64, first: u64) {
        let blocks = size.div_ceil(BLOCK_SIZE);
        let starts = (0..blocks).step_by(1 << 15);
        let extents: Vec<RawExtent> = starts
            .map(|at| (at, MAX_EXTENT_BLOCKS.min(blocks - at), first + at))
            .collect();
        self.write(
            inode + 4,
            &u32::try_from(size)
                .expect("the size should fit")
                .to_le_bytes(),
        );
        self.write(
            inode + 40,
            &extent_node(0, &extents.iter().map(leaf_entry).collect::<Vec<_>>()),
        );
    }

    /// Writes the volume to a file, with holes for absent blocks.
    pub(crate) fn write_to(&self, path: &Path) {
        let file = File::create(path).expect("the file should be created");
        file.set_len(self.size())
            .expect("the file should be resized");
        for (at, block) in &self.blocks {
            file.write_all_at(block, at * BLOCK_SIZE)
                .expect("the file should be writable");
        }
    }

    /// Replaces the contents of a file.
    pub(crate) fn set_contents(&mut self, inode: u64, bytes: &[u8]) {
        let first = self.append(bytes);
        self.remap_file(inode, bytes.len() as u64, first);
    }
}

impl BlockSource for EditableVolume {
    fn size(&self) -> u64 {
        BLOCK_COUNT * BLOCK_SIZE
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), BlockSourceError> {
        let mut done = 0;
        while done < into.len() {
            let at = offset + done as u64;
            let within = usize::try_from(at % BLOCK_SIZE).expect("the offset should fit");
            let length = (4096 - within).min(into.len() - done);
            let piece = &mut into[done..done + length];
            match self.blocks.get(&(at / BLOCK_SIZE)) {
                Some(block) => piece.copy_from_slice(&block[within..within + length]),
                None => piece.fill(0),
            }
            done += length;
        }
        Ok(())
    }
}

/// Encodes an extent as a leaf entry of the extent tree.
pub(crate) fn leaf_entry((logical, blocks, physical): &RawExtent) -> [u8; 12] {
    encode_entry(
        *logical,
        (*blocks & 0xffff) | (*physical & 0xffff_ffff) << 32,
    )
}

/// Encodes an index entry of the extent tree, which points to a child node.
pub(crate) fn index_entry(logical: u64, block: u64) -> [u8; 12] {
    encode_entry(logical, block)
}

fn encode_entry(logical: u64, rest: u64) -> [u8; 12] {
    let mut entry = [0; 12];
    entry[..4].copy_from_slice(&logical.to_le_bytes()[..4]);
    entry[4..].copy_from_slice(&rest.to_le_bytes());
    entry
}

/// Encodes an extent tree node.
pub(crate) fn extent_node(depth: u16, entries: &[[u8; 12]]) -> Vec<u8> {
    let count = u16::try_from(entries.len()).expect("the count should fit");
    let head = [0xf30a, count, count, depth, 0, 0]
        .into_iter()
        .flat_map(u16::to_le_bytes);
    head.chain(entries.iter().flatten().copied()).collect()
}
