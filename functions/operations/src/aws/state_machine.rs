//! The state machine of AWS Step Functions that repeats the function `recover`.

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
use crate::aws::error::{AwsError, Meaning};

/// The error with which `infra/recover.yaml` fails after a step's last response, which is the cause.
const RECOVERY_FAILED: &str = "RecoveryFailed";

/// Nobody waits longer to learn which executions are running.
const LISTED_WITHIN: Duration = Duration::from_secs(5);

/// The ARN of a state machine, and what follows from it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateMachineArn {
    whole: String,
    /// What stands before the name in the ARN of each execution.
    of_executions: String,
    /// What stands before that ARN in the address of its page.
    pages: String,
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
            whole: text.to_owned(),
            of_executions: format!("arn:{partition}:states:{region}:{account}:execution:{name}:"),
            pages: format!("https://{console}/states/home?region={region}#/v2/executions/details/"),
        })
    }
}

/// How an execution stands.
pub(crate) enum State {
    Running,
    /// A step has ended it, with this JSON.
    Answered(String),
    /// Somebody has stopped it, or its time is up. Step Functions does not stop a step that runs.
    Aborted,
    /// It has failed in another way, with this error.
    Broken(String),
}

/// An execution, with the JSON that it was started with.
pub(crate) struct Described {
    pub(crate) state: State,
    pub(crate) input: String,
}

/// The client. It knows each execution by its name.
pub struct StateMachine {
    client: Client,
    arn: StateMachineArn,
}

impl StateMachine {
    /// A client for the state machine with this ARN.
    #[must_use]
    pub fn new(config: &SdkConfig, arn: StateMachineArn) -> Self {
        Self {
            client: Client::new(config),
            arn,
        }
    }

    pub(crate) fn execution(&self, name: &str) -> Execution {
        let arn = format!("{}{name}", self.arn.of_executions);
        Execution {
            link: format!("{}{arn}", self.arn.pages),
            arn,
        }
    }

    /// `None` unless this is the ARN of one of its executions.
    pub(crate) fn name_in<'a>(&self, arn: &'a str) -> Option<&'a str> {
        arn.strip_prefix(&self.arn.of_executions)
    }

    /// It is safe to repeat, because Step Functions takes each name only once in 90 days.
    pub(crate) async fn start(&self, name: &str, input: String) -> Result<(), AwsError> {
        let call = self
            .client
            .start_execution()
            .state_machine_arn(&self.arn.whole)
            .name(name)
            .input(input);
        match call
            .send()
            .await
            .map_err(|error| AwsError::of("StartExecution", &error))
        {
            Err(failure) if failure.meaning != Meaning::Exists => Err(failure),
            _ => Ok(()),
        }
    }

    /// The newest running execution of each cluster. `None` if they cannot be listed.
    pub async fn running_by_cluster(&self) -> Option<BTreeMap<Cluster, Execution>> {
        let mut executions = BTreeMap::new();
        for (name, described) in self.running().await? {
            if let Ok(Event {
                cluster: Some(cluster),
                ..
            }) = serde_json::from_str(&described.input)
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
    pub(crate) async fn running(&self) -> Option<Vec<(String, Described)>> {
        timeout(LISTED_WITHIN, Box::pin(self.list_running()))
            .await
            .unwrap_or_else(|_| Err(AwsError::no_response("ListExecutions")))
            .inspect_err(|failure| tracing::warn!("{failure}"))
            .ok()
    }

    async fn list_running(&self) -> Result<Vec<(String, Described)>, AwsError> {
        let call = self
            .client
            .list_executions()
            .state_machine_arn(&self.arn.whole)
            .status_filter(ExecutionStatus::Running);
        let listed = call
            .into_paginator()
            .items()
            .send()
            .try_collect()
            .await
            .map_err(|error| AwsError::of("ListExecutions", &error))?;
        let names: Vec<String> = listed.into_iter().map(|item| item.name).collect();
        let described = try_join_all(names.iter().map(|name| self.describe(name))).await?;
        // The list is eventually consistent, so it may have executions that have ended.
        let all = names.into_iter().zip(described);
        Ok(all
            .filter(|(_, described)| matches!(described.state, State::Running))
            .collect())
    }

    pub(crate) async fn describe(&self, name: &str) -> Result<Described, AwsError> {
        let call = self
            .client
            .describe_execution()
            .execution_arn(self.execution(name).arn);
        let found = call
            .send()
            .await
            .map_err(|error| AwsError::of("DescribeExecution", &error))?;
        let state = match found.status {
            ExecutionStatus::Succeeded => State::Answered(found.output.unwrap_or_default()),
            ExecutionStatus::Failed if found.error() == Some(RECOVERY_FAILED) => {
                State::Answered(found.cause.unwrap_or_default())
            }
            ExecutionStatus::Failed => State::Broken(found.error.unwrap_or_default()),
            ExecutionStatus::Aborted | ExecutionStatus::TimedOut => State::Aborted,
            _ => State::Running,
        };
        Ok(Described {
            state,
            input: found.input.unwrap_or_default(),
        })
    }
}
