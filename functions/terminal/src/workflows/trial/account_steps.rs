//! Trial steps that call AWS directly, to check permissions, create the test cluster or wait for
//! results.

use std::time::Duration;

use etcd_backup_contract::metric::Metric;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::{backup, text, variable};
use etcd_backup_core::model::ec2::ids::{SnapshotId, VolumeId};
use etcd_backup_core::model::ec2::required_tags;
use etcd_backup_core::model::ec2::tags::{self, Tags};
use etcd_backup_core::model::snapshot::SnapshotState;
use etcd_backup_core::model::trial::{self, TrialResources};
use etcd_backup_operations::aws::ebs::EbsClient;
use etcd_backup_operations::aws::error::{AwsError, AwsErrorKind};
use etcd_backup_operations::backup::BackupService;
use etcd_backup_operations::restore::RestoreService;
use etcd_backup_operations::sink::ProgressUpdate;
use jiff::Timestamp;
use tokio::time::sleep;

use super::account::TrialAccount;
use super::step_result::{
    TrialStepError, TrialStepOutput, TrialStepResult, apply_event, restore_result,
};
use super::volume::{VOLUME_SIZE_GIB, blocks};
use crate::deployed::{LambdaClient, metrics};

/// The delay between polls. With `MAX_POLLS` polls, a wait times out after 15 minutes.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
const MAX_POLLS: usize = 180;

impl TrialAccount<'_> {
    /// Checks that the caller can list and delete the trial's resources. The dry runs use
    /// nonexistent IDs, so EC2 may report only that they were not found.
    pub(super) async fn check_permissions(&self, cluster: &str) -> TrialStepResult {
        let snapshot = SnapshotId::parse("snap-00000000").map_err(|error| error.to_string())?;
        let volume = VolumeId::parse("vol-00000000").map_err(|error| error.to_string())?;
        let mut resources = TrialResources::for_cluster(cluster);
        resources.snapshots.insert(snapshot.clone());
        self.ec2.trial_resources(&resources).await?;
        let results = [
            self.ec2.dry_run_delete_snapshot(&snapshot).await,
            self.ec2.dry_run_delete_volume(&volume).await,
            self.check_tag_permission(&snapshot).await,
        ];
        let errors: Vec<AwsError> = results.into_iter().filter_map(Result::err).collect();
        if errors.is_empty() {
            return Ok(TrialStepOutput::success((), "EC2 would allow it"));
        }
        match errors
            .into_iter()
            .rfind(|error| error.kind == AwsErrorKind::Denied)
        {
            Some(denied) => Err(denied.into()),
            None => Ok(TrialStepOutput::skipped(
                "EC2 can check this only for an existing resource, so the trial checks again later",
            )),
        }
    }

    /// Checks that the caller may write this tool's tags. This also tests for cleanup, because the
    /// guardrails allow the same roles to write these tags and to delete this tool's snapshots.
    async fn check_tag_permission(&self, snapshot: &SnapshotId) -> Result<(), AwsError> {
        let backup_tag = Tags::from([(tags::RECOVERY_POINT.to_owned(), String::new())]);
        let permit = self.ec2.permit().await;
        let mut result = self
            .ec2
            .dry_run_tag_snapshot(snapshot, &backup_tag, &permit)
            .await;
        if let Err(denied) = &mut result
            && denied.kind == AwsErrorKind::Denied
        {
            denied.message = text![
                "your role is not allowed to write this tool's tags. It needs ec2:CreateTags for \
                 all snapshots, and any guardrails must list it in `Trusted`: {denied}"
            ];
        }
        result
    }

    /// Reports what the trial is waiting for, and sleeps until the next poll.
    async fn wait_before_poll(&self, reason: &str) {
        self.run.sink.progress(ProgressUpdate::Waiting(reason));
        sleep(POLL_INTERVAL).await;
    }

    /// Writes the test volume's initial snapshot through the EBS direct APIs.
    pub(super) async fn write_first_snapshot(&self, cluster: &str) -> TrialStepResult<SnapshotId> {
        let blocks = blocks().map_err(|error| error.to_string())?;
        let description = TrialResources::for_cluster(cluster).description_pattern();
        let tags = required_tags::parse(&self.snapshot_tags)
            .map_err(|error| format!("SNAPSHOT_TAGS: {error}"))?;
        let (etcd_volumes, _) = self.ec2.etcd_volumes(&self.ec2.permit().await).await?;
        let key = trial::kms_key(&etcd_volumes);
        let first = EbsClient::new(self.sdk)
            .write_snapshot(VOLUME_SIZE_GIB, &description, &tags, key, &blocks)
            .await?;
        self.wait_until_completed(&first).await?;
        self.check_tag_permission(&first).await?;
        self.ec2.dry_run_delete_snapshot(&first).await?;
        let message = match key {
            Some(key) => format!("{first}, with the etcd volumes' KMS key: {key}"),
            None => first.to_string(),
        };
        Ok(TrialStepOutput::success(first, message))
    }

    /// Creates the test volume by restoring the initial snapshot as if another tool had created it.
    pub(super) async fn create_volume(&self, plan: Event, first: &SnapshotId) -> TrialStepResult {
        let event = Event {
            snapshot: Some(first.to_string()),
            member: Some("a/a".to_owned()),
            zone: self
                .ec2
                .available_zones()
                .await?
                .first()
                .map(ToString::to_string),
            allow_foreign: Some(true),
            ..plan
        };
        let apply = apply_event(self.run_locally::<RestoreService>(event).await?)?;
        let applied = restore_result(self.run_locally::<RestoreService>(apply).await?)?;
        let created = applied
            .members
            .first()
            .and_then(|member| member.new_volume.as_deref())
            .unwrap_or_default();
        let volume = VolumeId::parse(created).map_err(|error| error.to_string())?;
        self.ec2.dry_run_delete_volume(&volume).await?;
        Ok(TrialStepOutput::success((), volume.to_string()))
    }

    /// Backs up the test cluster. Returns the recovery point's time, so that later steps can select
    /// this point even if a scheduled backup adds a newer one.
    pub(super) async fn backup(&self, event: backup::Event) -> TrialStepResult<Timestamp> {
        let backup::Response::Backup(result) = self.run_operation::<BackupService>(event).await?
        else {
            return Err("no snapshot was taken".into());
        };
        let id = result
            .recovery_points
            .iter()
            .flat_map(|point| &point.members)
            .find_map(|member| member.snapshot.as_deref());
        let id = SnapshotId::parse(id.unwrap_or_default()).map_err(|error| error.to_string())?;
        self.wait_until_completed(&id).await?;
        Ok(TrialStepOutput::success(result.slot, id.to_string()))
    }

    /// Waits until EC2's snapshot notification has triggered verification.
    pub(super) async fn wait_for_verdict(&self, cluster: &str) -> TrialStepResult {
        let function = self.function_name("verify");
        let settings = LambdaClient::new(self.sdk).environment(&function).await?;
        if let Some(settings) = settings
            && settings
                .get(variable::VERIFY.name)
                .is_some_and(|reads| reads == "off")
        {
            return Ok(TrialStepOutput::skipped("the stack has Verify=off"));
        }
        for _ in 0..MAX_POLLS {
            let points = self.list(cluster).await?.recovery_points;
            if points.iter().any(|point| point.verified.is_some()) {
                return Ok(TrialStepOutput::success(
                    (),
                    "the snapshot was verified automatically",
                ));
            }
            self.wait_before_poll("the stack has not verified the snapshot yet")
                .await;
        }
        Err("no verdict after 15 minutes: check the `verify` function's log and queue".into())
    }

    /// Waits until CloudWatch has recorded the trial's undo, which tests the path that the alarms'
    /// metrics take.
    pub(super) async fn wait_for_metric(&self, since: Timestamp) -> TrialStepResult {
        for _ in 0..MAX_POLLS {
            if metrics::has_datapoint(self.sdk, Metric::RestoresUndone, since).await? {
                return Ok(TrialStepOutput::success((), "CloudWatch recorded the undo"));
            }
            self.wait_before_poll("CloudWatch has not recorded the undo yet")
                .await;
        }
        Err(
            "CloudWatch did not record the undo within 15 minutes: check the `restore` function's \
             log"
            .into(),
        )
    }

    /// Waits until the snapshot is complete.
    async fn wait_until_completed(&self, snapshot: &SnapshotId) -> Result<(), TrialStepError> {
        for _ in 0..MAX_POLLS {
            let (listed, _) = self
                .ec2
                .account_snapshot(snapshot, &self.ec2.permit().await)
                .await?;
            match listed.first().map(|snapshot| snapshot.state) {
                Some(SnapshotState::Completed) => return Ok(()),
                Some(SnapshotState::Error) => return Err(format!("{snapshot} failed").into()),
                _ => {
                    self.wait_before_poll(&format!("EBS is copying {snapshot}"))
                        .await;
                }
            }
        }
        Err(format!("{snapshot} did not complete within 15 minutes").into())
    }
}
