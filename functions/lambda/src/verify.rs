//! The `verify` function, invoked with a batch of notifications, on a schedule, or manually.

use etcd_backup_core::console;
use etcd_backup_core::verify::{
    Delivery, Event, MessageBatch, QueueMessage, Record, Response, SnapshotNotice, VerifyRequest,
    plan_with_typed_time,
};
use etcd_backup_operations::aws::time;
use etcd_backup_operations::aws::truncate::response_json;
use etcd_backup_operations::verify::{VerifyService, nothing_verified_error, with_plan_options};
use etcd_backup_operations::{Operation, OperationError, PartialResult, RunContext};
use serde_json::{Value, json};

use crate::invocation::event::{is_scheduled, parse_event};
use crate::invocation::manual_event::ManualEventParser;
use crate::invocation::response::{HandlerResponse, with_summary};
use crate::invocation::run::{InvocationContext, LambdaHandler};
use crate::summary;

const EVENT_PARSER: ManualEventParser = ManualEventParser {
    example: "{\"cluster\": \"k8s.example.com\", \"etcd_cluster\": \"main\"}, with your \
                  cluster's name, would verify the newest recovery point",
    fields: Event::FIELDS,
    keys: &["verify"],
};

impl LambdaHandler for VerifyService {
    const REFUSAL_SUFFIX: &str = ". Nothing was verified";

    /// Responds to a dashboard event with a view, even on error. If only some snapshots could be
    /// inspected, the view shows both the error and the partial result.
    async fn handle(
        &self,
        mut event: Value,
        invocation: InvocationContext<'_>,
    ) -> Result<HandlerResponse, OperationError> {
        let viewer = invocation.take_viewer(&mut event);
        let run = invocation.run;
        if event.get("Records").is_some() {
            return handle_queue(self, event, run).await;
        }
        if event["source"] == "aws.ec2" {
            return handle_notification(self, &event, run).await;
        }
        let mut plan = None;
        let mut at = None;
        let result = if is_scheduled(&event) {
            self.run(VerifyRequest::Sweep, run).await
        } else {
            match EVENT_PARSER.parse::<Event>(event) {
                Ok(event) => {
                    plan = plan_with_typed_time(&event, time::now());
                    at.clone_from(&event.at);
                    self.respond(event, run).await
                }
                Err(error) => Err(error),
            }
        };
        let plan = plan.as_ref();
        let result = result.map_err(|error| with_plan_options(error, plan));
        let Some(viewer) = viewer else {
            let result = result?;
            let summary = summary::verify::summarize(&result, plan);
            return Ok(HandlerResponse::Json(with_summary(
                response_json(&result),
                summary::with_time_caution(summary, at.as_deref()),
            )));
        };
        match result {
            Ok(Response::Point(point)) => {
                let view = console::render_verification(&viewer, &point, None);
                Ok(HandlerResponse::View(view))
            }
            Ok(other) => Ok(HandlerResponse::Json(response_json(&other))),
            Err(error) => {
                let message = self.log_error(&error);
                if let Some(PartialResult::Verify(Response::Point(point))) =
                    error.partial_result.as_deref()
                    && !point.members.is_empty()
                {
                    let view = console::render_verification(&viewer, point, Some(&message));
                    return Ok(HandlerResponse::View(view));
                }
                let view = console::render_error(&viewer, &message);
                Ok(HandlerResponse::View(view))
            }
        }
    }
}

/// Handles notifications delivered as SQS messages.
async fn handle_queue(
    verify: &VerifyService,
    event: Value,
    run: RunContext<'_>,
) -> Result<HandlerResponse, OperationError> {
    let delivery: Delivery = parse_event(event)?;
    let batch = MessageBatch(delivery.records.into_iter().map(parse_record).collect());
    let retry_ids = verify.handle_notifications(&batch, run).await?;
    Ok(HandlerResponse::Json(batch_failure_response(&retry_ids)))
}

/// Handles a directly delivered notification as a batch of one.
async fn handle_notification(
    verify: &VerifyService,
    event: &Value,
    run: RunContext<'_>,
) -> Result<HandlerResponse, OperationError> {
    let record = Record {
        message_id: String::new(),
        body: event.to_string(),
    };
    let retry_ids = verify
        .handle_notifications(&MessageBatch(vec![parse_record(record)]), run)
        .await?;
    if !retry_ids.is_empty() {
        // An error makes Lambda deliver the event again.
        return Err(nothing_verified_error(
            "the notification could not be handled",
        ));
    }
    Ok(HandlerResponse::Json(batch_failure_response(&retry_ids)))
}

/// Builds the partial batch response that lists the messages to redeliver. All others are deleted
/// from the queue. See the Lambda Developer Guide, "Handling errors for an SQS event source in
/// Lambda".
fn batch_failure_response(messages: &[String]) -> Value {
    let failures: Value = messages
        .iter()
        .map(|id| json!({"itemIdentifier": id}))
        .collect();
    json!({"batchItemFailures": failures})
}

/// Parses the notification in an SQS record.
fn parse_record(record: Record) -> QueueMessage {
    let notification = serde_json::from_str(&record.body).map_err(|error| error.to_string().into());
    QueueMessage {
        id: record.message_id,
        notice: notification.and_then(|notification| SnapshotNotice::parse(&notification)),
    }
}
