//! Starts a function and gives it its events.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::text;
use etcd_backup_core::console::Viewer;
use lambda_runtime::{Context, Diagnostic, Error, LambdaEvent, service_fn};
use serde_json::Value;
use tokio::time::Instant;

use super::error::{ASKS_FOR_ADVICE, ErrorFormat, reported};
use super::log::{log_end, start_log};
use super::sink::FunctionLog;
use crate::aws::links::Docs;
use crate::aws::{clients, time};
use crate::operations::{Cause, Deadline, Operation, OperationError, Run, configured};

/// An operation as a function of the stack.
pub(super) trait Function: Operation {
    /// What follows the message of a refusal.
    const UNTOUCHED: &str = "";

    /// What its events may have, for the error about an invalid one.
    fn accepted(&self) -> String;

    /// Handles one invocation.
    async fn handle(&self, event: Value, call: Invocation<'_>) -> Result<Value, OperationError>;

    /// The whole sentence of an error.
    fn sentence(&self, stopped: &OperationError) -> Text {
        let message = &stopped.message;
        match stopped.cause {
            Cause::Invalid => text![message, ". Nothing was done; ", self.accepted()],
            Cause::Refused(_) => text![message, Self::UNTOUCHED],
            Cause::Failed(_) | Cause::Outside => message.clone(),
        }
    }

    /// The same for an error that a view shows. Lambda does not learn of it, so it is written to
    /// the log here.
    fn logged(&self, stopped: &OperationError) -> Text {
        let error_type = stopped.cause.name();
        let sentence = self.sentence(stopped);
        tracing::error!(error_type, "{error_type}: {}", sentence.as_str());
        sentence
    }
}

/// One invocation.
#[derive(Clone, Copy)]
pub(super) struct Invocation<'a> {
    pub(super) run: Run<'a>,
    context: &'a Context,
}

impl Invocation<'_> {
    /// The viewer, if a dashboard has sent the event. What the dashboard has added is taken out of
    /// the event.
    pub(super) fn viewer(&self, event: &mut Value) -> Option<Viewer> {
        Viewer::take(event, &self.context.invoked_function_arn, time::now())
    }
}

/// Answers invocations until Lambda stops the program.
///
/// If the configuration is invalid, the function starts anyway. It then answers every invocation
/// with the errors, and makes no calls. A failed start would explain less, and Lambda would repeat
/// it for ever.
pub(super) async fn serve<F: Function>(
    variable: impl Fn(&str) -> Option<String>,
) -> Result<(), Error> {
    start_log();
    let function = &match configured(variable) {
        Ok(config) => Ok(F::new(config, &clients::load().await)),
        Err(mut invalid) => {
            invalid
                .message
                .push("; until the stack's parameters are corrected, the function does nothing");
            tracing::error!("{}", invalid.message.as_str());
            Err(invalid)
        }
    };
    let docs = &Docs::from_env();
    lambda_runtime::run(service_fn(|event: LambdaEvent<Value>| async move {
        let started = Instant::now();
        let response = match function {
            Ok(function) => respond(function, event, docs).await,
            Err(invalid) => Err(reported(
                &invalid.message,
                invalid,
                docs,
                wanted(&event.context),
            )),
        };
        log_end(&response, started.elapsed());
        response
    }))
    .await
}

/// Has the function handle one event, and puts its response or its error into Lambda's form.
async fn respond(
    function: &impl Function,
    event: LambdaEvent<Value>,
    docs: &Docs,
) -> Result<Value, Diagnostic> {
    let context = &event.context;
    let run = Run {
        id: &context.request_id,
        deadline: Deadline::new(context.deadline()),
        sink: &FunctionLog,
    };
    match Box::pin(function.handle(event.payload, Invocation { run, context })).await {
        // Only a view is a bare string.
        Ok(Value::String(view)) => Ok(docs.in_view(&view).into()),
        Ok(response) => Ok(response),
        Err(stopped) => {
            let sentence = function.sentence(&stopped);
            Err(reported(&sentence, &stopped, docs, wanted(context)))
        }
    }
}

fn wanted(context: &Context) -> ErrorFormat {
    match &context.client_context {
        Some(client) if client.custom.contains_key(ASKS_FOR_ADVICE) => {
            ErrorFormat::SentenceAndAdvice
        }
        _ => ErrorFormat::Sentence,
    }
}
