//! Lists the snapshots that have an EBS Snapshot Lock.

use std::collections::BTreeSet;

use etcd_backup_core::model::ec2::ids::SnapshotId;

use super::client::Ec2Client;
use super::optional::optional_lookup;
use super::read::filter;
use crate::aws::config::SnapshotLocks;
use crate::aws::error::AwsError;

const CALL: &str = "DescribeLockedSnapshots";

impl Ec2Client {
    /// Lists this account's locked snapshots, which cannot be deleted until the lock expires.
    pub(super) async fn locked_snapshots(
        &self,
        locks: SnapshotLocks,
    ) -> Result<BTreeSet<SnapshotId>, AwsError> {
        if locks == SnapshotLocks::Ignore {
            return Ok(BTreeSet::new());
        }
        let _permit = self.permit().await;
        optional_lookup(CALL, self.describe_locked_snapshots()).await
    }

    async fn describe_locked_snapshots(&self) -> Result<BTreeSet<SnapshotId>, AwsError> {
        let states = filter(
            "lock-state",
            ["compliance-cooloff", "compliance", "governance"].map(str::to_owned),
        );
        let mut locked = BTreeSet::new();
        // The SDK has no paginator for this call.
        let mut token = None;
        loop {
            let call = self
                .client
                .describe_locked_snapshots()
                .filters(states.clone());
            let page = call.max_results(500).set_next_token(token).send().await;
            let page = page.map_err(|error| AwsError::from_sdk(CALL, &error))?;
            for snapshot in page.snapshots() {
                let id = SnapshotId::parse(snapshot.snapshot_id().unwrap_or_default());
                locked.insert(id.map_err(|error| AwsError::invalid_response(CALL, error))?);
            }
            token = page.next_token.filter(|token| !token.is_empty());
            if token.is_none() {
                return Ok(locked);
            }
        }
    }
}
