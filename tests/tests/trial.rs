//! Tests that `etcd-backup try` exercises backup and restore end to end in an account with real
//! clusters, without modifying them or leaving resources behind.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use futures::{StreamExt, stream};
use jiff::SignedDuration;
use scenarios::cli::{CommandOutput, LambdaApiStub, TestShell};
use scenarios::disk::objects_volume;
use scenarios::events::{scheduled, snapshot_notification, sqs_batch};
use scenarios::{KopsCluster, LocalAccount, LocalAws, RunningFunction, TestFunction, clock};
use serde_json::{Value, json};

const TRY_ARGS: &str = "try --yes --json";
/// A tag that a policy requires.
const REQUIRED_TAG: &str = "CostCenter=42";
const STORE: &str = "s3://backups/{cluster}/{etcd_cluster}";

/// The ids of all volumes and snapshots.
async fn resource_ids(account: &LocalAccount) -> BTreeSet<String> {
    let volumes = account.volumes().await.into_iter().map(|volume| volume.id);
    volumes
        .chain(
            account
                .snapshots()
                .await
                .into_iter()
                .map(|snapshot| snapshot.id),
        )
        .collect()
}

/// Creates a cluster with a recovery point. Returns a shell and the IDs of the existing resources.
async fn setup_existing_cluster(account: &LocalAccount) -> (TestShell, BTreeSet<String>) {
    let cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .create(account)
        .await;
    cluster.past_point("main", "2026-11-23T02:00:00Z").await;
    account.clear_calls().await;
    (TestShell::new(account), resource_ids(account).await)
}

fn steps(report: &Value) -> Vec<(&str, &str)> {
    let steps = report["steps"].as_array().unwrap().iter();
    steps
        .map(|step| {
            (
                step["step"].as_str().unwrap(),
                step["state"].as_str().unwrap(),
            )
        })
        .collect()
}

fn last_steps(output: &CommandOutput) -> Vec<String> {
    let report = serde_json::from_str(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    steps(&report)
        .iter()
        .rev()
        .take(2)
        .rev()
        .map(|(step, state)| format!("{step} {state}"))
        .collect()
}

/// Asserts that the account has the same resources as before, and that no write referred to any of
/// them.
async fn assert_untouched(account: &LocalAccount, before: &BTreeSet<String>) {
    assert_eq!(resource_ids(account).await, *before);
    for call in account.writes().await {
        assert!(
            !call
                .params
                .values()
                .any(|value| value.as_str().is_some_and(|id| before.contains(id))),
            "{call:?}"
        );
    }
}

#[tokio::test]
async fn slow_trial_without_stack_uses_caller_permissions() {
    let account = LocalAws::account();
    let (shell, before) = setup_existing_cluster(&account).await;
    // Real EBS briefly returns this error for new snapshots: awslabs/coldsnap#43 and #141.
    for action in ["PutSnapshotBlock", "ListSnapshotBlocks"] {
        account
            .on_next(action)
            .times(2)
            .with_error("ResourceNotFoundException", 404)
            .await;
    }
    let output = shell.run(TRY_ARGS).await;
    assert_eq!(output.code, 0, "{output:?}");
    let report: Value = serde_json::from_str(&output.stdout).unwrap();
    let steps = steps(&report);
    let not_ok: Vec<_> = steps
        .iter()
        .filter(|(step, state)| *state != "ok" && *step != "rights to clean up")
        .collect();
    assert_eq!(not_ok, [&("prune", "not-tried")], "{report:#}");
    assert_eq!(
        steps[steps.len() - 2..],
        [("objects", "ok"), ("clean-up", "ok")]
    );
    assert_untouched(&account, &before).await;
    assert_eq!(
        account.calls("StartSnapshot").await[0].params["Encrypted"],
        true
    );
    let called: BTreeSet<String> = account
        .all_calls()
        .await
        .into_iter()
        .map(|call| call.action)
        .collect();
    assert_eq!(
        called,
        TRIAL_ACTIONS.map(|(action, _)| action.to_owned()).into()
    );
    let reference = include_str!("../../docs/reference/terminal.md");
    for (action, _) in TRIAL_ACTIONS.iter().filter(|(_, step)| step.is_some()) {
        assert!(
            reference.contains(&format!("`{action}`")),
            "the reference does not name {action}"
        );
    }

    for flag in ["--with-export", "--with-mail", "--invoke"] {
        let output = shell.run(&format!("{TRY_ARGS} {flag}")).await;
        assert!(
            output.code == 2
                && output
                    .text()
                    .contains("there is no etcd-volume-backup-backup function"),
            "{output:?}"
        );
    }
}

/// `StartSnapshot` uses the default KMS key unless `KmsKeyArn` is set (EBS API model).
#[tokio::test]
async fn slow_trial_volume_uses_etcd_volumes_kms_key() {
    let key = "arn:aws:kms:eu-central-1:111122223333:key/of-etcd";
    let account = LocalAws::account();
    let (shell, before) = setup_existing_cluster(&account).await;
    for volume in account.volumes().await {
        account
            .change_volumes(volume.id.as_str())
            .encrypted_with(key)
            .await;
    }

    let output = shell.run(TRY_ARGS).await;

    assert_eq!(output.code, 0, "{output:?}");
    let started = account.calls("StartSnapshot").await;
    assert_eq!(started[0].param("KmsKeyArn"), Some(key));
    let backup = &account.calls("CreateSnapshot").await[0];
    assert!(
        format!("{:?}", backup.params).contains(&format!("kms={key}")),
        "{backup:?}"
    );
    assert_untouched(&account, &before).await;
}

/// Notifies `verify` of each new snapshot, standing in for EC2, EventBridge and the queue.
async fn forward_notifications(
    account: &LocalAccount,
    verify: &RunningFunction,
    mut known: BTreeSet<String>,
) -> Infallible {
    loop {
        for snapshot in account.snapshots().await {
            if snapshot.state == "completed" && known.insert(snapshot.id.clone()) {
                verify
                    .invoke(sqs_batch(&[snapshot_notification(
                        &snapshot.id,
                        "succeeded",
                    )]))
                    .await
                    .unwrap();
            }
        }
        clock::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test]
async fn slow_stack_trial_covers_notifications_export_and_email() {
    let account = LocalAws::account();
    let (shell, before) = setup_existing_cluster(&account).await;
    let bucket = account.bucket("backups").await;
    let mut functions = Vec::new();
    for (name, function) in [
        ("etcd-volume-backup-backup", TestFunction::named("backup")),
        ("etcd-volume-backup-plan", TestFunction::plan()),
        ("etcd-volume-backup-restore", TestFunction::named("restore")),
        ("etcd-volume-backup-verify", TestFunction::named("verify")),
        ("etcd-volume-backup-console", TestFunction::named("console")),
        ("etcd-volume-backup-objects", TestFunction::named("objects")),
        (
            "etcd-volume-backup-export",
            TestFunction::named("export").env("STORE", STORE),
        ),
    ] {
        functions.push((
            name,
            function
                .env("VOLUME_TAGS", REQUIRED_TAG)
                .account(&account)
                .start()
                .await,
        ));
    }
    for action in ["StartSnapshot", "CreateVolume"] {
        account
            .on_next(action)
            .body_lacks("CostCenter")
            .always()
            .with_error("UnauthorizedOperation", 403)
            .await;
    }
    let stack = LambdaApiStub::serve(
        functions,
        json!({"VERIFY": "3h", "SNAPSHOT_TAGS": REQUIRED_TAG, "VOLUME_TAGS": REQUIRED_TAG}),
    )
    .await;
    let shell = shell
        .env("AWS_ENDPOINT_URL_LAMBDA", &stack.url)
        .env("AWS_ENDPOINT_URL_CLOUDWATCH", &stack.url);
    let notified = TestFunction::named("verify")
        .account(&account)
        .start()
        .await;

    let all = format!("{TRY_ARGS} --with-export --with-mail");
    let output = tokio::select! {
        output = shell.run(&all) => output,
        never = forward_notifications(&account, &notified, before.clone()) => match never {},
    };

    assert_eq!(output.code, 0, "{output:?}");
    let report: Value = serde_json::from_str(&output.stdout).unwrap();
    let steps = steps(&report);
    assert!(
        steps[1..].iter().all(|(_, state)| *state == "ok"),
        "{report:#}"
    );
    assert_eq!(steps[4], ("notification of the snapshot", "ok"));
    let last = [
        "dashboard",
        "metrics",
        "export",
        "clean-up",
        "failing backup",
    ]
    .map(|step| (step, "ok"));
    assert_eq!(steps[steps.len() - 5..], last);
    assert_untouched(&account, &before).await;
    let exported = bucket.keys().await;
    assert!(
        exported.iter().any(|key| key.ends_with("etcd.backup.gz")),
        "{exported:?}"
    );

    account
        .on_next("CreateSnapshot")
        .always()
        .with_error("UnauthorizedOperation", 403)
        .await;
    let output = shell.run(&all).await;
    assert_eq!(
        last_steps(&output),
        ["backup failed", "clean-up ok"],
        "the trial should go straight to cleanup after the failed backup"
    );
    assert_untouched(&account, &before).await;
}

/// Every AWS action that a trial calls, with the first step that requires it, or `None` if it is
/// optional.
const TRIAL_ACTIONS: [(&str, Option<&str>); 18] = [
    ("DescribeSnapshots", Some("rights to clean up")),
    ("DescribeVolumes", Some("rights to clean up")),
    ("DeleteSnapshot", Some("rights to clean up")),
    ("DeleteVolume", Some("rights to clean up")),
    ("CreateTags", Some("rights to clean up")),
    ("StartSnapshot", Some("write a snapshot")),
    ("PutSnapshotBlock", Some("write a snapshot")),
    ("CompleteSnapshot", Some("write a snapshot")),
    (
        "DescribeAvailabilityZones",
        Some("make the cluster's volume"),
    ),
    ("CreateVolume", Some("make the cluster's volume")),
    ("DeleteTags", Some("make the cluster's volume")),
    ("CreateSnapshot", Some("backup")),
    ("ListSnapshotBlocks", Some("verify")),
    ("GetSnapshotBlock", Some("verify")),
    ("DescribeAutoScalingGroups", None),
    ("DescribeVolumeStatus", None),
    ("DescribeInstances", None),
    ("DescribeLockedSnapshots", None),
];

#[tokio::test]
async fn slow_missing_permission_is_reported_without_leaking_resources() {
    let check_denied = async |(action, step): (&str, Option<&str>)| {
        let account = LocalAws::account();
        let (shell, before) = setup_existing_cluster(&account).await;
        let message = "User: arn:aws:iam::111122223333:user/x is not authorized";
        account
            .on_next(action)
            .always()
            .with_error_message("UnauthorizedOperation", message, 403)
            .await;
        let output = shell.run(TRY_ARGS).await;
        let report: Value =
            serde_json::from_str(&output.stdout).unwrap_or_else(|_| panic!("{action}: {output:?}"));
        let failed = steps(&report)
            .into_iter()
            .find(|(_, state)| *state == "failed")
            .map(|(step, _)| step);
        assert_eq!(
            (output.code, failed),
            (i32::from(step.is_some()), step),
            "{action}: {report:#}"
        );
        assert_eq!(
            output
                .stdout
                .contains("::<account>:user/x is not authorized"),
            step.is_some(),
            "{action}: {report:#}"
        );
        account.clear_faults().await;
        assert_untouched(&account, &before).await;
    };
    stream::iter(TRIAL_ACTIONS)
        .for_each_concurrent(3, check_denied)
        .await;
}

/// Only a `DryRunOperation` response confirms that a call is allowed (EC2 API model). A dry run
/// with a made-up snapshot ID can be inconclusive, because EC2 may reject the ID before it
/// evaluates policies.
#[tokio::test]
async fn slow_cleanup_permission_is_checked_on_first_real_snapshot() {
    let account = LocalAws::account();
    let (shell, _) = setup_existing_cluster(&account).await;
    account
        .on_next("DeleteSnapshot")
        .body_contains("snap-00000000")
        .always()
        .with_error("InvalidSnapshot.NotFound", 400)
        .await;
    account
        .on_next("DeleteSnapshot")
        .body_contains("DryRun")
        .always()
        .with_error("UnauthorizedOperation", 403)
        .await;
    let report = serde_json::from_str(&shell.run(TRY_ARGS).await.stdout).unwrap();
    assert_eq!(
        steps(&report),
        [
            ("rights to clean up", "not-tried"),
            ("write a snapshot", "failed"),
            ("clean-up", "ok")
        ]
    );
}

/// Trial data must not be exported, because the export could not be deleted again if the bucket is
/// locked.
#[tokio::test]
async fn slow_automatic_export_skips_trial_points() {
    let account = LocalAws::account();
    let (name, point) = (
        "try-20261123t020000-00ff.etcd-backup.invalid",
        "2026-11-23T02:00:00Z",
    );
    let cluster = KopsCluster::builder(name)
        .etcd(["main"])
        .single_node()
        .create(&account)
        .await;
    account
        .put_disk(
            &cluster.past_point("main", point).await["a"],
            &objects_volume("before"),
        )
        .await;
    let bucket = account.bucket("backups").await;
    let export = TestFunction::named("export")
        .env("STORE", STORE)
        .env("EXPORT", "all")
        .account(&account)
        .start()
        .await;
    let verified = json!({"source": "etcd-volume-backup", "detail-type": "Etcd Snapshot Verified",
        "detail": {"cluster": name, "etcd_cluster": "main", "recovery_point": point}});
    assert_eq!(
        export.invoke(verified).await.unwrap()["outcome"],
        "nothing-to-do"
    );
    assert_eq!(
        export.invoke(scheduled(point)).await.unwrap()["stores"],
        json!([]),
        "the store check should skip the trial cluster"
    );
    assert_eq!(bucket.keys().await, [""; 0]);
}

#[tokio::test]
async fn slow_concurrent_backup_is_tolerated_and_cleaned_up() {
    let account = LocalAws::account();
    let shell = TestShell::new(&account);
    // Hold the trial in its `verify` step, for less than its timeout.
    account
        .on_next("ListSnapshotBlocks")
        .always()
        .with_error("ResourceNotFoundException", 404)
        .await;
    let hourly = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;
    let concurrent_backup = async {
        account.wait_for_calls("ListSnapshotBlocks", 1).await;
        account.keep_snapshots_pending().await;
        account
            .freeze_clock(&(clock::now() + SignedDuration::from_mins(5)).to_string())
            .await;
        let backup = hourly.invoke(json!({})).await.unwrap();
        account.clear_faults().await;
        backup
    };
    let (output, backup) = tokio::join!(shell.run(TRY_ARGS), concurrent_backup);
    assert_eq!(backup["recovery_points"][0]["state"], "pending");
    assert_eq!(
        (output.code, resource_ids(&account).await),
        (0, BTreeSet::new()),
        "{output:?}"
    );
}

#[tokio::test]
async fn slow_ctrl_c_cleans_up_or_reports_leftovers() {
    let account = LocalAws::account();
    let (shell, before) = setup_existing_cluster(&account).await;
    let delay = Duration::from_secs(20);
    account
        .on_next("CreateVolume")
        .body_lacks("DryRun")
        .delay_visibility(delay)
        .await;
    let output = shell
        .run_and_interrupt(TRY_ARGS, account.wait_for_new_volumes(1))
        .await;
    assert_eq!(
        last_steps(&output),
        ["make the cluster's volume stopped", "clean-up ok"]
    );
    clock::sleep(delay).await;
    assert_untouched(&account, &before).await;

    account.clear_calls().await;
    let output = shell
        .run_and_interrupt("try --yes", account.wait_for_calls("DeleteVolume", 2))
        .await;
    assert!(
        output.code == 1 && output.stdout.contains("Some resources may remain"),
        "{output:?}"
    );
    assert_eq!(output.next_command(), "etcd-backup try --clean-up");
}

#[tokio::test]
async fn slow_undeletable_resources_are_reported_and_cleaned_up_later() {
    let account = LocalAws::account();
    let (shell, before) = setup_existing_cluster(&account).await;
    account
        .on_next("DeleteVolume")
        .body_lacks("DryRun")
        .always()
        .with_error_message("UnauthorizedOperation", "not you", 403)
        .await;
    let output = shell.run(TRY_ARGS).await;
    assert!(
        output.code == 1 && output.stdout.contains("Left: ") && output.stdout.contains("not you"),
        "{output:?}"
    );
    account.clear_faults().await;
    let cleaned = shell.run_json("try --clean-up").await;
    assert_eq!(cleaned["outcome"], "cleaned-up");
    assert_eq!(resource_ids(&account).await, before);
    let unconfirmed = shell.run("try").await;
    assert!(
        unconfirmed.code == 2 && unconfirmed.stderr.contains("add --yes"),
        "{unconfirmed:?}"
    );
}

#[tokio::test]
async fn slow_cleanup_succeeds_after_crash_at_any_write() {
    let account = LocalAws::account();
    assert_eq!(
        setup_existing_cluster(&account)
            .await
            .0
            .run(TRY_ARGS)
            .await
            .code,
        0
    );
    let check_crash = async |call_index: usize| {
        let account = LocalAws::account();
        let (shell, before) = setup_existing_cluster(&account).await;
        shell
            .run_and_kill(TRY_ARGS, account.wait_for_calls_started(call_index))
            .await;
        assert_eq!(
            shell.run_json("try --clean-up").await["outcome"],
            "cleaned-up",
            "{call_index}"
        );
        assert_untouched(&account, &before).await;
    };
    // A crash during a read leaves the same resources as a crash after the previous write.
    let calls = account.all_calls().await;
    let writes = (1..).zip(&calls).filter(|(_, call)| !call.is_read_only());
    stream::iter(writes.map(|(call_index, _)| call_index))
        .for_each_concurrent(6, check_crash)
        .await;
}
