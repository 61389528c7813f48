//! The history in the recovery points: each one's log, replayed from the database of the one
//! before.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use etcd_backup_contract::text;
use etcd_backup_core::model::reading::{Candidate, ChosenSnapshots};
use etcd_backup_core::objects::doubt_of_verdict;
use etcd_backup_etcd::files::DataError;
use etcd_backup_etcd::history::{
    Endpoints, History, LogEntries, NoReplay, PartialLog, consistent_index,
};
use futures::FutureExt;
use indicatif::HumanBytes;
use tokio::time::sleep;

use super::forecast::Forecast;
use super::period::{HistoryPeriod, Start, own_history};
use crate::blocks::{LocalFile, MountedSnapshot, blocking, bytes_fetched};
use crate::objects::error::ObjectsError;
use crate::objects::reader::{Downloaded, SnapshotAccess, incomplete, source_of};
use crate::sink::Progress;

/// The most bytes of blocks that are kept in memory, for each snapshot of a replay.
const MEMORY: usize = 32 << 20;
/// How often a long read says how far it is.
const PROGRESS_EVERY: Duration = Duration::from_secs(1);

/// Reads periods out of snapshots.
pub(super) struct Snapshots<'a> {
    pub(super) aws: SnapshotAccess<'a>,
    /// The last database that was downloaded. One period's earlier database is the later one of the
    /// next.
    pub(super) downloaded: Option<Downloaded>,
    /// `None` if nobody knows how far back the history will be read.
    pub(super) forecast: Option<Forecast>,
}

/// The database from which a replay begins.
struct Base {
    candidate: Candidate,
    /// Up to where it has applied the log.
    index: u64,
    /// Its snapshot, until the download begins.
    mounted: Option<MountedSnapshot>,
    /// It is downloaded only when a log is known to reach it.
    db: Option<Arc<LocalFile>>,
}

/// Why there is no replay between two points.
pub(super) enum NotReplayed {
    /// The earlier point was pruned meanwhile, or the reader is not allowed to read it.
    EarlierWithheld(String),
    Failed {
        why: String,
        /// Whether a log was read, and did not fit the earlier database.
        contradicts: bool,
    },
}

impl<'a> Snapshots<'a> {
    pub(super) fn new(aws: SnapshotAccess<'a>) -> Self {
        Self {
            aws,
            downloaded: None,
            forecast: None,
        }
    }

    /// The period between two points. It ends in the best member whose files allow a replay.
    pub(super) async fn replayed(
        &mut self,
        later: &ChosenSnapshots,
        earlier: &ChosenSnapshots,
    ) -> Result<Result<HistoryPeriod, NotReplayed>, ObjectsError> {
        let (aws, forecast) = (self.aws, self.forecast);
        let replayed = Box::pin(self.try_each(later, earlier));
        aws.with_progress(later.best(), forecast, replayed).await
    }

    async fn try_each(
        &mut self,
        later: &ChosenSnapshots,
        earlier: &ChosenSnapshots,
    ) -> Result<Result<HistoryPeriod, NotReplayed>, ObjectsError> {
        // Both wait for one block after the other, so they go side by side.
        let (base, first_mounted) = tokio::join!(self.base(earlier), self.mount(later.best()));
        let mut base = match (base, &first_mounted) {
            (Ok(base), _) => base,
            (Err(_), Err(DataError::Unreadable(unreadable))) => {
                return Err(unreadable.clone().into());
            }
            (Err(fault), _) => return without_base(fault).map(Err),
        };
        let mut first_mounted = Some(first_mounted);
        let mut reasons = Vec::new();
        let mut contradicts = false;
        for candidate in &later.candidates {
            let mounted = match first_mounted.take() {
                Some(mounted) => mounted,
                None => self.mount(candidate).await,
            };
            let mut others: Vec<&Candidate> = later.candidates.iter().collect();
            others.retain(|other| *other != candidate);
            match self.replay(candidate, mounted, &others, &mut base).await {
                Ok(history) => {
                    let for_next_period = base.db.map(|db| Downloaded {
                        snapshot: base.candidate.snapshot,
                        db,
                    });
                    let of_this_period = mem::replace(&mut self.downloaded, for_next_period);
                    // Freeing a large file takes time, for which nobody has to wait.
                    tokio::task::spawn_blocking(|| drop(of_this_period));
                    let source = Some(source_of(candidate));
                    return Ok(Ok(HistoryPeriod::new(history, source, Start::Joined)));
                }
                // `replay` has checked the logs of the other members too.
                Err(NoReplay::DoesNotReachBack { .. }) => {
                    let why = "no member's log reaches back to the previous recovery point";
                    reasons.push(why.to_owned());
                    break;
                }
                // Another member's database may have stopped before the hole.
                Err(NoReplay::Hole { from, to }) => {
                    let why = format!("no member's log has entries {from} to {to}");
                    if !reasons.contains(&why) {
                        reasons.push(why);
                    }
                }
                Err(why) => {
                    if let NoReplay::Fault(fault) = &why {
                        end_unless_of_this_snapshot(fault)?;
                    }
                    contradicts |=
                        matches!(why, NoReplay::NotEarlier { .. } | NoReplay::ProofFailed(_));
                    reasons.push(format!("member {}: {why}", candidate.member_ref.member));
                }
            }
        }
        let why = reasons.join("; ");
        Ok(Err(NotReplayed::Failed { why, contradicts }))
    }

    /// The first snapshot of a point whose database can be opened. It reads only a few blocks.
    async fn base(&self, point: &ChosenSnapshots) -> Result<Base, DataError> {
        let mut last_fault = no_snapshot();
        for candidate in &point.candidates {
            let attempt = async {
                let mounted = self.mount(candidate).await?;
                let read = move || -> Result<_, DataError> {
                    let index = consistent_index(mounted.database()?.as_ref())?;
                    Ok((index, mounted))
                };
                blocking(read).await?
            };
            match attempt.await {
                Ok((index, mounted)) => {
                    return Ok(Base {
                        candidate: candidate.clone(),
                        index,
                        mounted: Some(mounted),
                        db: None,
                    });
                }
                Err(fault) => {
                    end_unless_of_this_snapshot(&fault)?;
                    last_fault = fault;
                }
            }
        }
        Err(last_fault)
    }

    /// Replays the log of one member up to its database. The `others` fill the holes in that log.
    async fn replay(
        &mut self,
        candidate: &Candidate,
        mounted: Result<MountedSnapshot, DataError>,
        others: &[&Candidate],
        base: &mut Base,
    ) -> Result<History, NoReplay> {
        let index = base.index;
        let mounted = Arc::new(mounted?);
        if !reaches(Arc::clone(&mounted), index).await? && !self.any_reaches(others, index).await? {
            let needed = index.saturating_add(1);
            return Err(NoReplay::DoesNotReachBack { needed });
        }

        let known = self.known_database(candidate);
        let of_later = Arc::clone(&mounted);
        let later = blocking(move || database(known, &of_later)).shared();
        // The log comes last, so that the processor can read both databases meanwhile.
        let read_log = async {
            later.clone().await??;
            self.whole_log(mounted, others, index).await
        };
        let read_databases = async {
            let earlier = self.database_of(base).await?;
            let later = later.clone().await??;
            blocking(move || Endpoints::read(earlier, later)).await?
        };
        let (log, endpoints) = tokio::join!(read_log, read_databases);
        if let Err(NoReplay::Fault(fault)) = &endpoints {
            end_unless_of_this_snapshot(fault)?;
        }
        self.downloaded = Some(Downloaded {
            snapshot: candidate.snapshot.clone(),
            db: later.await??,
        });
        let (log, endpoints) = (log?, endpoints?);
        let replayed = blocking(move || endpoints.replay(&log));
        replayed.await.map_err(DataError::from)?
    }

    async fn any_reaches(&self, candidates: &[&Candidate], index: u64) -> Result<bool, DataError> {
        for candidate in candidates {
            let attempt = async { reaches(Arc::new(self.mount(candidate).await?), index).await };
            match attempt.await {
                Ok(true) => return Ok(true),
                Ok(false) => {}
                Err(fault) => end_unless_of_this_snapshot(&fault)?,
            }
        }
        Ok(false)
    }

    /// A member's log after this index. A member that has missed too many entries receives the
    /// leader's database instead, and only the other members have those entries.
    async fn whole_log(
        &self,
        own: Arc<MountedSnapshot>,
        others: &[&Candidate],
        index: u64,
    ) -> Result<LogEntries, NoReplay> {
        let read = move || {
            PartialLog::read(
                own.files.as_ref(),
                &own.data_dir,
                index,
                LocalFile::spool()?,
            )
        };
        let mut log = blocking(read).await.map_err(DataError::from)??;
        for other in others {
            if !log.has_hole() {
                break;
            }
            let mounted = self.mount(other).await;
            let fill = move || {
                let filled = match mounted {
                    Ok(other) => log.fill(other.files.as_ref(), &other.data_dir),
                    Err(fault) => Err(fault.into()),
                };
                (log, filled)
            };
            let filled;
            (log, filled) = blocking(fill).await.map_err(DataError::from)?;
            if let Err(NoReplay::Fault(fault)) = filled {
                end_unless_of_this_snapshot(&fault)?;
            }
        }
        log.whole()
    }

    async fn database_of(&self, base: &mut Base) -> Result<Arc<LocalFile>, DataError> {
        if let Some(db) = &base.db {
            return Ok(Arc::clone(db));
        }
        let mounted = match base.mounted.take() {
            Some(mounted) => mounted,
            None => self.mount(&base.candidate).await?,
        };
        let db = blocking(move || mounted.download_database()).await??;
        Ok(Arc::clone(base.db.insert(Arc::new(db))))
    }

    /// The period that a point has by itself, in the first of these snapshots that is not damaged.
    pub(super) async fn own(
        &self,
        candidates: &[Candidate],
        start: Start,
    ) -> Result<HistoryPeriod, ObjectsError> {
        let mut passed_over = Vec::new();
        let mut last_failure = no_snapshot().into();
        for candidate in candidates {
            let read = self.own_of(candidate, start.clone());
            match Box::pin(self.aws.with_progress(candidate, self.forecast, read)).await {
                Ok(mut period) => {
                    period.warnings.extend(passed_over);
                    return Ok(period);
                }
                Err(fault) => {
                    end_unless_of_this_snapshot(&fault)?;
                    let snapshot = &candidate.snapshot;
                    passed_over.push(incomplete(text!["skipped: {snapshot}: {fault}"]));
                    last_failure = ObjectsError::from(fault).about(snapshot.as_str());
                }
            }
        }
        Err(last_failure)
    }

    /// No proof vouches for this database. So it is examined, unless `verify` has done that.
    async fn own_of(
        &self,
        candidate: &Candidate,
        start: Start,
    ) -> Result<HistoryPeriod, DataError> {
        let known = self.known_database(candidate);
        let is_verified = candidate.is_verified;
        let mounted = self.mount(candidate).await?;
        let read = move || -> Result<_, DataError> {
            let mut doubts = Vec::new();
            if !is_verified {
                doubts.extend(doubt_of_verdict(&mounted.examine()?));
            }
            let db = database(known, &mounted)?;
            let (history, doubt) = own_history(db, mounted.files.as_ref(), &mounted.data_dir)?;
            doubts.extend(doubt);
            Ok((history, doubts))
        };
        let (history, doubts) = blocking(read).await??;
        let mut period = HistoryPeriod::new(history, Some(source_of(candidate)), start);
        for doubt in doubts {
            period.warn(text![candidate.snapshot.to_string(), ": ", doubt]);
        }
        Ok(period)
    }

    async fn mount(&self, candidate: &Candidate) -> Result<MountedSnapshot, DataError> {
        let ebs = &self.aws.objects.ebs;
        MountedSnapshot::open(ebs, &candidate.snapshot, self.aws.limits(MEMORY)).await
    }

    fn known_database(&self, candidate: &Candidate) -> Option<Arc<LocalFile>> {
        let known = self.downloaded.as_ref()?;
        if known.snapshot != candidate.snapshot {
            return None;
        }
        Some(Arc::clone(&known.db))
    }
}

impl SnapshotAccess<'_> {
    /// Says how much is left, or else was fetched, while the history up to this snapshot is read.
    async fn with_progress<T>(
        self,
        up_to: &Candidate,
        forecast: Option<Forecast>,
        reading: impl Future<Output = T>,
    ) -> T {
        let slot = up_to.slot;
        let before = bytes_fetched();
        let progress = async {
            loop {
                let read = bytes_fetched() - before;
                let words = match forecast {
                    Some(forecast) => forecast.in_words(read),
                    None => format!("Reading the history up to {slot}: {}", HumanBytes(read)),
                };
                self.run.sink.progress(Progress::Doing(&words));
                sleep(PROGRESS_EVERY).await;
            }
        };
        tokio::select! {
            result = reading => result,
            never = progress => never,
        }
    }
}

/// Another snapshot may do if this one is damaged or withheld. If AWS or this machine has failed,
/// the command ends, because it would otherwise go on with older data than there are.
fn end_unless_of_this_snapshot(fault: &DataError) -> Result<(), DataError> {
    match fault {
        DataError::Unreadable(unreadable) if !unreadable.is_withheld => Err(fault.clone()),
        _ => Ok(()),
    }
}

/// What it means that no database of the earlier point can be opened.
fn without_base(fault: DataError) -> Result<NotReplayed, ObjectsError> {
    end_unless_of_this_snapshot(&fault)?;
    Ok(match fault {
        DataError::Unreadable(withheld) => NotReplayed::EarlierWithheld(withheld.why),
        fault => NotReplayed::Failed {
            why: format!("the database of the previous recovery point cannot be read: {fault}"),
            contradicts: false,
        },
    })
}

/// Whether the names of the log's files show that it reaches back to this index.
async fn reaches(mounted: Arc<MountedSnapshot>, index: u64) -> Result<bool, DataError> {
    blocking(move || LogEntries::reaches(mounted.files.as_ref(), &mounted.data_dir, index)).await?
}

/// The database of a snapshot, which is downloaded unless it is known. It blocks.
fn database(
    known: Option<Arc<LocalFile>>,
    mounted: &MountedSnapshot,
) -> Result<Arc<LocalFile>, DataError> {
    match known {
        Some(db) => Ok(db),
        None => mounted.download_database().map(Arc::new),
    }
}

fn no_snapshot() -> DataError {
    DataError::Missing("a snapshot".to_owned())
}
