//! Executes the AWS calls that the core crate requests, and tracks changes that EC2's listings may
//! not show yet.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Shell, Tool};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::ec2::tags::{self, Tags};
use etcd_backup_core::model::recovery::storage::RecordTags;
use etcd_backup_core::model::restore_tags::retirement::TagChange;
use etcd_backup_core::model::volume_plan::new_volume::{NewVolume, ReturnedVolume, VolumeSource};
use etcd_backup_core::recover::{AwsCall, CreateSnapshotParams, RecoveryPhase};
use futures::future::join_all;
use jiff::Timestamp;
use tokio::time::sleep;

use super::recovery::RecoveryRunner;
use super::retry::SHORT_DELAY;
use crate::aws::ec2::Permit;
use crate::aws::error::{AwsError, AwsErrorKind};

/// Maximum attempts at one optional snapshot or deletion. They are a second apart, unless another
/// call has just succeeded.
const MAX_ATTEMPTS: u32 = 25;

/// The resource that a call created, if any.
enum CreatedResource {
    Nothing,
    Volume(ReturnedVolume),
    /// No volume, because EC2 rejected this client token. The planner decides what follows.
    RejectedToken(String),
    Snapshot(SnapshotId),
}

/// An AWS call and its error.
struct FailedAwsCall {
    call: AwsCall,
    error: AwsError,
}

impl RecoveryRunner<'_> {
    /// Checks with dry runs that no policy denies these calls.
    pub(super) async fn dry_run_all<'c>(
        &self,
        calls: impl IntoIterator<Item = &'c AwsCall>,
    ) -> Result<(), AwsError> {
        fail_with_most_severe(self.failed_dry_runs(calls).await)
    }

    /// Performs dry runs of these calls, and returns all relevant errors.
    pub(super) async fn failed_dry_runs<'c>(
        &self,
        calls: impl IntoIterator<Item = &'c AwsCall>,
    ) -> Vec<AwsError> {
        let results = join_all(calls.into_iter().map(|call| Box::pin(self.dry_run(call)))).await;
        // Only access denials and inconclusive responses are relevant. Other errors are ignored:
        // for example, an error about a failed volume must not prevent the recovery from replacing
        // that volume.
        let is_relevant = |error: &AwsError| match error.kind {
            AwsErrorKind::Denied => true,
            AwsErrorKind::Busy => false,
            _ => error.is_transient(),
        };
        results
            .into_iter()
            .filter_map(Result::err)
            .filter(is_relevant)
            .collect()
    }

    async fn dry_run(&self, call: &AwsCall) -> Result<(), AwsError> {
        let ec2 = &self.ec2;
        let permit = ec2.permit().await;
        match call {
            AwsCall::WriteRecord(RecordTags { snapshot, tags }) => {
                ec2.dry_run_tag_snapshot(snapshot, tags, &permit).await
            }
            AwsCall::CreateVolume(new) => self.dry_run_create_volume(new, &permit).await,
            AwsCall::CreateBlankVolume(new) => self.dry_run_create_volume(new, &permit).await,
            AwsCall::Retag(TagChange {
                volume,
                write,
                remove,
            }) => {
                ec2.dry_run_change_tags(volume, write, remove, &permit)
                    .await
            }
            AwsCall::CreateSnapshot(new) => {
                with_tag_fallback(new, async |tags| {
                    ec2.dry_run_create_snapshot(&new.volume, &new.description, tags)
                        .await
                })
                .await
            }
            AwsCall::DeleteSnapshot(snapshot) => ec2.dry_run_delete_snapshot(snapshot).await,
            AwsCall::Resize { group, .. } => self.auto_scaling.dry_run_resize(group).await,
            AwsCall::Terminate(instance) => ec2.dry_run_terminate(instance).await,
        }
    }

    /// Repeats a denied dry run without the custom tags, as the real call would.
    async fn dry_run_create_volume(
        &self,
        new: &NewVolume<impl VolumeSource>,
        permit: &Permit,
    ) -> Result<(), AwsError> {
        match self.ec2.dry_run_create_volume(new, permit).await {
            Err(error) if error.kind == AwsErrorKind::Denied => {
                self.ec2
                    .dry_run_create_volume(&new.without_custom_tags(), permit)
                    .await
            }
            response => response,
        }
    }

    /// Executes the required calls concurrently.
    pub(super) async fn execute_required(&mut self, calls: &[AwsCall]) -> Result<(), AwsError> {
        let mut errors = Vec::new();
        for FailedAwsCall { call, mut error } in self.execute_all(calls).await {
            // The instance has termination protection, but its Auto Scaling group will still
            // terminate it, so the run only has to wait.
            if matches!(call, AwsCall::Terminate(_)) && error.kind == AwsErrorKind::Refused {
                error.kind = AwsErrorKind::Busy;
            }
            errors.push(error);
        }
        fail_with_most_severe(errors)
    }

    /// Executes best-effort calls. Calls that are abandoned become warnings in the final result.
    pub(super) async fn execute_optional(&mut self, calls: &[AwsCall], phase: RecoveryPhase) {
        for failed in self.execute_all(calls).await {
            let is_transient = failed.error.is_transient();
            match &failed.call {
                AwsCall::CreateSnapshot(CreateSnapshotParams { volume, .. }) => {
                    let state = &mut self.retry_state;
                    let tries_again = if failed.error.kind == AwsErrorKind::SnapshotTooSoon {
                        !state.snapshot_pauses.is_overdue(volume, phase)
                    } else {
                        is_transient && consume_attempt(&mut state.failed_snapshots, volume)
                    };
                    if tries_again {
                        // The planner will request the snapshot again.
                        continue;
                    }
                    self.observed.not_snapshotted.insert(volume.clone());
                    let error = failed.error.message.clone();
                    self.observed.snapshot_errors.insert(volume.clone(), error);
                }
                AwsCall::DeleteSnapshot(temp_snapshot) => {
                    if is_transient
                        && consume_attempt(&mut self.retry_state.failed_deletions, temp_snapshot)
                    {
                        continue;
                    }
                    self.observed
                        .attempted_deletions
                        .insert(temp_snapshot.clone());
                }
                _ => {}
            }
            self.retry_state
                .warnings
                .push(abandoned_call_warning(&failed));
        }
    }

    /// Deletes these temporary snapshots, retrying until each deletion succeeds or is abandoned.
    pub(super) async fn delete_temp_snapshots(&mut self, temp_snapshots: &[SnapshotId]) {
        loop {
            let deletions = self.pending_deletions(temp_snapshots);
            self.execute_optional(&deletions, RecoveryPhase::CleanUp)
                .await;
            if self.pending_deletions(temp_snapshots).is_empty() {
                return;
            }
            sleep(SHORT_DELAY).await;
        }
    }

    fn pending_deletions(&self, temp_snapshots: &[SnapshotId]) -> Vec<AwsCall> {
        let unsettled = temp_snapshots
            .iter()
            .filter(|temp_snapshot| !self.observed.attempted_deletions.contains(*temp_snapshot));
        unsettled.cloned().map(AwsCall::DeleteSnapshot).collect()
    }

    /// Treats in-flight calls that scale a group to zero as successful. After Ctrl-C they may still
    /// stop nodes, which the report must mention.
    pub(super) fn assume_scale_down_succeeded(&mut self) {
        for call in std::mem::take(&mut self.in_flight) {
            if matches!(call, AwsCall::Resize { size, .. } if size.desired == 0) {
                self.record_effect(&call, CreatedResource::Nothing);
            }
        }
    }

    /// Executes the calls concurrently, and returns those that failed.
    async fn execute_all(&mut self, calls: &[AwsCall]) -> Vec<FailedAwsCall> {
        let (waiting, calls): (Vec<_>, Vec<_>) =
            calls.iter().cloned().partition(|call| self.is_paused(call));
        self.in_flight.clone_from(&calls);
        let results = join_all(calls.iter().map(|call| Box::pin(self.execute_call(call)))).await;
        self.in_flight.clear();
        let mut failed: Vec<_> = waiting.into_iter().map(paused_call).collect();
        for (call, result) in calls.into_iter().zip(results) {
            match result {
                Ok(created) => self.record_effect(&call, created),
                Err(error) => {
                    if let AwsCall::CreateSnapshot(new) = &call
                        && error.kind == AwsErrorKind::SnapshotTooSoon
                    {
                        let pauses = &mut self.retry_state.snapshot_pauses;
                        pauses.record_refusal(&new.volume, Timestamp::now());
                    }
                    failed.push(FailedAwsCall { call, error });
                }
            }
        }
        failed
    }

    fn is_paused(&self, call: &AwsCall) -> bool {
        let pauses = &self.retry_state.snapshot_pauses;
        matches!(call, AwsCall::CreateSnapshot(new) if pauses.is_paused(&new.volume, Timestamp::now()))
    }

    async fn execute_call(&self, call: &AwsCall) -> Result<CreatedResource, AwsError> {
        let ec2 = &self.ec2;
        let permit = ec2.permit().await;
        match call {
            AwsCall::CreateVolume(new) => return self.create_volume(new, &permit).await,
            AwsCall::CreateBlankVolume(new) => return self.create_volume(new, &permit).await,
            AwsCall::CreateSnapshot(new) => {
                let created = with_tag_fallback(new, async |tags| {
                    ec2.snapshot_volume(&new.volume, &new.description, tags)
                        .await
                })
                .await?;
                return Ok(CreatedResource::Snapshot(created.snapshot));
            }
            AwsCall::WriteRecord(RecordTags { snapshot, tags }) => {
                ec2.tag_snapshot(snapshot, tags, &permit).await?;
            }
            AwsCall::Retag(TagChange {
                volume,
                write,
                remove,
            }) => {
                if !write.is_empty() {
                    ec2.tag_volume(volume, write, &permit).await?;
                }
                if !remove.is_empty() {
                    ec2.untag_volume(volume, remove, &permit).await?;
                }
            }
            AwsCall::DeleteSnapshot(snapshot) => ec2.delete_snapshot(snapshot, &permit).await?,
            AwsCall::Resize { group, size, max } => {
                self.auto_scaling.resize(group, *size, *max).await?;
            }
            AwsCall::Terminate(instance) => ec2.terminate(instance).await?,
        }
        Ok(CreatedResource::Nothing)
    }

    async fn create_volume(
        &self,
        new: &NewVolume<impl VolumeSource>,
        permit: &Permit,
    ) -> Result<CreatedResource, AwsError> {
        match self.ec2.create_volume_with_tag_fallback(new, permit).await {
            Err(error) if error.kind == AwsErrorKind::TokenRejected => {
                Ok(CreatedResource::RejectedToken(new.client_token.clone()))
            }
            result => result.map(CreatedResource::Volume),
        }
    }

    /// Records a call's effect locally, because the next listing may not show it yet.
    fn record_effect(&mut self, call: &AwsCall, created: CreatedResource) {
        match (call, created) {
            (AwsCall::CreateVolume(new), CreatedResource::Volume(volume)) => {
                self.observed
                    .created
                    .insert(new.snapshot.clone(), volume.id);
            }
            (AwsCall::CreateBlankVolume(new), CreatedResource::Volume(volume)) => {
                self.observed
                    .sent_tokens
                    .record(&new.client_token, Some(volume), self.ec2.now());
            }
            (_, CreatedResource::RejectedToken(token)) => {
                self.observed
                    .sent_tokens
                    .record(&token, None, self.ec2.now());
            }
            (AwsCall::CreateSnapshot(new), CreatedResource::Snapshot(snapshot)) => {
                if new.tags.contains_key(tags::TEMP_SNAPSHOT) {
                    self.retry_state.temp_snapshots.push(snapshot.clone());
                }
                self.retry_state.unlisted.insert(snapshot, Timestamp::now());
                // The volume's next snapshot may have to wait just as long.
                self.retry_state.failed_snapshots.remove(&new.volume);
                self.retry_state.snapshot_pauses.clear(&new.volume);
            }
            (AwsCall::DeleteSnapshot(temp_snapshot), _) => {
                self.observed
                    .attempted_deletions
                    .insert(temp_snapshot.clone());
            }
            (AwsCall::Resize { group, size, .. }, _) => {
                for observed in &mut self.observed.groups {
                    if observed.name == *group {
                        observed.size = *size;
                    }
                }
            }
            (AwsCall::WriteRecord(written), _) => {
                for snapshot in &mut self.observed.snapshots {
                    if snapshot.id == written.snapshot {
                        snapshot.tags.extend(written.tags.clone());
                    }
                }
            }
            _ => {}
        }
    }
}

/// Reports a snapshot that was not requested as EC2 would have, so that the same deadlines apply.
fn paused_call(call: AwsCall) -> FailedAwsCall {
    let error = AwsError {
        kind: AwsErrorKind::SnapshotTooSoon,
        message: "EC2 allows a snapshot of a volume only every 15 seconds".into(),
        request_id: None,
        is_server_error: false,
    };
    FailedAwsCall { call, error }
}

/// Makes a call with all tags of the snapshot, and again without custom tags if a policy denies it.
async fn with_tag_fallback<T>(
    new: &CreateSnapshotParams,
    call: impl AsyncFn(&Tags) -> Result<T, AwsError>,
) -> Result<T, AwsError> {
    match Box::pin(call(&new.all_tags())).await {
        Err(error) if error.kind == AwsErrorKind::Denied && !new.custom_tags.is_empty() => {
            Box::pin(call(&new.tags)).await
        }
        result => result,
    }
}

/// Records a failure for this volume or snapshot, and returns whether any attempts remain.
fn consume_attempt<Id: Ord + Clone>(failures: &mut BTreeMap<Id, u32>, id: &Id) -> bool {
    let count = failures.entry(id.clone()).or_default();
    *count += 1;
    *count < MAX_ATTEMPTS
}

/// Returns one of the errors, if there are any. Prefers a permanent error, which is the most
/// informative.
fn fail_with_most_severe(errors: impl IntoIterator<Item = AwsError>) -> Result<(), AwsError> {
    match errors.into_iter().min_by_key(AwsError::is_transient) {
        Some(worst) => Err(worst),
        None => Ok(()),
    }
}

/// Returns the warning for an abandoned optional call.
fn abandoned_call_warning(FailedAwsCall { call, error }: &FailedAwsCall) -> Warning {
    match call {
        AwsCall::CreateSnapshot(new) => Warning::new(
            WarningType::NotExamined,
            format!("could not snapshot {}: {error}", new.volume),
        ),
        AwsCall::DeleteSnapshot(temp_snapshot) => Warning::new(
            WarningType::DeletionRefused,
            text![
                "temporary snapshot {temp_snapshot} could not be deleted: {error}. If it still exists, \
                 delete it: ",
                Shell::new(
                    Tool::Aws,
                    [
                        "ec2",
                        "delete-snapshot",
                        "--snapshot-id",
                        temp_snapshot.as_str()
                    ]
                )
            ],
        ),
        // The only other optional calls write custom tags.
        _ => Warning::new(
            WarningType::LabelsRefused,
            format!("a new volume's custom tags differ from the old volume's: {error}"),
        ),
    }
}
