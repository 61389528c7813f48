//! Tests for the warnings about new volumes whose encryption differs from the volumes that kops
//! created.

use std::sync::Arc;

use super::*;
use crate::model::settings::{ForeignSnapshots, RestoreSettings};
use crate::model::volume_plan::encryption::EbsDefaultEncryption;

const NOW_ENCRYPTED_WARNING: &str =
    "are encrypted, because EBS encryption by default is enabled, but the old ones were not";
const NOT_ENCRYPTED_WARNING: &str = "are not encrypted, but the etcd cluster's volumes were";
const DIFFERENT_KEY_WARNING: &str = "are encrypted with a different key from the old ones";
const FOREIGN_KEY_WARNING: &str = "belong to another account and are encrypted with its key";

fn with_key(key: Option<&str>) -> impl Fn(Volume) -> Volume {
    move |volume| Volume {
        encrypted: key.is_some(),
        kms_key: key.map(str::to_owned),
        ..volume
    }
}

/// Whether EBS encrypts new volumes by default, using the key `arn:default`.
#[derive(Clone, Copy, PartialEq)]
enum AccountDefault {
    Encrypted,
    Unencrypted,
}

/// A plan's encryption warnings and predicted kops acceptance.
#[derive(Debug, PartialEq)]
struct EncryptionOutcome {
    /// The encryption warnings that the plan contains.
    warnings: Vec<&'static str>,
    /// Whether kops would accept the new volumes.
    is_accepted: bool,
}

fn accepted(warnings: &[&'static str]) -> EncryptionOutcome {
    EncryptionOutcome {
        warnings: warnings.to_vec(),
        is_accepted: true,
    }
}

fn rejected(warnings: &[&'static str]) -> EncryptionOutcome {
    EncryptionOutcome {
        warnings: warnings.to_vec(),
        is_accepted: false,
    }
}

/// Plans a restore of the whole point and returns its encryption outcome.
fn encryption_outcome(
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
    account_default: AccountDefault,
) -> EncryptionOutcome {
    request_outcome(&replace_request(), volumes, snapshots, account_default)
}

fn request_outcome(
    request: &RestoreRequest,
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
    account_default: AccountDefault,
) -> EncryptionOutcome {
    let encryption = Some(EbsDefaultEncryption {
        is_enabled: account_default == AccountDefault::Encrypted,
        key: Some("arn:default".to_owned()),
    });
    let observed = RestoreObservation {
        encryption,
        ..observation(volumes, snapshots)
    };
    let settings = RestoreSettings {
        foreign: ForeignSnapshots::Any,
        ..settings()
    };
    let plan = plan(&observed, request, &settings, now()).expect("a plan");
    let is_warned = |text: &&str| has_warning(&plan.warnings, WarningType::NewVolumeDiffers, text);
    let warnings = [
        NOW_ENCRYPTED_WARNING,
        NOT_ENCRYPTED_WARNING,
        DIFFERENT_KEY_WARNING,
        FOREIGN_KEY_WARNING,
    ]
    .into_iter()
    .filter(is_warned)
    .collect();
    EncryptionOutcome {
        warnings,
        is_accepted: plan.forecast.is_ok(),
    }
}

/// Returns the point's snapshots, encrypted with this key or unencrypted.
fn snapshots_with_key(key: Option<&str>) -> Vec<Snapshot> {
    let mut point = verified_point();
    for snapshot in &mut point.snapshots {
        let volume = Arc::make_mut(&mut snapshot.volume);
        volume.encrypted = key.is_some();
        volume.kms_key = key.map(str::to_owned);
    }
    point.to_ec2_snapshots()
}

#[test]
fn encryption_is_compared_with_current_volumes() {
    let volumes_with = |key: Option<&'static str>| {
        old_volumes()
            .into_iter()
            .map(with_key(key))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        encryption_outcome(
            volumes_with(None),
            snapshots_with_key(None),
            AccountDefault::Unencrypted
        ),
        accepted(&[])
    );
    assert_eq!(
        encryption_outcome(
            volumes_with(None),
            snapshots_with_key(None),
            AccountDefault::Encrypted
        ),
        rejected(&[NOW_ENCRYPTED_WARNING])
    );
    // Since the snapshot, the cluster was changed to encrypted volumes.
    assert_eq!(
        encryption_outcome(
            volumes_with(Some("arn:default")),
            snapshots_with_key(None),
            AccountDefault::Unencrypted
        ),
        rejected(&[NOT_ENCRYPTED_WARNING])
    );
    assert_eq!(
        encryption_outcome(
            volumes_with(Some("arn:default")),
            snapshots_with_key(None),
            AccountDefault::Encrypted
        ),
        accepted(&[])
    );
    assert_eq!(
        encryption_outcome(
            volumes_with(Some("arn:old")),
            snapshots_with_key(Some("arn:old")),
            AccountDefault::Unencrypted
        ),
        accepted(&[])
    );
    assert_eq!(
        encryption_outcome(
            volumes_with(Some("arn:new")),
            snapshots_with_key(Some("arn:old")),
            AccountDefault::Unencrypted
        ),
        accepted(&[DIFFERENT_KEY_WARNING])
    );
}

#[test]
fn missing_volume_falls_back_to_same_cluster_peer() {
    let volume_a = with_key(Some("arn:default"))(old_volume("a"));
    assert_eq!(
        encryption_outcome(
            vec![volume_a.clone()],
            snapshots_with_key(None),
            AccountDefault::Unencrypted
        ),
        rejected(&[NOT_ENCRYPTED_WARNING])
    );
    let other_cluster = volume_a
        .without_tag("kubernetes.io/cluster/k8s.example.com")
        .with_tag(tags::CLUSTER, "other.example.com");
    assert_eq!(
        encryption_outcome(
            vec![other_cluster],
            snapshots_with_key(None),
            AccountDefault::Unencrypted
        ),
        accepted(&[]),
        "the encryption recorded in the snapshots should apply"
    );
}

#[test]
fn cross_account_snapshot_warns_about_key() {
    let foreign = Snapshot {
        is_owned_by_account: false,
        ..snapshots_with_key(Some("arn:theirs")).remove(0)
    };
    let request = snapshot_request(foreign.id.as_str(), SnapshotIdentity::default())
        .with_replace()
        .allow(AllowedRisk::Foreign);
    let volumes = old_volumes()
        .into_iter()
        .map(with_key(Some("arn:default")))
        .collect();
    let outcome = request_outcome(
        &request,
        volumes,
        vec![foreign],
        AccountDefault::Unencrypted,
    );
    assert_eq!(outcome.warnings, [FOREIGN_KEY_WARNING]);
}

#[test]
fn key_chosen_by_ec2_is_reported_after_restore() {
    let planned_with = |volumes, key: Option<&str>| {
        let encryption = Some(EbsDefaultEncryption {
            is_enabled: true,
            key: key.map(str::to_owned),
        });
        let observed = RestoreObservation {
            encryption,
            ..observation(volumes, snapshots_with_key(None))
        };
        plan(&observed, &replace_request(), &settings(), now()).expect("a plan")
    };
    let live = [live_volume("a"), live_volume("b")].map(with_key(Some("arn:chosen")));
    let key_warnings =
        |plan: &RestorePlan| plan.kms_key_warnings(&new_volume_ids(&["a", "b"]), &live);
    // EBS encrypts by default, but the function lacks permission to read the default key.
    let warnings = key_warnings(&planned_with(old_volumes(), None));
    assert_eq!(warnings.len(), 2);
    assert!(
        warnings[0]
            .message
            .contains("EC2 encrypted vol-new-a with the key arn:chosen"),
        "{}",
        warnings[0]
    );
    // EC2 reports the AWS managed default key only by its alias. It may be the key that the volumes
    // already use.
    let encrypted: Vec<Volume> = old_volumes()
        .into_iter()
        .map(with_key(Some("arn:chosen")))
        .collect();
    let by_alias = planned_with(encrypted, Some("alias/aws/ebs"));
    assert!(!has_warning(
        &by_alias.warnings,
        WarningType::NewVolumeDiffers,
        DIFFERENT_KEY_WARNING
    ));
    assert_eq!(key_warnings(&by_alias), []);
    let known = plan_restore(
        &replace_request(),
        old_volumes(),
        snapshots_with_key(Some("arn:own")),
    );
    assert_eq!(
        key_warnings(&known),
        [],
        "a planned key should cause no warning"
    );
}

#[test]
fn default_encryption_warning_covers_old_and_new_kops() {
    let observed = RestoreObservation {
        encryption: Some(EbsDefaultEncryption {
            is_enabled: true,
            key: None,
        }),
        ..observation(
            old_volumes().into_iter().map(with_key(None)).collect(),
            snapshots_with_key(None),
        )
    };
    let plan = plan(&observed, &replace_request(), &settings(), now()).expect("a plan");
    for text in ["`encryptedVolume: true`", "before 1.20.1", "turned off"] {
        assert!(
            has_warning(&plan.warnings, WarningType::NewVolumeDiffers, text),
            "{text}"
        );
    }
}

#[test]
fn customer_managed_default_key_warns_about_permissions() {
    for (key, should_warn) in [("arn:customer-managed", true), ("alias/aws/ebs", false)] {
        let observed = RestoreObservation {
            encryption: Some(EbsDefaultEncryption {
                is_enabled: true,
                key: Some(key.to_owned()),
            }),
            ..observation(
                old_volumes().into_iter().map(with_key(None)).collect(),
                snapshots_with_key(None),
            )
        };
        let plan = plan(&observed, &replace_request(), &settings(), now()).expect("a plan");
        for text in [key, "kms:CreateGrant"] {
            assert_eq!(
                has_warning(&plan.warnings, WarningType::NewVolumeDiffers, text),
                should_warn
            );
        }
    }
}
