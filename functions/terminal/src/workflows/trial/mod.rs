//! The `try` workflow: an end-to-end test in a real AWS account, using a temporary cluster.

mod account;
mod account_steps;
mod clean_up;
mod runner;
mod step_result;
mod steps;
mod volume;

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::{text, variable};
use etcd_backup_core::model::ec2::ids::Cluster;
use etcd_backup_core::model::ec2::patterns::ClusterPatterns;
use etcd_backup_core::model::trial::{self, TrialResources};
use etcd_backup_operations::aws::clients::SdkConfig;
use etcd_backup_operations::aws::ec2::Ec2Client;
use etcd_backup_operations::aws::error::AwsErrorKind;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::{OperationError, RunContext};
use serde::Serialize;

use self::account::TrialAccount;
use self::clean_up::{ListingState, clean_up};
use self::runner::{CLEAN_UP, TrialRunner};
pub(crate) use self::runner::{TrialStep, TrialStepState};
use crate::deployed::LambdaClient;
use crate::workflows::ctrl_c::run_until_ctrl_c;

/// The maximum number of concurrent EC2 calls.
const CONCURRENCY: u32 = 4;

/// Optional parts of a trial, all of which require a deployed stack.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TrialOptions {
    pub(crate) export: bool,
    pub(crate) email: bool,
    /// Whether to fail instead of falling back to the caller's permissions.
    pub(crate) needs_stack: bool,
}

/// A trial that is ready to run.
pub(crate) struct PreparedTrial<'a> {
    account: TrialAccount<'a>,
    cluster: String,
    /// Describes whether the stack or this process runs the operations, and why.
    method: String,
    options: TrialOptions,
}

/// The results of a trial's steps.
#[derive(Debug, Serialize)]
pub(crate) struct TrialReport {
    outcome: TrialOutcome,
    cluster: String,
    pub(crate) steps: Vec<TrialStep>,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum TrialOutcome {
    Succeeded,
    Failed,
}

impl TrialReport {
    pub(crate) fn is_success(&self) -> bool {
        self.outcome == TrialOutcome::Succeeded
    }

    pub(crate) fn is_cleanup_incomplete(&self) -> bool {
        self.steps
            .iter()
            .any(|step| step.name == CLEAN_UP && step.state != TrialStepState::Ok)
    }
}

/// Deletes the resources left by all trials. Returns the number of deleted volumes and snapshots.
pub(crate) async fn clean_up_all(
    sdk: &SdkConfig,
    run: RunContext<'_>,
) -> Result<usize, OperationError> {
    let ec2 = connect_ec2(sdk).await?;
    let cleaning = clean_up(
        &ec2,
        TrialResources::default(),
        ListingState::MayLag,
        run.sink,
    );
    let cleaned = run_until_ctrl_c(cleaning).await;
    let cleaned = cleaned.unwrap_or_else(|| Err("interrupted".into()));
    cleaned.map_err(|step_result::TrialStepError(reason)| {
        OperationError::external(text!["{reason}. To delete the rest, ", Remedy::again()])
    })
}

/// Creates an EC2 client, and synchronizes the program's clock with AWS.
async fn connect_ec2(sdk: &SdkConfig) -> Result<Ec2Client, OperationError> {
    let ec2 = Ec2Client::new(sdk, CONCURRENCY);
    match ec2.sync_clock().await {
        Ok(now) => time::set(now),
        // Ignore a denial here. The trial's first step will be denied too, and will report the
        // missing permission.
        Err(error) if error.kind == AwsErrorKind::Denied => {}
        Err(error) => return Err(OperationError::external(error.message)),
    }
    Ok(ec2)
}

impl<'a> PreparedTrial<'a> {
    /// Prepares a trial, checking whether the stack with the function name prefix `prefix` can run
    /// it.
    pub(crate) async fn new(
        sdk: &'a SdkConfig,
        prefix: &'a str,
        options: TrialOptions,
        run: RunContext<'a>,
    ) -> Result<Self, OperationError> {
        let ec2 = connect_ec2(sdk).await?;
        let functions = LambdaClient::new(sdk);
        let cluster = trial::cluster_name(time::now(), fastrand::u16(..));
        let TrialExecutor { is_stack, method } =
            select_executor(&functions, prefix, &cluster).await;
        if (options.export || options.email || options.needs_stack) && !is_stack {
            let reason = format!(
                "--invoke, --with-export and --with-mail need the stack. This trial would run \
                 {method}"
            );
            return Err(OperationError::invalid(reason));
        }
        if options.export {
            let export = functions.environment(&format!("{prefix}-export")).await;
            let export = export.map_err(|reason| OperationError::external(reason.to_string()))?;
            if export.is_none() {
                let reason = format!("--with-export: {prefix} has no `Store`");
                return Err(OperationError::invalid(reason));
            }
        }
        let snapshot_tags =
            read_setting(&functions, &format!("{prefix}-backup"), "SNAPSHOT_TAGS").await;
        let volume_tags =
            read_setting(&functions, &format!("{prefix}-restore"), "VOLUME_TAGS").await;
        let stack = if is_stack { Some(prefix) } else { None };
        let account = TrialAccount {
            sdk,
            stack,
            ec2,
            snapshot_tags,
            volume_tags,
            run,
        };
        Ok(Self {
            account,
            cluster,
            method,
            options,
        })
    }

    /// Runs all steps and cleans up. Before the first change, calls `confirm` with the cluster's
    /// name and a description of how the trial will run.
    pub(crate) async fn run(
        self,
        confirm: impl AsyncFnOnce(&str, &str) -> Result<(), OperationError>,
    ) -> Result<TrialReport, OperationError> {
        let mut runner = TrialRunner::new(&self.account, &self.cluster);
        let mut succeeded = runner.prepare().await.is_ok();
        if succeeded {
            confirm(&self.cluster, &self.method).await?;
            succeeded = Box::pin(runner.run(self.options.export)).await.is_ok();
            succeeded &= Box::pin(runner.finish(succeeded, self.options.email))
                .await
                .is_ok();
        }
        let outcome = if succeeded {
            TrialOutcome::Succeeded
        } else {
            TrialOutcome::Failed
        };
        let steps = runner.steps;
        Ok(TrialReport {
            outcome,
            steps,
            cluster: self.cluster,
        })
    }
}

/// Where a trial's operations run.
struct TrialExecutor {
    /// Whether operations run in the stack's functions instead of this process.
    is_stack: bool,
    /// A user-facing description of where operations run, and why.
    method: String,
}

/// Selects the stack if it is deployed and covers the trial's cluster, and otherwise this process.
async fn select_executor(functions: &LambdaClient, prefix: &str, cluster: &str) -> TrialExecutor {
    let is_excluded = |patterns: &String| {
        let patterns = ClusterPatterns::parse_exclusions(patterns).unwrap_or_default();
        Cluster::parse(cluster).is_ok_and(|cluster| patterns.matches(&cluster))
    };
    let fallback_reason = match functions.environment(&format!("{prefix}-backup")).await {
        Ok(Some(settings))
            if settings
                .get(variable::EXCLUDE_CLUSTERS.name)
                .is_some_and(is_excluded) =>
        {
            format!("{prefix} excludes {cluster}")
        }
        Ok(Some(settings)) => match settings.get(variable::CLUSTERS.name) {
            Some(clusters) if clusters != "*" => {
                format!("{prefix} is limited to the clusters {clusters}")
            }
            _ => {
                return TrialExecutor {
                    is_stack: true,
                    method: format!("by the {prefix} functions"),
                };
            }
        },
        Ok(None) => format!("there is no {prefix}-backup function"),
        Err(error) => format!("the stack cannot be queried: {error}"),
    };
    TrialExecutor {
        is_stack: false,
        method: format!("with your own permissions, since {fallback_reason}"),
    }
}

/// Reads a setting from the environment, or else from the deployed function. Returns an empty
/// string if neither has it.
async fn read_setting(functions: &LambdaClient, function: &str, name: &str) -> String {
    let deployed = functions.environment(function).await;
    if let Ok(value) = std::env::var(name) {
        return value;
    }
    match deployed {
        Ok(Some(mut settings)) => settings.remove(name).unwrap_or_default(),
        Ok(None) | Err(_) => String::new(),
    }
}

#[cfg(test)]
mod json_tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn report_json_is_unchanged() {
        let report = TrialReport {
            outcome: TrialOutcome::Succeeded,
            cluster: "trial".to_owned(),
            steps: vec![TrialStep {
                name: "backup",
                state: TrialStepState::Ok,
                seconds: 7,
                message: "done".to_owned(),
            }],
        };
        assert_eq!(
            json!(report),
            json!({
                "outcome": "succeeded",
                "cluster": "trial",
                "steps": [{"step": "backup", "state": "ok", "seconds": 7, "message": "done"}],
            })
        );
        assert_eq!(json!(TrialOutcome::Failed), "failed");
        assert_eq!(
            json!([
                TrialStepState::NotTried,
                TrialStepState::Failed,
                TrialStepState::Stopped
            ]),
            json!(["not-tried", "failed", "stopped"])
        );
    }
}
