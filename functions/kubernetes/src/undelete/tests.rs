//! Tests of object selection, write order and dependency handling.

mod advice;
mod cluster;
mod concurrent_writers;
mod fields;
mod last_change;
mod per_object_revisions;
mod random;
mod random_repairs;
mod recreated;
mod reinstalled;
mod repairs;
mod replacing;
mod retries;
mod searching;
mod simulation;
mod version_choice;

use etcd_backup_contract::objects::Named;
use serde_json::{Value, json};

use self::cluster::{FakeCluster, empty_object, object, owned_object};
use super::UnrestoredObject;
use crate::ObjectFilter;

fn select_test_namespace() -> ObjectFilter {
    ObjectFilter {
        namespaces: ["a".to_owned()].into(),
        ..ObjectFilter::default()
    }
}

fn select_name(name: &str) -> ObjectFilter {
    ObjectFilter {
        name: Some(name.to_owned()),
        ..select_test_namespace()
    }
}

fn select_kind(kind: &str) -> ObjectFilter {
    ObjectFilter {
        kind: Some(kind.to_owned()),
        ..ObjectFilter::default()
    }
}

fn names(objects: &[Named]) -> Vec<&str> {
    objects.iter().map(|entry| entry.name.as_str()).collect()
}

fn reasons(objects: &[UnrestoredObject]) -> Vec<String> {
    objects
        .iter()
        .map(|entry| format!("{}: {}", entry.object.name, entry.why))
        .collect()
}

fn shop_crd() -> Value {
    let spec = json!({"group": "example.com", "names": {"kind": "Shop", "plural": "shops"}, "versions": [{"name": "v1", "served": true}]});
    object(
        "CustomResourceDefinition shops.example.com",
        json!({"spec": spec}),
    )
}

#[test]
fn writes_dependents_then_owners_then_webhooks() {
    let snapshot = [
        owned_object("ValidatingWebhookConfiguration hook", "Shop shop"),
        empty_object("Shop shop"),
        empty_object("Shop plain"),
        owned_object("Deployment web", "Shop shop"),
        owned_object("ReplicaSet web-1", "Deployment web"),
        empty_object("ResourceQuota few"),
        empty_object("Pod single"),
        owned_object("Secret login", "ServiceAccount app"),
        empty_object("ServiceAccount app"),
        empty_object("Namespace a"),
        shop_crd(),
    ];
    let mut cluster = FakeCluster::default();
    cluster.undelete(&snapshot, &select_test_namespace());
    let created: Vec<&str> = cluster
        .writes
        .iter()
        .filter(|entry| entry.starts_with("create"))
        .filter_map(|entry| entry.rsplit(' ').next())
        .collect();
    assert_eq!(
        created,
        [
            "shops.example.com",
            "a",
            "app",
            "login",
            "single",
            "few",
            "plain",
            "web-1",
            "web",
            "shop",
            "hook"
        ]
    );
    let position = |write: &str| {
        cluster
            .writes
            .iter()
            .position(|entry| entry == write)
            .unwrap()
    };
    let order = [
        "create Deployment web",
        "patch ReplicaSet web-1",
        "finish ReplicaSet web-1",
        "create Shop shop",
        "finish Deployment web",
    ];
    assert!(
        order.map(position).is_sorted()
            && position(order[4]) < position("create ValidatingWebhookConfiguration hook"),
        "{:#?}",
        cluster.writes
    );
    assert_eq!(cluster.unfinished_names(), [""; 0]);
}

#[test]
fn only_requested_namespace_restores_its_contents() {
    let snapshot = [
        empty_object("Namespace a"),
        empty_object("Secret login"),
        empty_object("ConfigMap settings"),
        empty_object("Secret b/other"),
    ];
    let created = |wanted| FakeCluster::default().undelete(&snapshot, &wanted).created;
    assert_eq!(
        names(&created(select_kind("ns"))),
        ["a", "login", "settings"]
    );
    assert_eq!(names(&created(select_kind("cm"))), ["a", "settings"]);
    assert_eq!(
        FakeCluster::default()
            .undelete(&snapshot, &select_kind("cm,secrte"))
            .warnings,
        ["the snapshot has no matching object of these kinds: secrte"]
    );
}

#[test]
fn cluster_managed_objects_are_skipped() {
    let finished_job = |id, ttl: u32| {
        let end = json!({"type": "Failed", "status": "True", "lastTransitionTime": "2026-11-23T13:59:00Z"});
        object(
            id,
            json!({"spec": {"ttlSecondsAfterFinished": ttl}, "status": {"conditions": [end]}}),
        )
    };
    let surviving = [
        empty_object("Namespace a"),
        empty_object("Deployment web"),
        empty_object("Shop shop"),
    ];
    let gone = [
        owned_object("ReplicaSet pruned", "Deployment web"),
        owned_object("Pod of-set", "ReplicaSet pruned"),
        owned_object("Pod of-operator", "Shop shop"),
        owned_object("PersistentVolumeClaim ephemeral", "Pod of-set"),
        owned_object("ConfigMap of-node", "Node n"),
        owned_object("Secret of-expired", "Job expired"),
        finished_job("Job expired", 60),
        finished_job("Job recent", 61),
        owned_object("Secret of-shop", "Shop shop"),
    ];
    let snapshot = [&surviving[..], &gone].concat();
    let report = |wanted| {
        FakeCluster::with_objects(&surviving)
            .plan(&snapshot, &wanted)
            .report()
    };
    assert_eq!(
        (
            names(&report(select_test_namespace()).created),
            report(select_test_namespace()).left_out.len()
        ),
        (vec!["of-shop", "recent"], 7)
    );
    assert_eq!(
        names(
            &report(ObjectFilter {
                name: Some("pruned".to_owned()),
                ..select_test_namespace()
            })
            .created
        ),
        ["pruned"]
    );
}

#[test]
fn failed_dependent_blocks_owners_until_next_run() {
    let snapshot = [
        empty_object("Namespace a"),
        empty_object("Shop shop"),
        owned_object("StatefulSet db", "Shop shop"),
        owned_object("PersistentVolumeClaim data", "StatefulSet db"),
        owned_object("ConfigMap settings", "Shop shop"),
    ];
    let mut cluster = FakeCluster::default();
    cluster.rejected_names.push("data");
    let report = cluster.undelete(&snapshot, &select_kind("shop"));
    let held = ["shop", "db"].map(|name| {
        format!(
            "{name}: it is held back until PersistentVolumeClaim a/data exists, because it might \
             otherwise recreate that object"
        )
    });
    assert_eq!(
        (&reasons(&report.failed)[1..], cluster.unfinished_names()),
        (&held[..], vec!["settings"])
    );
    cluster.rejected_names.clear();
    assert_eq!(
        names(&cluster.undelete(&snapshot, &select_kind("shop")).created),
        ["settings", "data", "shop", "db"]
    );
    assert_eq!(cluster.unfinished_names(), [""; 0]);
}

#[test]
fn owner_stays_unfinished_until_dependents_exist() {
    let snapshot = [
        empty_object("Namespace a"),
        empty_object("Shop shop"),
        owned_object("ConfigMap settings", "Shop shop"),
    ];
    let mut cluster = FakeCluster::default();
    cluster.rejected_names.push("settings");
    assert!(
        cluster.undelete(&snapshot, &select_kind("shop")).warnings[0]
            .ends_with("The next run finishes them: Shop a/shop")
    );
    cluster.rejected_names.clear();
    assert_eq!(
        names(&cluster.undelete(&snapshot, &select_kind("shop")).created),
        ["settings", "shop"]
    );
}

#[test]
fn unreadable_secret_blocks_possible_owners() {
    let encrypted = |id| object(id, json!({"sealed": "kms"}));
    let snapshot = [
        empty_object("Namespace a"),
        empty_object("Shop shop"),
        empty_object("Deployment web"),
        encrypted("Secret login"),
        encrypted("Secret sh.helm.release.v1.a.v1"),
    ];
    let report = FakeCluster::default().undelete(&snapshot, &select_kind("shop,deploy"));
    let failed = reasons(&report.failed);
    assert!(
        failed.len() == 2
            && failed[0].contains("KMS plugin")
            && failed[1].starts_with("shop: it is held back"),
        "{failed:?}"
    );
    assert_eq!(names(&report.created), ["a", "web"]);
    assert_eq!(
        FakeCluster::with_objects(&[empty_object("Namespace a"), empty_object("Secret login")])
            .undelete(&snapshot, &select_kind("shop"))
            .failed,
        []
    );
}

#[test]
fn ownership_cycles_are_finished() {
    let snapshot = [
        empty_object("Namespace a"),
        owned_object("Shop one", "Shop two"),
        owned_object("Shop two", "Shop one"),
        owned_object("Secret own", "Secret own"),
    ];
    let mut cluster = FakeCluster::default();
    assert_eq!(
        (
            cluster
                .undelete(&snapshot, &select_test_namespace())
                .created
                .len(),
            cluster.unfinished_names().len()
        ),
        (4, 0)
    );
}

#[test]
fn claim_fails_while_its_volume_has_the_delete_policy() {
    let spec = json!({"persistentVolumeReclaimPolicy": "Delete", "claimRef": {"namespace": "a", "name": "data"}});
    let surviving = [
        empty_object("Namespace a"),
        object("PersistentVolume disk", json!({"spec": spec})),
    ];
    let snapshot = [
        &surviving[..],
        &[object(
            "PersistentVolumeClaim data",
            json!({"spec": {"volumeName": "disk"}}),
        )],
    ]
    .concat();
    let report = FakeCluster::with_objects(&surviving)
        .plan(&snapshot, &select_test_namespace())
        .report();
    assert_eq!((report.created.len(), report.failed.len()), (0, 1));
    assert_eq!(report.volumes_at_risk, ["disk"]);
}

#[test]
fn overwrite_ignores_finalizers_helm_records_and_replica_sets() {
    let objects_with = |data: &str| {
        let mut scaled = owned_object("ReplicaSet web-1", "Deployment web");
        scaled["spec"]["replicas"] = data.into();
        let changed = ["ConfigMap settings", "Secret sh.helm.release.v1.a.v1"]
            .map(|id| object(id, json!({"data": {"a": data}})));
        [
            &changed[..],
            &[
                scaled,
                object(
                    "ConfigMap held",
                    json!({"metadata": {"finalizers": [data]}}),
                ),
            ],
        ]
        .concat()
    };
    let mut cluster = FakeCluster::with_objects(&objects_with("2"));
    cluster.overwrite = true;
    let report = cluster.undelete(&objects_with("1"), &select_test_namespace());
    assert!(
        names(&report.replaced) == ["settings"] && report.warnings[0].contains("helm rollback"),
        "{report:?}"
    );
    assert_eq!(
        cluster
            .undelete(&objects_with("1"), &select_test_namespace())
            .replaced,
        []
    );
}

/// The hourly snapshot may be taken while a namespace is being deleted, or between an interrupted
/// run and the next one.
#[test]
fn search_skips_snapshot_taken_too_late() {
    let terminating = object(
        "Namespace a",
        json!({"metadata": {"deletionTimestamp": "2026-11-23T13:00:00Z"}}),
    );
    let unfinished = object(
        "Secret login",
        json!({"metadata": {"managedFields": [{"manager": "etcd-backup-undelete"}]}}),
    );
    let (complete, partial) = (
        [empty_object("Namespace a"), empty_object("Secret login")],
        [empty_object("Namespace a"), unfinished],
    );
    let has_missing_objects = |cluster: &[Value], snapshot: &[Value]| {
        FakeCluster::with_objects(cluster)
            .plan(snapshot, &select_test_namespace())
            .has_missing_objects()
    };
    assert!(
        has_missing_objects(&[], &complete)
            && has_missing_objects(&partial, &complete)
            && has_missing_objects(&[], &partial)
    );
    assert!(
        !has_missing_objects(&complete, &complete)
            && !has_missing_objects(&partial, &partial)
            && !has_missing_objects(&[], &[terminating, empty_object("Secret login")])
    );
}
