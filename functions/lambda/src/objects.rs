//! The `objects` function.

use etcd_backup_contract::objects::Event;
use etcd_backup_operations::aws::links::DocsBaseUrl;
use etcd_backup_operations::aws::truncate::MAX_RESPONSE_BYTES;
use etcd_backup_operations::objects::{ObjectsService, response_too_large};
use etcd_backup_operations::{Operation, OperationError};
use serde_json::Value;

use crate::invocation::manual_event::ManualEventParser;
use crate::invocation::response::{HandlerResponse, with_summary};
use crate::invocation::run::{InvocationContext, LambdaHandler};
use crate::summary;

const EVENT_PARSER: ManualEventParser = ManualEventParser {
    example: "{\"mode\": \"list\", \"cluster\": \"k8s.example.com\"}, with your cluster's \
                  name, would count the objects in the newest recovery point",
    fields: Event::FIELDS,
    keys: &[],
};

impl LambdaHandler for ObjectsService {
    async fn handle(
        &self,
        event: Value,
        invocation: InvocationContext<'_>,
    ) -> Result<HandlerResponse, OperationError> {
        let response = self
            .respond(EVENT_PARSER.parse(event)?, invocation.run)
            .await?;
        let json = DocsBaseUrl::from_env().json(&response);
        check_response_size(with_summary(json, summary::objects::summarize(&response)))
            .map(HandlerResponse::Json)
    }
}

/// Returns the response, or an error if it exceeds Lambda's size limit.
fn check_response_size(response: Value) -> Result<Value, OperationError> {
    if response.to_string().len() <= MAX_RESPONSE_BYTES {
        Ok(response)
    } else {
        Err(response_too_large().into())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn oversized_response_suggests_narrower_query() {
        assert!(check_response_size(json!("x".repeat(MAX_RESPONSE_BYTES - 2))).is_ok());
        let error = check_response_size(json!("x".repeat(MAX_RESPONSE_BYTES - 1))).unwrap_err();
        assert!(
            error.cause.name() == "AnswerTooLong"
                && error.message.contains("Select a single `namespace`")
        );
    }
}
