//! Tests with real etcd in states that are not visible in tags or the EC2 API.

use super::etcds::{assert_key_counts, start_real_cluster};
use super::real_survivors::{assert_no_writes_lost, lose_members_during_writes};
use super::*;

/// Starts a cluster with a verified recovery point, backdated so that the next backup gets a
/// different slot.
async fn verified_cluster(account: &LocalAccount, members: usize) -> (ControlPlane<'_>, TestShell) {
    account.set_clock_lag(60).await;
    let (plane, shell) = start_real_cluster(account, members, &["main"]).await;
    shell.run_json("verify").await;
    account.set_clock_lag(0).await;
    (plane, shell)
}

/// Creates and verifies a recovery point, then returns the `need` and `finding` fields that
/// `status` reports.
async fn status_after_backup(shell: &TestShell) -> Value {
    shell.run_json("backup").await;
    let verified = shell.run_json("verify").await;
    assert_eq!(verified["members"][0]["verdict"], "ok", "{verified}");
    let output = shell.run("status --json").await;
    let status: Value = serde_json::from_str(&output.stdout).unwrap();

    let main = &status["etcd_clusters"][0];
    assert_eq!(output.code == 0, main["need"] == "nothing", "{status}");
    json!([main["need"], main["finding"]])
}

/// Reproduces kops#3412.
#[tokio::test]
#[ignore = "needs etcd"]
async fn rollback_skips_point_with_unstarted_member() {
    let account = LocalAws::real_time_account();
    let (plane, shell) = verified_cluster(&account, 1).await;
    plane.add_voter("main").await;
    assert_eq!(
        status_after_backup(&shell).await,
        json!(["outage", "missing-voters"])
    );
    let good = shell.run_json("list").await["recovery_points"][1]["recovery_point"].clone();
    let soon = clock::now() + SignedDuration::from_mins(1);
    for time in [String::new(), format!("--at {soon}")] {
        let output = shell
            .run(&format!("plan --etcd-cluster main --json {time}"))
            .await;
        assert_eq!(expect_outcome(&output, "planned")["recovery_point"], good);
    }
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    assert_key_counts(&plane, "main", 1, [30, 0, 0]).await;
    account.close().await;
}

/// Reproduces kops#8959.
#[tokio::test]
#[ignore = "needs etcd"]
async fn stalled_etcd_reports_outage_until_writes_resume() {
    let account = LocalAws::real_time_account();
    let (plane, shell) = verified_cluster(&account, 3).await;
    plane
        .set_stalled_members(&["main/a", "main/b", "main/c"])
        .await;
    assert_eq!(status_after_backup(&shell).await, json!(["nothing", null]));
    advance_clock(&account, 61).await;
    assert_eq!(
        status_after_backup(&shell).await,
        json!(["outage", "no-progress"])
    );
    let refused = run_recover(&shell, "", "refused").await;
    assert_eq!(refused["refusals"][0]["type"], "NothingLost");

    plane.set_stalled_members(&[]).await;
    assert_key_counts(&plane, "main", 3, [30, 5, 0]).await;
    advance_clock(&account, 65).await;
    assert_eq!(status_after_backup(&shell).await, json!(["nothing", null]));
    account.close().await;
}

/// Reproduces kops#7389.
#[tokio::test]
#[ignore = "needs etcd"]
async fn survivor_of_intentional_restore_keeps_all_writes() {
    let account = LocalAws::real_time_account();
    let (plane, shell) = verified_cluster(&account, 3).await;
    plane.restore_with_etcd_manager("main").await;
    assert_key_counts(&plane, "main", 3, [30, 5, 0]).await;
    assert_eq!(status_after_backup(&shell).await, json!(["compare", null]));

    let acknowledged = lose_members_during_writes(&plane, "main", 3, &["c"]).await;
    run_recover(&shell, "", "refused").await;
    shell
        .run_json(&format!("backup --cluster {CLUSTER} --accept-data"))
        .await;
    let response = assert_recover_succeeds(&shell, "", "recovered").await;
    assert_eq!(response["etcd_clusters"][0]["continued_from"], json!(["c"]));
    assert_no_writes_lost(&plane, "main", 3, acknowledged).await;
    account.close().await;
}

/// Reproduces etcd-io/etcd#13766.
#[tokio::test]
#[ignore = "needs etcd"]
async fn diverged_member_is_named_and_raises_the_alarm() {
    let account = LocalAws::real_time_account();
    let (plane, shell) = verified_cluster(&account, 3).await;
    plane.skip_entries("main", "b", 8).await;

    assert_eq!(status_after_backup(&shell).await, json!(["repair", null]));

    let listed = shell.run_json("list").await;
    assert_eq!(
        listed["etcd_clusters"][0]["troubles"],
        json!([{"member": "b", "zone": "eu-central-1b", "trouble": "damaged"}])
    );
    let backup = scenarios::TestFunction::named("backup")
        .account(&account)
        .start()
        .await;
    backup.invoke(json!({})).await.unwrap();
    assert_eq!(backup.metric("MembersNotWorking", &[]), [1.0]);
    account.close().await;
}
