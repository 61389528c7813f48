//! The interface to the ext4 reader: only what the readers of etcd's formats need from a file
//! system.
//!
//! The reader behind it, `rust-fs-ext4`, is large and young. This crate uses it for the parts that
//! are hard to write: superblock, groups, inodes and checksums. It walks the journal, the extents
//! and the directories itself, so that every loop has a limit.

mod device;
mod directory;
mod ext4;
mod extents;
mod in_memory;
mod interface;
mod journal;
mod read_ahead;
mod recognise;
mod transactions;

use std::sync::Arc;

pub use in_memory::InMemory;
pub use interface::{DirectoryEntry, File, FileKind, Files, Free};

use crate::blocks::Blocks;
pub use crate::error::DataError;

/// Mounts the file system on `blocks`, with its journal replayed in memory.
///
/// An unknown file system, or an ext4 with a feature that the reader lacks, is
/// [`DataError::Unsupported`].
pub fn mount(blocks: Arc<dyn Blocks>) -> Result<Box<dyn Files>, DataError> {
    Ok(Box::new(ext4::Ext4::mount(blocks)?))
}
