//! The `copy` function, invoked on a schedule or manually.

use etcd_backup_contract::copy::Event;
use etcd_backup_contract::error::FailureKind;
use etcd_backup_contract::text;
use etcd_backup_core::copy::CopyRequest;
use etcd_backup_operations::aws::truncate::response_json;
use etcd_backup_operations::copy::CopyService;
use etcd_backup_operations::{Operation, OperationError, PartialResult};
use serde_json::Value;

use crate::invocation::event::is_scheduled;
use crate::invocation::manual_event::ManualEventParser;
use crate::invocation::response::{HandlerResponse, with_summary};
use crate::invocation::run::{InvocationContext, LambdaHandler};
use crate::summary;

const EVENT_PARSER: ManualEventParser = ManualEventParser {
    example: "{} would copy each cluster's newest recovery point now",
    fields: Event::FIELDS,
    keys: &[],
};

impl LambdaHandler for CopyService {
    async fn handle(
        &self,
        event: Value,
        InvocationContext {
            run,
            config_warning,
            ..
        }: InvocationContext<'_>,
    ) -> Result<HandlerResponse, OperationError> {
        let request = if is_scheduled(&event) {
            CopyRequest::scheduled(&self.config.shared.clusters)
        } else {
            let event = EVENT_PARSER.parse(event)?;
            self.validate(event, run).map_err(OperationError::invalid)?
        };
        let result = Box::pin(self.run(request, run)).await;
        // Warnings from scheduled runs go unread, so an ignored setting fails the run after its work.
        match (result, config_warning) {
            (Ok(response), None) => {
                let summary = summary::copy::summarize(&response);
                Ok(HandlerResponse::Json(with_summary(
                    response_json(&response),
                    summary,
                )))
            }
            (Ok(response), Some(warning)) => {
                let done = summary::copy::summarize(&response).sentences;
                let message = text![&warning.message, ", and prunes nothing. ", done];
                let error = OperationError::failed(FailureKind::InvalidConfiguration, message);
                Err(error.with_partial_result(PartialResult::Copy(response)))
            }
            (Err(mut error), warning) => {
                if let Some(warning) = warning {
                    error.message.push(text![". Also, ", &warning.message]);
                }
                Err(error)
            }
        }
    }
}
