//! Combined EC2 listings for backups and the dashboard.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;
use etcd_backup_core::model::ec2::ids::EtcdClusterId;
use etcd_backup_core::model::inventory::classified::ClassifiedSnapshots;
use etcd_backup_core::model::inventory::ignored::NotFoundHints;
use etcd_backup_core::model::inventory::listing::Ec2Listing;
use jiff::Timestamp;
use tokio::time::{Instant, timeout_at};

use super::client::Ec2Client;
use super::read::{WithWarnings, merge_warnings, take_retired};
use crate::aws::config::SnapshotLocks;
use crate::aws::error::AwsError;

impl Ec2Client {
    /// Lists all etcd volume snapshots in this account, including untrusted ones.
    pub async fn etcd_snapshots(&self) -> Result<WithWarnings<ClassifiedSnapshots>, AwsError> {
        let tagged = async { self.tagged_snapshots(&self.permit().await).await };
        // The listing by tag misses snapshots whose backup tag was removed. Also list by
        // description, so that they do not appear deleted.
        let by_description = async { self.snapshots_by_description(&self.permit().await).await };
        let ((mut snapshots, unreadable), (by_description, more_unreadable)) =
            tokio::try_join!(tagged, by_description)?;
        snapshots.merge(by_description);
        Ok((snapshots, merge_warnings([unreadable, more_unreadable])))
    }

    /// Extends a "no such recovery point" refusal with the snapshots that do exist for the etcd
    /// cluster, up to `limit`.
    pub async fn suggest_alternatives(
        &self,
        refusal: Refusal,
        etcd_cluster: &EtcdClusterId,
        limit: Option<Timestamp>,
        deadline: Instant,
    ) -> Refusal {
        if refusal.kind != RefusalKind::NoSuchRecoveryPoint {
            return refusal;
        }
        let listed = timeout_at(deadline, Box::pin(self.etcd_snapshots())).await;
        refusal.and(
            match listed.unwrap_or_else(|_| Err(AwsError::no_response("DescribeSnapshots"))) {
                Ok((snapshots, _)) => {
                    NotFoundHints::up_to(&snapshots, limit).hint_for(etcd_cluster)
                }
                Err(error) => Some(text!["The search for ignored snapshots failed: {error}"]),
            },
        )
    }

    /// Lists the etcd volumes and their snapshots concurrently. Fails if either listing fails,
    /// because its entries would otherwise appear deleted.
    pub async fn list_for_backup(&self, locks: SnapshotLocks) -> Result<Ec2Listing, AwsError> {
        let mut listing = self.list_for_dashboard(locks).await?;
        listing.retired = take_retired(&mut listing.volumes);
        Ok(listing)
    }

    /// Like [`Self::list_for_backup`], but keeps the retired volumes among the others, because they
    /// show which restores can be undone.
    pub async fn list_for_dashboard(&self, locks: SnapshotLocks) -> Result<Ec2Listing, AwsError> {
        let volumes = Box::pin(async { self.etcd_and_retired_volumes(&self.permit().await).await });
        let snapshots = Box::pin(self.etcd_snapshots());
        let locked = async { Ok(self.locked_snapshots(locks).await) };
        let ((volumes, unreadable), (snapshots, unreadable_snapshots), locked) =
            tokio::try_join!(volumes, snapshots, locked)?;
        let locks_error = locked.as_ref().err().map(ToString::to_string);
        let parse_warnings = merge_warnings([unreadable, unreadable_snapshots]);
        Ok(Ec2Listing {
            volumes,
            snapshots,
            locked: locked.unwrap_or_default(),
            locks_error,
            parse_warnings,
            ..Ec2Listing::default()
        })
    }
}
