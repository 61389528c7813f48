//! Tests events and tags as operators type them.

use jiff::SignedDuration;
use scenarios::cli::TestShell;
use scenarios::{LocalAws, REGION};
use serde_json::json;

use super::operator::parts;
use super::single_node::events_with;
use super::*;
use crate::backup::scheduled_event;
use crate::recover::ALL_MEMBERS;

#[tokio::test]
async fn typed_plans_equal_the_exact_one() {
    let account = LocalAws::account();
    cluster_with_lost_members(&account, &ALL_MEMBERS).await;
    let LambdaConsole { plan, .. } = LambdaConsole::start(&account).await;
    let planned = async |event: Value| plan.invoke(event).await.unwrap()["apply"]["plan"].clone();
    let point = hours_ago(1);
    let exact = json!({"cluster": CLUSTER, "recovery_point": point, "size": 40, "replace": true});
    let expected = planned(exact).await;
    assert!(expected.is_string());

    let point: jiff::Timestamp = point.parse().unwrap();
    let in_summary = point.strftime("%F %R UTC").to_string();
    let in_berlin = point + SignedDuration::from_mins(90);
    let in_ec2_console = in_berlin.strftime("%Y/%m/%d %R GMT+1").to_string();
    let in_lambda_console = in_berlin.strftime("%B %-d, %Y, %R (UTC+01:00)").to_string();
    let in_12_hours = in_berlin.strftime("%F %-I:%M%P +01:00").to_string();
    for (field, time) in [
        ("recoveryPoint", in_summary),
        ("at", in_ec2_console),
        ("at", in_lambda_console),
        ("at", in_12_hours),
    ] {
        let typed = json!({"cluster": CLUSTER, field: time, "size": "40", "replace": "true"});
        assert_eq!(planned(typed).await, expected, "{time}");
    }

    let exact = json!({
        "cluster": CLUSTER, "cut_over": false, "etcd_cluster": "main", "members": ["a"],
        "size": 40, "zone": "eu-central-1b",
    });
    let expected = planned(exact).await;
    assert!(expected.is_string());
    let typed = json!({
        "cluster": CLUSTER, "cut_over": false, "etcd_cluster": "Main", "members": "a",
        "size": 40.0, "availability_zone": "eu-central-1B",
    });
    assert_eq!(planned(typed).await, expected);
}

#[tokio::test]
async fn refused_input_names_the_cause_or_what_to_type() {
    let account = LocalAws::account();
    cluster_with_lost_members(&account, &ALL_MEMBERS).await;
    let plan = TestFunction::plan().account(&account).start().await;
    let mut unhelpful = Vec::new();
    for (fields, expected) in [
        (r#""snapshots": ["snap-1"]"#, r#"{"a": "snap-1"}"#),
        (r#""volume_id": "vol-1""#, r#""etcd_cluster": "main""#),
        (r#""at": "11:30 CET""#, "11:30 +01:00"),
        (
            r#""snapshot": "arn:aws:ec2:us-east-1::snapshot/snap-1""#,
            "us-east-1",
        ),
        (
            r#""replace": false, "replace": true"#,
            "`replace` is given twice",
        ),
        (r#""etcd_cluster": "etcd-main""#, "main"),
    ] {
        let event = format!(r#"{{"cluster": "{CLUSTER}", {fields}}}"#);
        let error = plan.invoke_with_text(&event).await.err();
        let message = error.as_ref().map_or("", |error| error.summary());
        if !message.contains(expected) || message.contains("needs no restore") {
            unhelpful.push(format!("{fields}: {message}"));
        }
    }
    assert!(unhelpful.is_empty(), "{unhelpful:#?}");
}

#[tokio::test]
async fn snapshots_get_tags_typed_in_another_syntax() {
    let mut misread = Vec::new();
    for typed in [
        "a=1 b=2",
        "Key=a,Value=1 Key=b,Value=2",
        r#"a="1",b=2"#,
        "a = 1, b = 2",
    ] {
        let account = LocalAws::account();
        let cluster = KopsCluster::builder(CLUSTER).etcd(["main"]).single_node();
        cluster.create(&account).await;
        let backup = TestFunction::named("backup").account(&account);
        let backup = backup.env("SNAPSHOT_TAGS", typed).start().await;

        let result = backup.invoke(json!({})).await;

        let tags = account.snapshots().await.remove(0).tags;
        let values = ["a", "b"].map(|key| tags.get(key).map(String::as_str));
        if result.is_err() || values != [Some("1"), Some("2")] {
            misread.push(typed);
        }
    }
    assert!(misread.is_empty(), "{misread:?}");
}

#[tokio::test]
async fn every_function_accepts_typed_fields() {
    let account = LocalAws::account();
    account.bucket("state").await;
    let disk = scenarios::disk::objects_volume("before");
    let snapshot = crate::etcds::seed_single_member(&account, &disk).await;
    let arn = format!("arn:aws:ec2:{REGION}::snapshot/{snapshot}");
    let cluster = format!("{CLUSTER} ");
    for (name, event) in [
        ("backup", json!({"cluster": cluster, "dryRun": "true"})),
        ("console", json!({"cluster": cluster, "status": "true"})),
        ("copy", json!({"cluster": cluster, "dryRun": "true"})),
        ("export", json!({"limit": 50})),
        ("export", json!({"snapshotId": arn})),
        ("objects", json!({"snapshotId": arn})),
        ("restore", json!({"limit": 50})),
        ("restore", json!({"mode": "List"})),
        ("restore", json!({"Check": true})),
        ("restore", json!({"snapshotId": arn})),
        ("verify", json!({"snapshotId": arn})),
    ] {
        let mut function = TestFunction::named(name);
        if name == "copy" {
            function = function.in_standby();
        }
        let function = function
            .account(&account)
            .env("STORE", "s3://state/{cluster}/{etcd_cluster}")
            .start()
            .await;
        if let Err(error) = function.invoke(event.clone()).await {
            // `export` refuses this volume for reasons of its own.
            assert!(
                name == "export" && error.error_type != "InvalidRequest",
                "{name} {event}: {error}"
            );
        }
    }
}

#[tokio::test]
async fn region_is_refused_as_a_zone() {
    let account = LocalAws::account();
    let snapshot =
        crate::etcds::seed_single_member(&account, &scenarios::disk::SparseBlocks::new()).await;
    let plan = TestFunction::plan().account(&account).start().await;
    for event in [
        json!({"snapshot": snapshot, "zone": REGION}),
        json!({"snapshots": {"a": snapshot}, "zones": {"a": REGION}}),
    ] {
        let error = plan.invoke(event).await.unwrap_err();
        assert_eq!(error.error_type, "InvalidRequest");
        assert!(error.summary().starts_with("zone"), "{error}");
    }
}

#[tokio::test]
async fn empty_region_is_named() {
    let account = LocalAws::account();
    let LambdaConsole { backup, plan, .. } = LambdaConsole::start(&account).await;
    for function in [backup, plan] {
        let response = function.invoke(json!({})).await.unwrap();
        assert!(
            response["summary"].as_str().unwrap().contains(REGION),
            "{response}"
        );
    }
}

#[tokio::test]
async fn pin_key_may_have_another_case_or_spaces() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).etcd(["main"]).single_node();
    let cluster = cluster.create(&account).await;
    let pins = [
        ("etcd-backup/Keep", "true", true),
        ("etcd-backup/keep ", "true", true),
        ("etcd-backup/keep", "False", true),
        ("etcd-backup/Keep", "false", false),
        ("etcd-backup/keeper", "true", false),
    ];
    let mut snapshots = Vec::new();
    for (hours, (key, value, _)) in (10..).zip(pins) {
        let point = cluster.past_point("main", &hours_ago(hours));
        snapshots.extend(point.tagged(key, value).await.into_values());
    }
    cluster.seed_hourly_points("main", &hours_ago(1), 2).await;
    let backup = TestFunction::named("backup").account(&account);
    let backup = backup.env("RETENTION", "keep-last=1").start().await;

    backup.invoke(scheduled_event(0)).await.unwrap();

    for (snapshot, (key, value, is_kept)) in snapshots.iter().zip(pins) {
        assert_eq!(
            account.snapshot(snapshot).await.is_some(),
            is_kept,
            "{key}={value}"
        );
    }
}

#[tokio::test]
async fn mistyped_cluster_in_a_saved_event_is_corrected_in_that_event() {
    let account = LocalAws::account();
    cluster_with_lost_members(&account, &ALL_MEMBERS).await;
    let shell = TestShell::new(&account);
    let mut apply = shell.run_json("plan").await["apply"].take();
    apply["cluster"] = format!("{CLUSTER}.").into();

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, apply.to_string()).unwrap();
    let output = shell.run(&format!("apply {}", file.path().display())).await;

    let mut lines = output.stderr.lines();
    let suggested = lines.find(|line| line.contains("etcd-backup apply"));
    assert!(
        suggested.is_some_and(|line| !line.contains("--cluster")),
        "{output:?}"
    );
}

#[tokio::test]
async fn mistyped_lists_of_etcd_clusters_lead_to_a_plan_of_both() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    for etcd in ["main", "events"] {
        cluster.verified_point(etcd, &hours_ago(1)).await;
    }
    let console = LambdaConsole::start(&account).await;
    let names =
        |plan: Value| -> Vec<Value> { parts(&plan).map(|it| it["etcd_cluster"].clone()).collect() };

    let as_list = json!({"cluster": CLUSTER, "etcd_cluster": ["Main", "events"]});
    let planned = console.plan.invoke(as_list.clone()).await.unwrap();
    assert_eq!(names(planned), ["main", "events"]);
    for (cluster, etcd) in [(CLUSTER, "main,event"), ("k8s.exampel.com", "main,events")] {
        let typed = json!({"cluster": cluster, "etcd_cluster": etcd});
        let error = console.plan.invoke(typed).await.unwrap_err();
        let mut suggested = events_with(&json!(error.summary()), "etcd_cluster");
        suggested.retain(|event| event["etcd_cluster"] != "main");
        assert_eq!(suggested.len(), 1, "{error}");
        let planned = console.plan.invoke(suggested.remove(0)).await.unwrap();
        assert_eq!(names(planned), ["main", "events"]);
    }
    for function in [&console.backup, &console.verify] {
        let error = function.invoke(as_list.clone()).await.unwrap_err();
        assert!(
            error.summary().contains("etcd_cluster: takes one name"),
            "{error}"
        );
    }
    let error = console
        .plan
        .invoke(json!({"snapshto_id": "snap-1"}))
        .await
        .unwrap_err();
    assert!(error.summary().contains("`snapshot_id`"), "{error}");
}
