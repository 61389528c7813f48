//! What the operator must do if new volumes are encrypted differently from the old ones. kops cannot
//! change a volume's encryption, and Terraform would replace the volume with a blank one.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, printable, text};

use crate::model::ec2::ids::MemberRef;
use crate::model::volume_plan::encryption::comparable_key;
use crate::model::volume_plan::encryption::customer_key;
use crate::model::volume_plan::member_plan::MemberRestorePlan;
use crate::model::volume_plan::source::RestoreSources;

const MISMATCH: &str = "Otherwise `kops update cluster` fails, and Terraform replaces the new \
                        volumes with blank ones";

/// Returns an instruction for each kind of encryption change among these members.
pub(crate) fn encryption_changes(
    members: &[MemberRestorePlan],
    sources: &RestoreSources<'_>,
) -> Vec<Text> {
    let mut changes = Vec::new();
    if let Some(names) = matching_names(members, becomes_encrypted) {
        let has_key = members.iter().any(|member| member.new.kms_key.is_some());
        changes.push(newly_encrypted_message(&names, has_key));
    }
    if let Some(names) = matching_names(members, becomes_unencrypted) {
        changes.push(text![
            "Remove `encryptedVolume` and `kmsKeyId` for {names} from the cluster spec (`kops \
             edit cluster`), because the new volumes will not be encrypted. {MISMATCH}"
        ]);
    }
    if let Some(names) = matching_names(members, changes_kms_key) {
        changes.push(text![
            "If the cluster spec has `kmsKeyId` for {names}, set it to the new volumes' key (`kops \
             edit cluster`). {MISMATCH}"
        ]);
    }
    if let Some(names) =
        matching_names(members, |member| falls_back_to_default_key(member, sources))
    {
        changes.push(text![
            "Check that the cluster spec suits this account's default EBS key. EC2 uses it for \
             {names}, because the snapshots have another account's key. To use another, set ",
            field!(restore.kms_key),
        ]);
    }

    let mut keys: Vec<&str> = members
        .iter()
        .filter(|member| member.new.kms_key.is_some() || becomes_encrypted(member))
        .filter_map(|member| customer_key(member.new.settings.kms_key.as_deref()))
        .collect();
    keys.dedup();
    let is_new_to_nodes = members
        .iter()
        .any(|member| becomes_encrypted(member) || changes_kms_key(member));
    changes.extend(
        keys.iter()
            .map(|key| key_access_message(key, is_new_to_nodes)),
    );
    changes.extend(replaced_keys(members).into_iter().map(snapshot_key_message));
    changes
}

/// Returns the snapshots' keys that may be customer managed, and that the new volumes will not have.
fn replaced_keys(members: &[MemberRestorePlan]) -> BTreeSet<&str> {
    let changed = members.iter().filter(|member| {
        member.new.kms_key.is_some() && member.snapshot_key != member.new.settings.kms_key
    });
    changed
        .filter_map(|member| customer_key(member.snapshot_key.as_deref()))
        .collect()
}

/// EBS decrypts a snapshot to encrypt its volume with another key (EBS user guide, "Amazon EBS
/// encryption examples").
fn snapshot_key_message(key: &str) -> Text {
    let key = printable::sentence(key);
    text![
        "EBS also needs the snapshots' key, {key}. If that key is customer managed, check that it is \
         enabled and listed in `KmsKeyArns`"
    ]
}

/// Returns the warnings for a blank volume that EBS encrypts by default, unlike the old one.
pub(crate) fn default_encryption_warnings(
    member_ref: &MemberRef,
    key: Option<&str>,
) -> Vec<Warning> {
    let mut messages = vec![newly_encrypted_message(&member_ref.to_string(), false)];
    messages.extend(customer_key(key).map(|key| key_access_message(key, true)));
    messages
        .into_iter()
        .map(|message| member_ref.warning(WarningType::EncryptionChanges, message))
        .collect()
}

fn newly_encrypted_message(names: &str, has_key_override: bool) -> Text {
    // kubernetes/kops#11234 allowed changes to `encryptedVolume`. Older versions need volumes
    // that match the existing spec.
    let unencrypted = if has_key_override {
        text!["omit ", field!(restore.kms_key)]
    } else {
        text!["restore an unencrypted snapshot, with EBS encryption by default turned off"]
    };
    text![
        "Set `encryptedVolume: true` for {names} in the cluster spec (`kops edit cluster`), \
         because the new volumes will be encrypted. {MISMATCH}. kops before 1.20.1 rejects that \
         edit. With those versions, ",
        unencrypted
    ]
}

/// A key's ARN does not show whether AWS manages it.
fn key_access_message(key: &str, is_new_to_nodes: bool) -> Text {
    let key = printable::sentence(key);
    let check = text![
        "The new volumes will be encrypted with {key}. If that key is customer managed, check \
         that the stack's `KmsKeyArns` parameter lists it"
    ];
    check.and(is_new_to_nodes.then_some(
        "Also allow the control-plane nodes' IAM role to use it, including `kms:CreateGrant`. \
         Before kops 1.29 that role may have no KMS permissions",
    ))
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
