//! Starts the due copies, one at a time and in the plan's order, within EC2's quota.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use etcd_backup_core::copy::{CopyOutcome, CopySettings, DueCopy, NewCopy};
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::snapshot::Snapshot;
use tokio::time::{Instant, sleep, timeout_at};
use tracing::info;

use crate::Deadline;
use crate::aws::ec2::{Ec2Client, MAX_FILTER_VALUES};
use crate::aws::error::{AwsError, AwsErrorKind};

/// The wait while the quota is full or calls are throttled. EC2 allows five calls a second.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// `source_deadline` limits the call that lists the originals.
pub(super) async fn start_copies(
    ec2: &Ec2Client,
    source: &Ec2Client,
    due: &[DueCopy],
    settings: &CopySettings,
    source_deadline: Deadline,
    deadline: Deadline,
) -> Vec<CopyOutcome> {
    let listing = Box::pin(list_originals(source, due));
    let listed = timeout_at(source_deadline.stop_waiting, listing).await;
    let originals = match listed.unwrap_or_else(|_| Err(AwsError::no_response("DescribeSnapshots")))
    {
        Ok(originals) => originals,
        Err(error) => return vec![CopyOutcome::Failed(error.to_string()); due.len()],
    };
    let mut outcomes = Vec::new();
    for due in due {
        let original = originals.get(&due.original.id);
        let prepared = original.and_then(|listed| due.prepare(listed, settings));
        outcomes.push(match prepared {
            Some(copy) => Box::pin(start(ec2, &copy, deadline)).await,
            None => CopyOutcome::Failed("it has just been deleted or changed".to_owned()),
        });
    }
    outcomes
}

async fn list_originals(
    source: &Ec2Client,
    due: &[DueCopy],
) -> Result<BTreeMap<SnapshotId, Snapshot>, AwsError> {
    let mut originals = BTreeMap::new();
    for due in due.chunks(MAX_FILTER_VALUES) {
        let ids: BTreeSet<SnapshotId> = due.iter().map(|due| due.original.id.clone()).collect();
        let (listed, _unreadable) = source
            .account_snapshots(&ids, &source.permit().await)
            .await?;
        originals.extend(
            listed
                .into_iter()
                .map(|snapshot| (snapshot.id.clone(), snapshot)),
        );
    }
    Ok(originals)
}

/// Repeats the call only after errors that prove it had no effect. If its response is lost, the
/// next run's listing shows whether the copy exists.
async fn start(ec2: &Ec2Client, copy: &NewCopy, deadline: Deadline) -> CopyOutcome {
    let original = &copy.description.original;
    let mut tags = copy.tags.clone();
    tags.extend(copy.custom_tags.clone());
    while Instant::now() < deadline.stop_starting {
        let response = timeout_at(deadline.stop_waiting, ec2.copy_snapshot(copy, &tags)).await;
        let error = match response.unwrap_or_else(|_| Err(AwsError::no_response("CopySnapshot"))) {
            Ok(snapshot) => {
                info!(%snapshot, %original, "Copying {original} to {snapshot}");
                return CopyOutcome::Started(snapshot);
            }
            Err(error) => error,
        };
        match error.kind {
            AwsErrorKind::PendingAtLimit | AwsErrorKind::Throttled => sleep(POLL_INTERVAL).await,
            // The copy matters more than its custom tags, which a restore gets from the backup tags.
            AwsErrorKind::Denied if tags != copy.tags => tags.clone_from(&copy.tags),
            _ => return CopyOutcome::Failed(error.to_string()),
        }
    }
    CopyOutcome::NotStarted
}
