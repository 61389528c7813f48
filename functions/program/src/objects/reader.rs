//! Reads the caller's file, or one snapshot after the other until one has what is asked for.

use etcd_backup_core::contract::error::{FailureKind, Refusal, RefusalKind};
use etcd_backup_core::contract::objects::Source;
use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_core::ec2::scope::Scope;
use etcd_backup_core::export::{Candidate, Choice, Observed, WhichSnapshot};
use etcd_backup_core::objects::{WhichPoint, backwards, not_found};
use etcd_backup_etcd::Unreadable;
use etcd_backup_etcd::files::{Fault, File};
use etcd_backup_etcd::objects::Wanted;
use jiff::Timestamp;

use crate::aws::config::Shared;
use crate::aws::ebs::Ebs;
use crate::aws::ec2::Ec2;
use crate::aws::failure::Failure;
use crate::blocks::{ReadLimits, blocking, downloaded_database};
use crate::lambda::{Deadline, FunctionError};

/// The most bytes of blocks that are kept in memory.
const MEMORY: usize = 64 << 20;

/// The function, ready for its events.
pub(crate) struct Objects {
    pub(super) config: Shared,
    pub(super) ec2: Ec2,
    pub(super) ebs: Ebs,
}

/// What a database has, where it comes from, and what the operator should know about it.
pub(super) struct Read<T> {
    pub(super) found: T,
    pub(super) source: Option<Source>,
    pub(super) warnings: Vec<Warning>,
}

/// What is asked of a database.
type Question<T> = fn(&dyn File, &Wanted) -> Result<T, Fault>;

pub(super) struct Reader<'a> {
    pub(super) wanted: &'a Wanted,
    pub(super) before: Option<Timestamp>,
    pub(super) aws: Option<(&'a Objects, Deadline)>,
}

impl Reader<'_> {
    pub(super) async fn read<T: Send + 'static>(
        &self,
        have: Option<Box<dyn File>>,
        which: Option<WhichSnapshot>,
        ask: Question<T>,
        is_enough: fn(&T) -> bool,
    ) -> Result<Read<T>, Failed> {
        let (None, Some(which), Some(aws @ (Objects { ec2, config, .. }, deadline))) = (&have, which, self.aws) else {
            let (db, wanted) = (have.ok_or_else(|| Refusal::invalid("no database is named"))?, self.wanted.clone());
            return Ok(Read {
                found: blocking(move || ask(db.as_ref(), &wanted)).await??,
                source: None,
                warnings: vec![],
            });
        };
        let observed = Box::pin(observe(ec2, &which)).await?;
        let (mut without, mut skipped) = (0, Vec::<Refusal>::new());
        for choice in backwards(&observed, &which, self.before, &config.clusters) {
            match Box::pin(async { self.point(aws, choice?, ask).await }).await {
                Ok(mut read) if is_enough(&read.found) => {
                    let told = skipped.iter().map(|one| format!("a newer recovery point was skipped: {}", one.message));
                    read.warnings.extend(told.map(|told| Warning::new(WarningType::ObjectsIncomplete, told)));
                    return Ok(read);
                }
                Ok(_) => without += 1,
                Err(Failed::Refused(refusal)) => skipped.push(refusal),
                Err(failed) => return Err(failed),
            }
        }
        // What was named is enough if it can be read, so it was refused.
        let WhichSnapshot::Point { etcd_cluster, point, .. } = which else { return Err(skipped.remove(0).into()) };
        let refusal = match point {
            WhichPoint::Latest => not_found(&etcd_cluster, self.before, without, &skipped),
            WhichPoint::Slot(_) => skipped.remove(0),
        };
        Err(Box::pin(ec2.or_instead(refusal, &etcd_cluster, deadline.stop_waiting)).await.into())
    }

    /// Reads the first snapshot of a recovery point whose database is not damaged.
    async fn point<T: Send + 'static>(
        &self,
        aws: (&Objects, Deadline),
        Choice { candidates, warnings }: Choice,
        ask: Question<T>,
    ) -> Result<Read<T>, Failed> {
        let mut refused = Refusal::new(RefusalKind::IncompleteRecoveryPoint, "it has no snapshot");
        for candidate in candidates {
            match self.snapshot(aws, &candidate, ask).await {
                Err(Failed::Refused(Refusal { kind, message })) => {
                    refused = Refusal::new(kind, format!("{}: {}: {message}", candidate.slot, candidate.snapshot));
                }
                read => return read.map(|read| Read { warnings: [read.warnings, warnings].concat(), ..read }),
            }
        }
        Err(refused.into())
    }

    async fn snapshot<T: Send + 'static>(
        &self,
        (Objects { ec2, ebs, .. }, deadline): (&Objects, Deadline),
        Candidate { snapshot, lineage, slot, .. }: &Candidate,
        ask: Question<T>,
    ) -> Result<Read<T>, Failed> {
        let limits = ReadLimits { concurrency: ec2.concurrency(), memory: MEMORY, deadline: deadline.stop_starting };
        let (findings, db) = downloaded_database(ebs, snapshot, limits).await?;
        let why = findings.reason.unwrap_or_else(|| "it has no database".to_owned());
        let damaged = (!findings.verdict.is_restorable())
            .then(|| format!("{snapshot}: its objects may be outdated, because it is {}: {why}", findings.verdict));
        let (db, wanted) = (db.ok_or(Refusal::new(RefusalKind::CorruptSnapshot, why))?, self.wanted.clone());
        let (found, db) = blocking(move || (ask(&db, &wanted), db)).await?;
        // Freeing a large file takes time, for which nobody has to wait.
        tokio::task::spawn_blocking(|| drop(db));
        let found = found?;
        let behind = findings.commit.zip(findings.consistent_index).filter(|(commit, applied)| commit > applied);
        let behind = behind.map(|(commit, applied)| {
            format!(
                "{snapshot}: the member's log is ahead of its database by {} entries. What was written in the last \
                 seconds before the snapshot may be missing",
                commit - applied
            )
        });
        let warnings = damaged.into_iter().chain(behind).map(|it| lineage.warning(WarningType::ObjectsIncomplete, it));
        let source =
            Source { recovery_point: slot.time(), snapshot: snapshot.to_string(), member: lineage.member.to_string() };
        Ok(Read { found, source: Some(source), warnings: warnings.collect() })
    }
}

async fn observe(ec2: &Ec2, which: &WhichSnapshot) -> Result<Observed, Failure> {
    let permit = ec2.permit().await;
    let (snapshots, unreadable) = match which {
        WhichSnapshot::Snapshot(id) => ec2.account_snapshot(id, &permit).await?,
        WhichSnapshot::Point { etcd_cluster, .. } => ec2.marked_snapshots(&Scope::from(etcd_cluster), &permit).await?,
    };
    Ok(Observed { snapshots, unreadable })
}

/// Why there is no answer. Nothing was changed.
pub(super) enum Failed {
    Refused(Refusal),
    Failed(String),
}

impl From<Refusal> for Failed {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Refusal> for FunctionError {
    fn from(Refusal { kind, message }: Refusal) -> Self {
        Self { error_type: kind.name(), message }
    }
}

impl From<Failure> for Failed {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure.message)
    }
}

impl From<Unreadable> for Failed {
    fn from(unreadable: Unreadable) -> Self {
        Self::Failed(unreadable.why)
    }
}

impl From<Fault> for Failed {
    fn from(fault: Fault) -> Self {
        match fault {
            Fault::Unreadable(unreadable) => unreadable.into(),
            Fault::Unsupported(why) => Refusal::new(RefusalKind::UnsupportedSnapshot, why).into(),
            fault => Refusal::new(RefusalKind::CorruptSnapshot, format!("the database is damaged: {fault}")).into(),
        }
    }
}

impl From<Failed> for FunctionError {
    fn from(failed: Failed) -> Self {
        match failed {
            Failed::Refused(refusal) => refusal.into(),
            Failed::Failed(why) => Self { error_type: FailureKind::ObjectsNotRead.name(), message: why },
        }
    }
}
