//! Lists and starts scheduled copies.

use aws_credential_types::provider::ProvideCredentials as _;
use aws_sdk_ec2::error::ProvideErrorMetadata as _;
use aws_sdk_ec2::types::{ResourceType, TagSpecification};
use etcd_backup_core::copy::NewCopy;
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::ec2::tags::Tags;
use etcd_backup_core::model::snapshot::Snapshot;
use etcd_backup_core::model::snapshot::scheduled_copy::CopyDescription;
use tracing::instrument::WithSubscriber as _;
use tracing::subscriber::NoSubscriber;

use super::presign::CopyPresigner;
use super::read::filter;
use super::write::{no_retry_config, sdk_tags};
use super::{Ec2Client, WithWarnings};
use crate::aws::error::{AwsError, AwsErrorKind, format_error_chain};

const CALL: &str = "CopySnapshot";
/// The error while 20 copies to this region are pending (EBS User Guide, "Copy an Amazon EBS
/// snapshot"). From other calls, it means a quota that waiting does not free.
const QUOTA_FULL: &str = "ResourceLimitExceeded";

impl Ec2Client {
    /// Lists this account's scheduled copies by their description.
    pub async fn scheduled_copies(&self) -> Result<WithWarnings<Vec<Snapshot>>, AwsError> {
        let _permit = self.permit().await;
        let by_description = filter("description", [CopyDescription::FILTER.to_owned()]);
        self.describe_snapshots(vec![by_description]).await
    }

    /// Starts a copy into this client's region, with the given tags. Never retries, because
    /// `CopySnapshot` has no client token.
    pub async fn copy_snapshot(&self, copy: &NewCopy, tags: &Tags) -> Result<SnapshotId, AwsError> {
        let tags = TagSpecification::builder()
            .resource_type(ResourceType::Snapshot)
            .set_tags(Some(sdk_tags(tags)));
        let mut call = self
            .client
            .copy_snapshot()
            .source_region(copy.description.region.as_str())
            .source_snapshot_id(copy.description.original.as_str())
            .description(copy.description.to_string())
            .set_encrypted(copy.encrypted.then_some(true))
            .set_kms_key_id(copy.kms_key.clone())
            .tag_specifications(tags.build())
            .customize()
            .config_override(no_retry_config());
        if copy.encrypted {
            let presigner = self.presigner(copy).await?;
            call = call.map_request(move |request| presigner.add_url(request));
        }
        // At the trace level, the SDK would log the request with its presigned URL.
        let response = call.send().with_subscriber(NoSubscriber::new()).await;
        let response = response.map_err(|error| {
            let mut converted = AwsError::from_sdk(CALL, &error);
            if error.code() == Some(QUOTA_FULL) {
                converted.kind = AwsErrorKind::PendingAtLimit;
            }
            converted
        })?;
        let id = response
            .snapshot_id()
            .and_then(|id| SnapshotId::parse(id).ok());
        id.ok_or_else(|| AwsError::invalid_response(CALL, "no snapshot id"))
    }

    async fn presigner(&self, copy: &NewCopy) -> Result<CopyPresigner, AwsError> {
        let unsigned = |reason: &str| {
            let message = format!("{CALL}: the request could not be signed: {reason}");
            AwsError::new(AwsErrorKind::Refused, message.into())
        };
        let (Some(provider), Some(region)) = (&self.credentials, self.region()) else {
            return Err(unsigned("the credentials or the region are not configured"));
        };
        let credentials = provider.provide_credentials().await;
        Ok(CopyPresigner {
            credentials: credentials.map_err(|error| unsigned(&format_error_chain(&error)))?,
            source_region: copy.description.region.to_string(),
            destination_region: region,
            now: self.now(),
        })
    }
}
