//! The database in a snapshot.

use std::io::{self, Write};
use std::sync::Arc;

use etcd_backup_core::contract::findings::Findings;
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_etcd::files::Fault;
use etcd_backup_etcd::{Database, Depth, ExaminedVolume, Unreadable, mount_and_examine};

use super::local::LocalFile;
use super::source::{ReadLimits, SnapshotBlocks};
use crate::aws::ebs::Ebs;

/// Reads a snapshot as `verify` does, and opens its database. `None` if there is none.
pub(crate) async fn examined_database(
    ebs: &Ebs,
    snapshot: &SnapshotId,
    limits: ReadLimits,
) -> Result<(Findings, Option<Result<Database, Fault>>), Unreadable> {
    examined(SnapshotBlocks::open(ebs, snapshot, limits).await?).await
}

/// The same, with a copy of the database on this machine. The examination mostly waits, so the copy
/// is made meanwhile.
pub(crate) async fn downloaded_database(
    ebs: &Ebs,
    snapshot: &SnapshotId,
    limits: ReadLimits,
) -> Result<(Findings, Option<LocalFile>), Fault> {
    let source = SnapshotBlocks::open(ebs, snapshot, limits).await?;
    let blocks = Arc::new(source.clone());
    let early = blocking(move || Database::sole(blocks).as_ref().map(download));
    let (early, examined) = tokio::join!(early, examined(source));
    let (found, db) = examined?;
    let local = match early? {
        None => blocking(move || db.map(|db| download(&db?))).await?,
        copied => copied,
    };
    Ok((found, local.transpose()?))
}

async fn examined(
    source: SnapshotBlocks,
) -> Result<(Findings, Option<Result<Database, Fault>>), Unreadable> {
    let examined = blocking(move || {
        let (
            ExaminedVolume {
                found, data_dir, ..
            },
            files,
        ) = mount_and_examine(Arc::new(source), Depth::Shallow)?;
        let db = files
            .zip(data_dir)
            .map(|(files, data_dir)| Database::open(files.as_ref(), &data_dir));
        Ok((found, db))
    });
    examined.await?
}

/// Reads in a thread that may block.
pub(crate) async fn blocking<T: Send + 'static>(
    read: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Unreadable> {
    tokio::task::spawn_blocking(read)
        .await
        .map_err(|panicked| Unreadable::for_good(panicked.to_string()))
}

/// Copies a database to this machine, with one call for each block. A walk through its tree would
/// fetch most blocks twice: for the branches, and for the leaves.
fn download(db: &Database) -> Result<LocalFile, Fault> {
    let failed = |error: io::Error| Fault::from(Unreadable::for_good(error.to_string()));
    let mut local = LocalFile::temporary().map_err(failed)?;
    db.copy(|piece| local.write_all(piece).map_err(failed))?;
    Ok(local)
}
