//! Checks that the events in `docs/console.md` work as described, and that its excerpts match the
//! real responses.

use scenarios::{DiskFixture, LocalAws};
use serde_json::json;

use super::*;
use crate::readme::{assert_excerpt_in, json_blocks};
use crate::recover::start_backed_up_cluster;

/// A section of `docs/console.md`, covering one task.
struct DocSection {
    text: &'static str,
    /// The documented responses that have not been checked yet, in reverse order.
    responses: Vec<&'static str>,
}

impl DocSection {
    fn from_title(title: &str) -> Self {
        let mut sections = include_str!("../../../docs/console.md").split("\n## ");
        let text = sections.find(|text| text.starts_with(title)).unwrap();
        let responses = text.split("```js\n").skip(1);
        let mut responses: Vec<&str> = responses
            .map(|rest| rest.split("```").next().unwrap())
            .collect();
        responses.reverse();
        Self { text, responses }
    }

    fn event(&self) -> Value {
        json_blocks(self.text).remove(0)
    }

    /// Sends `event` and asserts that the response matches the section's next example.
    async fn assert_response(&mut self, function: &RunningFunction, event: Value) -> Value {
        let response = function.invoke(event).await.unwrap();
        assert_excerpt_in(self.responses.pop().unwrap(), &function.console_output());
        response
    }
}

/// Creates a cluster, backs it up with the documented event, and verifies the backup as the stack
/// would.
async fn create_and_back_up<'a>(
    account: &'a LocalAccount,
    console: &LambdaConsole,
) -> KopsCluster<'a> {
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(account)
        .await;
    let event = DocSection::from_title("Back up now").event();
    let response = console.backup.invoke(event).await.unwrap();
    for member in response["recovery_points"][0]["members"]
        .as_array()
        .unwrap()
    {
        let disk = DiskFixture::for_member(member["member"].as_str().unwrap());
        account
            .put_disk(member["snapshot"].as_str().unwrap(), &disk.blocks)
            .await;
    }
    let main = json!({"cluster": CLUSTER, "etcd_cluster": "main"});
    console.verify.invoke(main).await.unwrap();
    cluster
}

/// Returns the documented event that plans the restore of a snapshot.
fn snapshot_event(snapshot: &str) -> Value {
    let mut event = DocSection::from_title("Restore this snapshot").event();
    *event.get_mut("snapshot_id").unwrap() = json!(snapshot);
    event
}

/// Returns the IDs of the volumes whose tags exactly match a member's original kops tags.
async fn member_volume_ids(account: &LocalAccount, cluster: &KopsCluster<'_>) -> Vec<String> {
    let mut volumes = account.volumes().await;
    volumes.retain(|volume| cluster.volumes().any(|member| member.tags == volume.tags));
    volumes.into_iter().map(|volume| volume.id).collect()
}

#[test]
fn readme_shows_documented_snapshot_event() {
    let mut code_spans = include_str!("../../../README.md").split('`');
    let event = DocSection::from_title("Restore this snapshot").event();
    assert!(code_spans.any(|span| span.parse::<Value>().is_ok_and(|shown| shown == event)));
}

#[tokio::test]
async fn documented_rollback_restores_the_point_before_its_time() {
    let account = LocalAws::account();
    let LambdaConsole { plan, restore, .. } = &LambdaConsole::start(&account).await;
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let mut wanted = Vec::new();
    for etcd in ["main", "events"] {
        let before = cluster.verified_point(etcd, "2026-11-23T18:00:00Z").await;
        wanted.extend(before.into_values());
        cluster.verified_point(etcd, "2026-11-23T20:00:00Z").await;
    }
    let event = DocSection::from_title("Roll back to a time").event();
    assert!(json_blocks(include_str!("../../../README.md")).contains(&event));

    let planned = plan.invoke(event).await.unwrap();
    restore.invoke(planned["apply"].clone()).await.unwrap();

    let mut restored = Vec::new();
    for id in member_volume_ids(&account, &cluster).await {
        restored.extend(account.volume(&id).await.unwrap().snapshot);
    }
    restored.sort();
    wanted.sort();
    assert_eq!(restored, wanted);
}

/// Returns the snapshot of `main`'s member a.
async fn lose_all_volumes(account: &LocalAccount, cluster: &KopsCluster<'_>) -> String {
    let slot = hours_ago(1);
    let mut main = cluster.past_point("main", &slot).with_staged_start().await;
    cluster
        .past_point("events", &slot)
        .with_staged_start()
        .await;
    for volume in cluster.volumes() {
        account.delete_volume(&volume.id).await;
    }
    main.remove("a").unwrap()
}

#[tokio::test]
async fn documented_snapshot_event_restores_six_lost_volumes() {
    let account = LocalAws::account();
    let LambdaConsole { plan, restore, .. } = &LambdaConsole::start(&account).await;
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let snapshot = lose_all_volumes(&account, &cluster).await;

    let mut section = DocSection::from_title("Restore this snapshot");
    section
        .assert_response(plan, snapshot_event(&snapshot))
        .await;
    let planned = plan.invoke(copy_event(plan, "plan")).await.unwrap();
    let applied = section
        .assert_response(restore, planned["apply"].clone())
        .await;
    start_nodes(&account).await;
    restore.invoke(applied["then"].clone()).await.unwrap();
    assert_eq!(member_volume_ids(&account, &cluster).await.len(), 6);
}

#[tokio::test]
async fn documented_events_start_recovery() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    plane.destroy_volumes("main", &["a", "b"]).await;
    let recover = &plane.recover_function().start().await;

    let section = DocSection::from_title("Recover from the Lambda console");
    recover.invoke(section.event()).await.unwrap();
    recover.invoke(copy_event(recover, "apply")).await.unwrap();
    assert_eq!(account.executions().await.len(), 1);
}

#[tokio::test]
async fn documented_events_restore_latest_point() {
    let account = LocalAws::account();
    let LambdaConsole { plan, restore, .. } = &LambdaConsole::start(&account).await;
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    lose_all_volumes(&account, &cluster).await;

    let list = DocSection::from_title("What can I restore?");
    plan.invoke(list.event()).await.unwrap();
    let from_list = plan.invoke(copy_event(plan, "plan")).await.unwrap();

    let latest = DocSection::from_title("Restore the latest recovery point");
    let planned = plan.invoke(latest.event()).await.unwrap();
    assert_eq!(planned["members"], from_list["members"]);
    let applied = restore.invoke(planned["apply"].clone()).await.unwrap();
    start_nodes(&account).await;
    restore.invoke(applied["then"].clone()).await.unwrap();
    assert_eq!(member_volume_ids(&account, &cluster).await.len(), 6);
}

#[tokio::test]
async fn documented_events_restore_snapshot_and_undo() {
    let account = LocalAws::account();
    let console = LambdaConsole::start(&account).await;
    let LambdaConsole { plan, restore, .. } = &console;
    let cluster = create_and_back_up(&account, &console).await;
    let old_volumes = member_volume_ids(&account, &cluster).await;
    let snapshot = account.snapshots().await.remove(0).id;
    start_nodes(&account).await;

    plan.invoke(snapshot_event(&snapshot)).await.unwrap();
    let waiting = plan.invoke(copy_event(plan, "plan")).await.unwrap();
    assert_eq!(waiting["refusals"][0]["type"], "VolumeAttached");
    stop_nodes(&account).await;
    plan.invoke(copy_event(plan, "plan")).await.unwrap();
    restore.invoke(copy_event(plan, "apply")).await.unwrap();
    start_nodes(&account).await;
    restore.invoke(copy_event(restore, "then")).await.unwrap();

    let mut restored = Vec::new();
    for volume in member_volume_ids(&account, &cluster).await {
        restored.extend(account.volume(&volume).await.unwrap().snapshot);
    }
    assert!(
        restored.len() == 3 && restored.contains(&snapshot),
        "{restored:?}"
    );

    stop_nodes(&account).await;
    restore.invoke(copy_event(restore, "undo")).await.unwrap();
    assert_eq!(member_volume_ids(&account, &cluster).await, old_volumes);
}
