//! Volumes and files in memory, for the unit tests.

use std::collections::BTreeMap;

use crate::error::DataError;
use crate::files::{DirectoryEntry, FileKind, FileSystem, FreeSpace, InMemoryFile, ReadOnlyFile};
use crate::{BlockSource, BlockSourceError};

/// A volume in memory.
pub(crate) struct InMemoryVolume(pub(crate) Vec<u8>);

impl BlockSource for InMemoryVolume {
    fn size(&self) -> u64 {
        self.0.len() as u64
    }

    fn read_at(&self, offset: u64, buf: &mut [u8]) -> Result<(), BlockSourceError> {
        let from = usize::try_from(offset).expect("the offset should fit");
        buf.copy_from_slice(&self.0[from..from + buf.len()]);
        Ok(())
    }
}

/// An in-memory file system: file contents by path, and the free space. Directories are implied by
/// the paths.
#[derive(Clone)]
pub(crate) struct InMemoryFs(pub(crate) BTreeMap<String, Vec<u8>>, pub(crate) FreeSpace);

impl InMemoryFs {
    pub(crate) fn new<'p>(files: impl IntoIterator<Item = (&'p str, Vec<u8>)>) -> Self {
        let files = files
            .into_iter()
            .map(|(path, bytes)| (path.to_owned(), bytes))
            .collect();
        Self(
            files,
            FreeSpace {
                bytes: 1 << 30,
                inodes: 1 << 16,
            },
        )
    }
}

impl FileSystem for InMemoryFs {
    fn list(&self, path: &str) -> Result<Vec<DirectoryEntry>, DataError> {
        let mut entries: Vec<DirectoryEntry> = Vec::new();
        for file in self.0.keys() {
            let Some(rest) = file
                .strip_prefix(path)
                .and_then(|rest| rest.strip_prefix('/'))
            else {
                continue;
            };
            let (name, kind) = rest
                .split_once('/')
                .map_or((rest, FileKind::File), |(name, _)| {
                    (name, FileKind::Directory)
                });
            let entry = DirectoryEntry {
                name: name.to_owned(),
                kind,
            };
            if !entries.contains(&entry) {
                entries.push(entry);
            }
        }
        if entries.is_empty() {
            Err(DataError::Missing(path.to_owned()))
        } else {
            Ok(entries)
        }
    }

    fn open(&self, path: &str) -> Result<Box<dyn ReadOnlyFile>, DataError> {
        let bytes = self
            .0
            .get(path)
            .ok_or_else(|| DataError::Missing(path.to_owned()))?;
        Ok(Box::new(InMemoryFile(bytes.clone())))
    }
    fn free_space(&self) -> FreeSpace {
        self.1
    }
}
