//! Waits until a recovery point that was just taken can be read.

use std::collections::BTreeSet;
use std::time::Duration;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::FailureKind;
use etcd_backup_contract::{printable, text};
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::reading::{Candidate, ListedSnapshots, ReadablePoints};
use etcd_backup_core::model::snapshot::{Snapshot, SnapshotState};
use etcd_backup_core::objects::{AfterLook, FreshWait, Readiness};
use tokio::time::{Instant, sleep};

use super::Backup;
use crate::aws::ebs::Ebs;
use crate::aws::error::{AwsError, Meaning};
use crate::backoff::Backoff;
use crate::sink::Progress;
use crate::{OperationError, Sink};

const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// A recovery point that was just taken.
pub struct NewPoint {
    /// Names its etcd cluster.
    pub scope: Scope,
    /// The time by which it is named.
    pub slot: Slot,
    /// The snapshots of its members.
    pub snapshots: BTreeSet<SnapshotId>,
}

impl Backup {
    /// Returns when a reader would choose snapshots of the point, and EBS lists their blocks.
    pub async fn wait_until_readable(
        &self,
        point: &NewPoint,
        ebs: &Ebs,
        sink: &dyn Sink,
    ) -> Result<(), OperationError> {
        let began = Instant::now();
        let mut wait = FreshWait::default();
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        loop {
            let readiness = Box::pin(self.readiness(point, ebs)).await?;
            match wait.decide(readiness, began.elapsed()) {
                AfterLook::Read => return Ok(()),
                AfterLook::GiveUp(why) => return Err(point.unreadable(why)),
                AfterLook::Wait(why) => sink.progress(Progress::Waiting(&why)),
            }
            sleep(backoff.next_pause()).await;
        }
    }

    async fn readiness(&self, point: &NewPoint, ebs: &Ebs) -> Result<Readiness, OperationError> {
        // The earlier points are listed too, because they decide whether this one has a flaw.
        let permit = self.ec2.permit().await;
        let observed = match self.ec2.marked_snapshots(&point.scope, &permit).await {
            Ok((snapshots, unreadable)) => ListedSnapshots {
                snapshots,
                unreadable,
            },
            Err(failure) => return point.after_failure(failure),
        };
        let is_pending = point.is_pending(&observed);
        let candidates = match point.candidates(&observed) {
            Ok(candidates) => candidates,
            Err(_) if is_pending => {
                let why = "EBS is still copying the snapshots";
                return Ok(Readiness::NotYet(why.to_owned()));
            }
            Err(why) => return Err(point.unreadable(why)),
        };
        for candidate in &candidates {
            // The first page shows that EBS knows the snapshot.
            if let Err(failure) = ebs.list(&candidate.snapshot, 0).await {
                return point.after_failure(failure);
            }
        }
        if is_pending {
            Ok(Readiness::Partly {
                readable: candidates.len(),
                taken: point.snapshots.len(),
            })
        } else {
            Ok(Readiness::Wholly)
        }
    }
}

impl NewPoint {
    /// Its snapshots, as far as EC2 lists them.
    fn listed<'a>(&self, observed: &'a ListedSnapshots) -> Vec<&'a Snapshot> {
        observed
            .snapshots
            .iter()
            .filter(|snapshot| self.snapshots.contains(&snapshot.id))
            .collect()
    }

    /// Whether a snapshot may still complete. EC2 can take a while to list a new one.
    fn is_pending(&self, observed: &ListedSnapshots) -> bool {
        let listed = self.listed(observed);
        listed.len() < self.snapshots.len()
            || listed
                .iter()
                .any(|snapshot| snapshot.state == SnapshotState::Pending)
    }

    /// The snapshots that a reader could choose, or why there are none.
    fn candidates(&self, observed: &ListedSnapshots) -> Result<Vec<Candidate>, Text> {
        let Some(etcd_cluster) = observed.etcd_clusters(&self.scope).pop_first() else {
            return Err("EC2 does not list its snapshots".into());
        };
        ReadablePoints::of(observed, &etcd_cluster)
            .listed(self.slot)
            .map_err(|refusal| self.failed_snapshot(observed).unwrap_or(refusal.message))
    }

    /// What EC2 says about the first of its snapshots that has failed.
    fn failed_snapshot(&self, observed: &ListedSnapshots) -> Option<Text> {
        let failed = self
            .listed(observed)
            .into_iter()
            .find(|snapshot| snapshot.state == SnapshotState::Error)?;
        let why = match &failed.state_message {
            Some(message) => printable::sentence(message).to_string(),
            None => "EC2 gave no reason".to_owned(),
        };
        Some(format!("{} has failed ({why}). Try again", failed.id).into())
    }

    /// The wait goes on after a failure that passes. EBS may not yet know a completed snapshot.
    fn after_failure(&self, failure: AwsError) -> Result<Readiness, OperationError> {
        let passes = match failure.meaning {
            Meaning::NotFound => true,
            // Nobody renews the credentials of a terminal.
            Meaning::Expired => false,
            _ => failure.is_passing(),
        };
        if passes {
            Ok(Readiness::NotYet(failure.to_string()))
        } else {
            Err(self.unreadable(failure.message))
        }
    }

    fn unreadable(&self, why: impl Into<Text>) -> OperationError {
        let slot = self.slot;
        OperationError::failed(
            FailureKind::ObjectsNotRead,
            text!["the new recovery point {slot} cannot be read: ", why.into()],
        )
    }
}
