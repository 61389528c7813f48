//! Interruptions other than AWS failures: Ctrl-C, expiring credentials, and a backup store problem
//! that only a temporary snapshot reveals.

use std::time::Duration;

use scenarios::DiskFixture;

use super::*;

/// Returns the arguments of the printed `etcd-backup` command that contains the given text.
fn suggested_arguments<'r>(output: &'r CommandOutput, text: &str) -> &'r str {
    let mut lines = output.stdout.lines();
    let line = lines.find(|line| line.contains(text) && line.contains("etcd-backup "));
    let line = line.unwrap_or_else(|| panic!("no command has `{text}`: {output:?}"));
    line.trim().strip_prefix("etcd-backup ").unwrap()
}

#[tokio::test]
async fn slow_ctrl_c_during_outage_reports_it_and_suggests_undo() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    // Delay the responses, so that the run is interrupted after the groups are scaled to 0 but
    // before it has seen that.
    let resizes = account
        .on_next("UpdateAutoScalingGroup")
        .on_param("MinSize", "0");
    resizes
        .delay_response(Duration::from_mins(1))
        .times(3)
        .await;
    let all_at_zero = wait::until("all groups are scaled to zero", async || {
        let groups = plane.groups().await.groups;
        groups.values().all(|group| group.desired == 0)
    });

    let output = shell
        .run_and_interrupt("recover --replace --yes", all_at_zero)
        .await;

    assert_eq!(output.code, 1, "{output:?}");
    assert!(
        output.stdout.contains("The Kubernetes API is down."),
        "{output:?}"
    );
    for (command, state) in [
        ("recover --dry-run", "the Kubernetes API is down now"),
        ("status", "the Kubernetes API may be down"),
    ] {
        let later = shell.run(command).await;
        assert!(
            later.text().contains(state) && later.text().contains("--undo"),
            "{later:?}"
        );
    }
    let undone = shell
        .run(&format!("{} --yes", suggested_arguments(&output, "--undo")))
        .await;
    assert_eq!(undone.code, 0, "{undone:?}");
    assert!(
        plane
            .groups()
            .await
            .groups
            .values()
            .all(|group| group.desired == 1)
    );
}

/// botocore's `EnvProvider` reads `AWS_CREDENTIAL_EXPIRATION`, and
/// `aws configure export-credentials` sets it.
#[tokio::test]
async fn slow_expiring_credentials_warn_before_confirmation() {
    let account = LocalAws::account();
    let (_plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    for (minutes, is_soon) in [(10, true), (55, false)] {
        let expiry = clock::now() + SignedDuration::from_mins(minutes);
        let expiry = expiry.strftime("%FT%T+00:00").to_string();
        let shell = shell.clone().env("AWS_CREDENTIAL_EXPIRATION", &expiry);
        // Without a terminal, the CLI prints the plan that it would have asked to confirm.
        let output = shell.run("recover --replace").await;
        assert!(
            output.text().contains("cannot ask for confirmation"),
            "{output:?}"
        );
        assert_eq!(
            output.text().contains("your AWS credentials expire in"),
            is_soon,
            "{output:?}"
        );
    }
}

/// Under a tag-based IAM condition, EC2 can deny a call for a resource that no longer exists
/// (aws/karpenter-provider-aws#2100).
#[tokio::test]
async fn slow_undeletable_temp_snapshot_only_warns() {
    let account = LocalAws::account();
    let (_plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let deletions = account.fail_next("DeleteSnapshot").always();
    deletions.with_error("UnauthorizedOperation", 403).await;
    account.clear_calls().await;

    let response = assert_recover_succeeds(&shell, "--replace", "recovered").await;

    let mut temp_snapshots = account.snapshots().await;
    temp_snapshots.retain(|snapshot| snapshot.tags.contains_key("etcd-backup/probe"));
    assert!(
        temp_snapshots.len() >= ALL_MEMBERS.len(),
        "{temp_snapshots:?}"
    );
    assert_eq!(
        account.calls("DeleteSnapshot").await.len(),
        temp_snapshots.len()
    );
    for SimulatedSnapshot { id, .. } in temp_snapshots {
        let command = format!("aws ec2 delete-snapshot --snapshot-id {id}");
        assert!(
            response["warnings"].to_string().contains(&command),
            "{response}"
        );
    }
}

#[tokio::test]
async fn slow_outdated_store_spec_is_reported_with_working_advice() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main", "events"]).await;
    // etcd was upgraded after the recovery point, and then the spec was set back.
    let upgraded = DiskFixture::load("3.6-purged-crash");
    for member in ALL_MEMBERS {
        plane
            .overwrite(plane.kops.volume("events", member), &upgraded.blocks)
            .await;
    }
    clock::sleep(Duration::from_secs(1)).await;
    let spec = r#"{"memberCount": 3, "etcdVersion": "3.5.16"}"#;
    plane
        .state
        .put(&plane.control_key("events", "etcd-cluster-spec"), spec)
        .await;

    let dry_run = shell.run("recover --replace --dry-run").await;
    assert!(
        dry_run.text().contains(
            "It could not check whether the etcd version in the store's spec is compatible with \
             the data of events"
        ),
        "{dry_run:?}"
    );
    let stopped = shell.run("recover --replace --yes").await;
    assert!(
        stopped.text().contains("the volumes of events have 3.6"),
        "{stopped:?}"
    );

    let advised = suggested_arguments(&stopped, "--etcd-cluster events,main");
    let output = shell.run(&format!("{advised} --yes")).await;
    assert_eq!(output.code, 0, "{output:?}");
    assert!(is_restored(&account, &plane, "events").await);
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

#[tokio::test]
async fn slow_network_outage_before_start_only_delays_recovery() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    let backups = format!("{CLUSTER}/backups/etcd/main/");
    for calls in [
        account.fail_next("DescribeAutoScalingGroups"),
        account
            .fail_next("ListObjectsV2")
            .on_param("Prefix", &backups),
        account.fail_next("CreateTags").on_param("DryRun", "true"),
        account.fail_next("CreateTags").body_contains("/intent"),
    ] {
        // Drop six requests, to outlast the SDK's own five attempts.
        calls.drop_request().times(6).await;
    }
    let output = shell.run("recover --yes").await;
    assert!(
        output.code == 0 && !output.text().contains("cannot be listed"),
        "{output:?}"
    );
}
