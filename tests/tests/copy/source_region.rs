//! Selects copies with `source_region`, or by their snapshot IDs.

use scenarios::DiskFixture;
use scenarios::disk::objects_volume;

use super::regions::{
    Operator, POINT_AGE, create_cluster, etcd_of, function_in, main_event, mark_verified,
    put_disks, run_copy, seed_copies, seed_points, seed_standby, snapshots,
};
use super::*;
use crate::backup::hours_ago;
use crate::export::export_function;

#[tokio::test]
async fn copies_are_verified_read_exported_and_planned() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    let single = KopsCluster::builder(CLUSTER).single_node();
    seed_points(&create_cluster(&source, single, 24).await, POINT_AGE).await;
    put_disks(&source, |snapshot| match etcd_of(snapshot) {
        "main" => objects_volume("before"),
        _ => DiskFixture::load("clean-3.5").blocks,
    })
    .await;
    run_copy(&source, &standby, json!({})).await;
    let mut copies = snapshots(&standby).await;
    copies.sort_by_key(|copy| etcd_of(copy) != "main");
    let (main_copy, events_copy) = (&copies[0].id, &copies[1].id);
    let operator = Operator::start(&standby).await;

    let by_region = format!("verify --etcd-cluster main --source-region {REGION}");
    standby_shell(&standby).run_json(&by_region).await;
    let by_id = json!({"snapshot": events_copy});
    operator.send("verify", &by_id).await;
    for snapshot in source.snapshots().await {
        let verdict = snapshot.tags.get(VERIFIED);
        let is_ok = verdict.is_some_and(|verdict| verdict.starts_with("ok "));
        assert_eq!(is_ok, snapshot.region == STANDBY_REGION, "{snapshot:?}");
    }

    let objects = function_in(&standby, TestFunction::named("objects"));
    let objects = objects.start().await;
    let event = json!({
        "mode": "get", "snapshot": main_copy, "kind": "cm", "namespace": "catalog", "name": "kept"
    });
    let got = objects.invoke(event).await.unwrap();
    assert_eq!(got["list"]["items"][0]["data"], json!({"a": "1"}));

    let bucket = source.bucket("backups").await;
    let key = format!("{CLUSTER}/backups/etcd/events/control/etcd-cluster-spec");
    let spec = json!({"memberCount": 1, "etcdVersion": "3.5.16"});
    bucket.put(&key, spec.to_string()).await;
    let export = function_in(&standby, export_function(&standby));
    let exported = export.start().await.invoke(by_id).await.unwrap();
    assert_eq!(exported["outcome"], "exported", "{exported:#}");
    assert_eq!(exported["snapshot"], *events_copy);

    let first = json!({"snapshot": main_copy});
    let plan = operator.follow_to_plan(first).await;
    let applied = operator.send("restore", &plan["apply"]).await;
    assert_eq!(applied["source_region"], REGION);
    let created = standby.calls("CreateVolume").await;
    let mut sources = created.iter().map(|call| call.param("SnapshotId"));
    assert!(sources.any(|source| source == Some(main_copy)));
}

#[tokio::test]
async fn region_without_points_or_malformed_region_is_rejected() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    let single = KopsCluster::builder(CLUSTER).single_node();
    seed_standby(&source, &standby, single).await;
    let operator = Operator::start(&standby).await;

    for function in [&operator.plan, &operator.restore, &operator.verify] {
        let send = async |region: &str| {
            let event = main_event(json!({"source_region": region}));
            function.invoke(event).await.unwrap_err()
        };
        for region in ["us-east-2", STANDBY_REGION] {
            let error = send(region).await;
            assert_eq!(error.error_type, "NoSuchRecoveryPoint", "{error}");
        }
        let error = send("not a region!").await;
        assert_eq!(error.error_type, "InvalidRequest", "{error}");
        assert!(error.summary().contains("source_region"), "{error}");
    }
}

#[tokio::test]
async fn cli_lists_copies_and_plans_from_copy_at_time() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    let single = KopsCluster::builder(CLUSTER).single_node().etcd(["main"]);
    let cluster = create_cluster(&source, single.clone(), 24).await;
    for age in [12, POINT_AGE] {
        seed_copies(&cluster, &source, &standby, age).await;
    }
    mark_verified(&standby, 0).await;
    create_cluster(&standby, single.zones(["eu-west-1a"]), 1).await;
    let shell = standby_shell(&standby);

    let list = format!("list --source-region {REGION}");
    let listed = shell.run_json(&list).await.to_string();
    for (flags, age) in [
        (String::new(), POINT_AGE),
        (format!("--at {}", hours_ago(6)), 12),
    ] {
        let plan = format!("plan --cluster {CLUSTER} --source-region {REGION} --replace {flags}");
        let planned = shell.run_json(&plan).await;

        assert_eq!(planned["recovery_point"], hours_ago(age), "{planned:#}");
        assert_eq!(planned["apply"]["source_region"], REGION);
        assert!(listed.contains(&hours_ago(age)), "{listed}");
    }
}

#[tokio::test]
async fn zones_place_members_of_local_point() {
    let account = LocalAws::account();
    let single = KopsCluster::builder(CLUSTER).single_node().etcd(["main"]);
    let mut cluster = create_cluster(&account, single, 24).await;
    cluster.verified_point("main", &hours_ago(1)).await;
    cluster.destroy_volume("main", "a").await;
    let operator = Operator::start(&account).await;
    let event = main_event(json!({"source_region": REGION, "zones": {"a": "eu-central-1b"}}));

    let plan = operator.send("plan", &event).await;
    let applied = operator.send("restore", &plan["apply"]).await;

    assert_eq!(applied.get("source_region"), None);
    assert_eq!(account.volumes().await[0].zone, "eu-central-1b");
}

#[tokio::test]
async fn store_check_with_only_copies_reports_age_of_zero() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    let single = KopsCluster::builder(CLUSTER).single_node();
    seed_standby(&source, &standby, single).await;
    source.bucket("backups").await;
    let export = export_function(&standby).in_standby().start().await;

    let event = events::scheduled(&hours_ago(0));
    export.invoke(event).await.unwrap();

    assert_eq!(export.metric("StoreBackupAge", &[]), [0.0]);
}
