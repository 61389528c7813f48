use super::*;
use crate::model::ec2::ids::{Cluster, EtcdCluster};
use crate::model::ec2::scope::ClusterSet;
use crate::model::fixtures::{main_etcd_cluster, point};
use crate::model::snapshot::SnapshotState::Completed;

const SLOT: &str = "2026-11-23T02:00:00Z";
const OLDER_SLOT: &str = "2026-11-23T01:00:00Z";

/// The tags of member a's volume, as kops writes them.
const KOPS_TAGS: [(&str, &str); 5] = [
    ("KubernetesCluster", "k8s.example.com"),
    ("k8s.io/etcd/main", "a/a,b,c"),
    ("k8s.io/role/control-plane", "1"),
    ("k8s.io/role/master", "1"),
    ("kubernetes.io/cluster/k8s.example.com", "owned"),
];

/// Builds the snapshots of two recovery points, applying `change` to each.
fn snapshots_with(change: impl Fn(Snapshot) -> Snapshot) -> Vec<Snapshot> {
    [OLDER_SLOT, SLOT]
        .iter()
        .flat_map(|slot| point(slot, &[Completed; 3]).verified().to_ec2_snapshots())
        .map(change)
        .collect()
}

fn with_kops_tags(snapshot: Snapshot) -> Snapshot {
    KOPS_TAGS.iter().fold(snapshot, |snapshot, (key, value)| {
        snapshot.with_tag(key, value)
    })
}

/// Converts a snapshot into one created by another tool that copies the volume's tags.
fn make_foreign(snapshot: Snapshot) -> Snapshot {
    let member = snapshot.tags[tags::SNAPSHOT_MEMBER].clone();
    let mut tags: BTreeMap<_, _> = KOPS_TAGS
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into();
    tags.insert("k8s.io/etcd/main".to_owned(), member);
    Snapshot {
        tags,
        description: "This snapshot is created by another tool".to_owned(),
        ..snapshot
    }
}

fn build_hints(snapshots: &[Snapshot]) -> NotFoundHints {
    NotFoundHints::from_snapshots(&snapshots.iter().collect())
}

#[track_caller]
fn hint_text(snapshots: &[Snapshot]) -> String {
    build_hints(snapshots)
        .hint_for(&main_etcd_cluster())
        .expect("a hint about ignored snapshots")
        .to_string()
}

#[test]
fn hint_reports_count_latest_snapshot_and_remedy() {
    let snapshots_json = |suffix: &str| {
        let member_json =
            |member: &str| format!(r#""{member}": "snap-{member}-2026-11-23T02:00:00Z{suffix}""#);
        format!(
            r#""snapshots": {{{}, {}, {}}}}}"#,
            member_json("a"),
            member_json("b"),
            member_json("c")
        )
    };
    let snapshot = "snap-c-2026-11-23T02:00:00Z";
    for (snapshots, label, remedy) in [
        (
            snapshots_with(with_kops_tags),
            "With kops' own tags: 6",
            "`aws ec2 delete-tags --resources snap-a-".to_owned(),
        ),
        (
            snapshots_with(|listed| listed.with_tag(tags::TRIGGER, "manual")),
            "Untrusted: 6",
            snapshots_json(""),
        ),
        (
            snapshots_with(Snapshot::into_copy),
            "Copies: 6",
            snapshots_json("-copy"),
        ),
        (
            snapshots_with(make_foreign),
            "Taken by others: 6",
            snapshots_json(""),
        ),
    ] {
        let hint = hint_text(&snapshots);
        let newest = format!("Some snapshots are ignored. {label}, the newest is {snapshot}");
        assert!(
            hint.starts_with(&newest) && hint.contains(&remedy),
            "{hint}"
        );
    }
    assert_eq!(
        build_hints(&snapshots_with(|listed| listed)).hint_for(&main_etcd_cluster()),
        None,
        "valid recovery points should produce no hint"
    );
}

#[test]
fn hint_lists_all_reasons_in_order() {
    let mut all = snapshots_with(make_foreign);
    all.extend(snapshots_with(Snapshot::into_copy));
    all.extend(snapshots_with(with_kops_tags));
    let hint = hint_text(&all);
    let offsets =
        ["With kops' own tags: 6", "Copies: 6", "Taken by others: 6"].map(|label| hint.find(label));
    assert!(offsets.is_sorted() && offsets[0].is_some(), "{hint}");
}

/// Mirrors `DeleteTags`, where a key without a value removes the tag regardless of its value.
#[test]
fn suggested_command_restores_trust_and_clears_verdict() {
    let mut snapshots = snapshots_with(with_kops_tags);
    let hint = hint_text(&snapshots);
    let (_, command) = hint
        .split_once("`aws ec2 delete-tags --resources ")
        .expect("the command");
    let (ids, keys) = command
        .trim_end_matches('`')
        .split_once(" --tags ")
        .expect("both lists");
    for snapshot in snapshots
        .iter_mut()
        .filter(|snapshot| ids.split(' ').any(|id| id == snapshot.id.as_str()))
    {
        snapshot.tags.retain(|tag, _| {
            !keys
                .split(' ')
                .any(|key| key.strip_prefix("Key=") == Some(tag))
        });
    }
    let trusted: Vec<_> = snapshots.iter().filter_map(Snapshot::to_managed).collect();
    assert_eq!(
        trusted
            .iter()
            .map(|snapshot| snapshot.slot.to_string())
            .collect::<Vec<_>>(),
        [SLOT; 3]
    );
    assert!(
        trusted.iter().all(|snapshot| snapshot.verified.is_none()),
        "control-plane nodes could have written the verdict"
    );
}

#[test]
fn unsafe_or_ineffective_command_is_not_suggested() {
    let keys = [
        "k8s.io/$(reboot)",
        "k8s.io/;reboot",
        "k8s.io/a b",
        "k8s.io/`x`",
        "k8s.io/a,Value=1",
    ];
    let shell_unsafe = keys.map(|key| snapshots_with(|snapshot| snapshot.with_tag(key, "1")));
    let also_tampered =
        snapshots_with(|snapshot| with_kops_tags(snapshot).with_tag(tags::TRIGGER, "manual"));
    for snapshots in shell_unsafe.into_iter().chain([also_tampered]) {
        let hint = hint_text(&snapshots);
        assert!(
            hint.contains("Untrusted: 6") && !hint.contains("delete-tags"),
            "{hint}"
        );
    }
}

/// In the first released format, snapshots have all of their volume's tags and no
/// `etcd-backup/cluster`.
#[test]
fn attribution_falls_back_to_kops_tags_or_description() {
    let strip_backup_tags = |snapshot: Snapshot| {
        snapshot
            .without_tag(tags::SNAPSHOT_CLUSTER)
            .without_tag(tags::SNAPSHOT_MEMBER)
    };
    let make_version_0_1 = |snapshot: Snapshot| Snapshot {
        description: "etcd-volume-backup request=1".to_owned(),
        ..snapshot
    };
    let unmigrated_hint = hint_text(&snapshots_with(|snapshot| {
        make_version_0_1(with_kops_tags(strip_backup_tags(snapshot)))
    }));
    assert!(
        unmigrated_hint.contains("Taken by version 0.1: 6")
            && unmigrated_hint.contains("\"migrate\": true")
    );
    assert!(
        hint_text(&snapshots_with(|snapshot| with_kops_tags(
            strip_backup_tags(snapshot)
        )))
        .contains("Untrusted: 6")
    );
    let mut mixed = snapshots_with(strip_backup_tags);
    mixed.push(snapshots_with(|snapshot| snapshot).remove(0));
    assert!(
        hint_text(&mixed).contains("Untrusted: 6"),
        "the digest should be attributed through another snapshot"
    );
}

#[test]
fn copies_do_not_prove_local_volume_existed() {
    let newest =
        |snapshots: &[Snapshot]| build_hints(snapshots).ignored[&main_etcd_cluster()].newest;
    assert_eq!(newest(&snapshots_with(make_foreign)), SLOT.parse().ok());
    assert_eq!(newest(&snapshots_with(Snapshot::into_copy)), None);
    assert_eq!(
        newest(&snapshots_with(
            |snapshot| make_foreign(snapshot).into_copy()
        )),
        None
    );
}

#[test]
fn mistyped_name_gets_corrected_event_fields() {
    let hints = build_hints(&snapshots_with(|snapshot| snapshot));
    let both = Some(r#"`"cluster": "k8s.example.com", "etcd_cluster": "main"`"#);
    for (cluster, etcd_cluster, fields) in [
        (Some("k8s.example.com"), Some("Main"), both),
        (Some("k8s.example.com"), Some("etcd-main"), both),
        (Some("K8s.Example.com"), Some("main"), both),
        (Some("k8s.example.com."), Some("MAIN"), both),
        (
            Some("k8s.example.com."),
            None,
            Some(r#"`"cluster": "k8s.example.com"`"#),
        ),
        (None, Some("Main"), Some(r#"`"etcd_cluster": "main"`"#)),
        (Some("k8s.exampel.com"), Some("mian"), both),
        (Some("k8s"), Some("main"), both),
        (Some("k8s.example.com"), Some("events"), None),
        (Some("other.example.com"), Some("main"), None),
        (Some("k8s.example.com"), Some("main"), None),
    ] {
        let named = |name| ClusterSet::listed([Cluster::parse(name).expect("a cluster")].into());
        let scope = Scope {
            clusters: cluster.map_or(ClusterSet::ALL, named),
            etcd_cluster: etcd_cluster
                .map(|name| EtcdCluster::parse(name).expect("an etcd cluster")),
        };
        let hint = hints.suggest_names(&scope);
        let expected = fields.map(|fields| format!("send the event with {fields}"));
        assert_eq!(hint.is_some(), expected.is_some(), "{scope}: {hint:?}");
        assert!(
            hint.unwrap_or_default()
                .contains(&expected.unwrap_or_default()),
            "{scope}"
        );
    }
}
