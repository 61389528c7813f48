//! Waits until a recovery point that was just taken can be read.

use std::collections::BTreeSet;
use std::time::Duration;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::FailureKind;
use etcd_backup_contract::{printable, text};
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::snapshot::{Snapshot, SnapshotState};
use etcd_backup_core::model::snapshot_selection::{ListedSnapshots, ReadCandidate, ReadablePoints};
use etcd_backup_core::objects::{FreshPointStatus, FreshWait, PollDecision};
use tokio::time::{Instant, sleep};

use super::BackupService;
use crate::aws::ebs::EbsClient;
use crate::aws::error::{AwsError, AwsErrorKind};
use crate::backoff::Backoff;
use crate::sink::ProgressUpdate;
use crate::{OperationError, Sink};

const INITIAL_DELAY: Duration = Duration::from_millis(500);
const MAX_DELAY: Duration = Duration::from_secs(5);

/// A recovery point that was just taken.
pub struct NewPoint {
    /// The scope that selects the point's etcd cluster.
    pub scope: Scope,
    /// The timestamp that identifies the point.
    pub slot: Slot,
    /// The members' snapshot IDs.
    pub snapshots: BTreeSet<SnapshotId>,
}

impl BackupService {
    /// Waits until the point has snapshots that are eligible for reading and EBS can list their
    /// blocks.
    pub async fn wait_until_readable(
        &self,
        point: &NewPoint,
        ebs: &EbsClient,
        sink: &dyn Sink,
    ) -> Result<(), OperationError> {
        let started = Instant::now();
        let mut wait = FreshWait::default();
        let mut backoff = Backoff::new(INITIAL_DELAY, MAX_DELAY);
        loop {
            let readiness = Box::pin(self.check_readiness(point, ebs)).await?;
            match wait.decide(readiness, started.elapsed()) {
                PollDecision::Read => return Ok(()),
                PollDecision::GiveUp(reason) => return Err(point.unreadable_error(reason)),
                PollDecision::Wait(reason) => sink.progress(ProgressUpdate::Waiting(&reason)),
            }
            sleep(backoff.next_delay()).await;
        }
    }

    async fn check_readiness(
        &self,
        point: &NewPoint,
        ebs: &EbsClient,
    ) -> Result<FreshPointStatus, OperationError> {
        // List earlier points too, because this point's validity depends on them.
        let permit = self.ec2.permit().await;
        let observed = match self.ec2.backup_snapshots(&point.scope, &permit).await {
            Ok((snapshots, parse_warnings)) => ListedSnapshots {
                snapshots,
                parse_warnings,
            },
            Err(error) => return point.handle_error(error),
        };
        let is_pending = point.is_pending(&observed);
        let candidates = match point.candidates(&observed) {
            Ok(candidates) => candidates,
            Err(_) if is_pending => {
                let reason = "EBS is still copying the snapshots";
                return Ok(FreshPointStatus::NotReady(reason.to_owned()));
            }
            Err(reason) => return Err(point.unreadable_error(reason)),
        };
        for candidate in &candidates {
            // The first page is enough to confirm that EBS can read the snapshot.
            if let Err(error) = ebs.list_blocks(&candidate.snapshot, 0).await {
                return point.handle_error(error);
            }
        }
        if is_pending {
            Ok(FreshPointStatus::PartiallyReady {
                readable: candidates.len(),
                total: point.snapshots.len(),
            })
        } else {
            Ok(FreshPointStatus::Ready)
        }
    }
}

impl NewPoint {
    /// Returns the point's snapshots that appear in EC2's listing.
    fn listed_snapshots<'a>(&self, observed: &'a ListedSnapshots) -> Vec<&'a Snapshot> {
        observed
            .snapshots
            .iter()
            .filter(|snapshot| self.snapshots.contains(&snapshot.id))
            .collect()
    }

    /// Whether a snapshot may still complete. EC2 can take a while to list a new one.
    fn is_pending(&self, observed: &ListedSnapshots) -> bool {
        let listed = self.listed_snapshots(observed);
        listed.len() < self.snapshots.len()
            || listed
                .iter()
                .any(|snapshot| snapshot.state == SnapshotState::Pending)
    }

    /// Returns the snapshots eligible for reading, or the reason why there are none.
    fn candidates(&self, observed: &ListedSnapshots) -> Result<Vec<ReadCandidate>, Text> {
        let Some(etcd_cluster) = observed.etcd_clusters(&self.scope).pop_first() else {
            return Err("EC2 does not list its snapshots".into());
        };
        ReadablePoints::from_listing(observed, &etcd_cluster)
            .listed_candidates(self.slot)
            .map_err(|refusal| self.describe_failure(observed).unwrap_or(refusal.message))
    }

    /// Describes the point's first failed snapshot, with EC2's reason.
    fn describe_failure(&self, observed: &ListedSnapshots) -> Option<Text> {
        let failed = self
            .listed_snapshots(observed)
            .into_iter()
            .find(|snapshot| snapshot.state == SnapshotState::Error)?;
        let reason = match &failed.state_message {
            Some(message) => printable::sentence(message).to_string(),
            None => "EC2 gave no reason".to_owned(),
        };
        Some(format!("{} has failed ({reason}). Try again", failed.id).into())
    }

    /// Maps a transient error to "not ready yet". "Not found" counts as transient, because EBS may
    /// not see a completed snapshot immediately.
    fn handle_error(&self, error: AwsError) -> Result<FreshPointStatus, OperationError> {
        let is_transient = match error.kind {
            AwsErrorKind::NotFound => true,
            // Waiting would not help, because the CLI does not refresh its credentials.
            AwsErrorKind::CredentialsExpired => false,
            _ => error.is_transient(),
        };
        if is_transient {
            Ok(FreshPointStatus::NotReady(error.to_string()))
        } else {
            Err(self.unreadable_error(error.message))
        }
    }

    fn unreadable_error(&self, reason: impl Into<Text>) -> OperationError {
        let slot = self.slot;
        OperationError::failed(
            FailureKind::ObjectsNotRead,
            text![
                "the new recovery point {slot} cannot be read: ",
                reason.into()
            ],
        )
    }
}
