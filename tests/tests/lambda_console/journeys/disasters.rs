//! Follows two sections of `docs/disasters.md`, and runs their AWS commands as printed. The test stands
//! in for kops, and does what kops 1.35.1 did on simulated AWS.

use std::collections::BTreeMap;
use std::time::Duration;

use regex_lite::Regex;
use scenarios::cli::CommandOutput;
use scenarios::control_plane::STATE_BUCKET;
use scenarios::dashboard::Dashboard;
use scenarios::{LocalAccount, LocalAws, clock, stack};
use serde_json::{Value, json};

use super::journey::Journey;
use super::second_looks::backed_up_node;
use super::test_tab::{BOTH, three_nodes};
use crate::etcds::CLUSTER;
use crate::lambda_console::operator::{Invocation, summary};
use crate::lambda_console::single_node::events_with;

const MANUAL: &str = include_str!("../../../../docs/disasters.md");
const DELETION: &str = "Restore a deleted cluster";
const UPGRADE: &str = "Roll back a failed etcd upgrade";
/// Part of the key that records that step 4 has succeeded.
const MARKER: &str = "/backups/copied-back-";
const COMMAND: &str = "backups/etcd/main/control/2026-11-01T00:00:00Z-000000/_command.json";

/// Returns a section's code blocks in this language.
fn blocks(heading: &str, language: &str) -> Vec<String> {
    let mut sections = MANUAL.split("\n## ");
    let section = sections.find(|it| it.starts_with(heading)).unwrap();
    let opening = format!("```{language}\n");
    let blocks = section.split(&opening).skip(1);
    let code = blocks.map(|rest| textwrap::dedent(rest.split("```").next().unwrap()));
    code.collect()
}

/// Runs commands with the real AWS CLI. kops does nothing.
async fn try_run(journey: &Journey<'_>, commands: &str) -> CommandOutput {
    let python = stack::python();
    let tools = python.parent().unwrap().display();
    let script = format!("PATH='{tools}':$PATH\nkops() {{ :; }}\n{commands}");
    journey.plane.cli().run_shell(&script).await
}

/// Runs commands that must succeed, and returns their output.
async fn run(journey: &Journey<'_>, commands: &str) -> String {
    let output = try_run(journey, commands).await;
    assert_eq!((output.code, output.stderr.as_str()), (0, ""), "{output:?}");
    output.stdout
}

/// Returns the commands that find the deletion, and those that go on to copy the files back.
fn copy_back_commands(deleted_at: &str) -> (String, String) {
    let [find, list, copy, ..] = &blocks(DELETION, "sh")[..] else {
        panic!("the section should begin with three blocks");
    };
    let list = list.replacen("''", &format!("'{}'", deleted_at.trim()), 1);
    (find.clone(), format!("{find}{list}{copy}"))
}

async fn enable_versioning(journey: &Journey<'_>) {
    let versioning = "aws s3api put-bucket-versioning --versioning-configuration Status=Enabled";
    run(journey, &format!("{versioning} --bucket {STATE_BUCKET}")).await;
}

async fn put(journey: &Journey<'_>, file: &str, content: &str) {
    clock::skip(Duration::from_secs(1));
    journey
        .plane
        .state
        .put(&format!("{CLUSTER}/{file}"), content)
        .await;
}

async fn files(journey: &Journey<'_>) -> BTreeMap<String, Vec<u8>> {
    let bucket = &journey.plane.state;
    let mut files = BTreeMap::new();
    for key in bucket.keys().await {
        files.insert(key.clone(), bucket.get(&key).await.unwrap());
    }
    files.retain(|key, _| !key.contains(MARKER));
    files
}

/// Deletes what `kops delete cluster` does (`DeleteAllClusterState` in `vfsclientset/clientset.go`).
async fn delete_cluster(journey: &mut Journey<'_>) {
    journey.stop_nodes().await;
    journey
        .plane
        .change_groups("master-", json!({"is_gone": true}))
        .await;
    for etcd in BOTH {
        journey.plane.destroy_volumes(etcd, &["a"]).await;
    }
    let bucket = &journey.plane.state;
    for key in bucket
        .keys()
        .await
        .iter()
        .filter(|it| it.starts_with(&format!("{CLUSTER}/")))
    {
        bucket.delete(key).await;
    }
}

/// Restores with the section's event, and starts the nodes with the response's commands.
async fn restore_and_start(
    journey: &mut Journey<'_>,
    account: &LocalAccount,
    heading: &str,
    at: &str,
) -> Value {
    let mut event: Value = serde_json::from_str(&blocks(heading, "json").pop().unwrap()).unwrap();
    event["at"] = json!(at);
    let mut applied = journey.send("plan", &event).await;
    while applied["undo"].is_null() {
        applied = journey.follow(&applied).await;
    }

    start_nodes(journey, &applied).await;

    let mut attached = account.volumes().await;
    attached.retain(|volume| volume.instance.is_some() && volume.snapshot.is_some());
    assert_eq!(attached.len(), BOTH.len());
    applied
}

async fn start_nodes(journey: &Journey<'_>, response: &Value) {
    let steps = response["next_steps"].to_string();
    let start = Regex::new("aws autoscaling [^`]*").unwrap().find(&steps);
    run(journey, start.expect(&steps).as_str()).await;
    journey.wait_for_attachments().await;
}

#[tokio::test]
async fn deleted_and_recreated_cluster_gets_its_store_and_its_data_back() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    enable_versioning(&journey).await;
    put(&journey, "config", "first spec").await;
    put(&journey, "config", "last spec").await;
    put(
        &journey,
        "pki/private/kubernetes-ca/keyset.yaml",
        "original CA",
    )
    .await;
    journey
        .plane
        .state
        .put(&format!("{CLUSTER}.au/config"), "neighbor")
        .await;
    for file in [COMMAND, "instancegroup/removed"] {
        put(&journey, file, "{}").await;
        clock::skip(Duration::from_secs(1));
        journey
            .plane
            .state
            .delete(&format!("{CLUSTER}/{file}"))
            .await;
    }
    let expected = files(&journey).await;
    put(&journey, &COMMAND.replace("11-01", "11-02"), "pending").await;
    clock::skip(Duration::from_mins(10));
    delete_cluster(&mut journey).await;
    clock::skip(Duration::from_mins(10));
    for file in [
        "config",
        "pki/private/kubernetes-ca/keyset.yaml",
        "instancegroup/added",
    ] {
        put(&journey, file, "recreated").await;
    }

    let (find, _) = copy_back_commands("");
    let deleted_at = run(&journey, &find).await;
    run(&journey, &copy_back_commands(&deleted_at).1).await;

    // An operator who starts again must still find the original deletion first.
    assert!(run(&journey, &find).await.starts_with(&deleted_at));
    assert_eq!(files(&journey).await, expected);
    put(&journey, "instancegroup/master-a", "size 0").await;
    let after_step_5 = files(&journey).await;
    run(&journey, &copy_back_commands(&deleted_at).1).await;
    assert_eq!(files(&journey).await, after_step_5);
    journey.plane.kops_update().await;
    let zone = &journey.plane.kops.get("main", "a").zone;
    let stopped = json!({"zones": [zone], "min": 0, "max": 0, "desired": 0});
    journey
        .plane
        .add_group("master-a.masters", &["k8s.io/role/master"], stopped)
        .await;
    restore_and_start(&mut journey, &account, DELETION, deleted_at.trim()).await;
}

/// Gives each store the two files of 250 hourly backups.
async fn add_store_backups(journey: &Journey<'_>) {
    for etcd in BOTH {
        for hour in 0..250 {
            let time = clock::now() - Duration::from_hours(hour);
            let name = time.strftime("%FT%TZ-000001");
            for file in ["etcd.backup.gz", "_etcd_backup.meta"] {
                let key = format!("{CLUSTER}/backups/etcd/{etcd}/{name}/{file}");
                journey.plane.state.put(&key, "{}").await;
            }
        }
    }
}

/// Returns the name of the backup that has this file.
fn backup_name(key: &str) -> Option<&str> {
    key.split('/').nth(4).filter(|name| name.contains("Z-"))
}

#[tokio::test]
async fn slow_large_store_gets_what_a_restore_needs_first() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    enable_versioning(&journey).await;
    put(&journey, "config", "spec").await;
    put(&journey, "kops-version.txt", "1.35.1").await;
    put(&journey, "pki/private/kubernetes-ca/keyset.yaml", "CA").await;
    add_store_backups(&journey).await;
    let all = journey.plane.state.keys().await;
    clock::skip(Duration::from_mins(10));
    delete_cluster(&mut journey).await;
    let [_, _, copy, version, others] = &blocks(DELETION, "sh")[..] else {
        panic!("the section should have five blocks");
    };
    let deleted_at = run(&journey, &copy_back_commands("").0).await;
    let first_steps = copy_back_commands(&deleted_at).1;

    let output = run(&journey, &first_steps).await;

    assert_eq!(output.matches("/etcd-cluster-created ").count(), BOTH.len());
    // With an intact store, this is the first command.
    assert_eq!(run(&journey, version).await, "1.35.1");
    let bucket = &journey.plane.state;
    let back = bucket.keys().await;
    let mut missing = all.clone();
    missing.retain(|key| !back.contains(key));
    assert!(missing.len() > 990, "{back:#?}");
    for key in &missing {
        let store = key.split('/').nth(3);
        let same_store = all.iter().filter(|it| it.split('/').nth(3) == store);
        let newest = same_store.filter_map(|it| backup_name(it)).max();
        assert!(
            backup_name(key).is_some_and(|it| Some(it) < newest),
            "{key}"
        );
    }

    // The restore takes long enough for a CloudShell session to end.
    let steps_2_and_3 = first_steps.strip_suffix(copy).unwrap();
    let definitions = format!("{{\n{steps_2_and_3}}} > /dev/null");
    let listed = run(
        &journey,
        &format!("{definitions}\ncopy_back() {{ cat; }}\n{others}"),
    )
    .await;
    let order: Vec<&str> = listed.lines().filter_map(backup_name).collect();
    assert_eq!(order.len(), missing.len());
    assert!(order.is_sorted_by(|earlier, later| earlier >= later));

    // Each file takes the AWS CLI a second, so an interrupted run has copied most of them.
    for key in &missing[4..] {
        bucket.put(key, "{}").await;
    }
    account.clear_calls().await;
    for _ in 0..2 {
        run(&journey, &format!("{definitions}\n{others}")).await;
        let mut keys = bucket.keys().await;
        keys.retain(|key| !key.contains(MARKER));
        assert_eq!(keys, all);
    }
    assert_eq!(account.writes().await.len(), 4);
}

#[tokio::test]
async fn last_volume_of_a_half_deleted_cluster_leads_to_the_section() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.scheduled_backup().await;
    journey.stop_nodes().await;
    let gone = json!({"is_gone": true});
    journey.plane.change_groups("master-", gone).await;
    journey.plane.destroy_volumes("main", &["a", "b"]).await;
    journey
        .plane
        .destroy_volumes("events", &["a", "b", "c"])
        .await;

    let status = journey.send("plan", &json!({})).await;

    let summary = summary(&status);
    assert!(summary.contains("#restore-a-deleted-cluster"), "{summary}");
    assert!(!status.to_string().contains("Do not run `kops update`"));
}

#[tokio::test]
async fn interrupted_deletion_is_reported_and_its_volumes_are_kept() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    journey.stop_nodes().await;
    let gone = json!({"is_gone": true});
    journey.plane.change_groups("master-", gone).await;
    journey.note("The groups are deleted, and the volumes are intact.");

    let status = journey.send("plan", &json!({})).await;
    for etcd in status["etcd_clusters"].as_array().unwrap() {
        assert_eq!(etcd["finding"], "no-control-plane");
    }
    let dashboard = Dashboard::start(&account).await;
    let page = dashboard.open(CLUSTER, "main").await;
    journey.show("open the page of main", page).await;

    let mut event: Value = serde_json::from_str(&blocks(DELETION, "json").remove(0)).unwrap();
    event["at"] = json!(clock::now().strftime("%F %R").to_string());
    let asked = journey.send("plan", &event).await;

    assert!(asked["apply"].is_null());
    assert_eq!(Invocation::named_in(&asked), None);
    insta::assert_snapshot!(journey.transcript());
    let answer = events_with(&asked["suggestion"]["message"], "replace").remove(0);
    assert!(journey.send("plan", &answer).await["apply"].is_object());
}

#[tokio::test]
async fn intact_volumes_are_asked_about_if_the_groups_cannot_be_read() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    journey.stop_nodes().await;
    let failure = account.fail_next("DescribeAutoScalingGroups").always();
    failure.with_error("AccessDenied", 403).await;
    let volumes = account.volumes().await;
    let mut event: Value = serde_json::from_str(&blocks(DELETION, "json").remove(0)).unwrap();
    event["at"] = json!(clock::now().strftime("%F %R").to_string());

    for event in [json!({"cluster": CLUSTER}), event] {
        let planned = journey.send("plan", &event).await;
        let asked = journey.follow_to_end(planned).await;

        assert_eq!(account.volumes().await, volumes);
        let answer = events_with(&asked["suggestion"]["message"], "replace").remove(0);
        assert!(journey.send("plan", &answer).await["apply"].is_object());
    }
}

#[tokio::test]
async fn commands_leave_an_unversioned_store_alone() {
    let account = LocalAws::account();
    let journey = backed_up_node(&account).await;
    put(&journey, "config", "recreated").await;
    let expected = files(&journey).await;

    let output = try_run(&journey, &copy_back_commands("2099-01-01T00:00").1).await;

    assert_ne!(output.code, 0);
    assert_eq!(files(&journey).await, expected);
}

#[tokio::test]
async fn restore_without_groups_links_to_the_section_and_resizes_no_group() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    delete_cluster(&mut journey).await;
    journey.note("The groups, the volumes and the store are deleted.");

    let status = journey.send("plan", &json!({})).await;
    let planned = journey.follow(&status).await;
    let applied = journey.follow(&planned).await;

    assert!(summary(&status).contains("#restore-a-deleted-cluster"));
    let [before, after] = [planned, applied].map(|it| it["next_steps"].to_string());
    assert!(before.contains("#restore-a-deleted-cluster"), "{before}");
    assert!(!after.contains("aws autoscaling"), "{after}");
    insta::assert_snapshot!(journey.transcript());
    let status = journey.send("plan", &json!({})).await["etcd_clusters"].to_string();
    assert!(status.contains("#restore-a-deleted-cluster"), "{status}");
}

#[tokio::test]
async fn failed_upgrade_is_rolled_back_on_groups_without_room() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    let at = clock::now().to_string();
    journey.stop_nodes().await;
    journey
        .plane
        .change_groups("master-", json!({"max": 0}))
        .await;
    let node_config = "igconfig/control-plane/master-a/nodeupconfig.yaml";
    put(&journey, node_config, "KubernetesVersion: 1.33.5\n").await;

    let [revert, check, resize] = &blocks(UPGRADE, "sh")[..] else {
        panic!("the section should have three blocks");
    };
    let versions = run(&journey, &format!("{resize}{revert}{check}")).await;

    assert_eq!(versions.matches("etcdVersion").count(), BOTH.len());
    assert!(versions.contains("1.33.5"), "{versions}");
    let restored = restore_and_start(&mut journey, &account, UPGRADE, &at).await;

    // The way back to the upgraded data.
    journey.stop_nodes().await;
    journey
        .plane
        .change_groups("master-", json!({"max": 0}))
        .await;
    let undone = journey.send("restore", &restored["undo"]).await;
    start_nodes(&journey, &undone).await;
}
