//! `backup`, `status`, `list` and the dashboard in a standby region.

use super::*;

const NEXT_HOUR: &str = "2026-11-23T03:00:00Z";

async fn copy_one_point(account: &LocalAccount) {
    seed_source(account).await;
    let copy = start_copy(account).await;
    run_at(account, &copy, FIRST_RUN).await.unwrap();
}

#[tokio::test]
async fn backup_without_local_volumes_is_quiet() {
    let account = LocalAws::account();
    copy_one_point(&account).await;
    account.clear_calls().await;
    for clusters in ["*", CLUSTER] {
        let backup = standby_function("backup", &account).env("CLUSTERS", clusters);
        let backup = backup.start().await;

        let result = run_at(&account, &backup, NEXT_HOUR).await.unwrap();

        assert_eq!(result["warnings"], json!([]), "{clusters}");
        assert_eq!(backup.metric("RecoveryPointAge", &[]), [0.0]);
    }
    assert!(account.writes().await.is_empty());
    assert!(account.events().await.is_empty());
}

#[tokio::test]
async fn backup_makes_same_calls_with_and_without_source_region() {
    let mut runs = Vec::new();
    for source in [REGION, ""] {
        let account = LocalAws::account();
        seed_copies_and_due_point(&account).await;
        let local = seed_local_points(&account).await;
        let backup = standby_function("backup", &account)
            .env("COPY_FROM_REGION", source)
            .env("RETENTION", "keep-last=1")
            .start()
            .await;
        account.clear_calls().await;

        run_at(&account, &backup, NEXT_HOUR).await.unwrap();

        let mut calls = Vec::new();
        for call in account.all_calls().await {
            assert_eq!(call.region, STANDBY_REGION, "{call:?}");
            if call.action == "DeleteSnapshot" {
                let deleted = call.param("SnapshotId").unwrap();
                assert!(local.iter().any(|id| id == deleted), "{call:?}");
            }
            calls.push(call.action);
        }
        assert!(calls.iter().any(|action| action == "DeleteSnapshot"));
        calls.sort_unstable();
        runs.push(calls);
    }
    assert_eq!(runs[0], runs[1]);
}

#[tokio::test]
async fn status_shows_copies_and_fails_once_they_are_stale() {
    let account = LocalAws::account();
    copy_one_point(&account).await;
    let shell = standby_shell(&account);

    // Three intervals end at 20:00.
    for (time, is_stale) in [
        ("2026-11-23T19:45:00Z", false),
        ("2026-11-23T20:15:00Z", true),
    ] {
        account.freeze_clock(time).await;
        let output = shell.run("status --json").await;
        let status: Value = serde_json::from_str(&output.stdout).unwrap();
        assert_eq!(status["etcd_clusters"], json!([]));
        let expected = json!([{
            "cluster": CLUSTER, "etcd_cluster": "main", "source_region": REGION, "points": 1,
            "newest": POINT, "verified": null, "stale": is_stale
        }]);
        assert_eq!(status["copies"], expected);

        let screen = shell.run("status").await;
        assert_eq!([output.code, screen.code], [i32::from(is_stale); 2]);
        assert!(screen.stdout.contains(REGION), "{screen:?}");
    }
}

#[tokio::test]
async fn list_shows_copies_only_in_standby() {
    let account = LocalAws::account();
    copy_one_point(&account).await;
    let shell = standby_shell(&account);

    let listed = shell.run_json("list").await;

    let copies = &listed["copies"][0];
    assert_eq!(copies["source_region"], REGION);
    assert_eq!(copies["recovery_points"].as_array().unwrap().len(), 1);
    let screen = shell.run("list").await;
    assert!(
        screen.code == 0 && screen.stdout.contains(REGION),
        "{screen:?}"
    );
    let in_source = TestShell::new(&account).run_json("list").await;
    assert_eq!(in_source.get("copies"), None);
}

#[tokio::test]
async fn dashboard_shows_copies() {
    let account = LocalAws::account();
    copy_one_point(&account).await;
    let console = standby_function("console", &account).with_deployed_name("console");
    let console = console.start().await;

    let status = console.invoke(json!({"status": true})).await.unwrap();
    let view = console.invoke(json!({})).await.unwrap();

    assert_eq!(status["copies"][0]["newest"], POINT);
    let view = view.as_str().unwrap();
    assert!(view.contains(CLUSTER) && view.contains(REGION), "{view}");
}
