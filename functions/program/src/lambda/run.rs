//! Starts a function and gives it its events.

use etcd_backup_core::console::Viewer;
use lambda_runtime::{Context, Error, LambdaEvent, service_fn};
use serde_json::Value;
use tokio::time::Instant;

use super::error::{ASKS_FOR_ADVICE, reported};
use super::log::{log_end, start_log};
use super::sink::Log;
use crate::aws::links::Docs;
use crate::aws::{clients, time};
use crate::operations::{Cause, Deadline, Operation, Run, Stopped, configured};

/// An operation as a function of the stack.
pub(super) trait Function: Operation {
    /// What follows the message of a refusal.
    const UNTOUCHED: &str = "";

    /// What its events may have, for the error about an invalid one.
    fn accepted(&self) -> String;

    /// Handles one invocation.
    async fn handle(&self, event: Value, call: Call<'_>) -> Result<Value, Stopped>;

    /// The whole sentence of an error.
    fn sentence(&self, stopped: &Stopped) -> String {
        let message = stopped.message.as_str();
        match stopped.cause {
            Cause::Invalid => format!("{message}. Nothing was done; {}", self.accepted()),
            Cause::Refused(_) => format!("{message}{}", Self::UNTOUCHED),
            Cause::Failed(_) | Cause::Outside => message.to_owned(),
        }
    }

    /// The same for an error that a view shows. Lambda does not learn of it, so it is written to
    /// the log here.
    fn logged(&self, stopped: &Stopped) -> String {
        let (error_type, sentence) = (stopped.cause.name(), self.sentence(stopped));
        tracing::error!(error_type, "{error_type}: {sentence}");
        sentence
    }
}

/// One invocation.
#[derive(Clone, Copy)]
pub(super) struct Call<'a> {
    pub(super) run: Run<'a>,
    context: &'a Context,
}

impl Call<'_> {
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
    lambda_runtime::run(service_fn(
        |LambdaEvent { payload, context }: LambdaEvent<Value>| async move {
            let started = Instant::now();
            let run = Run {
                id: &context.request_id,
                deadline: Deadline::new(context.deadline()),
                sink: &Log,
            };
            let answer = match function {
                Ok(function) => {
                    let answer = Box::pin(function.handle(
                        payload,
                        Call {
                            run,
                            context: &context,
                        },
                    ))
                    .await;
                    answer.map_err(|stopped| (function.sentence(&stopped), stopped))
                }
                Err(invalid) => Err((invalid.message.to_string(), invalid.clone())),
            };
            let with_advice = context
                .client_context
                .is_some_and(|client| client.custom.contains_key(ASKS_FOR_ADVICE));
            let answer = answer.map(|answer| docs.linked(answer));
            let answer = answer
                .map_err(|(sentence, stopped)| reported(&sentence, &stopped, docs, with_advice));
            log_end(&answer, started.elapsed());
            answer
        },
    ))
    .await
}
