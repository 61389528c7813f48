//! `recover` gives up a survivor only on evidence, or when the operator says so.

use scenarios::executions::STEP_TIMEOUT;
use scenarios::{DiskFixture, RunningFunction};

use super::function::{invoke_expecting, last_suggested_event, start_execution};
use super::survivors::setup_single_survivor;
use super::*;

const QUOTA: &str = "SnapshotLimitExceeded";

/// Lets dry runs pass, because EC2 checks only their permissions.
async fn exhaust_quota(account: &LocalAccount, volume: &str) {
    let snapshots = account.fail_next("CreateSnapshot").on_volume(volume);
    let real_calls = snapshots.body_lacks("DryRun=true").always();
    real_calls.with_error(QUOTA, 400).await;
}

/// Sends `{}`, and returns the summary and the answer that gives up the survivors.
async fn expect_question(function: &RunningFunction) -> (String, Value) {
    let asked = invoke_expecting(function, &json!({}), "refused").await;
    assert_eq!(
        asked["recover"],
        Value::Null,
        "the summary should not choose"
    );
    let advice = asked["refusals"][0]["advice"].as_array().unwrap();
    let mut events = advice.iter().map(|piece| &piece["do"]["recover"]);
    let rollback = events.rfind(|event| event.is_object()).unwrap();
    (asked["summary"].to_string(), rollback.clone())
}

async fn recover_with(account: &LocalAccount, function: &RunningFunction, event: Value) -> Value {
    let mut execution = start_execution(account, function, event).await;
    let result = execution.finish(function, STEP_TIMEOUT).await;
    assert_eq!(result["outcome"], "recovered", "{result:#}");
    result
}

async fn lose_a_and_b_of_both(account: &LocalAccount) -> ControlPlane<'_> {
    let (plane, _) = start_backed_up_cluster(account, &["main", "events"]).await;
    for etcd in ["main", "events"] {
        plane.destroy_volumes(etcd, &["a", "b"]).await;
    }
    plane
}

#[tokio::test]
async fn survivor_is_kept_once_the_snapshot_quota_is_raised() {
    let account = LocalAws::account();
    let (plane, _, survivor) = setup_single_survivor(&account).await;
    let function = plane.recover_function().start().await;
    exhaust_quota(&account, &survivor).await;

    let (summary, _) = expect_question(&function).await;
    assert!(summary.contains(QUOTA), "{summary}");

    account.clear_faults().await;
    recover_with(&account, &function, json!({})).await;
    assert_eq!(plane.live_volume("main", "c").await, Some(survivor));
}

#[tokio::test]
async fn answer_gives_up_only_the_survivor_that_was_asked_about() {
    let account = LocalAws::account();
    let plane = lose_a_and_b_of_both(&account).await;
    let [main, events] = ["main", "events"].map(|etcd| plane.kops.volume(etcd, "c"));
    let function = plane.recover_function().start().await;
    exhaust_quota(&account, main).await;

    let (_, rollback) = expect_question(&function).await;
    let rolled_back = recover_with(&account, &function, rollback).await;
    let first_step = json!({"advice": [rolled_back["advice"][0]]});
    recover_with(&account, &function, last_suggested_event(&first_step)).await;

    assert!(is_restored(&account, &plane, "main").await);
    assert_eq!(plane.live_volume("events", "c").await.unwrap(), events);
    assert!(plane.live_volume("events", "a").await.is_some());
}

#[tokio::test]
async fn unreadable_survivor_of_events_does_not_delay_the_rebuild_of_main() {
    let account = LocalAws::account();
    let plane = lose_a_and_b_of_both(&account).await;
    let [main, events] = ["main", "events"].map(|etcd| plane.kops.volume(etcd, "c"));
    let function = plane.recover_function().start().await;
    let planned = invoke_expecting(&function, &json!({}), "planned").await;
    let mut snapshots = account.snapshots().await.into_iter();
    let temporary = snapshots.rfind(|it| it.volume == events).unwrap();
    assert!(planned["probes"].to_string().contains(&temporary.id));
    let reads = account.fail_next("ListSnapshotBlocks").always();
    let denial = reads.on_snapshot(&temporary.id);
    denial.with_error("AccessDeniedException", 403).await;

    let planned = invoke_expecting(&function, &json!({}), "planned").await;
    let summary = planned["summary"].as_str().unwrap();
    assert!(summary.contains("ListSnapshotBlocks"), "{summary}");
    recover_with(&account, &function, json!({})).await;

    assert_eq!(plane.live_volume("main", "c").await.unwrap(), main);
    assert!(is_restored(&account, &plane, "events").await);
}

/// The last backup has both volumes, so it does not show which one the member used.
#[tokio::test]
async fn survivor_with_a_backed_up_duplicate_is_kept_once_that_is_untagged() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let original = plane.kops.get("main", "c");
    let mut snapshots = account.snapshots().await.into_iter();
    let source = snapshots.find(|it| it.volume == original.id).unwrap();
    advance_clock(&account, 5).await;
    let request = account.ec2().create_volume().snapshot_id(source.id);
    let copy = request.availability_zone(&original.zone).send().await;
    let copy = copy.unwrap().volume_id.unwrap();
    account.tag(&copy, &original.tags).await;
    advance_clock(&account, 10).await;
    shell.run("backup").await;
    plane.destroy_volumes("main", &["a", "b"]).await;
    advance_clock(&account, 15).await;
    let function = plane.recover_function().start().await;

    let (summary, _) = expect_question(&function).await;
    assert!(
        summary.contains(&format!("delete-tags --resources {copy}")),
        "{summary}"
    );

    account.untag(&copy, &["k8s.io/etcd/main"]).await;
    let planned = invoke_expecting(&function, &json!({}), "planned").await;
    assert_eq!(planned["etcd_clusters"][0]["continued_from"], json!(["c"]));
}

#[tokio::test]
async fn failed_snapshot_is_taken_again_after_the_question() {
    let account = LocalAws::account();
    let (plane, _, survivor) = setup_single_survivor(&account).await;
    let function = plane.recover_function().start().await;
    account.keep_snapshots_pending().await;
    let waiting = invoke_expecting(&function, &json!({}), "waiting").await;
    advance_clock(&account, 5).await;
    let temp_snapshot = waiting["probes"][0].as_str().unwrap();
    account.change_snapshots(temp_snapshot).state("error").await;

    expect_question(&function).await;

    invoke_expecting(&function, &json!({}), "waiting").await;
    account.settle_snapshots().await;
    let planned = invoke_expecting(&function, &json!({}), "planned").await;
    assert_eq!(planned["etcd_clusters"][0]["continued_from"], json!(["c"]));
    assert!(!is_retired(&account, &survivor).await);
}

#[tokio::test]
async fn survivor_with_an_alarm_is_rolled_back_with_the_cause_and_can_be_exported() {
    let account = LocalAws::account();
    let (plane, shell, survivor) = setup_single_survivor(&account).await;
    let full = DiskFixture::load("nospace-3.5");
    plane.overwrite(&survivor, &full.blocks).await;
    advance_clock(&account, 5).await;
    let function = plane.recover_function().start().await;

    let planned = invoke_expecting(&function, &json!({}), "planned").await;
    let summary = planned["summary"].as_str().unwrap();
    assert!(
        summary.contains("NOSPACE") && summary.contains("`export`"),
        "{summary}"
    );

    recover_with(&account, &function, json!({})).await;
    assert!(is_retired(&account, &survivor).await);
    let mut snapshots = account.snapshots().await.into_iter();
    let saved = snapshots.rfind(|it| it.volume == survivor).unwrap();
    let store = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}";
    let export = format!(
        "export --snapshot {} --store {store} --allow-degraded",
        saved.id
    );
    let exported = shell.run_json(&export).await;
    assert_eq!(
        exported["revision"], full.ground_truth["revision"],
        "{exported:#}"
    );
}
