//! A restore asks before it loses data that the operator can still keep.

use scenarios::DiskFixture;
use scenarios::LocalAws;
use serde_json::json;

use super::single_node::{DAY, NEW, OLD, SingleNode, events_with};
use super::*;
use crate::recover::{is_restored, start_backed_up_cluster};

/// Returns the events of the last response's question, and asserts that nothing was restored.
async fn answers(site: &SingleNode<'_>, responses: &[Value]) -> Vec<Value> {
    let asked = responses.last().unwrap();
    assert_eq!(site.restored_point("main").await, None, "{responses:#?}");
    assert!(asked["apply"].is_null());
    events_with(&asked["suggestion"]["message"], "cluster")
}

/// Follows the summaries for a cluster of any size.
async fn site_of<'a>(account: &'a LocalAccount, cluster: KopsCluster<'a>) -> SingleNode<'a> {
    let console = LambdaConsole::start(account).await;
    SingleNode {
        account,
        cluster,
        console,
    }
}

#[tokio::test]
async fn survivor_is_retired_only_by_the_answer_that_says_so() {
    for first in [
        json!({}),
        json!({"cluster": CLUSTER}),
        json!({"cluster": CLUSTER, "recovery_point": hours_ago(1)}),
    ] {
        let account = LocalAws::account();
        let site = site_of(
            &account,
            cluster_with_lost_members(&account, &["b", "c"]).await,
        )
        .await;

        let responses = site.follow(first).await;
        let mut answers = answers(&site, &responses).await;
        assert!(
            responses.last().unwrap()["recover"].is_object(),
            "{responses:#?}"
        );

        let planned = site
            .console
            .plan
            .invoke(answers.pop().unwrap())
            .await
            .unwrap();
        site.console
            .restore
            .invoke(planned["apply"].clone())
            .await
            .unwrap();
        assert_eq!(site.restored_point("main").await, Some(hours_ago(1)));
    }
}

#[tokio::test]
async fn blank_duplicate_is_untagged_instead_of_restoring_older_data() {
    // EC2 gives random IDs, so this tries both orders.
    let mut orders = std::collections::BTreeSet::new();
    while orders.len() < 2 {
        let account = LocalAws::account();
        let site = SingleNode::create(&account, &["main"]).await;
        site.back_up_after(1, OLD).await;
        scenarios::clock::skip(std::time::Duration::from_mins(10));
        let intact = site.cluster.volume("main", "a");
        let blank = site.cluster.duplicate("main", "a").await;
        if !orders.insert(blank.as_str() < intact) {
            continue;
        }
        back_up_both(&site, intact, None).await;
        let node = site
            .cluster
            .launch_node(&site.cluster.get("main", "a").zone)
            .await;
        account.attach(&blank, &node, "/dev/xvdu").await;
        back_up_both(&site, intact, Some(NEW)).await;

        let responses = site.follow(json!({})).await;

        assert_eq!(site.restored_point("main").await, None, "{responses:#?}");
        let advice = responses.last().unwrap()["suggestion"]["message"].to_string();
        assert!(
            advice.contains(&format!("delete-tags --resources {blank}")),
            "{responses:#?}"
        );
        assert!(!advice.contains(&format!("delete-tags --resources {intact}")));

        site.follow(answers(&site, &responses).await.remove(0))
            .await;
        assert!(site.restored_point("main").await.is_some());
    }
}

/// Backs up and verifies a member's intact volume, and its duplicate with this disk.
async fn back_up_both(site: &SingleNode<'_>, intact: &str, duplicate: Option<&str>) {
    scenarios::clock::skip(std::time::Duration::from_hours(3));
    let earlier = site.account.snapshots().await;
    let event = json!({"cluster": CLUSTER, "etcd_cluster": "main"});
    // A duplicate fails the run, but both volumes get a snapshot.
    let _ = site.console.backup.invoke(event.clone()).await;
    for snapshot in site.account.snapshots().await {
        let disk = if snapshot.volume == intact {
            Some(OLD)
        } else {
            duplicate
        };
        if let Some(disk) = disk.filter(|_| earlier.iter().all(|it| it.id != snapshot.id)) {
            site.account
                .put_disk(&snapshot.id, &DiskFixture::load(disk).blocks)
                .await;
        }
    }
    let _ = site.console.verify.invoke(event).await;
}

#[tokio::test]
async fn pending_point_is_skipped_only_by_the_answer_that_says_so() {
    for waits in [true, false] {
        let account = LocalAws::account();
        let mut site = SingleNode::create(&account, &["main"]).await;
        site.add_verified_points("main", OLD, &[1]).await;
        account.keep_snapshots_pending().await;
        site.console.backup.invoke(json!({})).await.unwrap();
        site.cluster.destroy_volume("main", "a").await;

        let [wait, skip] = answers(&site, &site.follow(json!({})).await)
            .await
            .try_into()
            .unwrap();

        if waits {
            for snapshot in account.settle_snapshots().await {
                account
                    .put_disk(&snapshot, &DiskFixture::load(OLD).blocks)
                    .await;
            }
        }
        site.follow(if waits { wait } else { skip }).await;
        let restored = site.restored_point("main").await.unwrap();
        assert_eq!(restored > hours_ago(1), waits);
    }
}

#[tokio::test]
async fn recover_skips_a_pending_point_only_with_an_earlier_time() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    scenarios::clock::skip(std::time::Duration::from_mins(10));
    let backup = shell.run_json("backup").await;
    for snapshot in account.snapshots().await {
        if backup.to_string().contains(&snapshot.id) {
            account
                .change_snapshots(snapshot.id.as_str())
                .state("pending")
                .await;
        }
    }
    plane.destroy_volumes("main", &["a", "b", "c"]).await;

    let asked = shell.run("recover --yes --json").await;
    assert!(!is_restored(&account, &plane, "main").await);

    let (_, answer) = asked
        .stdout
        .split_once("--at ")
        .unwrap_or_else(|| panic!("{asked:?}"));
    let (time, _) = answer.split_once('Z').unwrap();
    shell.run(&format!("recover --at {time}Z --yes")).await;
    assert!(is_restored(&account, &plane, "main").await);
}

#[tokio::test]
async fn unverified_point_is_skipped_only_by_the_answer_that_says_so() {
    for (answer, age) in [(0, 1), (1, 5 * DAY)] {
        let account = LocalAws::account();
        let mut site = SingleNode::create(&account, &["main"]).await;
        site.add_verified_points("main", OLD, &[5 * DAY]).await;
        site.add_points("main", OLD, &[1]).await;
        site.cluster.destroy_volume("main", "a").await;

        let responses = site
            .follow(json!({"cluster": CLUSTER, "verified": true}))
            .await;
        let mut event = answers(&site, &responses).await.remove(answer);

        if answer == 0 {
            event = site.console.verify.invoke(event).await.unwrap()["plan"].take();
        }
        site.follow(event).await;
        assert_eq!(site.restored_point("main").await, Some(hours_ago(age)));
    }
}

#[tokio::test]
async fn allow_unordered_does_not_skip_the_points_of_a_grown_cluster() {
    let account = LocalAws::account();
    account.freeze_clock(&hours_ago(200 * DAY)).await;
    let builder = KopsCluster::builder(CLUSTER).etcd(["main"]);
    let mut single = builder.members(["a"]).create(&account).await;
    single.past_point("main", &hours_ago(5 * DAY)).await;
    let first_volume = single.volume("main", "a").to_owned();
    account.freeze_clock(&hours_ago(5 * DAY - 1)).await;
    let mut grown = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    account.reset_clock().await;
    let tags = grown.get("main", "a").tags.clone();
    grown.destroy_volume("main", "a").await;
    account.tag(&first_volume, &tags).await;
    let console = LambdaConsole::start(&account).await;
    console.backup.invoke(json!({})).await.unwrap();
    single.destroy_volume("main", "a").await;
    for member in ["b", "c"] {
        grown.destroy_volume("main", member).await;
    }
    let site = site_of(&account, grown).await;

    let responses = site
        .follow(json!({"cluster": CLUSTER, "allow_unordered": true}))
        .await;

    let [verify, older] = answers(&site, &responses).await.try_into().unwrap();
    assert!(verify["recovery_point"].as_str() > Some(&hours_ago(1)));
    site.follow(older).await;
    assert_eq!(site.restored_point("main").await, Some(hours_ago(5 * DAY)));
}

#[tokio::test]
async fn status_and_plan_agree_on_the_etcd_clusters_to_restore() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    cluster.verified_point("main", &hours_ago(2)).await;
    cluster
        .verified_point("events", &hours_ago(2))
        .without_member("a")
        .await;
    for etcd in ["main", "events"] {
        for member in ["a", "b", "c"] {
            cluster.destroy_volume(etcd, member).await;
        }
    }
    let plan = TestFunction::in_default_stack("plan").account(&account);

    let status = plan.start().await.invoke(json!({})).await.unwrap();

    let offered = events_with(&status["etcd_clusters"][0]["next_steps"][0], "mode").remove(0);
    for event in [&offered, &status["plan"]] {
        assert!(event.to_string().contains("events"), "{status:#}");
    }
}
