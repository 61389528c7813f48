//! Tests the functions against responses and delays that were recorded on real AWS. The simulated
//! AWS names the capture beside each behavior.

use std::time::Duration;

use scenarios::cli::TestShell;
use scenarios::{
    DiskFixture, KopsCluster, LocalAccount, LocalAws, RunningFunction, TestFunction, clock, events,
};
use serde_json::{Value, json};

use crate::backup::scheduled_event;
use crate::etcds::{CLUSTER, POINT, seed_single_member};
use crate::recover::{assert_recover_succeeds, start_backed_up_cluster};

async fn start(name: &str, account: &LocalAccount) -> RunningFunction {
    TestFunction::named(name).account(account).start().await
}

/// Runs the scheduled quorum check, and returns `QuorumsLost` and the number of status calls.
async fn check_quorums(account: &LocalAccount) -> (Vec<f64>, usize) {
    let console = start("console", account).await;
    account.clear_calls().await;
    console.invoke(events::scheduled(POINT)).await.unwrap();
    let calls = account.all_calls().await;
    let status_calls = calls.iter().filter(|call| call.action.ends_with("Status"));
    (console.metric("QuorumsLost", &[]), status_calls.count())
}

#[tokio::test]
async fn quorum_check_makes_as_few_status_calls_in_a_large_account() {
    let account = LocalAws::account();
    let (_plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    let in_small_account = check_quorums(&account).await;

    account.add_unrelated_resources(30_000).await;
    for action in ["DescribeVolumeStatus", "DescribeInstanceStatus"] {
        let latency = Duration::from_millis(600);
        account
            .on_next(action)
            .always()
            .delay_response(latency)
            .await;
    }

    assert_eq!(check_quorums(&account).await, in_small_account);
    assert_eq!(in_small_account, (vec![0.0], 2));
}

#[tokio::test]
async fn vanished_volume_or_node_does_not_hide_an_impaired_one() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["events", "main"]).await;
    let impaired = plane.live_volume("main", "b").await.unwrap();
    plane.fail_status_check(&impaired, "io-enabled").await;
    let vanished = plane.live_volume("events", "a").await.unwrap();
    let node = account.volume(&vanished).await.unwrap().instance.unwrap();
    for (action, id, code) in [
        ("DescribeVolumeStatus", &vanished, "InvalidVolume.NotFound"),
        (
            "DescribeInstanceStatus",
            &node,
            "InvalidInstanceID.NotFound",
        ),
    ] {
        let fault = account.fail_next(action).body_contains(id);
        fault.with_error(code, 400).always().await;
    }

    let status: Value = serde_json::from_str(&shell.run("status --json").await.stdout).unwrap();

    assert_eq!(
        status["etcd_clusters"][0]["troubles"],
        json!([{"member": "b", "zone": "eu-central-1b", "trouble": "impaired"}])
    );
    assert!(
        !status.to_string().contains("StatusChecksUnknown"),
        "{status}"
    );
}

#[tokio::test]
async fn disabled_key_is_named_and_no_restore_is_offered() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &DiskFixture::load("clean-3.5").blocks).await;
    let key = "arn:aws:kms:eu-central-1:123456789012:key/disabled";
    account
        .change_snapshots(snapshot.as_str())
        .encrypted_with(key)
        .await;
    account.disable_key().await;

    let verify = start("verify", &account).await;
    let error = verify
        .invoke(json!({"cluster": CLUSTER}))
        .await
        .unwrap_err();
    let trial = scenarios::cli::TestShell::new(&account)
        .run("try --yes")
        .await;

    assert_eq!(error.suggested_event("plan"), None, "{error}");
    for message in [error.summary(), &trial.text()] {
        assert!(
            message.contains("enable the snapshot's KMS key"),
            "{message}"
        );
        assert!(!message.contains("bug"), "{message}");
    }
}

#[tokio::test]
async fn denial_email_names_action_and_policy_and_only_the_log_has_the_encoded_message() {
    const ENCODED: &str = "Zm9yZ2Vk-_";
    let account = LocalAws::account();
    KopsCluster::builder(CLUSTER).create(&account).await;
    let fault = account.fail_next("CreateSnapshot");
    fault
        .with_error("UnauthorizedOperation", 403)
        .always()
        .await;
    let backup = start("backup", &account).await;

    let error = backup.invoke(scheduled_event(0)).await.unwrap_err();

    let email = account.events().await.remove(0).detail;
    let cause = email["cause"].as_str().unwrap();
    assert!(
        cause.contains("ec2:CreateSnapshot") && cause.contains("identity-based policy"),
        "{cause}"
    );
    assert!(!email.to_string().contains(ENCODED) && !error.error_message.contains(ENCODED));
    let whole = ENCODED.repeat(80);
    assert!(backup.logs().iter().any(|line| line.contains(&whole)));
}

#[tokio::test]
async fn snapshot_that_is_unreadable_after_its_notification_raises_no_alarm() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).etcd(["main"]).single_node();
    let plane = cluster.create(&account).await.start().await;
    account.use_recorded_delays().await;
    plane.cli().run_json("backup").await;
    while account.snapshots().await[0].state != "completed" {
        clock::sleep(Duration::from_secs(1)).await;
    }
    let snapshot = account.snapshots().await.remove(0).id;
    let verify = start("verify", &account).await;

    let batch = events::sqs_batch(&[events::snapshot_notification(&snapshot, "succeeded")]);
    let response = verify
        .invoke_with_timeout(Duration::from_mins(15), batch)
        .await;

    assert_eq!(response.unwrap(), json!({"batchItemFailures": []}));
    let verdict = &account.snapshots().await[0].tags["etcd-backup/verified"];
    assert!(verdict.starts_with("ok"), "{verdict}");
}

#[tokio::test]
async fn survivor_rebuild_waits_for_slow_snapshots() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane.destroy_volumes("main", &["a", "b"]).await;
    account.use_recorded_delays().await;

    let result = assert_recover_succeeds(&shell, "", "recovered").await;

    assert_eq!(result["etcd_clusters"][0]["continued_from"], json!(["c"]));
}

/// Each refused call starts the volume's 15 seconds again, so frequent retries would never succeed.
#[tokio::test]
async fn snapshots_that_follow_a_backup_at_once_wait_out_the_interval() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    account.use_recorded_delays().await;
    let survivor = plane.kops.volume("main", "c");
    let attempts = async || {
        let mut calls = account.calls("CreateSnapshot").await;
        calls.retain(|call| {
            call.param("VolumeId") == Some(survivor) && call.param("DryRun").is_none()
        });
        calls.len()
    };
    // Backups in the same second share a recovery point.
    clock::sleep(Duration::from_secs(2)).await;
    shell.run_json("backup").await;
    clock::sleep(Duration::from_secs(2)).await;
    account.clear_calls().await;

    shell.run_json("backup").await;
    assert_eq!(attempts().await, 2);

    plane.destroy_volumes("main", &["a", "b"]).await;
    let result = assert_recover_succeeds(&shell, "", "recovered").await;
    assert_eq!(result["etcd_clusters"][0]["continued_from"], json!(["c"]));
    assert!(
        !result["warnings"].to_string().contains("NotExamined"),
        "{result:#}"
    );
}

#[tokio::test]
async fn two_backups_that_are_too_soon_do_not_keep_refusing_each_other() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).etcd(["main"]).single_node();
    cluster.create(&account).await;
    account.use_recorded_delays().await;
    let shell = TestShell::new(&account);
    let back_up_after = async |seconds| {
        clock::sleep(Duration::from_secs(seconds)).await;
        shell.run_json("backup").await;
    };
    back_up_after(0).await;

    tokio::join!(back_up_after(2), back_up_after(6));

    assert_eq!(account.snapshots().await.len(), 3);
}

#[tokio::test]
async fn snapshot_id_that_ec2_calls_malformed_is_reported_as_missing() {
    let account = LocalAws::account();
    let plan = TestFunction::plan().account(&account).start().await;
    let error_type = async |id| {
        plan.invoke(json!({"snapshot": id}))
            .await
            .unwrap_err()
            .error_type
    };

    assert_eq!(
        error_type("snap-0123456789abcdef0").await,
        error_type("snap-0fedcba9876543210").await
    );
}
