//! Reads the account's default EBS encryption settings.

use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::model::volume_plan::encryption::{EbsDefaultEncryption, NeededDefaults};

use super::client::Ec2Client;
use super::optional::optional_lookup;
use crate::aws::error::AwsError;

const GET_IS_ENABLED: &str = "GetEbsEncryptionByDefault";
const GET_KEY: &str = "GetEbsDefaultKmsKeyId";

/// The default encryption settings, as far as they could be read.
#[derive(Debug, Default)]
pub(crate) struct EncryptionLookup {
    pub(crate) defaults: EbsDefaultEncryption,
    pub(crate) is_enabled_error: Option<AwsError>,
    pub(crate) key_error: Option<AwsError>,
}

impl EncryptionLookup {
    /// Says what a plan assumes about each setting that could not be read.
    pub(crate) fn warnings(&self) -> Vec<Warning> {
        let mut messages = Vec::new();
        if let Some(error) = &self.is_enabled_error {
            messages.push(format!(
                "the EBS encryption by default setting could not be read, so the plan assumes that \
                 it is off: {error}"
            ));
        }
        if let Some(error) = &self.key_error {
            messages.push(format!(
                "the default EBS key could not be read, so the plan does not name it: {error}"
            ));
        }
        let warning = |message| Warning::new(WarningType::AnswerIncomplete, message);
        messages.into_iter().map(warning).collect()
    }
}

impl Ec2Client {
    /// Reads the needed settings. Those that are skipped or fail count as off or unknown.
    pub(crate) async fn default_encryption(&self, needed: NeededDefaults) -> EncryptionLookup {
        let _permit = self.permit().await;
        let mut lookup = EncryptionLookup::default();
        if needed.is_enabled {
            match optional_lookup(GET_IS_ENABLED, self.encrypts_by_default()).await {
                Ok(is_enabled) => lookup.defaults.is_enabled = is_enabled,
                Err(error) => lookup.is_enabled_error = Some(error),
            }
        }
        if needed.key || lookup.defaults.is_enabled {
            match optional_lookup(GET_KEY, self.default_key()).await {
                Ok(key) => lookup.defaults.key = key,
                Err(error) => lookup.key_error = Some(error),
            }
        }
        lookup
    }

    async fn encrypts_by_default(&self) -> Result<bool, AwsError> {
        let response = self.client.get_ebs_encryption_by_default().send().await;
        let response = response.map_err(|error| AwsError::from_sdk(GET_IS_ENABLED, &error))?;
        Ok(response.ebs_encryption_by_default.unwrap_or(false))
    }

    async fn default_key(&self) -> Result<Option<String>, AwsError> {
        let response = self.client.get_ebs_default_kms_key_id().send().await;
        let response = response.map_err(|error| AwsError::from_sdk(GET_KEY, &error))?;
        Ok(response.kms_key_id)
    }
}
