//! Inspects the etcd data in snapshots, to determine whether etcd would start and how two members'
//! Raft logs are related.

use etcd_backup_contract::position::Ancestry;
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::snapshot::CorruptVolumes;
use etcd_backup_core::model::survivor_rebuild::AncestryQuery;
use etcd_backup_core::recover::RequiredRead;
use etcd_backup_etcd::history::{check_ancestry, find_last_put};
use etcd_backup_etcd::{BlockSourceError, Findings, InspectionDepth};
use etcd_backup_kubernetes::timeline::renewed_at;
use futures::{StreamExt, stream};
use jiff::Timestamp;

use super::recovery::RecoveryRunner;
use crate::aws::error::{AwsError, AwsErrorKind};
use crate::blocks::{CachedSnapshotReader, run_blocking};
use crate::sink::ProgressUpdate;

/// Maximum number of snapshots inspected concurrently.
const READ_CONCURRENCY: usize = 3;
/// Maximum size of a reader's in-memory block cache, used if the disk cache is unavailable.
/// Survivors have a higher limit, because they are read one at a time.
const MAX_CACHE_BYTES: usize = 40 << 20;
const MAX_SURVIVOR_CACHE_BYTES: usize = 96 << 20;

impl RecoveryRunner<'_> {
    /// Performs the reads that a proposal requests. If one fails, earlier results are kept.
    pub(super) async fn read_for_proposal(
        &mut self,
        reads: Vec<RequiredRead>,
    ) -> Result<(), AwsError> {
        let mut snapshots = Vec::new();
        let mut comparisons = Vec::new();
        for request in reads {
            match request {
                RequiredRead::Snapshot(snapshot) => snapshots.push(snapshot),
                RequiredRead::Ancestry(comparison) => comparisons.push(comparison),
                RequiredRead::Leftover(snapshot) => self.read_leftover(snapshot).await?,
                RequiredRead::Survivor(temp_snapshot) => self.read_survivor(temp_snapshot).await,
            }
        }
        if !snapshots.is_empty() || !comparisons.is_empty() {
            self.sink
                .progress(ProgressUpdate::Started("Reading a recovery point"));
        }
        self.inspect_snapshots(&snapshots).await?;
        // Compare the logs sequentially. Their blocks are cached by now, so concurrency would use
        // more memory without saving time.
        for comparison in comparisons {
            let AncestryQuery { earlier, later } = &comparison;
            let ancestry = self.compare_logs(earlier, later).await;
            let ancestry = ancestry
                .map_err(|error| snapshot_read_error(&format!("{earlier} or {later}"), error))?;
            self.observed.ancestries.insert(comparison, ancestry);
        }
        Ok(())
    }

    /// Inspects each of these snapshots. If one fails, the results for the others are kept.
    pub(super) async fn inspect_snapshots(
        &mut self,
        snapshots: &[SnapshotId],
    ) -> Result<(), AwsError> {
        let (ebs, cache, concurrency) = (&self.ebs, &self.cache, self.ec2.concurrency());
        let corrupt = CorruptVolumes::find(&self.observed.snapshots);
        let mut suspects = snapshots.to_vec();
        suspects.retain(|id| {
            self.observed
                .snapshot(id)
                .is_some_and(|snapshot| corrupt.needs_deep_read(snapshot))
        });
        let inspect = async |id| {
            let depth = if suspects.contains(id) {
                InspectionDepth::Deep
            } else {
                InspectionDepth::Shallow
            };
            let reader =
                CachedSnapshotReader::open(ebs, id, cache, concurrency, MAX_CACHE_BYTES).await?;
            reader.inspect(depth).await
        };
        let mut reads = stream::iter(snapshots)
            .map(async |id| (id, inspect(id).await))
            .buffer_unordered(READ_CONCURRENCY);
        let mut result = Ok(());
        while let Some((id, inspected)) = reads.next().await {
            match inspected {
                Ok(findings) => drop(self.observed.findings.insert(id.clone(), findings)),
                // Stop at once: this read already timed out waiting for the network, and each
                // remaining read would repeat that wait.
                Err(error) if error.is_transient => return Err(snapshot_read_error(id, error)),
                Err(error) => result = Err(snapshot_read_error(id, error)),
            }
        }
        result
    }

    /// Returns the size in bytes of the database and WAL, which a deep inspection would fetch. The
    /// few blocks read here are cached for that inspection.
    pub(super) async fn data_size(&self, snapshot: &SnapshotId) -> Result<u64, AwsError> {
        let measure = async {
            let reader = self.open_snapshot(snapshot, MAX_CACHE_BYTES).await?;
            let Some(mounted) = reader.mount().await? else {
                return Ok(0);
            };
            run_blocking(move || mounted.data_bytes()).await?
        };
        measure
            .await
            .map_err(|error| snapshot_read_error(snapshot, error))
    }

    /// The proposal decides what a failure means, because the other snapshots may be readable.
    async fn read_survivor(&mut self, temp_snapshot: SnapshotId) {
        if self
            .observed
            .unreadable_survivors
            .contains_key(&temp_snapshot)
        {
            return;
        }
        self.sink
            .progress(ProgressUpdate::Started("Reading a survivor's data"));
        if let Err(error) = self.read_deeply(temp_snapshot.clone()).await {
            self.mark_unreadable(temp_snapshot, error);
        }
    }

    pub(super) fn mark_unreadable(&mut self, temp_snapshot: SnapshotId, error: AwsError) {
        let unreadable = &mut self.observed.unreadable_survivors;
        unreadable.insert(temp_snapshot, error.message);
    }

    /// A running replacement can delete its snapshots at any time, which must not block a recovery.
    async fn read_leftover(&mut self, snapshot: SnapshotId) -> Result<(), AwsError> {
        match self.read_deeply(snapshot.clone()).await {
            Err(error) if !error.is_transient() => {
                self.observed.last_writes.insert(snapshot, None);
                Ok(())
            }
            result => result,
        }
    }

    /// Inspects every page of a member's data, and finds the time of its last write.
    pub(super) async fn read_deeply(&mut self, temp_snapshot: SnapshotId) -> Result<(), AwsError> {
        let failed = |error| snapshot_read_error(&temp_snapshot, error);
        let reader = self
            .open_snapshot(&temp_snapshot, MAX_SURVIVOR_CACHE_BYTES)
            .await
            .map_err(failed)?;
        let findings = reader
            .inspect(InspectionDepth::Deep)
            .await
            .map_err(failed)?;
        let last_write = self
            .last_write_time(&temp_snapshot, &findings)
            .await
            .map_err(failed)?;
        self.observed
            .findings
            .insert(temp_snapshot.clone(), findings);
        self.observed.last_writes.insert(temp_snapshot, last_write);
        Ok(())
    }

    /// Estimates the time of a member's last write. etcd records no timestamps, but the control
    /// plane renews its Leases every two seconds.
    async fn last_write_time(
        &self,
        temp_snapshot: &SnapshotId,
        findings: &Findings,
    ) -> Result<Option<Timestamp>, BlockSourceError> {
        let Some(last_index) = findings.wal_last_index else {
            return Ok(None);
        };
        let reader = self.open_snapshot(temp_snapshot, MAX_CACHE_BYTES).await?;
        let Some(mounted) = reader.mount().await? else {
            return Ok(None);
        };
        run_blocking(move || find_last_put(mounted.wal(), last_index, renewed_at)).await?
    }

    async fn compare_logs(
        &self,
        earlier: &SnapshotId,
        later: &SnapshotId,
    ) -> Result<Ancestry, BlockSourceError> {
        let found = |id| self.observed.findings.get(id).cloned().unwrap_or_default();
        let (earlier_findings, later_findings) = (found(earlier), found(later));
        let (earlier, later) = tokio::try_join!(
            self.open_snapshot(earlier, MAX_CACHE_BYTES),
            self.open_snapshot(later, MAX_CACHE_BYTES)
        )?;
        let (Some(first), Some(second)) = tokio::try_join!(earlier.mount(), later.mount())? else {
            return Ok(Ancestry::Unproven);
        };
        run_blocking(move || {
            check_ancestry(
                (first.wal(), &earlier_findings),
                (second.wal(), &later_findings),
            )
        })
        .await?
    }

    async fn open_snapshot(
        &self,
        snapshot: &SnapshotId,
        memory: usize,
    ) -> Result<CachedSnapshotReader, BlockSourceError> {
        let concurrency = self.ec2.concurrency();
        CachedSnapshotReader::open(&self.ebs, snapshot, &self.cache, concurrency, memory).await
    }
}

fn snapshot_read_error(
    snapshot: &impl std::fmt::Display,
    unreadable: BlockSourceError,
) -> AwsError {
    let BlockSourceError {
        is_transient,
        reason,
        ..
    } = unreadable;
    let kind = if is_transient {
        AwsErrorKind::Unknown
    } else {
        AwsErrorKind::Refused
    };
    AwsError::new(kind, format!("{snapshot} cannot be read: {reason}").into())
}
