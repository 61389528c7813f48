//! Mutating EC2 calls and their dry runs.

use std::collections::BTreeSet;

use aws_sdk_ec2::config::Builder;
use aws_sdk_ec2::config::retry::RetryConfig;
use aws_sdk_ec2::operation::create_snapshot::builders::CreateSnapshotFluentBuilder;
use aws_sdk_ec2::operation::create_volume::builders::CreateVolumeFluentBuilder;
use aws_sdk_ec2::types::{ResourceType, Tag, TagSpecification, VolumeType};
use etcd_backup_core::backup::SlotSnapshot;
use etcd_backup_core::model::ec2::ids::{SnapshotId, VolumeId};
use etcd_backup_core::model::ec2::tags::Tags;
use etcd_backup_core::model::inventory::new_snapshot::PlannedSnapshot;
use etcd_backup_core::model::volume_plan::new_volume::{NewVolume, ReturnedVolume, VolumeSource};

use super::client::{Ec2Client, Permit};
use super::convert;
use crate::aws::error::{AwsError, AwsErrorKind};

const CREATE_SNAPSHOT: &str = "CreateSnapshot";
const CREATE_VOLUME: &str = "CreateVolume";

impl Ec2Client {
    /// Creates a snapshot and tags it in the same call. Never retries, because `CreateSnapshot` has
    /// no client token and a retry could create a duplicate.
    pub async fn create_snapshot(
        &self,
        new_snapshot: &PlannedSnapshot,
        tags: &Tags,
        _permit: &Permit,
    ) -> Result<SlotSnapshot, AwsError> {
        self.snapshot_volume(
            &new_snapshot.volume,
            &new_snapshot.description.to_string(),
            tags,
        )
        .await
    }

    /// Creates a tagged snapshot with an arbitrary description. Never retries.
    pub async fn snapshot_volume(
        &self,
        volume: &VolumeId,
        description: &str,
        tags: &Tags,
    ) -> Result<SlotSnapshot, AwsError> {
        let call = self
            .create_snapshot_request(volume, description, tags)
            .customize()
            .config_override(no_retry_config());
        let response = call
            .send()
            .await
            .map_err(|error| AwsError::from_sdk(CREATE_SNAPSHOT, &error))?;
        let missing = |detail| AwsError::invalid_response(CREATE_SNAPSHOT, detail);
        Ok(SlotSnapshot {
            snapshot: response
                .snapshot_id()
                .and_then(|id| SnapshotId::parse(id).ok())
                .ok_or_else(|| missing("no snapshot id"))?,
            state: convert::snapshot_state(response.state()),
            started: response
                .start_time()
                .and_then(convert::time)
                .ok_or_else(|| missing("no start time"))?,
        })
    }

    /// Checks with a dry run that the caller may create this snapshot.
    pub async fn dry_run_create_snapshot(
        &self,
        volume: &VolumeId,
        description: &str,
        tags: &Tags,
    ) -> Result<(), AwsError> {
        let result = self
            .create_snapshot_request(volume, description, tags)
            .dry_run(true)
            .send()
            .await;
        check_dry_run(result.map_err(|error| AwsError::from_sdk(CREATE_SNAPSHOT, &error)))
    }

    fn create_snapshot_request(
        &self,
        volume: &VolumeId,
        description: &str,
        tags: &Tags,
    ) -> CreateSnapshotFluentBuilder {
        let tags = TagSpecification::builder()
            .resource_type(ResourceType::Snapshot)
            .set_tags(Some(sdk_tags(tags)));
        self.client
            .create_snapshot()
            .volume_id(volume.as_str())
            .description(description)
            .tag_specifications(tags.build())
    }

    /// Deletes a snapshot. Succeeds if it is already gone. Never retries, so that the caller sees
    /// every throttling error and can respect EC2's rate limit.
    pub async fn delete_snapshot(
        &self,
        snapshot: &SnapshotId,
        _permit: &Permit,
    ) -> Result<(), AwsError> {
        let call = self
            .client
            .delete_snapshot()
            .snapshot_id(snapshot.as_str())
            .customize();
        match call.config_override(no_retry_config()).send().await {
            Ok(_) => Ok(()),
            Err(error) => match AwsError::from_sdk("DeleteSnapshot", &error) {
                AwsError {
                    kind: AwsErrorKind::NotFound,
                    ..
                } => Ok(()),
                error => Err(error),
            },
        }
    }

    /// Deletes a volume. It succeeds if the volume is already gone. Only a trial's own volumes are
    /// ever deleted.
    pub async fn delete_volume(&self, volume: &VolumeId, _permit: &Permit) -> Result<(), AwsError> {
        match self
            .client
            .delete_volume()
            .volume_id(volume.as_str())
            .send()
            .await
        {
            Ok(_) => Ok(()),
            Err(error) => match AwsError::from_sdk("DeleteVolume", &error) {
                AwsError {
                    kind: AwsErrorKind::NotFound,
                    ..
                } => Ok(()),
                error => Err(error),
            },
        }
    }

    /// Creates a volume from a snapshot and tags it in the same call. The client token makes this
    /// idempotent.
    pub async fn create_volume(
        &self,
        new_volume: &NewVolume<impl VolumeSource>,
        _permit: &Permit,
    ) -> Result<ReturnedVolume, AwsError> {
        let response = self
            .create_volume_request(new_volume)
            .send()
            .await
            .map_err(|error| AwsError::from_sdk(CREATE_VOLUME, &error))?;
        let id = response.volume_id().and_then(|id| VolumeId::parse(id).ok());
        Ok(ReturnedVolume {
            id: id.ok_or_else(|| AwsError::invalid_response(CREATE_VOLUME, "no volume id"))?,
            created: response
                .create_time()
                .and_then(convert::time)
                .unwrap_or_else(|| self.now()),
        })
    }

    /// Creates a volume, retrying without its custom tags if an organization policy rejects them.
    /// The volume matters more than its tags.
    pub async fn create_volume_with_tag_fallback(
        &self,
        new_volume: &NewVolume<impl VolumeSource>,
        permit: &Permit,
    ) -> Result<ReturnedVolume, AwsError> {
        match self.create_volume(new_volume, permit).await {
            Err(denied)
                if denied.kind == AwsErrorKind::Denied && !new_volume.custom_tags.is_empty() =>
            {
                self.create_volume(&new_volume.without_custom_tags(), permit)
                    .await
            }
            created => created,
        }
    }

    /// Checks with a dry run that the caller may create this volume. Checks policies but not
    /// quotas.
    pub async fn dry_run_create_volume(
        &self,
        new_volume: &NewVolume<impl VolumeSource>,
        _permit: &Permit,
    ) -> Result<(), AwsError> {
        let result = self
            .create_volume_request(new_volume)
            .dry_run(true)
            .send()
            .await;
        check_dry_run(result.map_err(|error| AwsError::from_sdk(CREATE_VOLUME, &error)))
    }

    fn create_volume_request(
        &self,
        new_volume: &NewVolume<impl VolumeSource>,
    ) -> CreateVolumeFluentBuilder {
        let settings = &new_volume.settings;
        let tags = Some(sdk_tags(&new_volume.all_tags()));
        let tags = TagSpecification::builder()
            .resource_type(ResourceType::Volume)
            .set_tags(tags)
            .build();
        self.client
            .create_volume()
            .set_snapshot_id(new_volume.snapshot.snapshot_id().map(ToString::to_string))
            .availability_zone(new_volume.zone.as_str())
            .volume_type(VolumeType::from(settings.volume_type.as_str()))
            .size(saturating_i32(settings.size_gib))
            .set_iops(settings.iops.map(saturating_i32))
            .set_throughput(settings.throughput.map(saturating_i32))
            .set_encrypted(new_volume.requests_encryption().then_some(true))
            .set_kms_key_id(new_volume.kms_key.clone())
            .set_volume_initialization_rate(settings.initialization_rate.map(saturating_i32))
            .client_token(&new_volume.client_token)
            .tag_specifications(tags)
    }

    /// Adds tags to a volume atomically. Idempotent.
    pub async fn tag_volume(
        &self,
        volume: &VolumeId,
        tags: &Tags,
        _permit: &Permit,
    ) -> Result<(), AwsError> {
        self.create_tags(volume.as_str(), tags).await
    }

    /// Checks with dry runs that the caller may add and remove the given volume tags.
    pub async fn dry_run_change_tags(
        &self,
        volume: &VolumeId,
        add: &Tags,
        remove: &Tags,
        _permit: &Permit,
    ) -> Result<(), AwsError> {
        if !add.is_empty() {
            self.dry_run_create_tags(volume.as_str(), add).await?;
        }
        if remove.is_empty() {
            return Ok(());
        }
        let request = self
            .client
            .delete_tags()
            .resources(volume.as_str())
            .set_tags(Some(sdk_tags(remove)))
            .dry_run(true);
        check_dry_run(
            request
                .send()
                .await
                .map_err(|error| AwsError::from_sdk("DeleteTags", &error)),
        )
    }

    /// Checks with a dry run that the caller may add these tags to a snapshot.
    pub async fn dry_run_tag_snapshot(
        &self,
        snapshot: &SnapshotId,
        tags: &Tags,
        _permit: &Permit,
    ) -> Result<(), AwsError> {
        self.dry_run_create_tags(snapshot.as_str(), tags).await
    }

    /// Checks with a dry run that the caller may delete a snapshot.
    pub async fn dry_run_delete_snapshot(&self, snapshot: &SnapshotId) -> Result<(), AwsError> {
        let result = self
            .client
            .delete_snapshot()
            .snapshot_id(snapshot.as_str())
            .dry_run(true)
            .send()
            .await;
        check_dry_run(result.map_err(|error| AwsError::from_sdk("DeleteSnapshot", &error)))
    }

    /// Checks with a dry run that the caller may delete a volume.
    pub async fn dry_run_delete_volume(&self, volume: &VolumeId) -> Result<(), AwsError> {
        let result = self
            .client
            .delete_volume()
            .volume_id(volume.as_str())
            .dry_run(true)
            .send()
            .await;
        check_dry_run(result.map_err(|error| AwsError::from_sdk("DeleteVolume", &error)))
    }

    async fn dry_run_create_tags(&self, resource: &str, tags: &Tags) -> Result<(), AwsError> {
        let request = self
            .client
            .create_tags()
            .resources(resource)
            .set_tags(Some(sdk_tags(tags)))
            .dry_run(true);
        check_dry_run(
            request
                .send()
                .await
                .map_err(|error| AwsError::from_sdk("CreateTags", &error)),
        )
    }

    /// Adds tags to a snapshot. Idempotent.
    pub async fn tag_snapshot(
        &self,
        snapshot: &SnapshotId,
        tags: &Tags,
        _permit: &Permit,
    ) -> Result<(), AwsError> {
        self.create_tags(snapshot.as_str(), tags).await
    }

    /// Removes the tags with these keys from a snapshot. Idempotent.
    pub async fn untag_snapshot(
        &self,
        snapshot: &SnapshotId,
        keys: &BTreeSet<String>,
        _permit: &Permit,
    ) -> Result<(), AwsError> {
        let tags = keys
            .iter()
            .map(|key| Tag::builder().key(key).build())
            .collect();
        let call = self
            .client
            .delete_tags()
            .resources(snapshot.as_str())
            .set_tags(Some(tags));
        call.send()
            .await
            .map(|_| ())
            .map_err(|error| AwsError::from_sdk("DeleteTags", &error))
    }

    async fn create_tags(&self, resource: &str, tags: &Tags) -> Result<(), AwsError> {
        let call = self
            .client
            .create_tags()
            .resources(resource)
            .set_tags(Some(sdk_tags(tags)));
        call.send()
            .await
            .map(|_| ())
            .map_err(|error| AwsError::from_sdk("CreateTags", &error))
    }

    /// Removes tags from a volume if they still have the given values. Idempotent.
    pub async fn untag_volume(
        &self,
        volume: &VolumeId,
        tags: &Tags,
        _permit: &Permit,
    ) -> Result<(), AwsError> {
        let call = self
            .client
            .delete_tags()
            .resources(volume.as_str())
            .set_tags(Some(sdk_tags(tags)));
        call.send()
            .await
            .map(|_| ())
            .map_err(|error| AwsError::from_sdk("DeleteTags", &error))
    }
}

pub(super) fn no_retry_config() -> Builder {
    Builder::new().retry_config(RetryConfig::disabled())
}

/// Interprets the result of a dry run. EC2 reports success as a `DryRunOperation` error.
pub(super) fn check_dry_run<T>(result: Result<T, AwsError>) -> Result<(), AwsError> {
    match result {
        Ok(_)
        | Err(AwsError {
            kind: AwsErrorKind::DryRunAccepted,
            ..
        }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Converts a number to the SDK's `i32`, saturating so that EC2 rejects an oversized value. If an
/// oversized value were left out of the request instead, EC2 would use a default.
fn saturating_i32(number: u32) -> i32 {
    number.try_into().unwrap_or(i32::MAX)
}

pub(super) fn sdk_tags(tags: &Tags) -> Vec<Tag> {
    tags.iter()
        .map(|(key, value)| Tag::builder().key(key).value(value).build())
        .collect()
}
