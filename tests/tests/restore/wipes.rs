//! Wipes that other signs hide: a crash loop, and an unfinished restore.

use scenarios::clock;

use super::joint::live_volumes;
use super::*;
use crate::backup::hours_ago;

const BOTH: [&str; 2] = ["main", "events"];
const VERIFIED: &str = "etcd-backup/verified";
/// The position of an etcd that has just been created.
const NEW_ETCD: &str = "revision=1 index=8 term=2 last=2.8 commit=8 cluster=c2";

/// Creates six volumes, with a point from two hours ago that needs two stages.
async fn backed_up_cluster(account: &LocalAccount) -> KopsCluster<'_> {
    backed_up_with_stages(account, &BOTH).await
}

async fn backed_up_with_stages<'a>(account: &'a LocalAccount, staged: &[&str]) -> KopsCluster<'a> {
    account.freeze_clock(&hours_ago(24)).await;
    let cluster = KopsCluster::builder(CLUSTER).create(account).await;
    account.reset_clock().await;
    for etcd in BOTH {
        let point = cluster.verified_point(etcd, &hours_ago(2));
        if staged.contains(&etcd) {
            point.with_staged_start().await;
        } else {
            point.await;
        }
    }
    cluster
}

async fn start_nodes(account: &LocalAccount) {
    let live = live_volumes(account).await;
    let ids: Vec<&str> = live.iter().map(|volume| volume.id.as_str()).collect();
    account.attach_backdated(&ids, 90).await;
}

async fn stop_nodes(account: &LocalAccount) {
    for volume in live_volumes(account).await {
        account.detach(&volume.id).await;
    }
}

/// Returns the points that the volumes in use were restored from.
async fn restored_points(account: &LocalAccount) -> Vec<String> {
    let mut points = Vec::new();
    for source in live_volumes(account)
        .await
        .iter()
        .flat_map(|it| &it.snapshot)
    {
        let snapshot = account.snapshot(source).await.unwrap();
        points.push(snapshot.tags["etcd-backup/recovery-point"].clone());
    }
    points
}

/// Returns the event that follows these words in a message.
fn event_after(message: &str, words: &str) -> Value {
    let (_, rest) = message.split_once(words).expect(message);
    let mut events =
        serde_json::Deserializer::from_str(&rest[rest.find('{').unwrap()..]).into_iter();
    events.next().unwrap().unwrap()
}

/// etcd-manager v3.0.20260707 wipes etcd every 10 to 25 s while a restore command names a missing
/// backup, so that snapshots catch its keys before they reach the disk.
#[tokio::test]
async fn repeated_wipes_lead_to_the_restore_and_not_to_a_repair() {
    let account = LocalAws::account();
    let cluster = backed_up_cluster(&account).await;
    let verdict = format!("degraded {NEW_ETCD} starts=no reason=the keys are empty");
    for etcd in BOTH {
        let point = cluster.past_point(etcd, &hours_ago(1));
        point.tagged(VERIFIED, &verdict).await;
    }
    start_nodes(&account).await;
    let restore = start_restore(&account).await;

    let mut response = restore.invoke(json!({})).await.unwrap();

    stop_nodes(&account).await;
    for _ in 0..4 {
        assert!(
            !response.to_string().contains("Do not restore"),
            "{response:#}"
        );
        if response["apply"].is_null() {
            assert!(response["plan"].is_object(), "{response:#}");
            response = restore.invoke(response["plan"].take()).await.unwrap();
        }
    }
    let applied = restore.invoke(response["apply"].take()).await.unwrap();
    assert!(text(&applied["next_steps"][0]).contains("_command.json"));
    assert_eq!(restored_points(&account).await, vec![hours_ago(2); 4]);
}

/// Applies the first stage of a rollback, and backs it up after this etcd cluster was wiped. Returns
/// the event for the second stage.
async fn wipe_first_stage(account: &LocalAccount, wiped: &str, staged: &[&str]) -> Value {
    backed_up_with_stages(account, staged).await;
    let rollback = json!({"etcd_cluster": "main,events", "replace": true, "size": 30});
    let rollback = main_event(rollback);
    let mut applied = plan_and_apply(&start_restore(account).await, rollback).await;
    start_nodes(account).await;
    clock::skip(Duration::from_mins(5));
    let backup = TestFunction::named("backup").account(account).start().await;
    let earlier = account.snapshots().await;
    // The second stage's members have no volume to back up.
    let _ = backup.invoke(json!({"cluster": CLUSTER})).await;
    let verdict = format!("ok {NEW_ETCD}");
    for snapshot in account.snapshots().await {
        if !earlier.contains(&snapshot) && snapshot.tags["Name"].contains(wiped) {
            let verdict = tags::from_pairs([(VERIFIED, verdict.as_str())]);
            account.tag(&snapshot.id, &verdict).await;
        }
    }
    applied["then"].take()
}

#[tokio::test]
async fn second_stage_after_a_wipe_is_refused_with_the_way_back() {
    for (wiped, staged, follows_status) in [
        ("main", &BOTH[..], false),
        ("events", &BOTH, true),
        ("main", &["events"], false),
        ("main", &["events"], true),
        ("events", &["events"], true),
    ] {
        let account = LocalAws::account();
        let point = hours_ago(2);
        let then = wipe_first_stage(&account, wiped, staged).await;
        let restore = start_restore(&account).await;

        let mut advice = assert_refused(&account, &restore, &then, "FirstStageWiped").await;
        let listed = restore.invoke(json!({})).await.unwrap();

        assert_eq!(listed.get("then"), None, "{listed:#}");
        assert!(!advice.contains(r#""mode":"apply""#), "{advice}");
        if follows_status {
            advice = text(&listed["etcd_clusters"][0]["next_steps"][0]).to_owned();
        }
        stop_nodes(&account).await;
        restore
            .invoke(event_after(&advice, "to undo"))
            .await
            .unwrap();
        plan_and_apply(&restore, event_after(&advice, "to plan it again")).await;
        assert_eq!(
            restored_points(&account).await,
            vec![point; 6 - staged.len()]
        );
        assert!(live_volumes(&account).await.iter().all(|it| it.size == 30));
    }
}

#[tokio::test]
async fn accepting_the_new_data_allows_the_second_stage() {
    let account = LocalAws::account();
    let then = wipe_first_stage(&account, "main", &BOTH).await;
    let restore = start_restore(&account).await;
    let advice = assert_refused(&account, &restore, &then, "FirstStageWiped").await;
    let backup = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;

    backup
        .invoke(event_after(&advice, "on purpose"))
        .await
        .unwrap();

    restore.invoke(then).await.unwrap();
    assert_eq!(live_volumes(&account).await.len(), 6);
}
