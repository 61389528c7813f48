//! The functions of a deployed stack.

use std::collections::HashMap;
use std::time::Duration;

use aws_config::SdkConfig;
use aws_config::retry::RetryConfig;
use aws_sdk_lambda::Client;
use aws_sdk_lambda::config::Builder;
use aws_sdk_lambda::error::SdkError;
use aws_sdk_lambda::operation::invoke::InvokeError;
use aws_sdk_lambda::primitives::Blob;
use serde_json::Value;

use crate::aws::clients::timeouts;
use crate::aws::failure::{Failure, Meaning};

/// Lambda's longest invocation, and time for its answer.
const INVOCATION: Duration = Duration::from_secs(930);

/// The client.
#[derive(Debug, Clone)]
pub struct Functions(Client);

/// The type and the message of a function's error.
pub type FunctionFailed = (String, String);

impl Functions {
    /// A second try of an invocation would be a second backup, so there is none.
    #[must_use]
    pub fn new(config: &SdkConfig) -> Self {
        let settings = Builder::from(config).retry_config(RetryConfig::disabled());
        Self(Client::from_conf(settings.timeout_config(timeouts(INVOCATION, INVOCATION)).build()))
    }

    /// The variables of a function. `None` if there is no such function.
    pub async fn settings(&self, name: &str) -> Result<Option<HashMap<String, String>>, String> {
        match self.0.get_function_configuration().function_name(name).send().await {
            Ok(read) => Ok(Some(read.environment.and_then(|all| all.variables).unwrap_or_default())),
            Err(SdkError::ServiceError(error)) if error.err().is_resource_not_found_exception() => Ok(None),
            Err(error) => Err(Failure::of("GetFunctionConfiguration", &error).to_string()),
        }
    }

    /// Sends an event, and waits for the answer.
    pub async fn invoke(&self, name: &str, event: &Value) -> Result<Result<Value, FunctionFailed>, String> {
        let call = self.0.invoke().function_name(name).payload(Blob::new(event.to_string()));
        let answer = call.send().await.map_err(|error| {
            if error.as_service_error().is_some_and(InvokeError::is_resource_not_found_exception) {
                return format!(
                    "There is no function {name} in this account and region: check --region and --name-prefix"
                );
            }
            let failure = Failure::of("Invoke", &error);
            if failure.meaning != Meaning::Unknown {
                return failure.message;
            }
            format!(
                "{failure}. If the connection was lost, {name} has worked on: `etcd-backup list` warns of what it left"
            )
        })?;
        let payload = answer.payload.unwrap_or_else(|| Blob::new(""));
        let payload: Value = serde_json::from_slice(payload.as_ref())
            .map_err(|error| format!("{name}: the answer is not JSON: {error}"))?;
        let text = |field: &str| payload[field].as_str().unwrap_or_default().to_owned();
        Ok(if answer.function_error.is_some() { Err((text("errorType"), text("errorMessage"))) } else { Ok(payload) })
    }
}
