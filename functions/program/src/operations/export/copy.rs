//! Copies a database into the store. Its blocks are read ahead. One thread hashes and compresses
//! them, and finished parts are sent meanwhile. A local copy is checked before the parts become an
//! object.

use std::io::Write;

use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::restore::{Refusal, RefusalKind};
use etcd_backup_etcd::etcd_manager::{DbDigest, Writer};
use etcd_backup_etcd::{Database, DbFacts, check_db, files::Fault};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::sync::mpsc::{self, Receiver};
use tokio::task::JoinHandle;
use tokio::time::timeout_at;
use tracing::warn;

use crate::aws::failure::Failure;
use crate::aws::s3::{Part, Place, S3, Upload};
use crate::blocks::LocalFile;
use crate::operations::Deadline;
use crate::operations::export::error::ExportError;
use crate::operations::export::parts::{AT_ONCE, Parts};

/// What was copied.
#[derive(Debug)]
pub(crate) struct Copied {
    pub(crate) revision: i64,
    pub(crate) db_bytes: u64,
    pub(crate) bytes: u64,
}

/// The result of the thread that reads the database.
type Packed = JoinHandle<Result<(DbFacts, DbDigest), ExportError>>;

/// Copies a snapshot's database to this place. After a failure nothing is left: the parts that were
/// already sent are deleted.
pub(crate) async fn copy(
    s3: &S3,
    to: &Place,
    (snapshot, db): (SnapshotId, Database),
    deadline: Deadline,
) -> Result<Copied, ExportError> {
    let late = |_| ExportError::Failed("it was not copied before the deadline".to_owned());
    let until = deadline.stop_starting;
    // The first part is made while S3 begins the upload.
    let (into, parts) = mpsc::channel(1);
    let packed = tokio::task::spawn_blocking(move || pack(&snapshot, db, Parts::new(into)));
    let upload = timeout_at(until, s3.begin(to)).await.map_err(late)??;
    let sent = timeout_at(until, send(s3, &upload, parts, packed))
        .await
        .map_err(late);
    let sent = sent.and_then(|sent| sent);
    if sent.is_err() {
        let dropped = timeout_at(deadline.stop_waiting, s3.abort(&upload)).await;
        let dropped = dropped.unwrap_or_else(|_| Err(Failure::no_answer("AbortMultipartUpload")));
        if let Err(failure) = dropped {
            warn!(
                "the parts that were already sent could not be deleted: {failure}; a lifecycle \
                 rule of the bucket can delete them"
            );
        }
    }
    sent
}

async fn send(
    s3: &S3,
    upload: &Upload,
    mut parts: Receiver<Vec<u8>>,
    packed: Packed,
) -> Result<Copied, ExportError> {
    let (mut sending, mut sent, mut number) = (FuturesUnordered::new(), Vec::<Part>::new(), 0);
    loop {
        tokio::select! {
            biased;
            Some(part) = sending.next() => {
                sent.push(part?);
            }
            part = parts.recv(), if sending.len() < AT_ONCE => {
                let Some(part) = part else { break };
                number += 1;
                sending.push(s3.part(upload, number, part));
            }
        }
    }
    // The database is judged completely before the upload becomes an object.
    let (facts, written) = packed
        .await
        .map_err(|panicked| ExportError::Failed(panicked.to_string()))??;
    while let Some(part) = sending.next().await {
        sent.push(part?);
    }
    let stored = s3.complete(upload, sent).await?;
    Ok(Copied {
        revision: facts.revision,
        db_bytes: written.db_bytes,
        bytes: stored.bytes,
    })
}

/// Reads, judges and compresses the database. It ends early if the upload has stopped.
fn pack(
    snapshot: &SnapshotId,
    db: Database,
    parts: Parts,
) -> Result<(DbFacts, DbDigest), ExportError> {
    let (mut local, mut writer) = (LocalFile::temporary().ok(), Writer::new(parts));
    db.copy(|piece| {
        local = local
            .take()
            .and_then(|mut local| local.write_all(piece).is_ok().then_some(local));
        writer.write(piece).map_err(ExportError::from)
    })?;
    let (written, parts) = writer.finish()?;
    parts.finish()?;
    // Without room for a local copy, the snapshot is read a second time.
    let file = local.map_or_else(|| db.into_file(), |local| Box::new(local));
    let facts = check_db(file.as_ref()).map_err(|fault| match fault {
        Fault::Unreadable(unreadable) => ExportError::from(unreadable),
        Fault::Unsupported(why) => Refusal::new(
            RefusalKind::UnsupportedSnapshot,
            format!("{snapshot} cannot be checked: its db: {why}"),
        )
        .into(),
        fault => Refusal::new(
            RefusalKind::CorruptSnapshot,
            format!("{snapshot} is corrupt: its db: {fault}"),
        )
        .into(),
    })?;
    Ok((facts, written))
}

impl From<Fault> for ExportError {
    fn from(fault: Fault) -> Self {
        match fault {
            Fault::Unreadable(unreadable) => unreadable.into(),
            fault => Self::Failed(format!("the db could not be read: {fault}")),
        }
    }
}

impl From<std::io::Error> for ExportError {
    fn from(error: std::io::Error) -> Self {
        Self::Failed(error.to_string())
    }
}
