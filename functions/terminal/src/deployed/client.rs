//! A Lambda client for the functions of a deployed stack.

use std::collections::HashMap;
use std::time::Duration;

use aws_config::SdkConfig;
use aws_config::retry::RetryConfig;
use aws_sdk_lambda::Client;
use aws_sdk_lambda::config::Builder;
use aws_sdk_lambda::error::SdkError;
use aws_sdk_lambda::operation::RequestId;
use aws_sdk_lambda::operation::invoke::InvokeError;
use aws_sdk_lambda::primitives::Blob;
use etcd_backup_contract::text;
use etcd_backup_kubernetes::json::{MAX_DEPTH, parse_with_max_depth};
use etcd_backup_operations::aws::clients::timeouts;
use etcd_backup_operations::aws::error::{AwsError, AwsErrorKind};
use etcd_backup_operations::backoff::Backoff;
use serde_json::{Value, json};
use tokio::time::sleep;

/// Lambda's maximum invocation time, plus a margin for the response.
const INVOKE_TIMEOUT: Duration = Duration::from_secs(930);
/// Maximum retries of a throttled invocation. The delays add up to about a minute.
const MAX_RETRIES: u32 = 6;
const INITIAL_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(30);
/// Extra JSON nesting allowed for the response that wraps a Kubernetes object, which may itself
/// embed JSON.
const EXTRA_JSON_DEPTH: usize = 256;

/// A Lambda client.
#[derive(Debug, Clone)]
pub(crate) struct LambdaClient(Client);

/// A function's error, as Lambda reports it.
#[derive(Debug)]
pub(crate) struct LambdaErrorPayload {
    /// The `errorType` field of Lambda's error payload.
    pub error_type: String,
    /// The `errorMessage` field of Lambda's error payload.
    pub message: String,
}

/// An error reading a function's environment variables.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub(crate) struct FunctionConfigError {
    /// Whether Lambda confirmed that the function exists.
    pub exists: bool,
    reason: String,
}

impl LambdaClient {
    /// Wraps the SDK's client.
    pub(crate) fn new(config: &SdkConfig) -> Self {
        Self(Client::new(config))
    }

    /// Returns a function's environment variables, or `None` if the function does not exist.
    pub(crate) async fn environment(
        &self,
        name: &str,
    ) -> Result<Option<HashMap<String, String>>, FunctionConfigError> {
        const CALL: &str = "GetFunctionConfiguration";
        let (request_id, environment) = match self
            .0
            .get_function_configuration()
            .function_name(name)
            .send()
            .await
        {
            Ok(response) => (
                response.request_id().map(str::to_owned),
                response.environment,
            ),
            Err(SdkError::ServiceError(error)) if error.err().is_resource_not_found_exception() => {
                return Ok(None);
            }
            Err(error) => {
                return Err(FunctionConfigError {
                    exists: false,
                    reason: AwsError::from_sdk(CALL, &error).to_string(),
                });
            }
        };
        // The call succeeds even if the caller may not decrypt the variables.
        if let Some(error) = environment
            .as_ref()
            .and_then(|environment| environment.error())
        {
            let aws_error = AwsError::from_embedded(
                CALL,
                error.error_code(),
                error.message(),
                request_id.as_deref(),
            );
            return Err(FunctionConfigError {
                exists: true,
                reason: aws_error.to_string(),
            });
        }
        Ok(Some(
            environment
                .and_then(|environment| environment.variables)
                .unwrap_or_default(),
        ))
    }

    /// Invokes a function synchronously, passing `custom` in the client context.
    ///
    /// Retries only if throttled, which means that nothing ran. Any other retry could create a
    /// second backup.
    pub(crate) async fn invoke(
        &self,
        name: &str,
        event: &Value,
        custom: &Value,
    ) -> Result<Result<Value, LambdaErrorPayload>, AwsError> {
        let no_retry = Builder::new()
            .retry_config(RetryConfig::disabled())
            .timeout_config(timeouts(INVOKE_TIMEOUT, INVOKE_TIMEOUT));
        let context = aws_smithy_types::base64::encode(json!({"custom": custom}).to_string());
        let mut backoff = Backoff::new(INITIAL_DELAY, MAX_DELAY);
        let mut retries = 0;
        let response = loop {
            let call = self
                .0
                .invoke()
                .function_name(name)
                .client_context(&context)
                .payload(Blob::new(event.to_string()));
            let response = call
                .customize()
                .config_override(no_retry.clone())
                .send()
                .await;
            let service_error = response.as_ref().err().and_then(SdkError::as_service_error);
            let is_throttled =
                service_error.is_some_and(InvokeError::is_too_many_requests_exception);
            if !is_throttled || retries == MAX_RETRIES {
                break response;
            }
            sleep(backoff.next_delay()).await;
            retries += 1;
        };
        let response = response.map_err(|error| invoke_error(name, &error))?;
        let payload = response.payload.unwrap_or_else(|| Blob::new(""));
        let payload = parse_with_max_depth(payload.as_ref(), MAX_DEPTH + EXTRA_JSON_DEPTH);
        let payload = payload.map_err(|reason| {
            AwsError::new(
                AwsErrorKind::Unknown,
                text!["{name}: its response cannot be read: {reason}"],
            )
        })?;
        let text = |field: &str| payload[field].as_str().unwrap_or_default().to_owned();
        Ok(if response.function_error.is_some() {
            Err(LambdaErrorPayload {
                error_type: text("errorType"),
                message: text("errorMessage"),
            })
        } else {
            Ok(payload)
        })
    }
}

/// Converts the error of an invocation that returned no function response.
fn invoke_error(name: &str, error: &SdkError<InvokeError>) -> AwsError {
    let service_error = error.as_service_error();
    let mut aws_error = AwsError::from_sdk("Invoke", error);
    if service_error.is_some_and(InvokeError::is_resource_not_found_exception) {
        aws_error.message = aws_error.append_request_id(missing_function_message(name));
    } else if aws_error.kind == AwsErrorKind::Unknown {
        aws_error.message = text![
            "{aws_error}. If the connection was lost, {name} kept running: `etcd-backup list` warns \
             of anything that it left unfinished"
        ];
    }
    aws_error
}

/// Returns the message for a missing function. Three of the functions are deployed only if a stack
/// parameter enables them.
fn missing_function_message(name: &str) -> String {
    let optional = match name.rsplit('-').next() {
        Some("objects") => {
            "it is deployed only with the Objects=on stack parameter. Set that, or omit --invoke. \
             Otherwise "
        }
        Some("recover") => {
            "it is deployed only with the Recover=on stack parameter. Set that and Store, or omit \
             --invoke. \
             Otherwise "
        }
        Some("export") => {
            "it is deployed only with the Store stack parameter. Set that, or omit --invoke. \
             Otherwise "
        }
        _ => "",
    };
    format!(
        "There is no function {name} in this account and region: {optional}check --region and \
         --name-prefix"
    )
}
