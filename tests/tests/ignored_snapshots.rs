//! Tests that every function reports snapshots that exist but are ignored, and suggests a remedy.

use scenarios::contract::has_warning;
use scenarios::{KopsCluster, LocalAccount, LocalAws, RunningFunction, TestFunction, events};
use serde_json::{Value, json};

use crate::backup::hours_ago;

const CLUSTER: &str = "k8s.example.com";

/// Creates a cluster that lost its volumes after a third-party policy, such as a Cloud Custodian
/// one, copied all volume tags to their snapshots.
async fn setup_lost_cluster_with_copied_tags(account: &LocalAccount) {
    let mut cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(account)
        .await;
    cluster.seed_hourly_points("main", &hours_ago(2), 2).await;
    for snapshot in account.snapshots().await {
        let volume = account.volume(&snapshot.volume).await.unwrap();
        account.tag(&snapshot.id, &volume.tags).await;
    }
    for member in ["a", "b", "c"] {
        cluster.destroy_volume("main", member).await;
    }
}

async fn start_plan(account: &LocalAccount) -> RunningFunction {
    TestFunction::plan()
        .with_deployed_name("plan")
        .account(account)
        .start()
        .await
}

/// Extracts the backquoted `delete-tags` command from a message, with its resource IDs and tag
/// keys.
fn parse_delete_tags_command(message: &str) -> (&str, Vec<&str>, Vec<&str>) {
    let (_, command) = message
        .split_once("`aws ec2 delete-tags ")
        .expect("the message should include a delete-tags command");
    let command = command.split(" --region ").next().unwrap();
    let (ids, keys) = command
        .strip_prefix("--resources ")
        .unwrap()
        .split_once(" --tags ")
        .unwrap();
    (
        command,
        ids.split(' ').collect(),
        keys.split(' ')
            .map(|key| key.strip_prefix("Key=").unwrap())
            .collect(),
    )
}

#[tokio::test]
async fn every_function_suggests_fix_for_copied_tags() {
    let account = LocalAws::account();
    setup_lost_cluster_with_copied_tags(&account).await;
    let mut other = KopsCluster::builder("other.example.com")
        .etcd(["main"])
        .create(&account)
        .await;
    other.destroy_volume("main", "c").await;
    let backup = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;
    let main = json!({"cluster": CLUSTER, "etcd_cluster": "main"});

    let error = backup
        .invoke(events::scheduled(&hours_ago(0)))
        .await
        .unwrap_err();
    assert_eq!(error.error_type, "BackupIncomplete");
    let (first, last) = error
        .summary()
        .split_once("; main of k8s.example.com has no volumes")
        .expect("the summary should say that main has no volumes");
    assert!(
        first.contains("member c of main of other.example.com"),
        "{error}"
    );
    let (command, ids, keys) = parse_delete_tags_command(last);
    assert_eq!(
        ids.len(),
        3,
        "the command should cover one recovery point: {last}"
    );

    let plan = start_plan(&account).await;
    let listed = plan.invoke(json!({"mode": "list"})).await.unwrap();
    assert!(
        has_warning(
            &listed,
            "NotFound",
            &["main of k8s.example.com has no recovery points", command]
        ),
        "{listed:#}"
    );
    let verify = TestFunction::named("verify")
        .account(&account)
        .start()
        .await;
    let export = TestFunction::named("export")
        .account(&account)
        .env("STORE", "s3://backups/{cluster}/{etcd_cluster}");
    let objects = TestFunction::named("objects")
        .account(&account)
        .start()
        .await;
    for function in [&plan, &verify, &export.start().await, &objects] {
        let refused = function.invoke(main.clone()).await.unwrap_err();
        assert_eq!(refused.error_type, "NoSuchRecoveryPoint");
        assert!(refused.error_message.contains(command), "{refused}");
    }
    let console = TestFunction::named("console")
        .with_deployed_name("console")
        .account(&account)
        .start()
        .await;
    let view = console
        .invoke(json!({"widgetContext": {"theme": "dark", "forms": {"all": {}}, "params": {}}}))
        .await;
    let view = view.unwrap();
    assert!(
        view.as_str().unwrap().contains("Snapshots ignored"),
        "{view}"
    );
    assert!(view.as_str().unwrap().contains(command), "{view}");

    for id in ids {
        account.untag(id, &keys).await;
    }
    let listed = plan.invoke(json!({"mode": "list"})).await.unwrap();
    let points: Vec<&Value> = listed["recovery_points"]
        .as_array()
        .unwrap()
        .iter()
        .collect();
    assert_eq!(
        points
            .iter()
            .filter(|point| point["cluster"] == CLUSTER)
            .count(),
        1,
        "{listed:#}"
    );
    assert_eq!(points[0]["recovery_point"], hours_ago(2).as_str());
}

#[tokio::test]
async fn miscapitalized_name_is_refused_with_suggestion() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.past_point("main", &hours_ago(2)).await;
    let error = start_plan(&account)
        .await
        .invoke(json!({"cluster": CLUSTER.to_uppercase()}))
        .await
        .unwrap_err();
    assert_eq!(error.error_type, "NoSuchRecoveryPoint");
    let event = r#"`"cluster": "k8s.example.com", "etcd_cluster": "main"`"#;
    assert!(error.error_message.contains(event), "{error}");
}
