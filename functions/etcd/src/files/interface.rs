//! What the readers of etcd's formats need from a file system.

use std::ops::Range;

use crate::error::DataError;

/// A mounted file system, read-only.
pub trait Files: Send + Sync {
    /// The contents of a directory, except `.` and `..`. Paths are relative to the volume's root,
    /// e.g. `data/token/member`. The empty path is the root itself.
    fn list(&self, path: &str) -> Result<Vec<DirectoryEntry>, DataError>;

    /// Opens a regular file.
    fn open(&self, path: &str) -> Result<Box<dyn File>, DataError>;

    /// What is left for the files of root. kops runs etcd as root.
    fn free(&self) -> Free;
}

/// What is left on a file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Free {
    /// Bytes for the contents of files.
    pub bytes: u64,
    /// How many more files there can be.
    pub inodes: u64,
}

/// A regular file.
pub trait File: Send + Sync {
    /// Its size in bytes, according to the file system. It may be far larger than the volume.
    fn size(&self) -> u64;

    /// How many bytes of the volume belong to it, written or not. Its holes do not.
    fn allocated(&self) -> u64 {
        self.size()
    }

    /// Fills `into` with the bytes from `offset` on. Reading beyond the end is
    /// [`DataError::Broken`]. Holes and unwritten blocks are zeros, and need no read.
    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), DataError>;

    /// A hint that these ranges of the file, in bytes, will be read next.
    fn prefetch(&self, ranges: &[Range<u64>]);
}

/// One name in a directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectoryEntry {
    /// The name. Characters that are not UTF-8 are replaced; no file of etcd has such a name.
    pub name: String,
    /// The kind of the file.
    pub kind: FileKind,
}

/// The kind of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    /// A directory.
    Directory,
    /// A regular file.
    File,
    /// Everything else, including symbolic links, which are not followed.
    Other,
}
