//! The `recover` function. An operator sends the plan and `apply` events, and the state machine
//! sends the step events.

use etcd_backup_contract::recover::{Event, Outcome, Response};
use etcd_backup_core::console::{self, ViewContext};
use etcd_backup_operations::aws::links::DocsBaseUrl;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::aws::truncate::{response_json, truncated_json};
use etcd_backup_operations::recover::function::RecoverService;
use etcd_backup_operations::{Operation, OperationError};
use serde_json::Value;

use crate::invocation::event::parse_manual_event;
use crate::invocation::manual_event::ManualEventParser;
use crate::invocation::response::{HandlerResponse, with_summary};
use crate::invocation::run::{InvocationContext, LambdaHandler};
use crate::readiness;
use crate::summary::{self, email};

const EVENT_PARSER: ManualEventParser = ManualEventParser {
    example: "{} would plan the recovery of the only cluster",
    fields: Event::FIELDS,
    keys: &["apply", "then", "recover"],
};

/// Maximum size of an execution's final response, excluding the summary. The response may become a
/// failure cause, which Step Functions limits to 32,768 characters.
const MAX_FINAL_RESPONSE_BYTES: usize = 29_000;

impl LambdaHandler for RecoverService {
    const REFUSAL_SUFFIX: &str = ". Nothing was changed";

    fn handle_misconfigured(
        event: Value,
        invalid: &OperationError,
        invocation: InvocationContext<'_>,
    ) -> Option<HandlerResponse> {
        readiness::handle_misconfigured(event, invalid, invocation)
    }

    async fn handle(
        &self,
        mut event: Value,
        invocation: InvocationContext<'_>,
    ) -> Result<HandlerResponse, OperationError> {
        if readiness::is_requested(&event, invocation) {
            return readiness::handle(self, event, invocation).await;
        }
        if let Some(viewer) = invocation.take_viewer(&mut event) {
            // A dashboard can only display an error as a view.
            let view = render_view(self, event, &viewer, invocation)
                .await
                .unwrap_or_else(|error| {
                    console::render_recovery_error(&viewer, &self.log_error(&error))
                });
            return Ok(HandlerResponse::View(view));
        }
        let event: Event = EVENT_PARSER.parse(event)?;
        let is_step = event.step.is_some();

        let mut result = self.respond(event, invocation.run).await?;
        result.warnings.extend(invocation.config_warning.cloned());
        let summary = summary::recover::summarize(&result, time::now());

        let json = if is_step && result.outcome != Outcome::Running {
            final_response(result, &self.config.dashboard)
        } else {
            response_json(&result)
        };
        Ok(HandlerResponse::Json(with_summary(json, summary)))
    }
}

/// Handles a dashboard button click and renders the resulting view.
async fn render_view(
    recover: &RecoverService,
    event: Value,
    viewer: &ViewContext,
    invocation: InvocationContext<'_>,
) -> Result<String, OperationError> {
    let event: Event = parse_manual_event(event, Event::FIELDS)?;
    if let Some(prompt) = console::render_unconfirmed_recovery(viewer, &event) {
        return Ok(prompt);
    }
    let mut result = recover.respond(event, invocation.run).await?;
    result.warnings.extend(invocation.config_warning.cloned());
    Ok(console::render_recovery(viewer, &result))
}

/// Builds an execution's final response, with the email and failure flag that the state machine
/// acts on.
fn final_response(mut result: Response, dashboard: &str) -> Value {
    let docs = DocsBaseUrl::from_env();
    result.mail = Some(email::compose(&result, &docs, dashboard, time::now()));
    result.failed = Some(!result.is_success());
    docs.json_with(|| truncated_json(&result, MAX_FINAL_RESPONSE_BYTES))
}
