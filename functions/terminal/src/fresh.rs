//! Creates a recovery point for one etcd cluster, and waits until it is readable.

use std::time::Duration;

use etcd_backup_contract::backup::{Action, BackupResult, Event, MemberReport, Response};
use etcd_backup_contract::error::FailureKind;
use etcd_backup_contract::text;
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::point::fresh;
use etcd_backup_operations::aws::ebs::EbsClient;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::backup::{BackupService, NewPoint};
use etcd_backup_operations::{Operation, OperationError, PartialResult, RunContext};
use jiff::Timestamp;
use tokio::time::sleep;

use super::screen::time_string;
use super::session::{CliSession, PruneOverride};

/// The maximum number of attempts when another backup has already used the same one-second slot.
const MAX_ATTEMPTS: usize = 3;
/// The delay that guarantees a different slot. It is two seconds, because EC2 reports its time in
/// whole seconds.
const NEXT_SLOT_DELAY: Duration = Duration::from_secs(2);
/// The time limit for the backup. One member's snapshot is enough, so the command must not hang if
/// EC2 keeps rejecting another member's snapshot.
const BACKUP_TIMEOUT: Duration = Duration::from_mins(3);

impl CliSession {
    /// Creates a recovery point whose snapshots all start after this call, and returns its time
    /// once it is readable. Does not prune.
    pub(super) async fn create_fresh_point(
        &self,
        cluster: &str,
        etcd_cluster: &str,
    ) -> Result<Timestamp, OperationError> {
        let (backup, scope) = self.backup_service(cluster, etcd_cluster).await?;
        let event = Event {
            cluster: Some(cluster.to_owned()),
            etcd_cluster: Some(etcd_cluster.to_owned()),
            ..Event::default()
        };

        self.is_read_only.set(false);
        let result = Box::pin(self.back_up_in_new_slot(&backup, &event)).await?;
        self.spinner.note(&format!(
            "Created a recovery point for {etcd_cluster} of {cluster}: {}.",
            time_string(result.slot, time::now())
        ));
        for reason in members(&result).filter_map(|member| member.error.as_ref()) {
            self.spinner.note(&format!(
                "Warning: could not snapshot a member: {}",
                reason.as_str()
            ));
        }

        let point = NewPoint {
            scope,
            slot: Slot::at(result.slot),
            snapshots: members(&result)
                .filter_map(|member| SnapshotId::parse(member.snapshot.as_deref()?).ok())
                .collect(),
        };
        let ebs = EbsClient::new(self.sdk().await?);
        Box::pin(backup.wait_until_readable(&point, &ebs, &self.spinner)).await?;
        Ok(result.slot)
    }

    async fn backup_service(
        &self,
        cluster: &str,
        etcd_cluster: &str,
    ) -> Result<(BackupService, Scope), OperationError> {
        let sdk = self.sdk().await?;
        let backup = BackupService::new(self.load_config("backup", PruneOverride::Off).await?, sdk);
        let clusters = &backup.config.shared.clusters;
        let scope = clusters.narrow(Some(cluster), Some(etcd_cluster));
        Ok((backup, scope.map_err(OperationError::invalid)?))
    }

    /// Runs a backup in an unused slot. Succeeds if at least one member gets a snapshot.
    async fn back_up_in_new_slot(
        &self,
        backup: &BackupService,
        event: &Event,
    ) -> Result<BackupResult, OperationError> {
        for _ in 0..MAX_ATTEMPTS {
            // Use a new ID each time, because reusing one would resume the earlier backup's slot.
            let id = fresh::request_id(fastrand::u128(..));
            let base_run = self.run_context();
            let run = RunContext {
                id: &id,
                deadline: base_run.deadline.at_most(BACKUP_TIMEOUT),
                ..base_run
            };
            let result = require_snapshot(backup.respond(event.clone(), run).await)?;
            if !has_action(&result, Action::Existing) {
                return Ok(result);
            }
            sleep(NEXT_SLOT_DELAY).await;
        }
        Err(not_created_error(
            "other backups keep starting in the same second",
        ))
    }
}

/// Returns the backup result if at least one member has a snapshot, and an error otherwise.
fn require_snapshot(
    response: Result<Response, OperationError>,
) -> Result<BackupResult, OperationError> {
    let has_snapshot = |result: &BackupResult| {
        has_action(result, Action::Created) || has_action(result, Action::Existing)
    };
    match response {
        Ok(Response::Backup(result)) if has_snapshot(&result) => Ok(result),
        Ok(_) => Err(not_created_error("the etcd cluster has no volumes")),
        Err(error) => match error.partial_result.map(|partial| *partial) {
            Some(PartialResult::Backup(result)) if has_snapshot(&result) => Ok(result),
            // Drop the backup's partial result, or it would be printed as the command's result.
            _ => Err(OperationError::new(
                error.cause,
                text!["no fresh recovery point was created: ", error.message],
            )),
        },
    }
}

fn not_created_error(reason: &str) -> OperationError {
    OperationError::failed(
        FailureKind::BackupIncomplete,
        format!("no fresh recovery point was created: {reason}"),
    )
}

fn members(result: &BackupResult) -> impl Iterator<Item = &MemberReport> {
    result
        .recovery_points
        .iter()
        .flat_map(|point| &point.members)
}

fn has_action(result: &BackupResult, action: Action) -> bool {
    members(result).any(|member| member.action == action)
}
