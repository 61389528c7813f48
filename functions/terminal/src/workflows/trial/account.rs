//! Runs a trial's operations, either in the stack's functions or with the caller's permissions.

use etcd_backup_contract::advice::Request;
use etcd_backup_contract::restore::{Event, ListResult, Mode, Response};
use etcd_backup_operations::aws::clients::SdkConfig;
use etcd_backup_operations::aws::config::EnvConfig;
use etcd_backup_operations::aws::ec2::Ec2Client;
use etcd_backup_operations::restore::RestoreService;
use etcd_backup_operations::{Operation, OperationError, RunContext};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::step_result::TrialStepError;
use crate::deployed::{LambdaClient, invoke, parse_response};

/// The account in which a trial runs.
pub(super) struct TrialAccount<'a> {
    pub(super) sdk: &'a SdkConfig,
    /// The name prefix of the deployed functions, if they run the operations.
    pub(super) stack: Option<&'a str>,
    pub(super) ec2: Ec2Client,
    /// The tags that the account's policies require, as `key=value,...`.
    pub(super) snapshot_tags: String,
    pub(super) volume_tags: String,
    pub(super) run: RunContext<'a>,
}

impl TrialAccount<'_> {
    /// Whether the stack has this optional function.
    pub(super) async fn has_function(&self, function: &str) -> Result<bool, TrialStepError> {
        let Some(prefix) = self.stack else {
            return Ok(false);
        };
        let name = format!("{prefix}-{function}");
        let settings = LambdaClient::new(self.sdk).environment(&name).await?;
        Ok(settings.is_some())
    }

    /// Runs an operation in the stack's function, or locally if there is no stack.
    pub(super) async fn run_operation<O>(
        &self,
        event: O::Event,
    ) -> Result<O::Response, OperationError>
    where
        O: Operation<Event: Clone + Into<Request>, Response: DeserializeOwned>,
    {
        if self.stack.is_none() {
            return self.run_locally::<O>(event).await;
        }
        let request: Request = event.into();
        parse_response(&self.invoke(request.function(), &request.fields()).await?)
    }

    /// Invokes one of the stack's functions.
    pub(super) async fn invoke(
        &self,
        function: &str,
        event: &impl Serialize,
    ) -> Result<Value, OperationError> {
        invoke(
            &LambdaClient::new(self.sdk),
            &self.function_name(function),
            event,
        )
        .await
    }

    /// Returns the full name of a deployed function.
    pub(super) fn function_name(&self, function: &str) -> String {
        format!("{}-{function}", self.stack.unwrap_or_default())
    }

    /// Runs an operation in this process, with the caller's permissions.
    pub(super) async fn run_locally<O: Operation>(
        &self,
        event: O::Event,
    ) -> Result<O::Response, OperationError> {
        let config = O::Config::read(|name| match name {
            "PRUNE" => Some("off".to_owned()),
            "EVENT_BUS" => Some(String::new()),
            "FOREIGN_SNAPSHOTS" => Some("account".to_owned()),
            "SNAPSHOT_TAGS" => Some(self.snapshot_tags.clone()),
            "VOLUME_TAGS" => Some(self.volume_tags.clone()),
            _ => None,
        })?;
        let id = &format!("{:032x}", fastrand::u128(..));
        O::new(config, self.sdk)
            .respond(event, RunContext { id, ..self.run })
            .await
    }

    /// Lists a cluster's recovery points.
    pub(super) async fn list(&self, cluster: &str) -> Result<ListResult, TrialStepError> {
        let event = Event {
            mode: Some(Mode::List),
            cluster: Some(cluster.to_owned()),
            ..Event::default()
        };
        match self.run_operation::<RestoreService>(event).await? {
            Response::List(listed) => Ok(listed),
            Response::Restore(_) => Err("no list was returned".into()),
        }
    }
}
