//! Reads objects from a user-supplied file, or from successive snapshots until one has the
//! requested objects.

use std::sync::Arc;

use etcd_backup_contract::advice::{Remedy, Text, field_value};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::objects::{Mode, Moment, Source};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, text};
use etcd_backup_core::model::ec2::ids::{EtcdClusterId, SnapshotId};
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::snapshot_selection::{
    ListedSnapshots, ReadCache, ReadCandidate, ReadSelection, ReadablePoints, ReplacedData,
    RequestedSnapshot, SelectionError, select_snapshots,
};
use etcd_backup_core::objects::{PointSelector, not_found, verdict_warning, wal_tail_warning};
use etcd_backup_etcd::history::History;
use etcd_backup_kubernetes::{ObjectFilter, ObjectIndex};
use jiff::Timestamp;

use super::error::ObjectsError;
use super::input::OpenedDatabase;
use crate::RunContext;
use crate::aws::config::SharedConfig;
use crate::aws::ebs::EbsClient;
use crate::aws::ec2::Ec2Client;
use crate::aws::error::AwsError;
use crate::blocks::{LocalFile, ReadLimits, inspect_and_download, run_blocking};
use crate::selection::SelectionDriver;
use crate::sink::ProgressUpdate;

/// Maximum size of the in-memory block cache.
const MAX_CACHE_BYTES: usize = 64 << 20;

/// The `objects` operation, with its configuration and clients.
pub struct ObjectsService {
    /// The operation's settings.
    pub config: SharedConfig,
    pub(super) ec2: Ec2Client,
    pub(super) ebs: EbsClient,
}

/// The objects indexed from a database, with their source and any warnings.
pub struct IndexedObjects {
    /// The index of the selected objects.
    pub index: ObjectIndex,
    /// The source snapshot, or `None` for a file.
    pub source: Option<Source>,
    /// The point in history that was read, or `None` if a recovery point or file was read as is.
    pub moment: Option<Moment>,
    /// The snapshot's start time, or `None` for a file or a point in history.
    pub snapshot_time: Option<Timestamp>,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
}

/// The explanation for an empty database.
const NO_KEYS_MESSAGE: &str = "the database has no keys. Either this etcd is new, or it holds etcd v2 \
                       data, which is stored outside the database. To convert v2 data, run \
                       `etcdctl migrate` (etcd 3.4 or older) on a copy of the data directory";

/// The clients and run context needed to read snapshots.
#[derive(Clone, Copy)]
pub struct SnapshotAccess<'a> {
    pub(super) objects: &'a ObjectsService,
    pub(super) run: RunContext<'a>,
}

impl<'a> SnapshotAccess<'a> {
    pub(super) fn selector(self) -> SelectionDriver<'a> {
        let ObjectsService { ebs, ec2, .. } = self.objects;
        SelectionDriver::new(ebs, ec2.concurrency(), self.run.deadline.stop_starting)
    }

    /// Returns the limits for reading one snapshot, with a block cache of `memory` bytes.
    pub(super) fn limits(self, memory: usize) -> ReadLimits {
        ReadLimits {
            concurrency: self.objects.ec2.concurrency(),
            memory,
            deadline: self.run.deadline.stop_starting,
        }
    }
}

/// A local copy of a snapshot's database.
#[derive(Clone)]
pub(super) struct DownloadedDatabase {
    pub(super) snapshot: SnapshotId,
    pub(super) db: Arc<LocalFile>,
}

impl ObjectsService {
    /// Gives one run access to the snapshots.
    #[must_use]
    pub fn snapshot_access<'a>(&'a self, run: RunContext<'a>) -> SnapshotAccess<'a> {
        SnapshotAccess { objects: self, run }
    }
}

/// Builds an index of the selected objects.
pub struct ObjectReader<'a> {
    /// The filter that selects the objects to index.
    pub wanted: &'a ObjectFilter,
    /// Whether to suggest `--fresh` to the caller.
    pub can_suggest_fresh: bool,
    /// A point that was just taken to get etcd's last state. If set, the history must reach that
    /// point, and no snapshot is skipped because of a failed call.
    pub fresh_point: Option<Timestamp>,
    /// Only recovery points before this time are read.
    pub before: Option<Timestamp>,
    /// Access to snapshots, or `None` if all databases are supplied as files.
    pub aws: Option<SnapshotAccess<'a>>,
}

impl ObjectReader<'_> {
    /// Reads the supplied file, or else the selected snapshot. `find` reads on until it has a match.
    pub async fn read(
        &self,
        file: Option<OpenedDatabase>,
        which: Option<RequestedSnapshot>,
        mode: Mode,
    ) -> Result<IndexedObjects, ObjectsError> {
        if let Some(file) = file {
            return self.read_file(file).await;
        }
        let which = which.ok_or_else(no_database_refusal)?;
        let aws = self.aws.ok_or_else(no_database_refusal)?;
        let ObjectsService { ec2, config, .. } = aws.objects;
        let observed = Box::pin(observe(ec2, &which)).await?;
        let found = if let RequestedSnapshot::Point {
            etcd_cluster,
            point: PointSelector::Latest,
            ..
        } = &which
        {
            Box::pin(self.search(aws, &observed, etcd_cluster, mode)).await?
        } else {
            let select =
                |cache: &ReadCache| select_snapshots(&observed, &which, &config.clusters, cache);
            let read = Box::pin(self.read_best(aws, &mut aws.selector(), select)).await?;
            read.map(|(read, _)| read)
        };
        match (found, &which) {
            (Ok(read), _) => Ok(read),
            (Err(refusal), RequestedSnapshot::Snapshot(_)) => Err(refusal.into()),
            (Err(refusal), RequestedSnapshot::Point { etcd_cluster, .. }) => {
                let deadline = aws.run.deadline.stop_waiting;
                let refusal =
                    Box::pin(ec2.suggest_alternatives(refusal, etcd_cluster, None, deadline)).await;
                Err(refusal.into())
            }
        }
    }

    /// Reads recovery points, latest data first, until one has what the mode needs.
    async fn search(
        &self,
        aws: SnapshotAccess<'_>,
        observed: &ListedSnapshots,
        etcd_cluster: &EtcdClusterId,
        mode: Mode,
    ) -> Result<Result<IndexedObjects, Refusal>, ObjectsError> {
        let points = ReadablePoints::from_listing(observed, etcd_cluster);
        let mut selector = aws.selector();
        let mut searched = Vec::new();
        loop {
            let is_eligible = |slot: Slot| {
                let is_early_enough = self.before.is_none_or(|before| slot.time() < before);
                is_early_enough && !searched.contains(&slot.time())
            };
            let select = |cache: &ReadCache| points.select_latest(is_eligible, None, cache);
            match self.read_best(aws, &mut selector, select).await {
                Ok(Ok((mut read, _))) if mode != Mode::Find || read.index.has_live_object() => {
                    let slot = read.source.as_ref().map(|it| Slot::at(it.recovery_point));
                    if let Some(replaced) = slot.and_then(|slot| points.replaced_data(slot)) {
                        read.warnings.insert(0, replaced_warning(&replaced, mode));
                    }
                    return Ok(Ok(read));
                }
                Ok(Ok((read, _))) => {
                    searched.extend(read.source.map(|source| source.recovery_point));
                }
                Ok(Err(skipped)) => {
                    let read = searched.len();
                    return Ok(Err(not_found(etcd_cluster, self.before, read, &skipped)));
                }
                // An earlier point may have been pruned since the listing, or its KMS key may be
                // denied.
                Err(ObjectsError::Inaccessible(reason)) if !searched.is_empty() => {
                    if let Ok(selection) = selector.select(select).await {
                        let refusal = Refusal::new(RefusalKind::IncompleteRecoveryPoint, reason);
                        selector.reject(selection.best(), refusal);
                    }
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn build_index(&self, db: Arc<LocalFile>) -> Result<ObjectIndex, ObjectsError> {
        let wanted = self.wanted.clone();
        let index = move || {
            let history = History::from_database(db)?;
            let newest = history.coverage().last;
            ObjectIndex::at_revision(Arc::new(history), newest, &wanted)
        };
        Ok(run_blocking(index).await??)
    }

    /// Reads a user-supplied file. Messages include its name, because a command can take two files.
    pub(super) async fn read_file(
        &self,
        OpenedDatabase {
            name,
            file,
            caveats,
            wal_tail_caveat,
            ..
        }: OpenedDatabase,
    ) -> Result<IndexedObjects, ObjectsError> {
        let index = self
            .build_index(file)
            .await
            .map_err(|error| error.with_context(&name))?;
        if !index.has_keys {
            return Err(ObjectsError::from(Refusal::new(
                RefusalKind::UnsupportedSnapshot,
                NO_KEYS_MESSAGE,
            ))
            .with_context(&name));
        }
        let all_caveats = caveats
            .into_iter()
            .chain(wal_tail_caveat)
            .chain(index.warnings.iter().cloned().map(Text::from));
        let warning = |caveat: Text| incomplete_warning(text!["{name}: ", caveat]);
        Ok(IndexedObjects {
            warnings: all_caveats.map(warning).collect(),
            index,
            source: None,
            moment: None,
            snapshot_time: None,
        })
    }

    /// Reads the best snapshot that the selection function returns. If that is damaged, selects
    /// again, until the function reports that no candidates remain.
    pub(super) async fn read_best<E>(
        &self,
        aws: SnapshotAccess<'_>,
        selector: &mut SelectionDriver<'_>,
        select: impl Fn(&ReadCache) -> Result<ReadSelection, SelectionError<E>>,
    ) -> Result<Result<(IndexedObjects, DownloadedDatabase), E>, ObjectsError> {
        let mut damaged = Vec::new();
        loop {
            let selection = match Box::pin(selector.select(&select)).await {
                Ok(selection) => selection,
                Err(reason) => return Ok(Err(reason)),
            };
            let best = selection.best();
            match Box::pin(self.read_snapshot(aws, best)).await {
                Ok((mut read, downloaded)) => {
                    // Warn only about damaged snapshots of the point that was read. The selection
                    // already reports recovery points that were skipped entirely.
                    damaged.retain(|(slot, _)| *slot == best.slot);
                    let caveats = damaged.into_iter().map(|(_, reason)| reason);
                    let caveats = caveats.chain(selection.caveats());
                    read.warnings.extend(caveats.map(incomplete_warning));
                    read.warnings.extend(selection.warnings);
                    return Ok(Ok((read, downloaded)));
                }
                Err(ObjectsError::Refused(Refusal { kind, message })) => {
                    let message = text![best.snapshot.to_string(), ": ", message];
                    damaged.push((best.slot, text!["skipped: ", &message]));
                    selector.reject(best, Refusal::new(kind, message));
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Downloads the database of a snapshot, and indexes it.
    async fn read_snapshot(
        &self,
        aws: SnapshotAccess<'_>,
        candidate: &ReadCandidate,
    ) -> Result<(IndexedObjects, DownloadedDatabase), ObjectsError> {
        let ReadCandidate {
            snapshot,
            member_ref,
            slot,
            ..
        } = candidate;
        aws.run.sink.progress(ProgressUpdate::Started(&format!(
            "Reading {snapshot} from {slot}"
        )));
        let (findings, db) =
            inspect_and_download(&aws.objects.ebs, snapshot, aws.limits(MAX_CACHE_BYTES)).await?;
        let Some(db) = db else {
            let reason =
                Text::from_stored(findings.reason.as_deref().unwrap_or("it has no database"));
            return Err(Refusal::new(RefusalKind::CorruptSnapshot, reason).into());
        };
        let db = Arc::new(db);
        let index = self.build_index(Arc::clone(&db)).await?;

        let mut all_caveats = Vec::from_iter(verdict_warning(&findings));
        all_caveats.extend(wal_tail_warning(&findings));
        all_caveats.extend(index.warnings.iter().cloned().map(Text::from));
        if !index.has_keys {
            all_caveats.push(NO_KEYS_MESSAGE.into());
        }
        let warning = |caveat: Text| {
            member_ref.warning(
                WarningType::ObjectsIncomplete,
                text!["{snapshot}: ", caveat],
            )
        };
        let read = IndexedObjects {
            index,
            source: Some(candidate_source(candidate)),
            moment: None,
            snapshot_time: Some(candidate.started),
            warnings: all_caveats.into_iter().map(warning).collect(),
        };
        let snapshot = snapshot.clone();
        Ok((read, DownloadedDatabase { snapshot, db }))
    }
}

/// Warns that the latest point holds a new etcd, and offers the earlier data if the mode can read a
/// single point.
fn replaced_warning(replaced: &ReplacedData, mode: Mode) -> Warning {
    let mut warning = replaced.warning();
    if matches!(mode, Mode::Get | Mode::List) {
        let earlier = field_value(field!(objects.recovery_point), replaced.before.to_string());
        let remedy = text![". To read that data, ", Remedy::Again(earlier)];
        warning.message.push(remedy);
    }
    warning
}

pub(super) fn candidate_source(candidate: &ReadCandidate) -> Source {
    Source {
        recovery_point: candidate.slot.time(),
        snapshot: candidate.snapshot.to_string(),
        member: candidate.member_ref.member.to_string(),
    }
}

/// The warning that objects may be missing or outdated.
pub(super) fn incomplete_warning(reason: Text) -> Warning {
    Warning::new(WarningType::ObjectsIncomplete, reason)
}

pub(super) fn no_database_refusal() -> Refusal {
    Refusal::invalid("no database was specified")
}

pub(super) async fn observe(
    ec2: &Ec2Client,
    which: &RequestedSnapshot,
) -> Result<ListedSnapshots, AwsError> {
    let permit = ec2.permit().await;
    let (snapshots, parse_warnings) = match which {
        RequestedSnapshot::Snapshot(id) => ec2.account_snapshot(id, &permit).await?,
        RequestedSnapshot::Point { etcd_cluster, .. } => {
            ec2.backup_snapshots(&Scope::from(etcd_cluster), &permit)
                .await?
        }
    };
    Ok(ListedSnapshots {
        snapshots,
        parse_warnings,
    })
}
