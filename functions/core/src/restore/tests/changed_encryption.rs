//! Tests for the warnings about new volumes whose encryption differs from the volumes that kops
//! created.

use std::sync::Arc;

use super::*;
use crate::model::settings::{ForeignSnapshots, RestoreSettings};
use crate::model::volume_plan::encryption::EbsDefaultEncryption;

const SET_ENCRYPTED: &str = "Set `encryptedVolume: true`";
const REMOVE_ENCRYPTED: &str = "Remove `encryptedVolume`";
const SET_KEY: &str = "set it to the new volumes' key";
const CHECK_DEFAULT_KEY: &str = "suits this account's default EBS key";
const CHECK_KEY_ACCESS: &str = "`KmsKeyArns`";

/// Returns whether a step before the nodes are stopped has this text.
fn has_early_step(plan: &RestorePlan, text: &str) -> bool {
    let steps = plan.render_steps_before();
    let mut early = steps
        .iter()
        .take_while(|step| !step.contains("no control-plane node is running"));
    early.any(|step| step.contains(text))
}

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

/// A plan's key, its steps about encryption, and whether kops accepts its volumes without them.
#[derive(Debug, PartialEq)]
struct EncryptionOutcome {
    key: Option<String>,
    steps: Vec<&'static str>,
    is_accepted: bool,
}

fn accepted(key: Option<&str>, steps: &[&'static str]) -> EncryptionOutcome {
    EncryptionOutcome {
        key: key.map(str::to_owned),
        steps: steps.to_vec(),
        is_accepted: true,
    }
}

fn rejected(key: Option<&str>, steps: &[&'static str]) -> EncryptionOutcome {
    EncryptionOutcome {
        is_accepted: false,
        ..accepted(key, steps)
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
    let steps = [
        SET_ENCRYPTED,
        REMOVE_ENCRYPTED,
        SET_KEY,
        CHECK_DEFAULT_KEY,
        CHECK_KEY_ACCESS,
    ];
    EncryptionOutcome {
        key: plan.members[0].new.settings.kms_key.clone(),
        steps: steps
            .into_iter()
            .filter(|it| has_early_step(&plan, it))
            .collect(),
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
fn new_volumes_get_the_current_key() {
    use AccountDefault::{Encrypted, Unencrypted};
    let (old, new, default) = (Some("arn:old"), Some("arn:new"), Some("arn:default"));
    for (current, in_snapshot, account, expected) in [
        (None, None, Unencrypted, accepted(None, &[])),
        (default, None, Encrypted, accepted(default, &[])),
        (old, old, Unencrypted, accepted(old, &[])),
        (new, None, Unencrypted, accepted(new, &[CHECK_KEY_ACCESS])),
        (new, None, Encrypted, accepted(new, &[CHECK_KEY_ACCESS])),
        (new, old, Unencrypted, accepted(new, &[CHECK_KEY_ACCESS])),
        // EC2 cannot create these volumes unencrypted.
        (
            None,
            None,
            Encrypted,
            rejected(default, &[SET_ENCRYPTED, CHECK_KEY_ACCESS]),
        ),
        (
            None,
            old,
            Unencrypted,
            rejected(old, &[SET_ENCRYPTED, CHECK_KEY_ACCESS]),
        ),
    ] {
        let volumes = old_volumes().into_iter().map(with_key(current)).collect();
        let outcome = encryption_outcome(volumes, snapshots_with_key(in_snapshot), account);
        assert_eq!(outcome, expected, "{current:?} {in_snapshot:?}");
    }
}

#[test]
fn operator_can_keep_the_snapshots_encryption() {
    let mut request = replace_request();
    request.overrides.keeps_snapshot_key = true;
    for (key, expected) in [
        (None, rejected(None, &[REMOVE_ENCRYPTED])),
        (Some("arn:old"), accepted(Some("arn:old"), &[SET_KEY])),
    ] {
        let volumes = old_volumes()
            .into_iter()
            .map(with_key(Some("arn:new")))
            .collect();
        let outcome = request_outcome(
            &request,
            volumes,
            snapshots_with_key(key),
            AccountDefault::Unencrypted,
        );
        assert_eq!(outcome, expected);
    }
}

#[test]
fn members_with_different_keys_keep_the_snapshots_key_if_it_has_one() {
    let mut volumes: Vec<Volume> = old_volumes()
        .into_iter()
        .map(with_key(Some("arn:old")))
        .collect();
    volumes[0].kms_key = Some("arn:new".to_owned());
    let unencrypted = plan_restore(
        &replace_request(),
        volumes.clone(),
        snapshots_with_key(None),
    );
    assert!(unencrypted.apply.kms_key.is_some() && has_early_step(&unencrypted, SET_KEY));

    let plan = plan_restore(
        &replace_request(),
        volumes,
        snapshots_with_key(Some("arn:old")),
    );
    assert_eq!(plan.apply.kms_key, None);
    assert!(has_early_step(&plan, "keep the snapshots' encryption"));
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
        accepted(Some("arn:default"), &[CHECK_KEY_ACCESS])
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
        accepted(None, &[]),
        "the encryption recorded in the snapshots should apply"
    );
}

#[test]
fn cross_account_snapshot_gets_a_step_about_its_key() {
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
    assert_eq!(outcome.steps, [CHECK_DEFAULT_KEY]);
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
    assert!(!has_early_step(&by_alias, SET_KEY));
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
fn default_encryption_step_covers_old_and_new_kops() {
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
        assert!(has_early_step(&plan, text), "{text}");
    }
}

#[test]
fn customer_managed_default_key_gets_a_step_about_permissions() {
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
            assert_eq!(has_early_step(&plan, text), should_warn);
        }
    }
}
