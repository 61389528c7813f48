//! Starts a function and gives it its events.

use etcd_backup_contract::advice::{Part, Text};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::console::Viewer;
use etcd_backup_operations::aws::config::{InvalidConfiguration, Lenient, is_for_pruning_or_tags};
use etcd_backup_operations::aws::links::Docs;
use etcd_backup_operations::aws::{clients, time};
use etcd_backup_operations::{Cause, Deadline, Operation, OperationError, Run};
use lambda_runtime::{Context, Diagnostic, Error, LambdaEvent, service_fn};
use serde_json::Value;
use tokio::time::Instant;

use super::error::{ASKS_FOR_ADVICE, ErrorFormat, reported};
use super::log::{log_end, start_log};
use super::response::InReadingOrder;
use super::sink::FunctionLog;

/// An operation as a function of the stack.
pub(crate) trait Function: Operation {
    /// What follows the message of a refusal.
    const UNTOUCHED: &str = "";

    /// What its events may have, for the error about an invalid one.
    fn accepted(&self) -> String;

    /// Handles one invocation.
    async fn handle(&self, event: Value, call: Invocation<'_>) -> Result<Value, OperationError>;

    /// The response if the function's settings are invalid. `None` makes the invocation fail.
    fn without_settings(
        _event: Value,
        _invalid: &OperationError,
        _call: Invocation<'_>,
    ) -> Option<Value> {
        None
    }

    /// The whole sentence of an error.
    fn sentence(&self, stopped: &OperationError) -> Text {
        let message = &stopped.message;
        let suggests_an_event = message.parts().any(|part| matches!(part, Part::Do(_)));
        match stopped.cause {
            Cause::Invalid if suggests_an_event => text![message, ". Nothing was done"],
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
pub(crate) struct Invocation<'a> {
    pub(crate) run: Run<'a>,
    /// The warning about wrong settings that the function does without.
    pub(crate) ignored: Option<&'a Warning>,
    context: &'a Context,
}

impl<'a> Invocation<'a> {
    fn new(context: &'a Context, ignored: Option<&'a Warning>) -> Self {
        let run = Run {
            id: &context.request_id,
            deadline: Deadline::new(context.deadline()),
            sink: &FunctionLog,
        };
        Self {
            run,
            ignored,
            context,
        }
    }

    /// The alias or version that was invoked: the eighth part of the ARN.
    pub(crate) fn qualifier(&self) -> Option<&str> {
        self.context.invoked_function_arn.split(':').nth(7)
    }

    /// The viewer, if a dashboard has sent the event. What the dashboard has added is taken out of
    /// the event.
    pub(crate) fn viewer(&self, event: &mut Value) -> Option<Viewer> {
        Viewer::take(event, &self.context.invoked_function_arn, time::now())
    }
}

/// Answers invocations until Lambda stops the program.
///
/// If a setting that the function needs is invalid, it starts anyway. It then answers every
/// invocation with the errors, and makes no calls. A failed start would explain less, and Lambda
/// would repeat it for ever.
pub(crate) async fn serve<F: Function>(
    variable: impl Fn(&str) -> Option<String>,
) -> Result<(), Error> {
    start_log();
    let function = &match Lenient::read(variable, is_for_pruning_or_tags) {
        Ok(Lenient { config, ignored }) => {
            let function = F::new(config, &clients::load().await);
            Ok((function, ignored.as_ref().map(warning_of)))
        }
        Err(invalid) => {
            let mut invalid = OperationError::from(invalid);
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
            Ok((function, ignored)) => respond(function, ignored.as_ref(), event, docs).await,
            Err(invalid) => {
                let call = Invocation::new(&event.context, None);
                F::without_settings(event.payload, invalid, call).ok_or_else(|| {
                    reported(&invalid.message, invalid, docs, wanted(&event.context))
                })
            }
        };
        log_end(&response, started.elapsed());
        response.map(InReadingOrder)
    }))
    .await
}

fn warning_of(ignored: &InvalidConfiguration) -> Warning {
    let message = format!(
        "{ignored}. Until the stack's parameters are corrected, the function ignores the invalid \
         settings"
    );
    Warning::new(WarningType::SettingIgnored, message)
}

/// Has the function handle one event, and puts its response or its error into Lambda's form.
async fn respond(
    function: &impl Function,
    ignored: Option<&Warning>,
    event: LambdaEvent<Value>,
    docs: &Docs,
) -> Result<Value, Diagnostic> {
    let context = &event.context;
    let invocation = Invocation::new(context, ignored);
    match Box::pin(function.handle(event.payload, invocation)).await {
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
