//! Tests the guardrails against the control-plane nodes of a compromised cluster, and against an
//! attacker with more permissions.

use std::collections::BTreeSet;

use scenarios::TemplateStack;
use scenarios::stack::{IamRequest, IamRole};
use scenarios::tags::{self, TagMap};
use serde_json::{Value, json};

use super::CLUSTER;
use super::iam_requests::{
    SNAPSHOT_ARN, VOLUME_ARN, backup_snapshot_tags, etcd_volume_tags, iam_request, merge_tags,
    with_condition,
};
use super::node_role::{allow_all_policy, control_plane_role, legacy_control_plane_role};

const RECYCLE_BIN_RULE_ARN: &str = "arn:aws:rbin:eu-central-1:123456789012:rule/0123456789a";

/// Used in place of a statement ID for attacks that IAM denies even without the guardrails.
const IMPLICIT_DENY: &str = "implicit deny";

pub(super) fn policy() -> Value {
    let parameters = json!({"Targets": "ou-abcd-12345678",
        "Trusted": "arn:*:iam::*:role/etcd-volume-backup/*,arn:aws:iam::*:role/platform-*"});
    TemplateStack::guardrails("organization", &parameters).properties("Policy")["Content"].clone()
}

fn tag_on_create_request(tags: &TagMap, create_action: &str) -> IamRequest {
    with_condition(
        iam_request(SNAPSHOT_ARN, "ec2:CreateTags", &TagMap::new(), tags),
        "ec2:CreateAction",
        create_action,
    )
}

/// An attack: its name, the attacker, the only statement that refuses it, and the request.
type GuardrailAttack = (&'static str, IamRole, &'static str, IamRequest);

fn attacks() -> Vec<GuardrailAttack> {
    let mut attacks = control_plane_attacks();
    attacks.extend(legacy_control_plane_attacks());
    attacks.extend(administrator_attacks());
    attacks
}

fn single_tag(key: &str) -> TagMap {
    tags::from_pairs([(key, "x")])
}

fn control_plane_attacks() -> Vec<GuardrailAttack> {
    let no_tags = TagMap::new();
    let kops = tags::from_pairs([("KubernetesCluster", CLUSTER)]);
    let volume = etcd_volume_tags(CLUSTER);
    let managed = backup_snapshot_tags(CLUSTER);
    let point = single_tag("etcd-backup/recovery-point");
    let retired = single_tag("etcd-backup/retired-at");
    let restore = single_tag("etcd-backup/restore");
    let snapshot = |action: &str, request_tags: &TagMap| {
        iam_request(SNAPSHOT_ARN, action, &managed, request_tags)
    };
    let untag = |request_tags: &TagMap| {
        iam_request(
            VOLUME_ARN,
            "ec2:DeleteTags",
            &merge_tags(&kops, &restore),
            request_tags,
        )
    };
    let csi = || control_plane_role(CLUSTER);
    vec![
        (
            "deletes a snapshot",
            csi(),
            IMPLICIT_DENY,
            snapshot("ec2:DeleteSnapshot", &no_tags),
        ),
        (
            "removes a backup tag",
            csi(),
            IMPLICIT_DENY,
            snapshot("ec2:DeleteTags", &point),
        ),
        (
            "changes a snapshot's recovery point",
            csi(),
            IMPLICIT_DENY,
            snapshot("ec2:CreateTags", &point),
        ),
        (
            "forges a recovery record",
            csi(),
            IMPLICIT_DENY,
            snapshot(
                "ec2:CreateTags",
                &single_tag("etcd-backup/recovery/1/intent/1"),
            ),
        ),
        (
            "adds the cluster tag to a snapshot",
            csi(),
            IMPLICIT_DENY,
            snapshot("ec2:CreateTags", &kops),
        ),
        (
            "shares a snapshot",
            csi(),
            IMPLICIT_DENY,
            snapshot("ec2:ModifySnapshotAttribute", &no_tags),
        ),
        (
            "forges a snapshot",
            csi(),
            "DenyBackupTags",
            tag_on_create_request(&merge_tags(&kops, &managed), "CreateSnapshot"),
        ),
        (
            "forges a snapshot by tagging it later",
            csi(),
            "DenyBackupTags",
            iam_request(SNAPSHOT_ARN, "ec2:CreateTags", &kops, &managed),
        ),
        (
            "retires a volume",
            csi(),
            "DenyBackupTags",
            iam_request(VOLUME_ARN, "ec2:CreateTags", &volume, &retired),
        ),
        (
            "removes a restore tag",
            csi(),
            "DenyBackupTags",
            untag(&restore),
        ),
        (
            "removes all tags from a volume",
            csi(),
            "DenyUntagAll",
            untag(&no_tags),
        ),
    ]
}

fn legacy_control_plane_attacks() -> Vec<GuardrailAttack> {
    let no_tags = TagMap::new();
    let kops = tags::from_pairs([("KubernetesCluster", CLUSTER)]);
    let managed = backup_snapshot_tags(CLUSTER);
    let snapshot = |action: &str, request_tags: &TagMap| {
        iam_request(SNAPSHOT_ARN, action, &managed, request_tags)
    };
    let legacy = || legacy_control_plane_role(CLUSTER);
    vec![
        (
            "adds the cluster tag with the legacy policy",
            legacy(),
            "DenySnapshotUse",
            snapshot("ec2:CreateTags", &kops),
        ),
        (
            "deletes a snapshot that has the cluster tag",
            legacy(),
            "DenySnapshotUse",
            iam_request(
                SNAPSHOT_ARN,
                "ec2:DeleteSnapshot",
                &merge_tags(&managed, &kops),
                &no_tags,
            ),
        ),
        (
            "adds a custom tag to a snapshot",
            legacy(),
            "DenySnapshotUse",
            snapshot("ec2:CreateTags", &single_tag("Name")),
        ),
    ]
}

fn administrator_attacks() -> Vec<GuardrailAttack> {
    let no_tags = TagMap::new();
    let managed = backup_snapshot_tags(CLUSTER);
    let snapshot = |action: &str, request_tags: &TagMap| {
        iam_request(SNAPSHOT_ARN, action, &managed, request_tags)
    };
    let delete_rule = iam_request(
        RECYCLE_BIN_RULE_ARN,
        "rbin:DeleteRule",
        &tags::from_pairs([("etcd-backup/guardrail", "recycle-bin")]),
        &no_tags,
    );
    let public = iam_request(
        "*",
        "ec2:DisableSnapshotBlockPublicAccess",
        &no_tags,
        &no_tags,
    );
    let admin = || IamRole::named("administrator", allow_all_policy());
    vec![
        (
            "deletes a snapshot",
            admin(),
            "DenySnapshotUse",
            snapshot("ec2:DeleteSnapshot", &no_tags),
        ),
        (
            "shares a snapshot",
            admin(),
            "DenySnapshotUse",
            snapshot("ec2:ModifySnapshotAttribute", &no_tags),
        ),
        (
            "archives a snapshot",
            admin(),
            "DenySnapshotUse",
            snapshot("ec2:ModifySnapshotTier", &no_tags),
        ),
        (
            "locks a snapshot",
            admin(),
            "DenySnapshotUse",
            snapshot("ec2:LockSnapshot", &no_tags),
        ),
        (
            "unlocks a snapshot",
            admin(),
            "DenySnapshotUse",
            snapshot("ec2:UnlockSnapshot", &no_tags),
        ),
        (
            "copies a snapshot",
            admin(),
            "DenySnapshotUse",
            snapshot("ec2:CopySnapshot", &no_tags),
        ),
        (
            "creates a volume from a snapshot",
            admin(),
            "DenySnapshotUse",
            snapshot("ec2:CreateVolume", &no_tags),
        ),
        (
            "reads a snapshot",
            admin(),
            "DenySnapshotUse",
            snapshot("ebs:GetSnapshotBlock", &no_tags),
        ),
        (
            "reads a temporary snapshot",
            admin(),
            "DenyTempSnapshots",
            iam_request(
                SNAPSHOT_ARN,
                "ebs:GetSnapshotBlock",
                &single_tag("etcd-backup/probe"),
                &no_tags,
            ),
        ),
        (
            "disables the Recycle Bin",
            admin(),
            "DenyRecycleBin",
            delete_rule,
        ),
        (
            "makes snapshots public",
            admin(),
            "DenyPublicSharing",
            public,
        ),
    ]
}

#[test]
fn each_attack_is_denied_only_by_its_statement() {
    let policy = policy();
    let statements = policy["Statement"].as_array().unwrap();
    let without = |sid: &str| {
        let others: Vec<&Value> = statements
            .iter()
            .filter(|statement| statement["Sid"] != *sid)
            .collect();
        json!({"Version": policy["Version"], "Statement": others})
    };
    for (attack, role, refused_by, request) in attacks() {
        let allows = |role: &IamRole| role.allows(std::slice::from_ref(&request)) == [true];
        assert!(
            !allows(&role.clone().with_scp(policy.clone())),
            "{attack}: {request:#?}"
        );
        let unguarded = if refused_by == IMPLICIT_DENY {
            role.clone()
        } else {
            role.clone().with_scp(without(refused_by))
        };
        assert_eq!(
            allows(&unguarded),
            refused_by != IMPLICIT_DENY,
            "{attack}, without {refused_by}: {request:#?}"
        );
    }
    let needed: BTreeSet<&str> = attacks()
        .iter()
        .map(|(_, _, by, _)| *by)
        .filter(|by| *by != IMPLICIT_DENY)
        .collect();
    let present: BTreeSet<&str> = statements
        .iter()
        .map(|statement| statement["Sid"].as_str().unwrap())
        .collect();
    assert_eq!(
        needed, present,
        "each statement should deny an attack that no other statement denies"
    );
}

#[test]
fn no_untrusted_role_can_accept_replaced_data() {
    let tag = tags::from_pairs([("etcd-backup/data-accepted", "2026-11-23T02:00:00Z")]);
    let request = [iam_request(
        SNAPSHOT_ARN,
        "ec2:CreateTags",
        &backup_snapshot_tags(CLUSTER),
        &tag,
    )];
    let role = IamRole::named("masters", allow_all_policy());
    assert_eq!(role.allows(&request), [true]);
    assert_eq!(role.with_scp(policy()).allows(&request), [false]);
}

/// `assert_least_privilege` separately checks that the guardrails allow the functions' own calls.
#[test]
fn guardrails_exempt_operators_but_not_plan_role() {
    let operator = IamRole::named("platform-oncall", allow_all_policy()).with_scp(policy());
    let plan = TemplateStack::with_defaults()
        .role("PlanRole")
        .with_policy(allow_all_policy())
        .with_scp(policy());
    for (attack, _, refused_by, request) in attacks() {
        let request = std::slice::from_ref(&request);
        assert_eq!(operator.allows(request), [true], "{attack}: {request:#?}");
        assert!(
            refused_by == IMPLICIT_DENY || plan.allows(request) == [false],
            "{attack}: {request:#?}"
        );
    }
}

#[test]
fn guardrails_allow_normal_cluster_operations() {
    let no_tags = TagMap::new();
    let persistent = tags::from_pairs([
        ("KubernetesCluster", CLUSTER),
        ("Name", "k8s.example.com-dynamic-pvc-1"),
    ]);
    let label = tags::from_pairs([("team", "payments")]);
    let on_create = |request| with_condition(request, "ec2:CreateAction", "CreateVolume");
    control_plane_role(CLUSTER)
        .with_scp(policy())
        .assert_decisions(&[
            (
                true,
                "create a volume",
                iam_request(VOLUME_ARN, "ec2:CreateVolume", &no_tags, &persistent),
            ),
            (
                true,
                "tag a volume on creation",
                on_create(iam_request(
                    VOLUME_ARN,
                    "ec2:CreateTags",
                    &no_tags,
                    &persistent,
                )),
            ),
            (
                true,
                "attach a volume",
                iam_request(VOLUME_ARN, "ec2:AttachVolume", &persistent, &no_tags),
            ),
            (
                true,
                "add a custom tag",
                iam_request(VOLUME_ARN, "ec2:CreateTags", &persistent, &label),
            ),
            (
                true,
                "remove a custom tag",
                iam_request(VOLUME_ARN, "ec2:DeleteTags", &persistent, &label),
            ),
            (
                true,
                "create a snapshot",
                iam_request(SNAPSHOT_ARN, "ec2:CreateSnapshot", &no_tags, &persistent),
            ),
            (
                true,
                "tag a snapshot on creation",
                tag_on_create_request(&persistent, "CreateSnapshot"),
            ),
            (
                true,
                "delete a snapshot",
                iam_request(SNAPSHOT_ARN, "ec2:DeleteSnapshot", &persistent, &no_tags),
            ),
            (
                true,
                "describe snapshots",
                iam_request("*", "ec2:DescribeSnapshots", &no_tags, &no_tags),
            ),
            (
                true,
                "delete a volume",
                iam_request(VOLUME_ARN, "ec2:DeleteVolume", &persistent, &no_tags),
            ),
        ]);
}

#[test]
fn policy_fits_organizations_size_limit() {
    // "Quotas and service limits for AWS Organizations": 5,120 characters.
    let characters = policy().to_string().len();
    assert!(characters <= 5120, "{characters}");
}

#[test]
fn recycle_bin_and_public_access_block_are_configured() {
    let account = TemplateStack::guardrails("account", &json!({}));
    let trigger_tag =
        |value: &str| json!({"ResourceTagKey": "etcd-backup/trigger", "ResourceTagValue": value});
    for stack in [
        &account,
        &TemplateStack::with_parameters(&json!({"RecycleBinDays": "7"})),
    ] {
        let rule = stack.properties("RecycleBin");
        assert_eq!(
            rule["ResourceTags"],
            json!([trigger_tag("schedule"), trigger_tag("manual")])
        );
        assert_eq!(rule["LockConfiguration"], Value::Null);
        assert_eq!(rule["RetentionPeriod"]["RetentionPeriodUnit"], "DAYS");
    }
    assert_eq!(
        TemplateStack::with_defaults()
            .resources_of_type("AWS::Rbin::Rule")
            .count(),
        0
    );
    let tags = &account.properties("RecycleBin")["Tags"];
    assert_eq!(
        *tags,
        json!([{"Key": "etcd-backup/guardrail", "Value": "recycle-bin"}])
    );
    assert_eq!(
        account.properties("NoPublicSnapshots")["State"],
        "block-all-sharing"
    );
}

#[test]
fn locked_recycle_bin_rule_covers_whole_region() {
    let stack = TemplateStack::guardrails(
        "account",
        &json!({"RecycleBinDays": "30", "UnlockDays": "7"}),
    );
    let rule = stack.properties("RecycleBin");
    assert_eq!(
        rule["RetentionPeriod"],
        json!({"RetentionPeriodUnit": "DAYS", "RetentionPeriodValue": 30})
    );
    // "You can't lock tag-level retention rules": the Recycle Bin's user guide.
    assert_eq!(rule["ResourceTags"], Value::Null);
    assert_eq!(
        rule["LockConfiguration"],
        json!({"UnlockDelayUnit": "DAYS", "UnlockDelayValue": 7})
    );
}
