//! Warnings about new volumes whose encryption differs from the old volumes. kops cannot change a
//! volume's encryption.

use etcd_backup_contract::advice::{Remedy, Text, field_value, join};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, printable, text};

use crate::model::ec2::ids::{EtcdClusterId, MemberRef};
use crate::model::volume_plan::encryption::comparable_key;
use crate::model::volume_plan::member_plan::MemberRestorePlan;
use crate::model::volume_plan::overrides::VolumeOverrides;
use crate::model::volume_plan::source::RestoreSources;

const AWS_MANAGED_KEY: &str = "alias/aws/ebs";

/// Returns one warning for each kind of encryption change among these members.
pub(crate) fn encryption_warnings(
    members: &[MemberRestorePlan],
    sources: &RestoreSources<'_>,
    overrides: &VolumeOverrides,
) -> Vec<Warning> {
    let etcd_cluster = &sources.etcd_cluster;
    let mut messages = Vec::new();
    if let Some(names) = matching_names(members, becomes_encrypted) {
        messages.push(newly_encrypted_message(&names, overrides.kms_key.is_some()));
    }
    if let Some(key) = members
        .iter()
        .filter(|member| becomes_encrypted(member))
        .find_map(|member| customer_key(member.new.settings.kms_key.as_deref()))
    {
        messages.push(key_access_message(etcd_cluster, key));
    }
    if let Some(names) = matching_names(members, becomes_unencrypted) {
        let mut old = members.iter().flat_map(|member| &member.encryption);
        let old_key = old.find_map(|old| old.key.as_deref());
        let key = old_key.unwrap_or(AWS_MANAGED_KEY);
        messages.push(text![
            "the new volumes of {names} are not encrypted, but the etcd cluster's volumes were. \
             `kops update cluster` would fail with `Field cannot be changed: Encrypted`. To \
             encrypt them, ",
            Remedy::PlanAgain(field_value(field!(restore.kms_key), key)),
        ]);
    }
    if let Some(names) = matching_names(members, changes_kms_key) {
        messages.push(text![
            "the new volumes of {names} are encrypted with a different key from the old ones. \
             kops cannot change a volume's key: if the cluster spec has `kmsKeyId` for these \
             members, set it to the new key before you apply (`kops edit cluster`)",
        ]);
    }
    if let Some(names) =
        matching_names(members, |member| falls_back_to_default_key(member, sources))
    {
        messages.push(text![
            "the snapshots of {names} belong to another account and are encrypted with its key. \
             EC2 encrypts the new volumes with this account's default EBS key, unless ",
            field!(restore.kms_key),
            " specifies a different one",
        ]);
    }
    messages
        .into_iter()
        .map(|message| etcd_cluster.warning(WarningType::NewVolumeDiffers, message))
        .collect()
}

/// Returns the warnings for a blank volume that EBS encrypts by default, unlike the old one.
pub(crate) fn default_encryption_warnings(
    member_ref: &MemberRef,
    key: Option<&str>,
) -> Vec<Warning> {
    let mut messages = vec![newly_encrypted_message(&member_ref.to_string(), false)];
    messages.extend(customer_key(key).map(|key| key_access_message(&member_ref.etcd_cluster, key)));
    messages
        .into_iter()
        .map(|message| member_ref.warning(WarningType::NewVolumeDiffers, message))
        .collect()
}

fn newly_encrypted_message(names: &str, has_key_override: bool) -> Text {
    let reason = if has_key_override {
        text!["because ", field!(restore.kms_key), " is set"]
    } else {
        Text::from("because EBS encryption by default is enabled")
    };
    // kubernetes/kops#11234 allowed changes to `encryptedVolume`. Older versions need volumes
    // that match the existing spec.
    let without_key = if has_key_override {
        text![" without ", field!(restore.kms_key)]
    } else {
        Text::default()
    };
    text![
        "the new volumes of {names} are encrypted, ",
        reason,
        ", but the old ones were not. `kops update cluster` would fail with `Field cannot be \
             changed: Encrypted`, and Terraform would replace the new volume with a blank \
             one. Before you apply, set `encryptedVolume: true` for these members in the cluster \
             spec (`kops edit cluster`). kops before 1.20.1 rejects that edit. With those \
             versions, create unencrypted volumes",
        without_key,
        " while EBS encryption by default is turned off in this region",
    ]
}

fn key_access_message(etcd_cluster: &EtcdClusterId, key: &str) -> Text {
    let key = printable::sentence(key);
    text![
        "the new volumes of {etcd_cluster} will be encrypted with {key}. If that key is \
             customer managed, add it to the stack's KmsKeyArns parameter, and allow the \
             control-plane nodes' IAM role to use it, including `kms:CreateGrant`. Before kops \
             1.29 that role may have no KMS permissions, so the nodes could not attach the volumes"
    ]
}

/// Joins the names of the members that match the condition. Returns `None` if there are none.
fn matching_names(
    members: &[MemberRestorePlan],
    condition: impl Fn(&MemberRestorePlan) -> bool,
) -> Option<String> {
    let matching = members.iter().filter(|member| condition(member));
    let names = join(matching.map(|member| &member.member_ref.member));
    if names.is_empty() { None } else { Some(names) }
}

fn becomes_encrypted(member: &MemberRestorePlan) -> bool {
    let was_unencrypted = member
        .encryption
        .as_ref()
        .is_some_and(|old| !old.is_encrypted);
    was_unencrypted && member.new.settings.encrypted
}

/// Ignores the AWS managed key, which every role in the account can use
/// (kubernetes/kubernetes#62171).
fn customer_key(key: Option<&str>) -> Option<&str> {
    key.filter(|key| !key.ends_with(AWS_MANAGED_KEY))
}

fn becomes_unencrypted(member: &MemberRestorePlan) -> bool {
    let was_encrypted = member
        .encryption
        .as_ref()
        .is_some_and(|old| old.is_encrypted);
    was_encrypted && !member.new.settings.encrypted
}

fn changes_kms_key(member: &MemberRestorePlan) -> bool {
    let Some(old_key) = member.encryption.as_ref().and_then(|old| old.key.as_ref()) else {
        return false;
    };
    let Some(new_key) = comparable_key(member.new.settings.kms_key.as_ref()) else {
        return false;
    };
    // A key may be named by its id alone, which is the end of its ARN.
    !old_key.ends_with(new_key.as_str())
}

/// Returns whether the snapshot is encrypted with another account's key and the operator specified
/// no key for the new volume.
fn falls_back_to_default_key(member: &MemberRestorePlan, sources: &RestoreSources<'_>) -> bool {
    let Some(source) = sources.find(&member.member_ref.member) else {
        return false;
    };
    !source.snapshot.is_owned_by_account
        && source.snapshot.encrypted
        && member.new.kms_key.is_none()
}
