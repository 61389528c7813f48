//! Reads the snapshot positions that the core crate compares to select the snapshot with the latest
//! data.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::position::DbPosition;
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::snapshot_selection::{
    ReadCache, ReadCacheEntry, ReadCandidate, ReadSelection, SelectionError,
};
use etcd_backup_etcd::BlockSourceError;
use etcd_backup_etcd::files::DataError;
use futures::future::join_all;
use tokio::time::Instant;

use crate::aws::ebs::EbsClient;
use crate::blocks::{MountedSnapshot, ReadLimits, run_blocking};

/// Maximum size of the in-memory block cache per snapshot.
const MAX_CACHE_BYTES: usize = 4 << 20;

/// Drives snapshot selection, and caches what a run has learned about each snapshot.
pub(crate) struct SelectionDriver<'a> {
    ebs: &'a EbsClient,
    limits: ReadLimits,
    cache: ReadCache,
    failed_read: Option<BlockSourceError>,
}

impl<'a> SelectionDriver<'a> {
    pub(crate) fn new(ebs: &'a EbsClient, concurrency: usize, deadline: Instant) -> Self {
        Self {
            ebs,
            limits: ReadLimits {
                concurrency,
                memory: MAX_CACHE_BYTES,
                deadline,
            },
            cache: ReadCache::new(),
            failed_read: None,
        }
    }

    /// Calls the selection function until it reaches a decision, reading the position of each
    /// snapshot that it requests. Each snapshot is read at most once.
    pub(crate) async fn select<E>(
        &mut self,
        select: impl Fn(&ReadCache) -> Result<ReadSelection, SelectionError<E>>,
    ) -> Result<ReadSelection, E> {
        loop {
            let unread = match select(&self.cache) {
                Ok(selection) => return Ok(selection),
                Err(SelectionError::Refused(reason)) => return Err(reason),
                Err(SelectionError::NeedsInspection(unread)) => unread,
            };
            let positions = join_all(unread.iter().map(|snapshot| self.read_position(snapshot)));
            let positions = positions.await;
            for (snapshot, position) in unread.into_iter().zip(positions) {
                let entry = match position {
                    Ok(position) => ReadCacheEntry::Position(position),
                    Err(error @ DataError::Etcd2) => ReadCacheEntry::Refused(Refusal::new(
                        RefusalKind::UnsupportedSnapshot,
                        format!("{snapshot}: {error}"),
                    )),
                    Err(error) => {
                        if let DataError::Unreadable(failure) = &error {
                            self.failed_read.get_or_insert_with(|| failure.clone());
                        }
                        ReadCacheEntry::Inconclusive(error.to_string())
                    }
                };
                self.cache.insert(snapshot, entry);
            }
        }
    }

    /// Returns the first call that failed while a position was read. A selection without that
    /// position may be of a member that has fallen behind.
    pub(crate) fn failed_read(&self) -> Option<&BlockSourceError> {
        self.failed_read.as_ref()
    }

    /// Marks a candidate as unusable, so that the next selection skips it.
    pub(crate) fn reject(&mut self, candidate: &ReadCandidate, refusal: Refusal) {
        self.cache
            .insert(candidate.snapshot.clone(), ReadCacheEntry::Refused(refusal));
    }

    /// Reads the position of a snapshot's database. Fetches only a few blocks.
    pub(crate) async fn read_position(
        &self,
        snapshot: &SnapshotId,
    ) -> Result<DbPosition, DataError> {
        let mounted = MountedSnapshot::open(self.ebs, snapshot, self.limits).await?;
        run_blocking(move || mounted.db_position()).await?
    }
}
