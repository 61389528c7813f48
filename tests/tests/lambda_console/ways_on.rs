//! The events that a plan suggests are safe to send.

use scenarios::contract::warns;
use scenarios::{Disk, LocalAws, events};
use serde_json::json;

use super::*;
use crate::recover::ALL;

fn newest_point() -> Value {
    events::about(CLUSTER, "main", json!({}))
}

#[tokio::test]
async fn the_event_that_checks_the_policies_changes_nothing() {
    let account = LocalAws::account();
    having_lost(&account, &ALL).await;
    let Console { plan, restore, .. } = Console::of(&account).await;
    plan.invoke(newest_point()).await.unwrap();

    account.forget_calls().await;
    let checked = restore.invoke(copied(&plan, "plan")).await.unwrap();
    assert_eq!(checked["outcome"], "planned");
    let calls = account.all_calls().await;
    assert!(
        calls
            .iter()
            .any(|call| call.param("DryRun") == Some("true"))
    );
    assert!(account.writes().await.is_empty());
}

#[tokio::test]
async fn a_plan_warns_before_it_retires_a_survivor() {
    for (lost, is_warned) in [(1, false), (2, true), (3, false)] {
        let account = LocalAws::account();
        having_lost(&account, &ALL[..lost]).await;
        let plan = Function::plan()
            .in_stack("plan")
            .account(&account)
            .start()
            .await;
        let first = plan.invoke(newest_point()).await.unwrap();
        let ready = plan.invoke(first["plan"].clone()).await.unwrap();
        assert!(ready["apply"].is_object(), "{ready}");
        for response in [&first, &ready] {
            assert_eq!(warns(response, "WritesLost", &[]), is_warned, "{response}");
            let summary = response["summary"].as_str().unwrap();
            assert_eq!(
                summary.contains("etcd-backup recover"),
                is_warned,
                "{summary}"
            );
        }

        let mut of_dashboard = first["plan"].clone();
        of_dashboard["widgetContext"] = json!({});
        let view = plan.invoke(of_dashboard).await.unwrap();
        let (above_the_button, _) = view
            .as_str()
            .unwrap()
            .split_once("Apply this plan")
            .unwrap();
        assert_eq!(above_the_button.contains("etcd-backup recover"), is_warned);
    }
}

#[tokio::test]
async fn a_plan_of_an_older_point_leads_to_the_newer_one_that_is_not_verified_yet() {
    let account = LocalAws::account();
    let mut cluster = having_lost(&account, &[]).await;
    for (member, snapshot) in cluster.past_point("main", &hours_ago(0)).await {
        let disk = Disk::fixture(&format!("member-{member}"));
        account.put_disk(&snapshot, &disk.bytes).await;
        cluster.lose("main", &member).await;
    }
    let Console { verify, plan, .. } = Console::of(&account).await;
    let older = plan.invoke(newest_point()).await.unwrap();
    assert_eq!(older["recovery_point"], hours_ago(1));
    verify.invoke(copied(&plan, "verify")).await.unwrap();
    let newer = plan.invoke(copied(&verify, "plan")).await.unwrap();
    assert_eq!(newer["apply"]["recovery_point"], hours_ago(0));
}
