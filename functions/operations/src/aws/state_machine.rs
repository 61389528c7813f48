//! A client for the Step Functions state machine that invokes the `recover` function in a loop.

use std::collections::BTreeMap;
use std::time::Duration;

use aws_sdk_sfn::Client;
use aws_sdk_sfn::types::ExecutionStatus;
use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::recover::{Event, Execution};
use etcd_backup_core::model::ec2::ids::Cluster;
use futures::future::try_join_all;
use tokio::time::timeout;

use crate::aws::clients::SdkConfig;
use crate::aws::error::{AwsError, AwsErrorKind};

/// The error name with which `infra/recover.yaml` fails an execution. The failure cause is the last
/// step's response.
const RECOVERY_FAILED: &str = "RecoveryFailed";

/// Timeout for listing the running executions.
const LIST_TIMEOUT: Duration = Duration::from_secs(5);

/// A state machine ARN, with the execution ARN and console URL prefixes derived from it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateMachineArn {
    value: String,
    /// The part of an execution ARN that precedes the execution name.
    execution_prefix: String,
    /// The part of an execution's console URL that precedes its ARN.
    console_url_prefix: String,
}

impl StateMachineArn {
    pub(crate) fn parse(text: &str) -> Result<Self, InvalidInput> {
        let parts: Vec<&str> = text.split(':').collect();
        let [
            "arn",
            partition,
            "states",
            region,
            account,
            "stateMachine",
            name,
        ] = parts[..]
        else {
            return Err(format!("`{text}` is not the ARN of a state machine").into());
        };
        let console = match partition {
            "aws-cn" => "console.amazonaws.cn",
            "aws-us-gov" => "console.amazonaws-us-gov.com",
            _ => "console.aws.amazon.com",
        };
        Ok(Self {
            value: text.to_owned(),
            execution_prefix: format!(
                "arn:{partition}:states:{region}:{account}:execution:{name}:"
            ),
            console_url_prefix: format!(
                "https://{console}/states/home?region={region}#/v2/executions/details/"
            ),
        })
    }
}

/// The state of a Step Functions execution.
pub(crate) enum SfnExecutionState {
    Running,
    /// The execution finished with this JSON response from its last step.
    Finished(String),
    /// The execution was stopped or timed out. Step Functions does not cancel a step that is
    /// already running.
    Aborted,
    /// The execution failed for another reason, with this error name.
    Failed(String),
}

/// An execution's state and JSON input.
pub(crate) struct ExecutionDetails {
    pub(crate) state: SfnExecutionState,
    pub(crate) input: String,
}

/// A client for one state machine, which identifies executions by name.
pub struct StateMachineClient {
    client: Client,
    arn: StateMachineArn,
}

impl StateMachineClient {
    /// A client for the state machine with this ARN.
    #[must_use]
    pub fn new(config: &SdkConfig, arn: StateMachineArn) -> Self {
        Self {
            client: Client::new(config),
            arn,
        }
    }

    pub(crate) fn execution(&self, name: &str) -> Execution {
        let arn = format!("{}{name}", self.arn.execution_prefix);
        Execution {
            link: format!("{}{arn}", self.arn.console_url_prefix),
            arn,
        }
    }

    /// Extracts the execution name from an ARN. Returns `None` if it is not an execution of this
    /// state machine.
    pub(crate) fn execution_name<'a>(&self, arn: &'a str) -> Option<&'a str> {
        arn.strip_prefix(&self.arn.execution_prefix)
    }

    /// Starts an execution. Idempotent, because Step Functions accepts each name only once in 90
    /// days.
    pub(crate) async fn start(&self, name: &str, input: String) -> Result<(), AwsError> {
        let call = self
            .client
            .start_execution()
            .state_machine_arn(&self.arn.value)
            .name(name)
            .input(input);
        match call
            .send()
            .await
            .map_err(|error| AwsError::from_sdk("StartExecution", &error))
        {
            Err(error) if error.kind != AwsErrorKind::AlreadyExists => Err(error),
            _ => Ok(()),
        }
    }

    /// The newest running recovery of each cluster. `None` if executions cannot be listed.
    /// Member replacements are left out, or an abandoned recovery would seem to be running.
    pub async fn running_by_cluster(&self) -> Option<BTreeMap<Cluster, Execution>> {
        let mut executions = BTreeMap::new();
        for (name, details) in self.running().await? {
            if let Ok(Event {
                cluster: Some(cluster),
                replace_member: None,
                ..
            }) = serde_json::from_str(&details.input)
                && let Ok(cluster) = Cluster::parse(&cluster)
            {
                executions
                    .entry(cluster)
                    .or_insert_with(|| self.execution(&name));
            }
        }
        Some(executions)
    }

    /// The running executions by name, newest first. `None` if they cannot be listed.
    pub(crate) async fn running(&self) -> Option<Vec<(String, ExecutionDetails)>> {
        timeout(LIST_TIMEOUT, Box::pin(self.list_running()))
            .await
            .unwrap_or_else(|_| Err(AwsError::no_response("ListExecutions")))
            .inspect_err(|error| tracing::warn!("{error}"))
            .ok()
    }

    async fn list_running(&self) -> Result<Vec<(String, ExecutionDetails)>, AwsError> {
        let call = self
            .client
            .list_executions()
            .state_machine_arn(&self.arn.value)
            .status_filter(ExecutionStatus::Running);
        let listed = call
            .into_paginator()
            .items()
            .send()
            .try_collect()
            .await
            .map_err(|error| AwsError::from_sdk("ListExecutions", &error))?;
        let names: Vec<String> = listed.into_iter().map(|item| item.name).collect();
        let details = try_join_all(names.iter().map(|name| self.describe(name))).await?;
        // The list is eventually consistent, so it may have executions that have ended.
        let all = names.into_iter().zip(details);
        Ok(all
            .filter(|(_, details)| matches!(details.state, SfnExecutionState::Running))
            .collect())
    }

    pub(crate) async fn describe(&self, name: &str) -> Result<ExecutionDetails, AwsError> {
        let call = self
            .client
            .describe_execution()
            .execution_arn(self.execution(name).arn);
        let response = call
            .send()
            .await
            .map_err(|error| AwsError::from_sdk("DescribeExecution", &error))?;
        let state = match response.status {
            ExecutionStatus::Succeeded => {
                SfnExecutionState::Finished(response.output.unwrap_or_default())
            }
            ExecutionStatus::Failed if response.error() == Some(RECOVERY_FAILED) => {
                SfnExecutionState::Finished(response.cause.unwrap_or_default())
            }
            ExecutionStatus::Failed => {
                SfnExecutionState::Failed(response.error.unwrap_or_default())
            }
            ExecutionStatus::Aborted | ExecutionStatus::TimedOut => SfnExecutionState::Aborted,
            _ => SfnExecutionState::Running,
        };
        Ok(ExecutionDetails {
            state,
            input: response.input.unwrap_or_default(),
        })
    }
}
