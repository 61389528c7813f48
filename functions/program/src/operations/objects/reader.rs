//! Reads the caller's file, or one snapshot after the other until one has what is asked for.

use etcd_backup_core::contract::advice::{Remedy, Text, valued};
use etcd_backup_core::contract::error::{FailureKind, Refusal, RefusalKind};
use etcd_backup_core::contract::objects::Source;
use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_core::model::ec2::printable;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::reading::{Candidate, Choice, Observed, WhichSnapshot};
use etcd_backup_core::objects::{WhichPoint, backwards, doubts, not_found};
use etcd_backup_core::text;
use etcd_backup_etcd::Unreadable;
use etcd_backup_etcd::files::Fault;
use etcd_backup_kubernetes::{Index, NoIndex, Wanted};
use jiff::Timestamp;

use super::input::Opened;
use crate::aws::config::Shared;
use crate::aws::ebs::Ebs;
use crate::aws::ec2::Ec2;
use crate::aws::failure::Failure;
use crate::blocks::{LocalFile, ReadLimits, blocking, downloaded_database};
use crate::operations::sink::Progress;
use crate::operations::{Run, Stopped};
use etcd_backup_core::field;

/// The most bytes of blocks that are kept in memory.
const MEMORY: usize = 64 << 20;

/// The operation, ready for its requests.
pub(crate) struct Objects {
    pub(crate) config: Shared,
    pub(super) ec2: Ec2,
    pub(super) ebs: Ebs,
}

/// What a database has, where it comes from, and what the operator should know about it.
pub(crate) struct Read {
    pub(crate) index: Index,
    pub(crate) source: Option<Source>,
    pub(crate) warnings: Vec<Warning>,
}

/// Why a database has nothing at all.
const NO_KEYS: &str = "the database has no keys. Its etcd is new, or it keeps data of etcd v2, \
                       which lie outside the database: `etcdctl migrate` of etcd 3.4 or older \
                       converts a copy of its data directory";

pub(crate) struct Reader<'a> {
    pub(crate) wanted: &'a Wanted,
    pub(crate) before: Option<Timestamp>,
    pub(crate) aws: Option<(&'a Objects, Run<'a>)>,
}

/// The end of a search.
pub(crate) enum Searched<T> {
    Found(T),
    NotFound(Refusal),
}

impl Reader<'_> {
    /// Reads the caller's file, or else the first snapshot that is enough.
    pub(crate) async fn read(
        &self,
        have: Option<Opened>,
        which: Option<WhichSnapshot>,
        is_enough: fn(&Index) -> bool,
    ) -> Result<Read, Failed> {
        let (None, Some(which)) = (&have, which) else {
            return self.file(have.ok_or_else(unnamed)?).await;
        };
        match self
            .search(which, async |read: Read| {
                Ok(is_enough(&read.index).then_some(read))
            })
            .await?
        {
            Searched::Found(read) => Ok(read),
            Searched::NotFound(refusal) => Err(refusal.into()),
        }
    }

    /// Reads the recovery points that are meant, the newest first, until `judge` makes something of
    /// one.
    pub(crate) async fn search<T>(
        &self,
        which: WhichSnapshot,
        mut judge: impl AsyncFnMut(Read) -> Result<Option<T>, Failed>,
    ) -> Result<Searched<T>, Failed> {
        let aws @ (Objects { ec2, config, .. }, Run { deadline, .. }) =
            self.aws.ok_or_else(unnamed)?;
        let observed = Box::pin(observe(ec2, &which)).await?;
        let (mut without, mut skipped) = (0, Vec::<Refusal>::new());
        for choice in backwards(&observed, &which, self.before, &config.clusters) {
            match Box::pin(async { self.point(aws, choice?).await }).await {
                Ok(mut read) => {
                    let told = skipped
                        .iter()
                        .map(|one| text!["a newer recovery point was skipped: ", &one.message]);
                    read.warnings.extend(
                        told.map(|told| Warning::new(WarningType::ObjectsIncomplete, told)),
                    );
                    match Box::pin(judge(read)).await? {
                        Some(found) => return Ok(Searched::Found(found)),
                        None => without += 1,
                    }
                }
                Err(Failed::Refused(refusal)) => skipped.push(refusal),
                Err(failed) => return Err(failed),
            }
        }
        // What was named is enough if it can be read, so it was refused.
        let WhichSnapshot::Point {
            etcd_cluster,
            point,
            ..
        } = which
        else {
            return Err(skipped.remove(0).into());
        };
        let refusal = match point {
            WhichPoint::Latest => not_found(&etcd_cluster, self.before, without, &skipped),
            WhichPoint::Slot(_) => skipped.remove(0),
        };
        Ok(Searched::NotFound(
            Box::pin(ec2.or_instead(refusal, &etcd_cluster, deadline.stop_waiting)).await,
        ))
    }

    async fn index(&self, db: LocalFile) -> Result<Index, Failed> {
        let wanted = self.wanted.clone();
        Ok(blocking(move || Index::of(Box::new(db), &wanted)).await??)
    }

    /// Reads the caller's file. There may be two, so each message names it.
    async fn file(
        &self,
        Opened {
            name, file, doubts, ..
        }: Opened,
    ) -> Result<Read, Failed> {
        let index = self
            .index(file)
            .await
            .map_err(|failed| failed.about(&name))?;
        if !index.has_keys {
            return Err(
                Failed::from(Refusal::new(RefusalKind::UnsupportedSnapshot, NO_KEYS)).about(&name),
            );
        }
        let warning =
            |doubt| Warning::new(WarningType::ObjectsIncomplete, format!("{name}: {doubt}"));
        Ok(Read {
            warnings: doubts.iter().chain(&index.doubts).map(warning).collect(),
            index,
            source: None,
        })
    }

    /// Reads the first snapshot of a recovery point whose database is not damaged.
    async fn point(
        &self,
        aws: (&Objects, Run<'_>),
        Choice {
            candidates,
            warnings,
        }: Choice,
    ) -> Result<Read, Failed> {
        let mut refused = Refusal::new(RefusalKind::IncompleteRecoveryPoint, "it has no snapshot");
        for candidate in candidates {
            match self.snapshot(aws, &candidate).await {
                Err(Failed::Refused(Refusal { kind, message })) => {
                    refused = Refusal::new(
                        kind,
                        text![
                            format!("{}: {}: ", candidate.slot, candidate.snapshot),
                            message
                        ],
                    );
                }
                read => {
                    return read.map(|read| Read {
                        warnings: [read.warnings, warnings].concat(),
                        ..read
                    });
                }
            }
        }
        Err(refused.into())
    }

    async fn snapshot(
        &self,
        (Objects { ec2, ebs, .. }, Run { deadline, sink, .. }): (&Objects, Run<'_>),
        Candidate {
            snapshot,
            lineage,
            slot,
            ..
        }: &Candidate,
    ) -> Result<Read, Failed> {
        sink.progress(Progress::Doing(&format!("Reading {snapshot}, of {slot}")));
        let limits = ReadLimits {
            concurrency: ec2.concurrency(),
            memory: MEMORY,
            deadline: deadline.stop_starting,
        };
        let (findings, db) = downloaded_database(ebs, snapshot, limits).await?;
        let why = findings
            .reason
            .clone()
            .unwrap_or_else(|| "it has no database".to_owned());
        let index = self
            .index(db.ok_or(Refusal::new(RefusalKind::CorruptSnapshot, why))?)
            .await?;
        let told = [
            doubts(&findings),
            index.doubts.clone(),
            Vec::from_iter((!index.has_keys).then(|| NO_KEYS.to_owned())),
        ];
        let warning = |doubt| {
            lineage.warning(
                WarningType::ObjectsIncomplete,
                format!("{snapshot}: {doubt}"),
            )
        };
        let source = Source {
            recovery_point: slot.time(),
            snapshot: snapshot.to_string(),
            member: lineage.member.to_string(),
        };
        Ok(Read {
            index,
            source: Some(source),
            warnings: told.iter().flatten().map(warning).collect(),
        })
    }
}

fn unnamed() -> Refusal {
    Refusal::invalid("no database is named")
}

async fn observe(ec2: &Ec2, which: &WhichSnapshot) -> Result<Observed, Failure> {
    let permit = ec2.permit().await;
    let (snapshots, unreadable) = match which {
        WhichSnapshot::Snapshot(id) => ec2.account_snapshot(id, &permit).await?,
        WhichSnapshot::Point { etcd_cluster, .. } => {
            ec2.marked_snapshots(&Scope::from(etcd_cluster), &permit)
                .await?
        }
    };
    Ok(Observed {
        snapshots,
        unreadable,
    })
}

/// Why there is no answer. Nothing was changed.
#[derive(Debug)]
pub(crate) enum Failed {
    /// Another snapshot may be better.
    Refused(Refusal),
    /// The request must say more.
    Unclear(Text),
    NotRead(String),
    /// Whoever takes the objects has failed.
    NotTaken(std::io::Error),
}

impl Failed {
    fn about(self, name: &str) -> Self {
        match self {
            Self::Refused(Refusal { kind, message }) => {
                Refusal::new(kind, text!["{name}: ", message]).into()
            }
            Self::Unclear(why) => Self::Unclear(text!["{name}: ", why]),
            Self::NotRead(why) => Self::NotRead(format!("{name}: {why}")),
            Self::NotTaken(_) => self,
        }
    }
}

impl From<NoIndex> for Failed {
    fn from(why: NoIndex) -> Self {
        match why {
            NoIndex::Fault(fault) => fault.into(),
            NoIndex::Shared(ref prefixes) => {
                let first = prefixes
                    .first()
                    .map(|prefix| printable::sentence(prefix).to_string());
                Self::Unclear(text![
                    "{why}. To choose the first, ",
                    Remedy::Again(valued(field!(objects.etcd_prefix), first))
                ])
            }
        }
    }
}

impl From<Refusal> for Failed {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Failure> for Failed {
    fn from(failure: Failure) -> Self {
        Self::NotRead(failure.to_string())
    }
}

impl From<Unreadable> for Failed {
    fn from(unreadable: Unreadable) -> Self {
        Self::NotRead(unreadable.why)
    }
}

impl From<Fault> for Failed {
    fn from(fault: Fault) -> Self {
        match fault {
            Fault::Unreadable(unreadable) => unreadable.into(),
            Fault::Unsupported(why) => Refusal::new(RefusalKind::UnsupportedSnapshot, why).into(),
            fault => Refusal::new(
                RefusalKind::CorruptSnapshot,
                format!("the database is damaged: {fault}"),
            )
            .into(),
        }
    }
}

impl From<Failed> for Stopped {
    fn from(failed: Failed) -> Self {
        match failed {
            Failed::Refused(refusal) => refusal.into(),
            Failed::Unclear(why) => Refusal::invalid(why).into(),
            Failed::NotRead(message) => Self::failed(FailureKind::ObjectsNotRead, message),
            Failed::NotTaken(error) => Failed::NotRead(error.to_string()).into(),
        }
    }
}
