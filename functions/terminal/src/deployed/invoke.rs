//! Client code for invoking a deployed function.

use etcd_backup_lambda::{ADVICE_CONTEXT_KEY, decode_error};
use etcd_backup_operations::{OperationError, PartialResult};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::client::LambdaClient;

/// Sends the event to the function with this name, and waits for its response.
pub(crate) async fn invoke(
    functions: &LambdaClient,
    name: &str,
    event: &impl Serialize,
) -> Result<Value, OperationError> {
    let result = functions
        .invoke(name, &json!(event), &json!({ADVICE_CONTEXT_KEY: "true"}))
        .await;
    result
        .map_err(|error| OperationError::external(error.to_string()))?
        .map_err(|error| decode_error(&error.error_type, &error.message))
}

/// Deserializes a function's response. This can fail if the function is of another version.
pub(crate) fn parse_response<A: DeserializeOwned>(response: &Value) -> Result<A, OperationError> {
    A::deserialize(response).map_err(|_| {
        let reason =
            "cannot read the response, because the stack and this program are different versions";
        OperationError::external(reason).with_partial_result(PartialResult::Other(response.clone()))
    })
}
