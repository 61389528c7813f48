//! Reads history from recovery points by replaying each one's WAL onto the previous one's database.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use etcd_backup_contract::text;
use etcd_backup_core::model::snapshot_selection::{ReadCandidate, ReadSelection};
use etcd_backup_core::objects::verdict_warning;
use etcd_backup_etcd::files::DataError;
use etcd_backup_etcd::history::{
    History, LogEntries, PartialLog, ReplayEndpoints, ReplayError, consistent_index,
};
use futures::FutureExt;
use indicatif::HumanBytes;
use tokio::time::sleep;

use super::estimate::DownloadEstimate;
use super::period::{HistoryPeriod, PeriodStart, standalone_history};
use crate::blocks::{LocalFile, MountedSnapshot, bytes_fetched, run_blocking};
use crate::objects::error::ObjectsError;
use crate::objects::reader::{
    DownloadedDatabase, SnapshotAccess, candidate_source, incomplete_warning,
};
use crate::sink::ProgressUpdate;

/// Maximum size of the in-memory block cache for each snapshot in a replay.
const MAX_CACHE_BYTES: usize = 32 << 20;
/// The interval between progress updates during a long read.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// What to do about a snapshot that has since been pruned, or that the caller may not read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum InaccessiblePolicy {
    /// Go on without it, which may leave a gap.
    Skip,
    /// Fail, because a gap could hide an object's last state.
    Fail,
}

/// Reads history periods from snapshots.
pub(super) struct PeriodReader<'a> {
    pub(super) aws: SnapshotAccess<'a>,
    pub(super) policy: InaccessiblePolicy,
    /// The most recently downloaded database. It is kept for reuse, because the database from which
    /// one period is replayed is also the database at which the next older period ends.
    pub(super) downloaded: Option<DownloadedDatabase>,
    /// The remaining download, or `None` if it is unknown how far back the history will be read.
    pub(super) estimate: Option<DownloadEstimate>,
}

/// The database from which a replay begins.
struct ReplayBase {
    candidate: ReadCandidate,
    /// The last Raft index that the database has applied.
    index: u64,
    /// The mounted snapshot, held until the download starts.
    mounted: Option<MountedSnapshot>,
    /// The database, downloaded only once a WAL is known to reach back to it.
    db: Option<Arc<LocalFile>>,
}

/// The reason why the history between two recovery points could not be replayed.
pub(super) enum PeriodReplayError {
    /// The earlier point has since been pruned, or the caller is not allowed to read it.
    BaseInaccessible(String),
    Failed {
        reason: String,
        /// Whether a WAL was read but was inconsistent with the earlier database.
        is_inconsistent: bool,
    },
}

impl<'a> PeriodReader<'a> {
    pub(super) fn new(aws: SnapshotAccess<'a>, policy: InaccessiblePolicy) -> Self {
        Self {
            aws,
            policy,
            downloaded: None,
            estimate: None,
        }
    }

    /// Replays the period between two recovery points, using the best member whose files allow it.
    pub(super) async fn replay_between(
        &mut self,
        later: &ReadSelection,
        earlier: &ReadSelection,
    ) -> Result<Result<HistoryPeriod, PeriodReplayError>, ObjectsError> {
        let (aws, estimate) = (self.aws, self.estimate);
        let replayed = Box::pin(self.try_candidates(later, earlier));
        aws.with_progress(later.best(), estimate, replayed).await
    }

    async fn try_candidates(
        &mut self,
        later: &ReadSelection,
        earlier: &ReadSelection,
    ) -> Result<Result<HistoryPeriod, PeriodReplayError>, ObjectsError> {
        // Opening the base database and mounting the later snapshot each fetch one block at a time,
        // so run the two concurrently.
        let (base, first_mounted) = tokio::join!(self.open_base(earlier), self.mount(later.best()));
        let mut base = match (base, &first_mounted) {
            (Ok(base), _) => base,
            (Err(_), Err(DataError::Unreadable(unreadable))) => {
                return Err(unreadable.clone().into());
            }
            (Err(error), _) => return self.policy.classify_base_error(error).map(Err),
        };
        let mut first_mounted = Some(first_mounted);
        let mut reasons = Vec::new();
        let mut is_inconsistent = false;
        for candidate in &later.candidates {
            let mounted = match first_mounted.take() {
                Some(mounted) => mounted,
                None => self.mount(candidate).await,
            };
            let mut others: Vec<&ReadCandidate> = later.candidates.iter().collect();
            others.retain(|other| *other != candidate);
            match self.replay(candidate, mounted, &others, &mut base).await {
                Ok(history) => {
                    let for_next_period = base.db.map(|db| DownloadedDatabase {
                        snapshot: base.candidate.snapshot,
                        db,
                    });
                    let stale = mem::replace(&mut self.downloaded, for_next_period);
                    // Freeing a large file is slow, so do it in the background.
                    tokio::task::spawn_blocking(|| drop(stale));
                    let source = Some(candidate_source(candidate));
                    return Ok(Ok(HistoryPeriod::new(
                        history,
                        source,
                        PeriodStart::Contiguous,
                    )));
                }
                // Trying another member would not help, because the replay has already checked the
                // other members' WALs.
                Err(ReplayError::Purged { .. }) => {
                    let reason = "no member's log reaches back to the previous recovery point";
                    reasons.push(reason.to_owned());
                    break;
                }
                // Try the next member. Its database may end before the WAL gap, in which case its
                // replay does not need the missing entries.
                Err(ReplayError::Gap { from, to }) => {
                    let reason = format!("no member's log has entries {from} to {to}");
                    if !reasons.contains(&reason) {
                        reasons.push(reason);
                    }
                }
                Err(reason) => {
                    if let ReplayError::Data(error) = &reason {
                        self.policy.propagate_fatal(error)?;
                    }
                    is_inconsistent |= matches!(
                        reason,
                        ReplayError::OutOfOrder { .. } | ReplayError::VerificationFailed(_)
                    );
                    reasons.push(format!("member {}: {reason}", candidate.member_ref.member));
                }
            }
        }
        let reason = reasons.join("; ");
        Ok(Err(PeriodReplayError::Failed {
            reason,
            is_inconsistent,
        }))
    }

    /// Opens the first of a recovery point's snapshots that has a readable database. Fetches only a
    /// few blocks.
    async fn open_base(&self, point: &ReadSelection) -> Result<ReplayBase, DataError> {
        let mut last_error = no_snapshot_error();
        for candidate in &point.candidates {
            let attempt = async {
                let mounted = self.mount(candidate).await?;
                let read = move || -> Result<_, DataError> {
                    let index = consistent_index(mounted.database()?.as_ref())?;
                    Ok((index, mounted))
                };
                run_blocking(read).await?
            };
            match attempt.await {
                Ok((index, mounted)) => {
                    return Ok(ReplayBase {
                        candidate: candidate.clone(),
                        index,
                        mounted: Some(mounted),
                        db: None,
                    });
                }
                Err(error) => {
                    self.policy.propagate_fatal(&error)?;
                    last_error = error;
                }
            }
        }
        Err(last_error)
    }

    /// Replays one member's WAL from the base up to its database, filling WAL gaps from the
    /// `others`.
    async fn replay(
        &mut self,
        candidate: &ReadCandidate,
        mounted: Result<MountedSnapshot, DataError>,
        others: &[&ReadCandidate],
        base: &mut ReplayBase,
    ) -> Result<History, ReplayError> {
        let index = base.index;
        let mounted = Arc::new(mounted?);
        if !wal_reaches(Arc::clone(&mounted), index).await?
            && !self.any_wal_reaches(others, index).await?
        {
            let needed = index.saturating_add(1);
            return Err(ReplayError::Purged { needed });
        }

        let cached = self.cached_database(candidate);
        let later_mounted = Arc::clone(&mounted);
        let later = run_blocking(move || get_or_download(cached, &later_mounted)).shared();
        // Download the WAL last, so that both databases can be parsed in the meantime.
        let read_log = async {
            later.clone().await??;
            self.read_complete_wal(mounted, others, index).await
        };
        let read_databases = async {
            let earlier = self.base_database(base).await?;
            let later = later.clone().await??;
            run_blocking(move || ReplayEndpoints::read(earlier, later)).await?
        };
        let (log, endpoints) = tokio::join!(read_log, read_databases);
        if let Err(ReplayError::Data(error)) = &endpoints {
            self.policy.propagate_fatal(error)?;
        }
        self.downloaded = Some(DownloadedDatabase {
            snapshot: candidate.snapshot.clone(),
            db: later.await??,
        });
        let (log, endpoints) = (log?, endpoints?);
        let replayed = run_blocking(move || endpoints.replay(&log));
        replayed.await.map_err(DataError::from)?
    }

    async fn any_wal_reaches(
        &self,
        candidates: &[&ReadCandidate],
        index: u64,
    ) -> Result<bool, DataError> {
        for candidate in candidates {
            let attempt =
                async { wal_reaches(Arc::new(self.mount(candidate).await?), index).await };
            match attempt.await {
                Ok(true) => return Ok(true),
                Ok(false) => {}
                Err(error) => self.policy.propagate_fatal(&error)?,
            }
        }
        Ok(false)
    }

    /// Reads a member's WAL after this index, filling gaps from other members' WALs. A gap arises
    /// when a member falls so far behind that the leader sends it a whole database instead of the
    /// missed entries. Only the other members then have those entries.
    async fn read_complete_wal(
        &self,
        own: Arc<MountedSnapshot>,
        others: &[&ReadCandidate],
        index: u64,
    ) -> Result<LogEntries, ReplayError> {
        let read = move || {
            PartialLog::read(
                own.files.as_ref(),
                &own.data_dir,
                index,
                LocalFile::spool()?,
            )
        };
        let mut log = run_blocking(read).await.map_err(DataError::from)??;
        for other in others {
            if !log.has_gap() {
                break;
            }
            let mounted = self.mount(other).await;
            let fill = move || {
                let filled = match mounted {
                    Ok(other) => log.fill_gaps(other.files.as_ref(), &other.data_dir),
                    Err(error) => Err(error.into()),
                };
                (log, filled)
            };
            let filled;
            (log, filled) = run_blocking(fill).await.map_err(DataError::from)?;
            if let Err(ReplayError::Data(error)) = filled {
                self.policy.propagate_fatal(&error)?;
            }
        }
        log.into_complete()
    }

    async fn base_database(&self, base: &mut ReplayBase) -> Result<Arc<LocalFile>, DataError> {
        if let Some(db) = &base.db {
            return Ok(Arc::clone(db));
        }
        let mounted = match base.mounted.take() {
            Some(mounted) => mounted,
            None => self.mount(&base.candidate).await?,
        };
        let db = run_blocking(move || mounted.download_database()).await??;
        Ok(Arc::clone(base.db.insert(Arc::new(db))))
    }

    /// Reads a recovery point's history without a replay, from the first undamaged candidate.
    pub(super) async fn read_standalone(
        &self,
        candidates: &[ReadCandidate],
        start: PeriodStart,
    ) -> Result<HistoryPeriod, ObjectsError> {
        let mut skipped = Vec::new();
        let mut last_error = no_snapshot_error().into();
        for candidate in candidates {
            let read = self.read_candidate(candidate, start.clone());
            match Box::pin(self.aws.with_progress(candidate, self.estimate, read)).await {
                Ok(mut period) => {
                    period.warnings.extend(skipped);
                    return Ok(period);
                }
                Err(error) => {
                    self.policy.propagate_fatal(&error)?;
                    let snapshot = &candidate.snapshot;
                    skipped.push(incomplete_warning(text!["skipped: {snapshot}: {error}"]));
                    last_error = ObjectsError::from(error).with_context(snapshot.as_str());
                }
            }
        }
        Err(last_error)
    }

    /// Reads one snapshot's history without a replay. Since no replay validates the database, it is
    /// inspected unless `verify` has already done so.
    async fn read_candidate(
        &self,
        candidate: &ReadCandidate,
        start: PeriodStart,
    ) -> Result<HistoryPeriod, DataError> {
        let cached = self.cached_database(candidate);
        let is_verified = candidate.is_verified;
        let mounted = self.mount(candidate).await?;
        let read = move || -> Result<_, DataError> {
            let mut caveats = Vec::new();
            if !is_verified {
                caveats.extend(verdict_warning(&mounted.inspect()?));
            }
            let db = get_or_download(cached, &mounted)?;
            let (history, caveat) =
                standalone_history(db, mounted.files.as_ref(), &mounted.data_dir)?;
            caveats.extend(caveat);
            Ok((history, caveats))
        };
        let (history, caveats) = run_blocking(read).await??;
        let mut period = HistoryPeriod::new(history, Some(candidate_source(candidate)), start);
        for caveat in caveats {
            period.warn(text![candidate.snapshot.to_string(), ": ", caveat]);
        }
        Ok(period)
    }

    async fn mount(&self, candidate: &ReadCandidate) -> Result<MountedSnapshot, DataError> {
        let ebs = &self.aws.objects.ebs;
        MountedSnapshot::open(ebs, &candidate.snapshot, self.aws.limits(MAX_CACHE_BYTES)).await
    }

    fn cached_database(&self, candidate: &ReadCandidate) -> Option<Arc<LocalFile>> {
        let cached = self.downloaded.as_ref()?;
        if cached.snapshot != candidate.snapshot {
            return None;
        }
        Some(Arc::clone(&cached.db))
    }
}

impl SnapshotAccess<'_> {
    /// Reports progress while reading the history up to this snapshot: the remaining download if it
    /// can be estimated, or else the bytes fetched.
    async fn with_progress<T>(
        self,
        up_to: &ReadCandidate,
        estimate: Option<DownloadEstimate>,
        reading: impl Future<Output = T>,
    ) -> T {
        let slot = up_to.slot;
        let before = bytes_fetched();
        let progress = async {
            loop {
                let read = bytes_fetched() - before;
                let message = match estimate {
                    Some(estimate) => estimate.describe(read),
                    None => format!("Reading the history up to {slot}: {}", HumanBytes(read)),
                };
                self.run.sink.progress(ProgressUpdate::Started(&message));
                sleep(PROGRESS_INTERVAL).await;
            }
        };
        tokio::select! {
            result = reading => result,
            never = progress => never,
        }
    }
}

impl InaccessiblePolicy {
    /// Returns the error unless another snapshot may replace this one, as for damage. An AWS or
    /// local failure is fatal, because continuing would use older data than is available.
    fn propagate_fatal(self, error: &DataError) -> Result<(), DataError> {
        match error {
            DataError::Unreadable(unreadable)
                if self == Self::Fail || !unreadable.is_inaccessible =>
            {
                Err(error.clone())
            }
            _ => Ok(()),
        }
    }

    /// Classifies a failure to open any of the earlier recovery point's databases.
    fn classify_base_error(self, error: DataError) -> Result<PeriodReplayError, ObjectsError> {
        self.propagate_fatal(&error)?;
        Ok(match error {
            DataError::Unreadable(inaccessible) => {
                PeriodReplayError::BaseInaccessible(inaccessible.reason)
            }
            error => PeriodReplayError::Failed {
                reason: format!(
                    "the database of the previous recovery point cannot be read: {error}"
                ),
                is_inconsistent: false,
            },
        })
    }
}

/// Returns whether the WAL reaches back to this index, judging by its file names.
async fn wal_reaches(mounted: Arc<MountedSnapshot>, index: u64) -> Result<bool, DataError> {
    run_blocking(move || {
        LogEntries::reaches_back_to(mounted.files.as_ref(), &mounted.data_dir, index)
    })
    .await?
}

/// Returns the cached database, or downloads it from the snapshot. Blocks the calling thread.
fn get_or_download(
    cached: Option<Arc<LocalFile>>,
    mounted: &MountedSnapshot,
) -> Result<Arc<LocalFile>, DataError> {
    match cached {
        Some(db) => Ok(db),
        None => mounted.download_database().map(Arc::new),
    }
}

fn no_snapshot_error() -> DataError {
    DataError::Missing("a snapshot".to_owned())
}
