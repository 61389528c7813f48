//! An in-memory copy of a member's database and WAL.

use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use etcd_backup_etcd::files::{
    DataError, DirectoryEntry, FileKind, FileSystem, FreeSpace, InMemoryFile, ReadOnlyFile,
};
use etcd_backup_etcd::history::{History, LogEntries, ReplayError, consistent_index};

/// The name of the only segment in these short WALs.
const SEGMENT_NAME: &str = "0000000000000000-0000000000000000.wal";
/// Number of bytes to copy from the segment. The rest is zeros.
const SEGMENT_COPY_LEN: u64 = 1 << 20;

pub(crate) struct MemberCopy {
    db: Arc<dyn ReadOnlyFile>,
    segment: Arc<[u8]>,
}

impl MemberCopy {
    pub(crate) fn from_data_dir(data_dir: &Path) -> Self {
        let db = std::fs::read(data_dir.join("member/snap/db")).expect("the db should be readable");
        let file = std::fs::File::open(data_dir.join("member/wal").join(SEGMENT_NAME))
            .expect("the WAL should open");
        let mut segment = Vec::new();
        file.take(SEGMENT_COPY_LEN)
            .read_to_end(&mut segment)
            .expect("the WAL should be readable");
        assert!(
            segment.ends_with(&[0; 4096]),
            "the WAL should fit in the copy"
        );
        Self {
            db: Arc::new(InMemoryFile(db)),
            segment: segment.into(),
        }
    }

    pub(crate) fn db(&self) -> Arc<dyn ReadOnlyFile> {
        Arc::clone(&self.db)
    }

    pub(crate) fn index(&self) -> u64 {
        consistent_index(self.db.as_ref()).expect("the db should be readable")
    }

    /// Returns the entries of this WAL that the database of `base` has not applied.
    pub(crate) fn log_after(&self, base: &Self) -> LogEntries {
        self.log_after_index(base.index())
    }

    fn log_after_index(&self, index: u64) -> LogEntries {
        let spool = Box::new(InMemoryFile(Vec::new()));
        LogEntries::read(self, "", index, spool).expect("the WAL should have no gaps")
    }

    /// Returns whether the cluster version is supported. A new cluster reports 3.0 until its leader
    /// has queried all members.
    pub(crate) fn has_supported_version(&self) -> bool {
        !matches!(
            consistent_index(self.db.as_ref()),
            Err(DataError::Unsupported(_))
        )
    }

    pub(crate) fn wal_covers_database(&self) -> bool {
        let history = History::replay_between(self.db(), self.db(), &self.log_after_index(0));
        !matches!(history, Err(ReplayError::EndsEarly { .. }))
    }

    pub(crate) fn wal_contains(&self, text: &str) -> bool {
        self.segment
            .windows(text.len())
            .any(|bytes| bytes == text.as_bytes())
    }
}

impl FileSystem for MemberCopy {
    fn list(&self, _: &str) -> Result<Vec<DirectoryEntry>, DataError> {
        Ok(vec![DirectoryEntry {
            name: SEGMENT_NAME.to_owned(),
            kind: FileKind::File,
        }])
    }

    fn open(&self, _: &str) -> Result<Box<dyn ReadOnlyFile>, DataError> {
        Ok(Box::new(InMemoryFile(Arc::clone(&self.segment))))
    }

    fn free_space(&self) -> FreeSpace {
        FreeSpace {
            bytes: 0,
            inodes: 0,
        }
    }
}
