//! Looks at the snapshots that the core must compare to choose the one with the newest data.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::position::DbPosition;
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::reading::{Candidate, ChosenSnapshots, Look, Looks, NoChoice};
use etcd_backup_etcd::files::DataError;
use futures::future::join_all;
use tokio::time::Instant;

use crate::aws::ebs::Ebs;
use crate::blocks::{MountedSnapshot, ReadLimits, blocking};

/// The most bytes of blocks that are kept in memory, for each snapshot.
const MEMORY: usize = 4 << 20;

/// Remembers what one run has found in snapshots.
pub(crate) struct Chooser<'a> {
    ebs: &'a Ebs,
    limits: ReadLimits,
    looks: Looks,
}

impl<'a> Chooser<'a> {
    pub(crate) fn new(ebs: &'a Ebs, concurrency: usize, deadline: Instant) -> Self {
        Self {
            ebs,
            limits: ReadLimits {
                concurrency,
                memory: MEMORY,
                deadline,
            },
            looks: Looks::new(),
        }
    }

    /// Looks at the snapshots for which `choose` asks, until it has decided. It asks for each
    /// snapshot only once.
    pub(crate) async fn decide<Why>(
        &mut self,
        choose: impl Fn(&Looks) -> Result<ChosenSnapshots, NoChoice<Why>>,
    ) -> Result<ChosenSnapshots, Why> {
        loop {
            let unseen = match choose(&self.looks) {
                Ok(choice) => return Ok(choice),
                Err(NoChoice::Refused(why)) => return Err(why),
                Err(NoChoice::Unseen(unseen)) => unseen,
            };
            let positions = join_all(unseen.iter().map(|snapshot| self.position_of(snapshot)));
            let positions = positions.await;
            for (snapshot, position) in unseen.into_iter().zip(positions) {
                let look = match position {
                    Ok(position) => Look::At(position),
                    Err(fault @ DataError::Etcd2) => Look::Refused(Refusal::new(
                        RefusalKind::UnsupportedSnapshot,
                        format!("{snapshot}: {fault}"),
                    )),
                    Err(fault) => Look::Unclear(fault.to_string()),
                };
                self.looks.insert(snapshot, look);
            }
        }
    }

    /// Notes that a candidate cannot be used, so that the next choice passes it over.
    pub(crate) fn refuse(&mut self, candidate: &Candidate, refusal: Refusal) {
        self.looks
            .insert(candidate.snapshot.clone(), Look::Refused(refusal));
    }

    /// How far the database in a snapshot has come. It reads only a few blocks.
    pub(crate) async fn position_of(&self, snapshot: &SnapshotId) -> Result<DbPosition, DataError> {
        let mounted = MountedSnapshot::open(self.ebs, snapshot, self.limits).await?;
        blocking(move || mounted.db_position()).await?
    }
}
