//! Tests that `status` and `recover` report the same problem and remedy when etcd has its volumes
//! but is not working.

use scenarios::TestFunction;
use scenarios::cli::TestShell;
use scenarios::control_plane::ControlPlane;
use scenarios::resources::RecordedCall;
use serde_json::json;

use super::recoveries::start_cluster;
use super::*;

const VERIFIED_TAG: &str = "etcd-backup/verified";

/// Starts a cluster with a successfully verified recovery point.
async fn verified_cluster(account: &LocalAccount) -> ControlPlane<'_> {
    let (plane, _) = start_cluster(account, &["main"]).await;
    plane.cli().run_json("verify").await;
    plane
}

async fn stop_all_nodes(plane: &ControlPlane<'_>) {
    let at_zero = json!({"min": 0, "desired": 0, "hook_seconds": 0});
    plane.change_groups("master-", at_zero).await;
}

/// Starts a single-member cluster whose snapshot at [`POINT`] contains `fixture`. Also returns the
/// snapshot ID.
async fn single_member_cluster<'a>(
    account: &'a LocalAccount,
    fixture: &str,
) -> (ControlPlane<'a>, String) {
    account.freeze_clock("2026-11-01T00:00:00Z").await;
    let cluster = KopsCluster::builder(CLUSTER).etcd(["main"]).single_node();
    let plane = cluster.create(account).await.start().await;
    account.freeze_clock(NOW).await;
    let snapshot = plane.kops.past_point("main", POINT).await["a"].clone();
    account
        .put_disk(&snapshot, &DiskFixture::load(fixture).blocks)
        .await;
    (plane, snapshot)
}

async fn snapshot_verdict(account: &LocalAccount, snapshot: &str) -> String {
    account.snapshot(snapshot).await.unwrap().tags[VERIFIED_TAG].clone()
}

/// Runs the `backup` function and returns the metric values for the `members-not-working` alarm.
async fn members_not_working(account: &LocalAccount) -> Vec<f64> {
    let backup = TestFunction::named("backup")
        .env("CLUSTERS", CLUSTER)
        .account(account)
        .start()
        .await;
    backup.invoke(json!({})).await.unwrap();
    backup.metric("MembersNotWorking", &[])
}

#[tokio::test]
async fn slow_status_reports_stopped_nodes() {
    let account = LocalAws::account();
    let plane = verified_cluster(&account).await;
    let mut user = Transcript::for_running_cluster(&account).await;
    stop_all_nodes(&plane).await;
    assert_eq!(user.run("status").await.code, 1);
    user.run_suggestions("aws ").await;
    assert_eq!(user.run("status").await.code, 0);
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn slow_recover_suggests_starting_stopped_nodes() {
    let account = LocalAws::account();
    let plane = verified_cluster(&account).await;
    let mut user = Transcript::for_running_cluster(&account).await;
    stop_all_nodes(&plane).await;
    let output = user.run("recover --dry-run").await;
    assert!(
        output.code == 1 && !output.stdout.contains("--replace"),
        "{output:?}"
    );
    user.run_suggestions("aws ").await;
    assert_eq!(user.shell.run("status").await.code, 0);
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn slow_dashboard_and_alarm_report_stopped_nodes() {
    let account = LocalAws::account();
    stop_all_nodes(&verified_cluster(&account).await).await;
    let console = TestFunction::named("console")
        .account(&account)
        .start()
        .await;
    let view = console.invoke(json!({})).await.unwrap();
    assert!(view.as_str().unwrap().contains("Nodes stopped"), "{view}");
    assert_eq!(members_not_working(&account).await, [3.0]);
}

/// In a rolling update, kops terminates one node and its group launches a replacement (kops'
/// `rolling-update.md`).
#[tokio::test]
async fn slow_rolling_update_raises_no_alarm() {
    let account = LocalAws::account();
    let plane = verified_cluster(&account).await;
    let volume = plane.kops.volume("main", "b");
    let node = account.volume(volume).await.unwrap().instance.unwrap();
    plane
        .change_groups("master-b", json!({"boot_seconds": 3600}))
        .await;
    let terminate = format!("aws ec2 terminate-instances --instance-ids {node}");
    let shell = Transcript::for_running_cluster(&account).await.shell;
    assert_eq!(shell.run_shell(&terminate).await.code, 0);
    assert_eq!(account.volume(volume).await.unwrap().instance, None);

    let output = shell.run("status").await;
    assert!(
        output.code == 0 && !output.stdout.contains("Warning"),
        "{output:?}"
    );
    assert_eq!(members_not_working(&account).await, [0.0]);
}

#[tokio::test]
async fn slow_status_warns_when_group_lookup_is_denied() {
    let account = LocalAws::account();
    stop_all_nodes(&verified_cluster(&account).await).await;
    account
        .fail_next("DescribeAutoScalingGroups")
        .with_error("AccessDenied", 403)
        .always()
        .await;
    let output = TestShell::new(&account).run("status").await;
    let text = output.text();
    assert!(
        output.code == 0
            && text.contains("no node has attached the volume of a, b, c")
            && text.contains("Allow autoscaling:DescribeAutoScalingGroups"),
        "{output:?}"
    );
}

#[tokio::test]
async fn slow_full_database_does_not_suggest_rollback() {
    let account = LocalAws::account();
    let (plane, newest) = single_member_cluster(&account, "nospace-3.5").await;
    let mut user = Transcript::for_running_cluster(&account).await;
    user.shell.run_json("verify").await;
    // Add a recovery point from an hour earlier, in which the same etcd had no NOSPACE alarm.
    let verdict = snapshot_verdict(&account, &newest).await;
    let position = &verdict[verdict.find("revision=").unwrap()..verdict.find(" reason=").unwrap()];
    plane
        .kops
        .past_point("main", EARLIER_POINT)
        .tagged(VERIFIED_TAG, &format!("ok {position}"))
        .await;

    assert_eq!(user.run("status").await.code, 1);
    let output = user.run("recover --dry-run").await;
    assert!(!output.stdout.contains("--replace"), "{output:?}");
    // These commands apply only after the etcd alarm is cleared.
    user.skip_suggestions("etcd-backup backup");
    user.skip_suggestions("etcd-backup verify");
    insta::assert_snapshot!(user.finish());
    assert_eq!(members_not_working(&account).await, [1.0]);
}

#[tokio::test]
async fn slow_status_reports_member_that_cannot_start() {
    let account = LocalAws::account();
    let plane = create_cluster(&account, &["main"]).await.start().await;
    let mut user = Transcript::for_running_cluster(&account).await;
    plane.kops.verified_point("main", EARLIER_POINT).await;
    let snapshot_b = &plane.kops.verified_point("main", POINT).await["b"];
    let verdict = snapshot_verdict(&account, snapshot_b).await;
    let verdict = verdict.replacen("ok", "degraded", 1) + " starts=no";
    account
        .tag(snapshot_b, &tags::from_pairs([(VERIFIED_TAG, &*verdict)]))
        .await;

    assert_eq!(user.run("status").await.code, 1);
    user.run("status --verbose").await;
    user.run_suggestions("aws ").await;
    // These commands apply only after the member has joined.
    user.skip_suggestions("etcd-backup backup");
    user.skip_suggestions("etcd-backup verify");
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn slow_recover_suggests_enlarging_full_volume() {
    let account = LocalAws::account();
    let (_plane, _) = single_member_cluster(&account, "full-3.5").await;
    let output = Transcript::for_running_cluster(&account)
        .await
        .shell
        .run("recover --dry-run")
        .await;
    assert!(
        output.code == 1
            && output.text().contains("volumeSize")
            && !output.stdout.contains("--replace"),
        "{output:?}"
    );
}

#[tokio::test]
async fn slow_replaced_member_is_not_replaced_again() {
    let account = LocalAws::account();
    let plane = verified_cluster(&account).await;
    let mut user = Transcript::for_running_cluster(&account).await;
    plane.destroy_volumes("main", &["c"]).await;
    let stopped = json!({"min": 0, "desired": 0, "hook_seconds": 0});
    plane.change_groups("master-c", stopped).await;
    plane.kops_update().await;
    user.note("c was lost. kops has made a blank volume, and a new node has attached it.");

    let backup = user.run("backup").await;
    assert!(
        !backup.text().contains("member remove") && !backup.text().contains("Terminate"),
        "{backup:?}"
    );
    let status = user.run("status --verbose").await;
    assert!(!status.text().contains("Terminate"), "{status:?}");
    // Skip these commands, because a simulated member does not get a new ID when it joins.
    user.skip_suggestions("etcd-backup backup");
    user.skip_suggestions("etcd-backup verify");
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn slow_list_suggests_recover_dry_run() {
    let account = LocalAws::account();
    let plane = verified_cluster(&account).await;
    let shell = plane.cli();
    let listed = shell.run("list").await;
    let next = listed.next_command();
    assert!(next.starts_with("etcd-backup recover "), "{next}");
    account.clear_calls().await;
    let output = shell.run_shell(next).await;
    assert_eq!(output.code, 0, "{output:?}");
    assert!(
        account
            .calls("CreateVolume")
            .await
            .iter()
            .all(RecordedCall::is_read_only)
    );
}
