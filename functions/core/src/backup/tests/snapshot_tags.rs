//! Tests for the tags on new snapshots, and for which volume tags are dropped at the tag limit.

use etcd_backup_contract::warning::WarningType;

use super::super::{BackupPlan, SnapshotAction};
use super::plans::{
    SLOT, describe_plan, plan_request, plan_scheduled, plan_with_settings, three_volumes,
};
use crate::backup::BackupRunRequest;
use crate::model::ec2::required_tags;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::ec2::warning::{has_warning, render_warnings};
use crate::model::fixtures::MEMBERS;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::backup_tags::decode_volume_tags;

/// The tags of member a's new snapshot.
fn member_a_tags(plan: &BackupPlan) -> &Tags {
    let SnapshotAction::Create(new) = &plan.etcd_clusters[0].members[0].action else {
        panic!("no snapshot: {:?}", describe_plan(plan))
    };
    &new.tags
}

/// Returns all three volumes, with `change` applied to member a's.
fn modify_volume_a(change: impl FnOnce(Volume) -> Volume) -> Vec<Volume> {
    let mut volumes = three_volumes();
    volumes[0] = change(Volume::for_member(MEMBERS[0]));
    volumes
}

/// Returns a function that adds custom tags to a volume until it has this many in total, including
/// its two standard tags.
fn with_custom_tags_up_to(total: usize) -> impl FnOnce(Volume) -> Volume {
    move |volume| {
        (volume.tags.len()..total).fold(volume, |volume, n| {
            volume.with_tag(&format!("label-{n:02}"), "x")
        })
    }
}

#[test]
fn snapshot_has_only_backup_and_custom_tags() {
    let add_tags = |volume: Volume| {
        [
            ("Name", " a.etcd-main "),
            ("team", ""),
            ("aws:cloudformation:stack-name", "x"),
            ("etcd-backup/keep", "true"),
            ("etcd-backup/recovery-point", "2020-01-01T00:00:00Z"),
            ("etcd-backup/retired-at", "2020-01-01T00:00:00Z"),
            ("etcd-backups/mine", "a label like any other"),
        ]
        .into_iter()
        .fold(volume, |volume, (key, value)| volume.with_tag(key, value))
    };
    let plan = plan_scheduled(modify_volume_a(add_tags), Vec::new());
    let expected = [
        ("Name", " a.etcd-main "),
        ("etcd-backup/cluster", "k8s.example.com"),
        ("etcd-backup/etcd-cluster", "main"),
        ("etcd-backup/member", "a/a,b,c"),
        ("etcd-backup/recovery-point", SLOT),
        (
            "etcd-backup/tags/1",
            "KubernetesCluster=k8s.example.com;Name=%20a.etcd-main%20;etcd-backups/mine=a%20label%20like%20any%20other;\
             k8s.io/etcd/main=a/a,b,c;team=",
        ),
        ("etcd-backup/trigger", "schedule"),
        (
            "etcd-backup/volume",
            "id=vol-a type=gp3 size=20 iops=3000 throughput=125 zone=eu-central-1a encrypted=true \
             made=blank",
        ),
        ("etcd-backups/mine", "a label like any other"),
        ("team", ""),
    ];
    assert_eq!(
        *member_a_tags(&plan),
        expected
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into()
    );
}

#[test]
fn manual_snapshot_has_trigger_and_optional_pin() {
    for keep in [false, true] {
        let plan = plan_request(
            &BackupRunRequest {
                keep,
                ..BackupRunRequest::manual("1")
            },
            three_volumes(),
            Vec::new(),
        );
        let tags = member_a_tags(&plan);
        assert_eq!(
            (&*tags[tags::TRIGGER], &*tags[tags::RECOVERY_POINT]),
            ("manual", "2026-11-23T02:00:40Z")
        );
        assert_eq!(
            tags.get(tags::KEEP).map(String::as_str),
            if keep { Some("true") } else { None }
        );
    }
}

/// IAM compares tag keys case-insensitively, so a policy for a kops tag or a backup tag would also
/// apply to a key that differs only in case. Such keys must not be copied to the snapshot as plain
/// tags.
#[test]
fn case_variants_of_reserved_keys_are_only_encoded() {
    let keys = [
        "kubernetescluster",
        "KUBERNETESCLUSTER",
        "\u{212a}ubernete\u{17f}Cluster",
        "K8s.io/etcd/main",
        "Kubernetes.IO/cluster/k8s.example.com",
        "x.K8S.io/y",
        "Etcd-Backup/Keep",
    ];
    let tagged = |volume| {
        keys.into_iter().fold(volume, |volume: Volume, key| {
            volume.with_tag(key, "k8s.example.com")
        })
    };
    let plan = plan_scheduled(modify_volume_a(tagged), Vec::new());
    let tags = member_a_tags(&plan);
    let decoded = decode_volume_tags(tags).expect("encoded tags");
    for key in keys {
        assert!(!tags.contains_key(key), "{key}");
        assert_eq!(decoded[key], "k8s.example.com", "{key}");
    }
}

/// Besides its custom tags, a snapshot has six backup tags, and one or two that hold the encoded
/// volume tags.
#[test]
fn custom_tags_leave_room_for_pin_and_verdict() {
    let add_aws_tags = |volume: Volume| {
        (0..20).fold(volume, |volume, n| {
            volume.with_tag(&format!("aws:x-{n}"), "")
        })
    };
    let plan = plan_scheduled(
        modify_volume_a(|volume| add_aws_tags(with_custom_tags_up_to(42)(volume))),
        Vec::new(),
    );
    assert_eq!(
        (member_a_tags(&plan).len(), plan.warnings.len()),
        (48, 0),
        "AWS tags should not count toward the limit"
    );

    let full = || modify_volume_a(with_custom_tags_up_to(50));
    let plan = plan_scheduled(full(), Vec::new());
    assert_eq!(member_a_tags(&plan).len(), 48);
    let expected = "LabelsLeftOut: member a of main of k8s.example.com: there are too many tags. \
                    These custom tags are not copied to the snapshot: label-02, label-03, \
                    label-04, label-05, label-06, label-07, label-08, label-09, label-10";
    assert_eq!(render_warnings(&plan.warnings), [expected]);
    assert_eq!(
        decode_volume_tags(member_a_tags(&plan))
            .expect("encoded tags")
            .len(),
        50,
        "all tags should be saved for a restore"
    );

    let plan = plan_request(
        &BackupRunRequest {
            keep: true,
            ..BackupRunRequest::manual("1")
        },
        full(),
        Vec::new(),
    );
    assert_eq!(member_a_tags(&plan).len(), 49, "the pin should add one tag");
}

/// Returns a function that adds kops and custom tags of the maximum length that EC2 allows.
fn with_long_tags(kops: usize, custom_tags: usize) -> impl FnOnce(Volume) -> Volume {
    let pad = |text: &str, most: usize| format!("{text:x<most$}");
    move |volume| {
        let keys = (0..kops)
            .map(|n| format!("k8s.io/{n:02}"))
            .chain((0..custom_tags).map(|n| format!("label-{n:02}")));
        keys.fold(volume, |volume, key| {
            volume.with_tag(&pad(&key, 128), &pad("", 256))
        })
    }
}

#[test]
fn kops_tags_are_never_omitted() {
    let plan = plan_scheduled(modify_volume_a(with_long_tags(26, 4)), Vec::new());
    let tags = member_a_tags(&plan);
    assert!(tags.len() <= 48);
    let kept = decode_volume_tags(tags).expect("encoded tags");
    assert_eq!(kept.keys().filter(|key| tags::is_kops(key)).count(), 28);
    let expected = "too many tags. These custom tags are not copied back by a restore: label-00";
    assert!(
        has_warning(&plan.warnings, WarningType::LabelsLeftOut, expected),
        "{:?}",
        plan.warnings
    );
}

#[test]
fn too_many_kops_tags_fail_only_that_member() {
    let lines = describe_plan(&plan_scheduled(
        modify_volume_a(with_long_tags(40, 0)),
        Vec::new(),
    ));
    let problem = "the snapshot cannot hold all required tags: the volume's kops tags, this \
                   tool's tags and `SNAPSHOT_TAGS` together exceed the limit by 19. Remove some \
                   from the SnapshotTags stack parameter, or from the volume. Never remove the \
                   tags that kops has set";
    assert_eq!(
        lines,
        [
            &format!("main: a vol-a nothing: {problem}"),
            "main: b vol-b create",
            "main: c vol-c create"
        ]
    );
}

/// Plans a scheduled run with these required tags.
fn plan_with_required_tags(
    required: &str,
    copy_custom_tags: bool,
    volumes: Vec<Volume>,
) -> BackupPlan {
    // Parse each tag separately, to bypass the limit on the list's length.
    let parse = |tag| required_tags::parse(tag).expect("a tag");
    let required_tags = required.split(',').flat_map(parse).collect();
    let settings = BackupSettings {
        required_tags,
        copy_custom_tags,
        ..BackupSettings::from_retention("keep-last=1")
    };
    plan_with_settings(
        &settings,
        &BackupRunRequest::scheduled(SLOT),
        volumes,
        Vec::new(),
    )
}

#[test]
fn required_tags_override_custom_tags_case_insensitively() {
    let add_tags = |volume: Volume| {
        volume
            .with_tag("team", "etcd")
            .with_tag("costcenter", "1")
            .with_tag("stage", "live")
    };
    let plan = plan_with_required_tags(
        "CostCenter=42,team=platform",
        true,
        modify_volume_a(add_tags),
    );
    let tags = member_a_tags(&plan);
    assert_eq!(
        ["CostCenter", "team", "stage"].map(|key| tags[key].as_str()),
        ["42", "platform", "live"]
    );
    assert!(!tags.contains_key("costcenter"));
    let decoded = decode_volume_tags(tags).expect("encoded tags");
    assert_eq!(
        (decoded["team"].as_str(), decoded["costcenter"].as_str()),
        ("etcd", "1")
    );
    let SnapshotAction::Create(new) = &plan.etcd_clusters[0].members[0].action else {
        panic!("no snapshot")
    };
    let without_custom_tags = new.essential_tags();
    assert!(
        without_custom_tags.contains_key("CostCenter")
            && !without_custom_tags.contains_key("stage")
    );
}

#[test]
fn required_tags_displace_custom_tags_at_limit() {
    let required = |tags: usize| {
        (0..tags)
            .map(|n| format!("required-{n:02}=x"))
            .collect::<Vec<_>>()
            .join(",")
    };
    let full = || modify_volume_a(with_custom_tags_up_to(42));
    let plan = plan_with_required_tags(&required(3), true, full());
    assert_eq!(
        member_a_tags(&plan).len(),
        48,
        "two tags should be reserved for `keep` and `verified`"
    );
    let expected = "These custom tags are not copied to the snapshot: label-02, label-03, label-04";
    assert!(
        has_warning(&plan.warnings, WarningType::LabelsLeftOut, expected),
        "{:?}",
        plan.warnings
    );
    assert_eq!(
        plan_with_required_tags(&required(3), false, full()).warnings,
        [],
        "uncopied custom tags should cause no warning"
    );
    let lines = describe_plan(&plan_with_required_tags(
        &required(42),
        true,
        three_volumes(),
    ));
    assert!(
        lines[0].contains("this tool's tags and `SNAPSHOT_TAGS` together exceed the limit by 1."),
        "{lines:?}"
    );
}
