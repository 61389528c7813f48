//! Maps a file's blocks by walking its extent tree, checking all bounds.
//!
//! The library's own walk is not used, because it trusts every node and may not terminate.

use std::ops::Range;

use fs_ext4::block_io::BlockDevice;
use fs_ext4::checksum::Checksummer;
use fs_ext4::error::{Error, Result};
use fs_ext4::extent::{EXT4_EXT_MAX_DEPTH, EXT4_EXT_NODE_SIZE, Extent, ExtentHeader, ExtentIdx};
use fs_ext4::inode::Inode;

/// Maximum number of extents per file. Each takes 32 bytes of memory. A fragmented 8 GiB database
/// has a few thousand.
const MAX_EXTENTS: usize = 1 << 18;
/// Maximum number of nodes in one file's extent tree.
const MAX_EXTENT_NODES: usize = 1 << 14;

/// The device and file system parameters needed to walk an extent tree.
pub(super) struct FsGeometry<'a> {
    pub(super) device: &'a dyn BlockDevice,
    pub(super) checksums: &'a Checksummer,
    /// The block size in bytes.
    pub(super) block_size: u32,
    /// The number of blocks in the whole file system.
    pub(super) block_count: u64,
}

/// A run of file blocks that is contiguous on the volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BlockRun {
    /// The run's block numbers within the file.
    pub(super) logical: Range<u64>,
    /// The run's first block number on the volume.
    pub(super) physical: u64,
    /// Whether the blocks are allocated but unwritten. They read as zeros, although the volume
    /// holds another file's stale data there.
    pub(super) unwritten: bool,
}

/// Reads all extents of a file. They are sorted and do not overlap.
pub(super) fn read_runs(
    geometry: &FsGeometry<'_>,
    ino: u32,
    inode: &Inode,
) -> Result<Vec<BlockRun>> {
    let root = ExtentHeader::parse(&inode.block)?;
    if root.depth > EXT4_EXT_MAX_DEPTH {
        return Err(Error::CorruptExtentTree("deeper than ext4 allows"));
    }
    let mut walk = ExtentWalker {
        block_count: geometry.block_count,
        runs: Vec::new(),
        pending: Vec::new(),
    };
    walk.visit(&inode.block, root.depth)?;
    let mut nodes = 0;
    while let Some(PendingNode { block, depth }) = walk.pending.pop() {
        nodes += 1;
        if nodes > MAX_EXTENT_NODES {
            return Err(Error::Unsupported(
                "a file with more extent blocks than this tool reads",
            ));
        }
        let node = read_node(geometry, ino, inode, block)?;
        walk.visit(&node, depth)?;
    }
    Ok(walk.runs)
}

fn read_node(geometry: &FsGeometry<'_>, ino: u32, inode: &Inode, block: u64) -> Result<Vec<u8>> {
    let size = geometry.block_size as usize;
    let mut node = vec![0; size];
    geometry
        .device
        .read_at(block * u64::from(geometry.block_size), &mut node)?;
    let has_checksum = geometry.checksums.enabled;
    if has_checksum
        && !geometry
            .checksums
            .verify_extent_tail(ino, inode.generation, &node)
    {
        return Err(Error::BadChecksum {
            what: "extent block",
        });
    }
    Ok(node)
}

/// A node of the tree that is still to be visited.
#[derive(Debug, PartialEq, Eq)]
struct PendingNode {
    block: u64,
    /// The depth that the node's header must report.
    depth: u16,
}

struct ExtentWalker {
    /// The number of blocks in the whole file system.
    block_count: u64,
    runs: Vec<BlockRun>,
    /// A stack of nodes that are still to be visited.
    pending: Vec<PendingNode>,
}

impl ExtentWalker {
    fn visit(&mut self, node: &[u8], depth: u16) -> Result<()> {
        let header = ExtentHeader::parse(node)?;
        if header.depth != depth {
            return Err(Error::CorruptExtentTree(
                "a node of another depth than its place",
            ));
        }
        let entries = node.chunks_exact(EXT4_EXT_NODE_SIZE).skip(1);
        if usize::from(header.entries) > entries.len() {
            return Err(Error::CorruptExtentTree("more entries than the node holds"));
        }
        let entries = entries.take(header.entries.into());
        if depth == 0 {
            return entries
                .into_iter()
                .try_for_each(|entry| self.add_extent(&Extent::parse(entry)?));
        }
        for entry in entries.rev() {
            let child = ExtentIdx::parse(entry)?.leaf_block;
            if child >= self.block_count {
                return Err(Error::CorruptExtentTree(
                    "a node past the end of the file system",
                ));
            }
            self.pending.push(PendingNode {
                block: child,
                depth: depth - 1,
            });
        }
        Ok(())
    }

    fn add_extent(&mut self, extent: &Extent) -> Result<()> {
        let first = u64::from(extent.logical_block);
        let logical = first..first + u64::from(extent.length);
        let is_in_order = self
            .runs
            .last()
            .is_none_or(|last| last.logical.end <= logical.start);
        if logical.is_empty() || !is_in_order {
            return Err(Error::CorruptExtentTree("extents out of order"));
        }
        if extent.physical_block + u64::from(extent.length) > self.block_count {
            return Err(Error::CorruptExtentTree(
                "an extent past the end of the file system",
            ));
        }
        if self.runs.len() == MAX_EXTENTS {
            return Err(Error::Unsupported(
                "a file in more pieces than this tool reads",
            ));
        }
        self.runs.push(BlockRun {
            logical,
            physical: extent.physical_block,
            unwritten: extent.uninitialized,
        });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(depth: u16, entries: &[[u8; 12]]) -> Vec<u8> {
        let count = u16::try_from(entries.len()).expect("the count should fit");
        let mut node = Vec::new();
        for field in [0xf30a, count, count, depth, 0, 0] {
            node.extend_from_slice(&u16::to_le_bytes(field));
        }
        node.extend(entries.concat());
        node
    }

    fn leaf(logical: u32, length: u16, physical: u32) -> [u8; 12] {
        let mut entry = [0; 12];
        entry[..4].copy_from_slice(&logical.to_le_bytes());
        entry[4..6].copy_from_slice(&length.to_le_bytes());
        entry[8..].copy_from_slice(&physical.to_le_bytes());
        entry
    }

    fn walk(entries: &[[u8; 12]]) -> Result<Vec<BlockRun>> {
        let mut walk = ExtentWalker {
            block_count: 1000,
            runs: Vec::new(),
            pending: Vec::new(),
        };
        walk.visit(&node(0, entries), 0)?;
        Ok(walk.runs)
    }

    #[test]
    fn unwritten_extent_is_flagged() {
        let runs =
            walk(&[leaf(0, 2, 10), leaf(5, 0x8003, 20)]).expect("the extents should be valid");
        let expected = [
            BlockRun {
                logical: 0..2,
                physical: 10,
                unwritten: false,
            },
            BlockRun {
                logical: 5..8,
                physical: 20,
                unwritten: true,
            },
        ];
        assert_eq!(runs, expected);
    }

    #[test]
    fn malformed_extents_are_rejected() {
        for entries in [
            [leaf(0, 2, 10), leaf(1, 1, 20)],
            [leaf(5, 2, 10), leaf(0, 1, 20)],
            [leaf(0, 0, 10), leaf(1, 1, 20)],
            [leaf(0, 2, 10), leaf(2, 1, 1000)],
        ] {
            assert!(walk(&entries).is_err(), "{entries:?}");
        }
        let mut deeper = ExtentWalker {
            block_count: 1000,
            runs: Vec::new(),
            pending: Vec::new(),
        };
        assert!(
            deeper.visit(&node(1, &[leaf(0, 1, 1)]), 0).is_err(),
            "a node at the wrong depth should be rejected"
        );
        assert!(deeper.visit(&node(0, &[])[..8], 0).is_err());
    }

    #[test]
    fn children_are_visited_in_order() {
        let child = |block: u32| {
            let mut entry = [0; 12];
            entry[4..8].copy_from_slice(&block.to_le_bytes());
            entry
        };
        let mut walk = ExtentWalker {
            block_count: 1000,
            runs: Vec::new(),
            pending: Vec::new(),
        };
        walk.visit(&node(1, &[child(7), child(8)]), 1)
            .expect("the extents should be valid");
        assert_eq!(
            walk.pending,
            [8, 7].map(|block| PendingNode { block, depth: 0 })
        );
        assert!(walk.visit(&node(1, &[child(1000)]), 1).is_err());
    }
}
