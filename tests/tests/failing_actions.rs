//! Makes each AWS action of the main job fail permanently. The actions come from a run without
//! faults, so a new call is covered automatically.

use std::collections::BTreeSet;

use scenarios::{InvocationError, KopsCluster, LocalAccount, LocalAws, TestFunction};
use serde_json::{Value, json};

use crate::backup::{hours_ago, scheduled_event};

const FAILURES: [(&str, u16); 2] = [("UnauthorizedOperation", 403), ("InternalError", 500)];
pub(crate) const OPTIONAL_ACTIONS: [&str; 9] = [
    "DeleteSnapshot",
    "DescribeAutoScalingGroups",
    "DescribeInstanceStatus",
    "DescribeVolumeStatus",
    "DescribeInstances",
    "DescribeLockedSnapshots",
    "GetEbsDefaultKmsKeyId",
    "GetEbsEncryptionByDefault",
    "PutEvents",
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Job {
    Backup,
    List,
    Plan,
    /// A plan and its apply, both under the fault.
    Restore,
    Undo,
}

/// An unencrypted volume with three recovery points, in an account that now encrypts by default.
/// That makes every lookup matter.
struct Fixture {
    account: LocalAccount,
    /// Oldest first.
    snapshots: Vec<String>,
    undo: Value,
}

impl Fixture {
    async fn new(job: Job) -> Self {
        let account = LocalAws::account();
        let cluster = KopsCluster::builder("k8s.example.com")
            .etcd(["main"])
            .single_node()
            .create(&account)
            .await;
        account
            .change_volumes(cluster.volume("main", "a"))
            .encrypted_with(None)
            .await;
        if matches!(job, Job::Backup) {
            cluster.attach_all().await;
        }
        let mut snapshots = Vec::new();
        for hours in [4, 3, 2] {
            snapshots.extend(
                cluster
                    .verified_point("main", &hours_ago(hours))
                    .await
                    .into_values(),
            );
        }
        account
            .ec2()
            .enable_ebs_encryption_by_default()
            .send()
            .await
            .unwrap();
        let mut fixture = Self {
            account,
            snapshots,
            undo: Value::Null,
        };
        if job == Job::Undo {
            fixture.undo = fixture.run(Job::Restore).await.unwrap()["undo"].take();
        }
        fixture.account.clear_calls().await;
        fixture
    }

    async fn send(&self, function: TestFunction, event: Value) -> Result<Value, InvocationError> {
        let function = function
            .env("RETENTION", "keep-last=2")
            .account(&self.account);
        function.start().await.invoke(event).await
    }

    async fn run(&self, job: Job) -> Result<Value, InvocationError> {
        let plan = json!({"snapshot_id": self.snapshots[2], "replace": true});
        let restore = TestFunction::named("restore");
        match job {
            Job::Backup => {
                self.send(TestFunction::named("backup"), scheduled_event(1))
                    .await
            }
            Job::List => self.send(TestFunction::plan(), json!({})).await,
            // Unlike `plan`, `restore` also makes dry runs.
            Job::Plan => self.send(restore, plan).await,
            Job::Restore => {
                let planned = self.send(TestFunction::plan(), plan).await?;
                let mut applied = self.send(restore, planned["apply"].clone()).await?;
                // Only the plan reads the nodes' health.
                applied["warnings"] = json!([planned["warnings"], applied["warnings"]]);
                Ok(applied)
            }
            Job::Undo => self.send(restore, self.undo.clone()).await,
        }
    }
}

/// Returns the job's actions, after asserting that each one's failure is reported and harmless.
async fn fail_each_action(job: Job) -> BTreeSet<String> {
    let healthy = Fixture::new(job).await;
    let expected = healthy.run(job).await.unwrap();
    let calls = healthy.account.all_calls().await;
    let actions: BTreeSet<String> = calls.into_iter().map(|call| call.action).collect();
    for action in &actions {
        for (code, status) in FAILURES {
            let case = format!("{job:?} with {code} from {action}");
            let fixture = Fixture::new(job).await;
            let account = &fixture.account;
            account
                .fail_next(action)
                .with_error(code, status)
                .always()
                .await;

            let report = match fixture.run(job).await {
                Ok(response) => {
                    assert_eq!(response["outcome"], expected["outcome"], "{case}");
                    let points =
                        |response: &Value| response["recovery_points"].as_array().map(Vec::len);
                    assert_eq!(points(&response), points(&expected), "{case}");
                    response["warnings"].to_string()
                }
                Err(error) => {
                    assert!(
                        !OPTIONAL_ACTIONS.contains(&action.as_str()),
                        "{case} should complete: {error}"
                    );
                    error.summary().to_owned()
                }
            };

            assert!(
                report.contains(action),
                "{case} should name the action: {report}"
            );
            let may_prune = job == Job::Backup && action == "PutEvents";
            for kept in &fixture.snapshots[usize::from(may_prune)..] {
                assert!(
                    account.snapshot(kept).await.is_some(),
                    "{case} should keep {kept}"
                );
            }
            assert!(account.calls("DeleteVolume").await.is_empty(), "{case}");
        }
    }
    actions
}

#[tokio::test]
async fn backup_reports_each_failing_action() {
    assert!(
        fail_each_action(Job::Backup)
            .await
            .contains("DeleteSnapshot")
    );
}

#[tokio::test]
async fn list_and_plan_report_each_failing_action() {
    assert!(
        fail_each_action(Job::List)
            .await
            .contains("DescribeSnapshots")
    );
    assert!(fail_each_action(Job::Plan).await.contains("CreateVolume"));
}

#[tokio::test]
async fn restore_reports_each_failing_action() {
    assert!(
        fail_each_action(Job::Restore)
            .await
            .contains("GetEbsDefaultKmsKeyId")
    );
}

#[tokio::test]
async fn undo_reports_each_failing_action() {
    assert!(fail_each_action(Job::Undo).await.contains("DeleteTags"));
}

#[tokio::test]
async fn lookup_that_fails_only_in_the_apply_is_retryable() {
    for action in ["GetEbsEncryptionByDefault", "GetEbsDefaultKmsKeyId"] {
        for (code, status) in FAILURES {
            let fixture = Fixture::new(Job::Plan).await;
            let account = &fixture.account;
            let planned = fixture.run(Job::Plan).await.unwrap();
            let apply = || fixture.send(TestFunction::named("restore"), planned["apply"].clone());
            account
                .fail_next(action)
                .with_error(code, status)
                .always()
                .await;

            let error = apply().await.unwrap_err();

            assert_eq!(error.error_type, "RestoreInterrupted");
            assert!(error.summary().contains(action), "{error}");
            assert!(account.calls("CreateVolume").await.is_empty());
            account.clear_faults().await;
            assert_eq!(apply().await.unwrap()["outcome"], "applied");
        }
    }
}

#[tokio::test]
async fn plan_without_an_encryption_default_stays_valid() {
    for (action, predicts_encryption) in [
        ("GetEbsEncryptionByDefault", false),
        ("GetEbsDefaultKmsKeyId", true),
    ] {
        let fixture = Fixture::new(Job::Plan).await;
        fixture.account.fail_next(action).always().await;
        let planned = fixture.run(Job::Plan).await.unwrap();
        assert_eq!(
            planned["steps"][0]["settings"]["encrypted"],
            predicts_encryption
        );

        fixture.account.clear_faults().await;
        let applied = fixture
            .send(TestFunction::named("restore"), planned["apply"].clone())
            .await;

        assert_eq!(applied.unwrap()["outcome"], "applied");
    }
}
