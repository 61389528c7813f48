//! The data directory in a snapshot, for those who read its log or only a few of its pages. It is
//! examined only on request, because an examination reads much of the log itself.

use std::sync::Arc;

use etcd_backup_contract::position::DbPosition;
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_etcd::files::{DataError, File, Files, mount};
use etcd_backup_etcd::history::MemberLog;
use etcd_backup_etcd::{
    Database, Depth, Findings, Unreadable, data_bytes, db_position, mount_and_examine,
};

use super::database::{blocking, download};
use super::excerpt::ExcerptSpool;
use super::local::LocalFile;
use super::source::{ReadLimits, SnapshotBlocks};
use crate::aws::ebs::Ebs;

/// Its methods block.
pub(crate) struct MountedSnapshot {
    pub(crate) files: Box<dyn Files>,
    pub(crate) data_dir: String,
    blocks: SnapshotBlocks,
}

impl MountedSnapshot {
    pub(crate) async fn open(
        ebs: &Ebs,
        snapshot: &SnapshotId,
        limits: ReadLimits,
    ) -> Result<Self, DataError> {
        let blocks = SnapshotBlocks::open(ebs, snapshot, limits).await?;
        blocking(move || Self::of(blocks)).await?
    }

    pub(super) fn of(blocks: SnapshotBlocks) -> Result<Self, DataError> {
        let files = mount(Arc::new(blocks.clone()))?;
        let data_dir = match Database::sole_data_dir(files.as_ref()) {
            Some(sole) => Some(sole),
            // Of several, only an examination can choose.
            None => {
                mount_and_examine(Arc::new(blocks.clone()), Depth::Shallow)?
                    .0
                    .data_dir
            }
        };
        Ok(Self {
            files,
            data_dir: data_dir.ok_or(DataError::Missing("etcd's data directory".to_owned()))?,
            blocks,
        })
    }

    /// The database where it lies, to read a few of its pages.
    pub(crate) fn database(&self) -> Result<Box<dyn File>, DataError> {
        Database::open(self.files.as_ref(), &self.data_dir).map(Database::into_file)
    }

    pub(crate) fn db_position(&self) -> Result<DbPosition, DataError> {
        db_position(self.files.as_ref(), &self.data_dir)
    }

    /// The size of the database and the log.
    pub(crate) fn data_bytes(&self) -> Result<u64, Unreadable> {
        data_bytes(self.files.as_ref(), &self.data_dir)
    }

    pub(crate) fn log(&self) -> MemberLog<'_> {
        MemberLog {
            files: self.files.as_ref(),
            data_dir: &self.data_dir,
            spool: Box::new(ExcerptSpool::InMemory(Vec::new())),
        }
    }

    /// Judges etcd's data, as a plain read of its database does.
    pub(crate) fn examine(&self) -> Result<Findings, Unreadable> {
        let (volume, _) = mount_and_examine(Arc::new(self.blocks.clone()), Depth::Shallow)?;
        Ok(volume.found)
    }

    /// A copy of the database on this machine.
    pub(crate) fn download_database(&self) -> Result<LocalFile, DataError> {
        download(&Database::open(self.files.as_ref(), &self.data_dir)?)
    }
}

/// What was to be read ahead is not needed any more.
impl Drop for MountedSnapshot {
    fn drop(&mut self) {
        self.blocks.close();
    }
}
