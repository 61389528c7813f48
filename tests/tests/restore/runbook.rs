//! Sends each of the runbook's sample event files in the situation that it is intended for.

use scenarios::RawSnapshot;

use super::*;

macro_rules! event {
    ($name:literal) => {
        serde_json::from_str::<Value>(include_str!(concat!("../../../events/", $name, ".json")))
            .unwrap()
    };
}

/// Plans with the `plan` function, and applies with the `restore` function.
async fn apply_runbook_event(account: &LocalAccount, plan: Value) -> Value {
    let functions = [TestFunction::plan(), TestFunction::named("restore")];
    let [planner, restorer] = functions.map(|function| {
        function
            .account(account)
            .env("FOREIGN_SNAPSHOTS", "account")
    });
    let apply = plan_restore(&planner.start().await, plan).await;
    let result = restorer.start().await.invoke(apply.clone()).await;
    result.unwrap_or_else(|error| panic!("{apply}: {error}"))
}

/// Copies `fields` from a response's event into a saved template event, and asserts that the two
/// are then equal.
fn fill_in_template(mut saved: Value, given: &Value, fields: &[&str]) -> Value {
    for field in fields {
        assert!(saved.get(field).is_some(), "{field}");
        saved[field] = given[field].clone();
    }
    assert_eq!(saved, *given);
    saved
}

#[tokio::test]
async fn list_event_lists_recovery_points() {
    let account = LocalAws::account();
    single_member_cluster(&account).await;
    let listed = TestFunction::plan()
        .account(&account)
        .start()
        .await
        .invoke(event!("plan/list"))
        .await
        .unwrap();
    assert_eq!(listed["recovery_points"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn lost_cluster_event_restores_all_volumes() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    for etcd in ["main", "events"] {
        cluster.verified_point(etcd, POINT).await;
        for member in MEMBERS {
            cluster.destroy_volume(etcd, member).await;
        }
    }
    let event = event!("plan/plan-lost");
    assert!(is_accepted(&apply_runbook_event(&account, event).await));
    assert_eq!(account.volumes().await.len(), 6);
}

#[tokio::test]
async fn snapshot_event_restores_a_lost_volume() {
    let account = LocalAws::account();
    let mut cluster = single_member_cluster(&account).await;
    cluster.destroy_volume("main", "a").await;
    let snapshot = json!({"snapshot_id": account.snapshots().await[0].id});
    let event = fill_in_template(event!("plan/plan-snapshot"), &snapshot, &["snapshot_id"]);
    assert!(is_accepted(&apply_runbook_event(&account, event).await));
}

#[tokio::test]
async fn rollback_event_can_be_applied_and_undone() {
    let account = LocalAws::account();
    let cluster = three_member_cluster(&account).await;
    cluster.verified_point("main", "2026-11-23T03:00:00Z").await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;
    // A plan is valid for a day, and the file is older.
    let message = assert_refused(
        &account,
        &restore,
        &event!("restore/apply"),
        "InvalidRequest",
    )
    .await;
    assert!(
        message.contains("is more than a day old; plan again"),
        "{message}"
    );
    let plan = plan_restore(
        &TestFunction::plan().account(&account).start().await,
        event!("plan/plan-roll-back"),
    )
    .await;
    let shown = ["id", "recovery_point", "snapshots", "retire", "plan"];
    let result = finish_restore(
        &restore,
        &fill_in_template(event!("restore/apply"), &plan, &shown),
    )
    .await;
    assert_eq!(result["recovery_point"], POINT);

    let undo = fill_in_template(
        event!("restore/undo"),
        &result["undo"],
        &["volumes", "old_volumes"],
    );
    restore.invoke(undo).await.unwrap();
    assert_volumes_unchanged(&account, &before).await;
}

#[tokio::test]
async fn then_event_runs_second_stage() {
    let account = LocalAws::account();
    two_stage_cluster(&account).await;
    let first = apply_runbook_event(&account, event!("plan/plan-roll-back")).await;
    account
        .attach_backdated(&stage_volumes(&first, 1), 90)
        .await;
    let then = fill_in_template(
        event!("restore/then"),
        &first["then"],
        &["id", "snapshots", "retire"],
    );
    finish_restore(&start_restore(&account).await, &then).await;
}

#[tokio::test]
async fn member_with_failed_snapshot_joins_empty() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    cluster
        .verified_point("main", POINT)
        .with_state("a", "error")
        .await;
    let result = apply_runbook_event(&account, event!("plan/plan-others-empty")).await;
    assert!(is_accepted(&result), "{result:#}");
    assert!(
        any_contains_all(&result["next_steps"], &["are healthy, replace a"]),
        "{result:#}"
    );
    assert!(
        claimants(&account, "a").await.is_empty(),
        "member a should have no volume, so that its old data cannot reach the restored members"
    );
}

#[tokio::test]
async fn foreign_snapshot_is_restored() {
    let account = LocalAws::account();
    let foreign =
        RawSnapshot::new("vol-00000000000000001", POINT).with_id("snap-0123456789abcdef0");
    account.seed_snapshots(&[foreign]).await;
    assert!(is_accepted(
        &apply_runbook_event(&account, event!("plan/plan-foreign-snapshot")).await
    ));
}

#[tokio::test]
async fn inspection_event_creates_volume() {
    let account = LocalAws::account();
    three_member_cluster(&account).await;
    let result = apply_runbook_event(&account, event!("plan/plan-inspection")).await;
    let expected = [
        "Attach each new volume to an instance in its zone",
        "Delete it manually",
    ];
    assert!(
        any_contains_all(&result["next_steps"], &expected),
        "{result:#}"
    );
}
