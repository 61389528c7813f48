//! Accounts in which backups work, but a recovery could fail or do harm.

use scenarios::contract::has_warning;

use super::function::{invoke_expecting, plan_recovery, step_until_terminated};
use super::interference::kill_at_milestone;
use super::readiness::{assert_readiness, distinct_values};
use super::*;

const NO_KEY_PAIR: &str = "The key pair 'ops' does not exist";

/// Terminates the member's node and makes further launches in its Auto Scaling group fail.
async fn fail_launches(account: &LocalAccount, plane: &ControlPlane<'_>, member: &str) {
    let group = format!("master-{member}");
    plane
        .change_groups(&group, json!({"min": 0, "desired": 0, "hook_seconds": 0}))
        .await;
    let volume = plane.kops.volume("main", member);
    wait::until("the node has terminated", async || {
        account.volume(volume).await.unwrap().instance.is_none()
    })
    .await;
    plane
        .change_groups(
            &group,
            json!({"min": 1, "desired": 1, "launch_fails": NO_KEY_PAIR}),
        )
        .await;
}

#[tokio::test]
async fn launch_failures_block_rollback_only_with_quorum() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let function = plane.recover_function().start().await;
    fail_launches(&account, &plane, "a").await;
    account.clear_calls().await;
    let refused = run_recover(&shell, "--replace", "refused").await;
    assert!(distinct_values(&refused, "refusals", "message")[0].contains(NO_KEY_PAIR));
    assert!(account.writes().await.is_empty());
    let allowed = shell
        .run_json("recover --replace --allow-launch-failures --dry-run")
        .await;
    assert!(has_warning(&allowed, "LaunchesFailing", &[NO_KEY_PAIR]));

    account
        .fail_next("DescribeScalingActivities")
        .with_error("AccessDenied", 403)
        .await;
    invoke_expecting(&function, &json!({"replace": true}), "refused").await;

    fail_launches(&account, &plane, "b").await;
    let plan = invoke_expecting(&function, &json!({"replace": true}), "planned").await;
    assert!(has_warning(&plan, "LaunchesFailing", &[NO_KEY_PAIR]));
    let response = assert_readiness(&account, &function, "not_ready").await;
    assert_eq!(
        distinct_values(&response, "problems", "type"),
        ["NodesNotReplaceable"]
    );
}

#[tokio::test]
async fn launch_failures_never_block_unfinished_recovery() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let function = plane.recover_function().start().await;
    fail_launches(&account, &plane, "a").await;
    account
        .fail_next("CreateVolume")
        .body_lacks("DryRun")
        .with_error("VolumeLimitExceeded", 400)
        .always()
        .await;
    run_recover(&shell, "--replace --allow-launch-failures", "stopped").await;
    account.clear_faults().await;

    plan_recovery(&function, json!({"undo": true})).await;
    invoke_expecting(
        &function,
        &plan_recovery(&function, json!({"replace": true})).await,
        "started",
    )
    .await;
    step_until_terminated(&account, &mut account.wait_for_execution().await, &function).await;
}

async fn export_into_backup_store(account: &LocalAccount) {
    let export = crate::export::export_function(account).env(
        "STORE",
        "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}",
    );
    invoke_expecting(
        &export.start().await,
        &json!({"cluster": CLUSTER, "etcd_cluster": "main"}),
        "exported",
    )
    .await;
}

#[tokio::test]
async fn export_bucket_is_not_mistaken_for_backup_store() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let function = plane.recover_function().start().await;
    for key in plane.old_backup_keys("main") {
        plane.state.delete(&key).await;
    }
    let has_warning = |response: Value| has_warning(&response, "StoreMayBeWrong", &["ExportStore"]);
    let rollback = json!({"replace": true});
    assert!(has_warning(
        assert_readiness(&account, &function, "ready").await
    ));
    assert!(has_warning(
        invoke_expecting(&function, &rollback, "planned").await
    ));

    export_into_backup_store(&account).await;
    let refused = run_recover(&shell, "--replace", "refused").await;
    assert_eq!(
        distinct_values(&refused, "refusals", "type"),
        ["StoreNotEtcdManagers"]
    );
    plan_recovery(
        &function,
        json!({"replace": true, "skip_store_check": true}),
    )
    .await;

    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    assert!(has_warning(
        invoke_expecting(&function, &json!({}), "planned").await
    ));
    assert_readiness(&account, &function, "not_ready").await;
}

#[tokio::test]
async fn store_with_only_exports_never_blocks_unfinished_recovery() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    export_into_backup_store(&account).await;
    kill_at_milestone(&account, &shell, "--replace", "intent").await;
    for key in plane.old_backup_keys("main") {
        plane.state.delete(&key).await;
    }
    assert_recover_succeeds(&shell, "--replace --dry-run", "planned").await;
}

#[tokio::test]
async fn recovery_satisfies_same_tag_policies_as_backup() {
    for is_required in [true, false] {
        let account = LocalAws::account();
        let kops = KopsCluster::builder(CLUSTER)
            .etcd(["main"])
            .cloud_labels([("CostCenter", "42")]);
        let plane = kops.create(&account).await.start().await;
        let policy = account
            .fail_next("CreateSnapshot")
            .with_error("UnauthorizedOperation", 403)
            .always();
        // Match on `Key=CostCenter` and not just the tag's name, because a backup's request also
        // contains an encoded copy of the tag.
        if is_required {
            policy.body_lacks("Key=CostCenter").await;
        } else {
            policy.body_contains("Key=CostCenter").await;
        }
        let shell = plane.cli();
        shell.run_json("backup").await;
        plane.destroy_volumes("main", &["a", "b"]).await;
        assert_recover_succeeds(&shell, "", "recovered").await;
        check_final_state(&account, &plane).await;
        let point_and_survivor_snapshots = 4;
        assert_eq!(
            account.snapshots().await.len(),
            point_and_survivor_snapshots
        );
    }
}

/// An instance stays in `Pending:Wait` until its lifecycle hook continues or abandons the launch
/// (Auto Scaling user guide, "How lifecycle hooks work").
#[tokio::test]
async fn pending_node_does_not_count_as_successful_launch() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane
        .change_groups("master-a", json!({"abandons_launches": true}))
        .await;
    let refused = run_recover(&shell, "--replace", "refused").await;
    assert_eq!(
        distinct_values(&refused, "refusals", "type"),
        ["NodesNotReplaceable"]
    );
}

#[tokio::test]
async fn missing_bucket_warns_about_marker_file() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    let function = plane
        .recover_function()
        .env("STORE", "s3://gone/{cluster}/backups/etcd/{etcd_cluster}");
    let response = assert_readiness(&account, &function.start().await, "not_ready").await;
    let message = distinct_values(&response, "problems", "message")[0];
    assert!(
        message.contains("NoSuchBucket") && message.contains("control/etcd-cluster-created"),
        "{message}"
    );
}
