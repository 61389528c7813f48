//! Old volumes that return, on purpose or by accident.

use etcd_backup_contract::humanize::format_utc;
use std::time::Duration;

use scenarios::{LocalAws, clock};
use serde_json::json;

use super::operator::summary;
use super::single_node::{SingleNode, events_with};
use super::*;

/// One etcd at two revisions.
const EARLIER: &str = "clean-3.5";
const LATER: &str = "snapshotted-3.5";

/// Rolls `main` back, and returns the event that undoes it.
async fn roll_back(site: &SingleNode<'_>) -> Value {
    let rollback = json!({"cluster": CLUSTER, "etcd_cluster": "main", "replace": true});
    site.follow(rollback).await.pop().unwrap()["undo"].take()
}

async fn remove_tags(account: &LocalAccount, volume: &str) {
    let tags = account.volume(volume).await.unwrap().tags;
    let keys: Vec<&str> = tags.keys().map(String::as_str).collect();
    account.untag(volume, &keys).await;
}

#[tokio::test]
async fn old_volume_that_returns_by_accident_raises_the_alarm_once() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    site.add_verified_points("main", EARLIER, &[2]).await;
    let undo = roll_back(&site).await;
    let restored = undo["volumes"]["a"].as_str().unwrap();
    site.back_up_after(1, EARLIER).await;
    let left = site.back_up_after(5 * 24, EARLIER).await;
    // Terraform sets exactly the tags in its state.
    let old = site.cluster.get("main", "a");
    remove_tags(&account, &old.id).await;
    account.tag(&old.id, &old.tags).await;
    site.cluster.attach("main", "a").await;
    let step = site.status().await["etcd_clusters"][0]["next_steps"][0].to_string();
    // An undo would look the same, so neither is preferred.
    assert!(step.contains(restored) && step.contains(&old.id), "{step}");
    assert!(!step.contains("has the newer data"), "{step}");
    remove_tags(&account, restored).await;

    site.back_up_after(1, EARLIER).await;
    let newest = site.back_up_after(29 * 24, LATER).await;

    let [alarm] = &site.alarms().await[..] else {
        panic!("there should be one alarm");
    };
    assert_eq!(alarm["last_before"], left);
    assert_eq!(events_with(&alarm["message"], "accept_data"), [""; 0]);
    let status = site.status().await;
    assert_eq!(status["etcd_clusters"][0]["need"], "nothing");
    let plan = site
        .console
        .plan
        .invoke(status["plan"].clone())
        .await
        .unwrap();
    assert_eq!(plan["recovery_point"], newest);
    for response in [status, plan] {
        assert!(
            summary(&response).contains(&format_utc(left.as_str().unwrap().parse().unwrap())),
            "{response:#}"
        );
    }
    site.follow(events_with(&alarm["message"], "mode").remove(0))
        .await;
    assert_eq!(json!(site.restored_point("main").await), left);
    assert_eq!(
        site.status().await["etcd_clusters"][0].get("left_behind"),
        None
    );
}

#[tokio::test]
async fn duplicate_volume_that_has_run_for_days_is_not_called_older() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    site.add_verified_points("main", EARLIER, &[2]).await;
    roll_back(&site).await;
    site.back_up_after(1, EARLIER).await;
    let old = site.cluster.get("main", "a");
    remove_tags(&account, &old.id).await;
    account.tag(&old.id, &old.tags).await;
    site.cluster.attach("main", "a").await;
    clock::skip(Duration::from_hours(48));

    let backup = json!({"cluster": CLUSTER});
    site.console.backup.invoke(backup).await.unwrap_err();

    let status = site.status().await.to_string();
    let advice = format!("{} has the later ones", old.id);
    assert!(status.contains(&advice), "{status}");
}

#[tokio::test]
async fn only_a_late_undo_announces_and_raises_the_alarm() {
    for (hours, is_late) in [(23, false), (25, true)] {
        let account = LocalAws::account();
        let site = SingleNode::create(&account, &["main"]).await;
        site.add_verified_points("main", EARLIER, &[2]).await;
        let undo = roll_back(&site).await;
        site.back_up_after(1, EARLIER).await;
        site.back_up_after(hours, EARLIER).await;

        let undone = site.console.restore.invoke(undo).await.unwrap();
        site.back_up_after(1, EARLIER).await;

        assert_eq!(undone.to_string().contains("`DataReplaced`"), is_late);
        assert_eq!(site.alarms().await.len(), usize::from(is_late));
        site.back_up_after(30 * 24, EARLIER).await;
        assert_eq!(
            site.status().await["etcd_clusters"][0].get("left_behind"),
            None
        );
    }
}

#[tokio::test]
async fn blank_volume_that_an_undo_brings_back_has_no_data() {
    let account = LocalAws::account();
    let mut site = SingleNode::create(&account, &["main"]).await;
    site.add_verified_points("main", EARLIER, &[2]).await;
    let blank = site.cluster.replace("main", "a").await;
    let mut undo = roll_back(&site).await;
    site.back_up_after(1, EARLIER).await;

    undo["old_volumes"] = json!([blank]);
    site.console.restore.invoke(undo).await.unwrap();

    site.cluster.attach("main", "a").await;
    let status = site.status().await;
    assert_eq!(
        status["etcd_clusters"][0]["finding"], "unread-volumes",
        "{status:#}"
    );
}
