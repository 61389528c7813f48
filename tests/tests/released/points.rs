//! Tests that recovery points from earlier releases are listed, verified, restored, retained and
//! pruned like new ones.

use scenarios::DiskFixture;
use scenarios::contract::has_warning;
use scenarios::contract::without_summary;
use scenarios::events::scheduled;

use super::*;

const LATEST_POINT: &str = "2026-11-22T11:00:00Z";
const PINNED_POINT: &str = "2026-11-22T02:00:00Z";

/// The times of the listed points, newest first.
fn point_times(listed: &Value) -> Vec<&str> {
    listed["recovery_points"]
        .as_array()
        .unwrap()
        .iter()
        .map(|point| point["recovery_point"].as_str().unwrap())
        .collect()
}

#[tokio::test]
async fn upgrade_keeps_every_recovery_point() {
    for points in cases("points") {
        let account = load_account(&points).await;
        migrate(&account).await;
        let restore = start_restore(&account).await;
        let listed = restore
            .invoke(json!({"mode": "list", "limit": 50}))
            .await
            .unwrap();
        assert_eq!(
            point_times(&listed).len(),
            12,
            "{}: {listed:#}",
            points.version
        );
        assert_eq!(listed["warnings"], json!([]), "{}", points.version);

        // The recording does not include disk contents.
        for snapshot in account.snapshots().await {
            let member = snapshot.tags["etcd-backup/member"]
                .split('/')
                .next()
                .unwrap()
                .to_owned();
            account
                .put_disk(
                    &snapshot.id,
                    &DiskFixture::from_set("3.5-close-0", &member).blocks,
                )
                .await;
        }
        let verify = TestFunction::named("verify")
            .account(&account)
            .start()
            .await;
        let read = verify
            .invoke(main_event(json!({"recovery_point": LATEST_POINT})))
            .await
            .unwrap();
        assert_eq!(
            read["members"][0]["verdict"], "ok",
            "{}: {read:#}",
            points.version
        );

        let before = account.volumes().await;
        let plan = restore
            .invoke(main_event(
                json!({"recovery_point": "latest", "replace": true}),
            ))
            .await
            .unwrap();
        assert_eq!(
            (&plan["recovery_point"], plan.get("refusals")),
            (&json!(LATEST_POINT), None),
            "{plan:#}"
        );
        let applied = restore.invoke(plan["apply"].clone()).await.unwrap();
        assert!(is_accepted(&applied), "{applied:#}");
        restore.invoke(applied["undo"].clone()).await.unwrap();
        let after = account.volumes().await;
        assert!(
            before.iter().all(|old| after.contains(old)),
            "{}",
            points.version
        );

        let backup = start_backup(&account).await;
        for hour in 12..16 {
            account
                .freeze_clock(&format!("2026-11-22T{hour}:00:02Z"))
                .await;
            let run = backup
                .invoke(scheduled(&format!("2026-11-22T{hour}:00:00Z")))
                .await
                .unwrap();
            assert_eq!(run["warnings"], json!([]), "{}", points.version);
        }
        assert_eq!(backup.metric("SnapshotsDoubtful", &[]), [0.0; 4]);
        let listed = restore
            .invoke(json!({"mode": "list", "limit": 50}))
            .await
            .unwrap();
        let remaining = point_times(&listed);
        assert!(
            remaining.contains(&PINNED_POINT) && remaining.contains(&LATEST_POINT),
            "the pinned and the latest verified recovery points should remain: {remaining:?}"
        );
        assert!(
            remaining.len() < 9,
            "{}: the retention policy should prune some recovery points: {remaining:?}",
            points.version
        );
    }
}

#[tokio::test]
async fn every_function_warns_about_unmigrated_points() {
    let account = load_account(&v0_1_points()).await;
    account.freeze_clock("2026-11-22T12:00:02Z").await;
    let run = start_backup(&account)
        .await
        .invoke(scheduled("2026-11-22T12:00:00Z"))
        .await
        .unwrap();
    let restore = start_restore(&account).await;
    let listed = restore.invoke(json!({"mode": "list"})).await.unwrap();
    let newest =
        json!({"recovery_point": "2026-11-22T12:00:00Z", "replace": true, "allow_unordered": true});
    let plan = restore.invoke(main_event(newest)).await.unwrap();
    for response in [&run, &listed, &plan] {
        let expected = [
            "are ignored until migrated: 12, ",
            r#"to the `backup` function: {"migrate": true, "dry_run": true}"#,
        ];
        assert!(
            has_warning(response, "MigrationNeeded", &expected),
            "{response:#}"
        );
    }
    let console = TestFunction::named("console")
        .with_deployed_name("console")
        .account(&account)
        .start()
        .await;
    let view = console
        .invoke(json!({"widgetContext": {"theme": "dark", "forms": {"all": {}}, "params": {}}}))
        .await;
    assert!(
        view.unwrap()
            .as_str()
            .unwrap()
            .contains("are ignored until migrated: 12")
    );
}

/// Version 0.1 also failed the backup when all volumes were lost.
#[tokio::test]
async fn backup_after_total_loss_suggests_migration() {
    let points = v0_1_points();
    let account = load_account(&points).await;
    for volume in account.volumes().await {
        account.delete_volume(&volume.id).await;
    }
    let restore = start_restore(&account).await;
    let event = r#"to the `backup` function: {"migrate": true, "dry_run": true}"#;

    let error = start_backup(&account)
        .await
        .invoke(scheduled("2026-11-22T12:00:00Z"))
        .await
        .unwrap_err();
    assert!(
        error.error_type == "BackupIncomplete" && error.summary().contains(event),
        "{error}"
    );
    let listed = restore.invoke(json!({"mode": "list"})).await.unwrap();
    assert!(
        has_warning(
            &listed,
            "MigrationNeeded",
            &["are ignored until migrated: 12, ", event]
        ),
        "{listed:#}"
    );
    let refused = restore.invoke(main_event(json!({}))).await.unwrap_err();
    assert!(refused.error_message.contains(event), "{refused}");
    let console = TestFunction::named("console")
        .with_deployed_name("console")
        .account(&account)
        .start()
        .await;
    let view = console
        .invoke(json!({"widgetContext": {"theme": "dark", "forms": {"all": {}}, "params": {}}}))
        .await;
    assert!(
        view.unwrap()
            .as_str()
            .unwrap()
            .contains("Taken by version 0.1: 36")
    );

    let planned = start_backup(&account)
        .await
        .invoke(json!({"migrate": true, "dry_run": true}))
        .await
        .unwrap();
    assert_eq!(
        (&planned["outcome"], point_times(&planned).len()),
        (&json!("planned"), 12)
    );
    assert!(
        account
            .snapshots()
            .await
            .iter()
            .all(|snapshot| snapshot.tags.contains_key("KubernetesCluster")),
        "every snapshot should still have the cluster tag"
    );
    migrate(&account).await;
    let plan = restore
        .invoke(main_event(
            json!({"recovery_point": PINNED_POINT, "allow_unordered": true}),
        ))
        .await
        .unwrap();
    assert!(plan["apply"].is_object(), "{plan:#}");
}

#[tokio::test]
async fn slow_migration_resumes_after_crash_at_any_call() {
    let points = v0_1_points();
    for calls in 0.. {
        let account = load_account(&points).await;
        let crashing = start_backup(&account).await;
        account.clear_calls().await;
        account
            .fail_next("*")
            .after(calls)
            .drop_request()
            .always()
            .await;
        let has_finished = tokio::select! {
            _ = crashing.invoke(json!({"migrate": true})) => true,
            () = account.wait_for_calls_finished(calls as usize + 1) => {
                crashing.kill(&account).await;
                false
            }
        };
        if has_finished {
            assert!(
                calls > 12 * 6,
                "the migration should make two tag calls per snapshot, got {calls} calls"
            );
            break;
        }
        account.clear_faults().await;
        account.freeze_clock("2026-11-24T12:00:02Z").await;
        let run = start_backup(&account)
            .await
            .invoke(scheduled("2026-11-24T12:00:00Z"))
            .await
            .unwrap();
        // The policy keeps four points. Older ones may be pruned once migrated, but never
        // partially.
        let pruned = run["pruned"].as_array().unwrap();
        let pruned_in_point = |snapshot: &Value| {
            pruned
                .iter()
                .filter(|other| other["recovery_point"] == snapshot["recovery_point"])
                .count()
        };
        assert!(
            pruned.iter().all(|snapshot| pruned_in_point(snapshot) == 3),
            "only whole recovery points should be pruned after {calls} calls: {pruned:#?}"
        );
        migrate(&account).await;
        let snapshots = account.snapshots().await;
        assert!(
            snapshots
                .iter()
                .all(|snapshot| !snapshot.tags.contains_key("KubernetesCluster")),
            "no snapshot should keep the cluster tag (interrupted after {calls} calls)"
        );
        assert_eq!(snapshots.len() + pruned.len(), 13 * 3);
    }
}

#[tokio::test]
async fn migration_without_old_points_changes_nothing() {
    let points = latest_release_points();
    let account = load_account(&points).await;
    let before = account.snapshots().await;
    assert_eq!(
        without_summary(&migrate(&account).await),
        json!({"outcome": "migrated", "recovery_points": [], "warnings": []})
    );
    assert_eq!(account.snapshots().await, before);
}

#[tokio::test]
async fn points_migrated_by_older_release_are_restorable() {
    for points in cases("migrated") {
        let account = load_account(&points).await;
        let restore = start_restore(&account).await;
        let listed = restore
            .invoke(json!({"mode": "list", "limit": 50}))
            .await
            .unwrap();
        assert_eq!(
            (point_times(&listed).len(), &listed["warnings"]),
            (12, &json!([])),
            "{listed:#}"
        );
        let plan = main_event(
            json!({"recovery_point": PINNED_POINT, "replace": true, "allow_unordered": true}),
        );
        let plan = restore.invoke(plan).await.unwrap();
        assert!(
            is_accepted(&restore.invoke(plan["apply"].clone()).await.unwrap()),
            "{}",
            points.version
        );
    }
}
