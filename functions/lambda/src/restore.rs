//! The `restore` and `plan` functions.

use etcd_backup_contract::restore::{Event, Response};
use etcd_backup_core::console;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::aws::truncate::response_json;
use etcd_backup_operations::restore::RestoreService;
use etcd_backup_operations::{Operation, OperationError, PartialResult};
use serde_json::Value;

use crate::invocation::manual_event::ManualEventParser;
use crate::invocation::response::{HandlerResponse, with_summary};
use crate::invocation::run::{InvocationContext, LambdaHandler};
use crate::readiness;
use crate::summary;

const EVENT_PARSER: ManualEventParser = ManualEventParser {
    example: "{} would list the recovery points",
    fields: Event::FIELDS,
    keys: &["apply", "then", "undo", "plan"],
};

impl LambdaHandler for RestoreService {
    const REFUSAL_SUFFIX: &str = ". Nothing was changed";

    fn handle_misconfigured(
        event: Value,
        invalid: &OperationError,
        invocation: InvocationContext<'_>,
    ) -> Option<HandlerResponse> {
        readiness::handle_misconfigured(event, invalid, invocation)
    }

    /// Responds to a dashboard event with a view, even on error, because a dashboard cannot display
    /// errors otherwise. `list` always returns JSON, since no button sends it.
    async fn handle(
        &self,
        mut event: Value,
        invocation: InvocationContext<'_>,
    ) -> Result<HandlerResponse, OperationError> {
        if readiness::is_requested(&event, invocation) {
            return readiness::handle(self, event, invocation).await;
        }
        let viewer = invocation.take_viewer(&mut event);
        let event = EVENT_PARSER.parse::<Event>(event);
        let Some(viewer) = viewer else {
            let event = event?;
            let result = respond(self, event.clone(), invocation).await?;
            let mut summary = summary::restore::summarize(&result, &event, time::now());
            if matches!(&result, Response::List(list) if list.etcd_clusters.is_empty() && list.recovery_points.is_empty() && list.copies.is_empty())
            {
                summary = summary::with_searched_region(summary, self.ec2.region());
            }
            return Ok(HandlerResponse::Json(with_summary(
                response_json(&result),
                summary,
            )));
        };
        let result = async { respond(self, event?, invocation).await }.await;
        match result {
            Ok(Response::Restore(result)) => {
                let view = console::render_restore(&viewer, &result);
                Ok(HandlerResponse::View(view))
            }
            Ok(list) => Ok(HandlerResponse::Json(response_json(&list))),
            Err(error) => {
                // Log the error first, so that it is logged whichever of the two views is rendered.
                let message = self.log_error(&error);
                if let Some(PartialResult::Restore(result)) = error.partial_result.as_deref() {
                    let view = console::render_interrupted(&viewer, &error.message, result);
                    return Ok(HandlerResponse::View(view));
                }
                let view = console::render_error(&viewer, &message);
                Ok(HandlerResponse::View(view))
            }
        }
    }
}

/// Runs the operation, and adds any warning about ignored settings to the response.
async fn respond(
    restore: &RestoreService,
    event: Event,
    invocation: InvocationContext<'_>,
) -> Result<Response, OperationError> {
    let mut response = restore.respond(event, invocation.run).await?;
    let warnings = match &mut response {
        Response::Restore(result) => &mut result.warnings,
        Response::List(list) => &mut list.warnings,
    };
    warnings.extend(invocation.config_warning.cloned());
    Ok(response)
}
