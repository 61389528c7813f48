//! Volumes that an operator has made from a snapshot, or cloned with EC2's `CopyVolumes`.
//!
//! A clone has a `SourceVolumeId` (EC2's API reference, `Volume`). The reference does not say whether
//! it also has a `SnapshotId`, so these tests try both.

use std::time::Duration;

use scenarios::{LocalAws, clock};
use serde_json::json;

use super::single_node::{NEW, OLD, SingleNode, events_with};
use super::*;

const TEN_MINUTES: Duration = Duration::from_mins(10);

/// Gives the member a second volume, made from its only snapshot.
async fn add_copy(site: &SingleNode<'_>) -> String {
    clock::skip(TEN_MINUTES);
    let snapshot = site.account.snapshots().await.remove(0).id;
    let copy = site.cluster.duplicate("main", "a").await;
    site.account.change_volumes(&copy).snapshot(&snapshot).await;
    copy
}

/// Returns those of the volumes that the status calls newer, and those that a plan says to untag.
async fn advice_on<'v>(site: &SingleNode<'_>, volumes: [&'v str; 2]) -> [Vec<&'v str>; 2] {
    let status = site.status().await.to_string();
    let plan = site.console.plan.invoke(json!({"cluster": CLUSTER})).await;
    let plan = plan.unwrap();
    assert!(plan["apply"].is_null());
    let advice = plan["suggestion"]["message"].to_string();
    let (mut newer, mut untagged) = (volumes.to_vec(), volumes.to_vec());
    newer.retain(|id| status.contains(&format!("{id} has the newer data")));
    untagged.retain(|id| advice.contains(&format!("delete-tags --resources {id}")));
    [newer, untagged]
}

#[tokio::test]
async fn copy_is_never_preferred_for_being_newer() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    let original = site.cluster.volume("main", "a");
    site.cluster.attach("main", "a").await;
    site.back_up_after(1, OLD).await;
    let copy = add_copy(&site).await;
    let both = [original, copy.as_str()];

    let [newer, untagged] = advice_on(&site, both).await;
    assert_eq!((newer, untagged), (vec![original], vec![copy.as_str()]));

    // Once the node has stopped, nothing shows on which one etcd ran last.
    account.detach(original).await;
    let [newer, untagged] = advice_on(&site, both).await;
    assert_eq!((newer, untagged), (vec![], both.to_vec()));

    let responses = site.follow(json!({"cluster": CLUSTER})).await;
    let question = &responses.last().unwrap()["suggestion"]["message"];
    site.follow(events_with(question, "replace").remove(0))
        .await;
    for volume in both {
        let tags = account.volume(volume).await.unwrap().tags;
        assert!(!tags.contains_key("k8s.io/etcd/main"));
    }
}

#[tokio::test]
async fn volume_of_our_restore_is_preferred_to_a_later_copy() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    site.back_up_after(1, OLD).await;
    clock::skip(TEN_MINUTES);
    let rollback = json!({"cluster": CLUSTER, "etcd_cluster": "main", "replace": true});
    let applied = site.follow(rollback).await.pop().unwrap();
    let restored = applied["undo"]["volumes"]["a"].as_str().unwrap();
    let copy = add_copy(&site).await;

    let [newer, untagged] = advice_on(&site, [restored, &copy]).await;

    assert_eq!((newer, untagged), (vec![restored], vec![copy.as_str()]));
}

/// Moves the member to a clone of its volume. Returns the clone.
async fn move_to_clone(site: &mut SingleNode<'_>, snapshot: Option<&str>) -> String {
    clock::skip(TEN_MINUTES);
    let original = site.cluster.volume("main", "a").to_owned();
    let clone = site.cluster.replace("main", "a").await;
    let mut change = site.account.change_volumes(&clone).cloned_from(&original);
    if let Some(snapshot) = snapshot {
        change = change.snapshot(snapshot);
    }
    change.await;
    site.cluster.attach("main", "a").await;
    clone
}

#[tokio::test]
async fn clone_continues_its_sources_data() {
    for lists_snapshot in [false, true] {
        let account = LocalAws::account();
        let mut site = SingleNode::create(&account, &["main"]).await;
        site.back_up_after(1, OLD).await;
        let oldest = account.snapshots().await.remove(0).id;
        let newest = site.back_up_after(1, OLD).await;
        let clone = move_to_clone(&mut site, lists_snapshot.then_some(oldest.as_str())).await;

        let status = site.status().await;
        assert_eq!(status["etcd_clusters"][0]["need"], "nothing", "{status:#}");
        let plan = site.console.plan.invoke(json!({"cluster": CLUSTER})).await;
        assert_eq!(plan.unwrap()["recovery_point"], newest);

        // Without a verdict, a point of a blank volume would be skipped.
        clock::skip(TEN_MINUTES);
        site.console.backup.invoke(json!({})).await.unwrap();
        account.detach(&clone).await;
        site.cluster.destroy_volume("main", "a").await;
        site.follow(json!({"cluster": CLUSTER, "allow_unordered": true}))
            .await;
        let mut volumes = account.volumes().await.into_iter();
        let restored = volumes.find(|it| it.tags.contains_key("k8s.io/etcd/main"));
        let source = restored.unwrap().snapshot.unwrap();
        assert_eq!(account.snapshot(&source).await.unwrap().volume, clone);
    }
}

#[tokio::test]
async fn wipe_on_a_clone_raises_the_alarm() {
    let account = LocalAws::account();
    let mut site = SingleNode::create(&account, &["main"]).await;
    let good = site.back_up_after(1, OLD).await;
    move_to_clone(&mut site, None).await;

    site.back_up_after(1, NEW).await;

    assert_eq!(site.alarms().await[0]["last_before"], good);
}
