//! Initializes a function and dispatches events to it.

use std::time::{Duration, SystemTime};

use etcd_backup_contract::advice::{Part, Text};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::console::ViewContext;
use etcd_backup_operations::aws::config::{
    EnvConfig, InvalidConfiguration, LenientConfig, from_env, is_non_essential,
};
use etcd_backup_operations::aws::links::DocsBaseUrl;
use etcd_backup_operations::aws::{clients, time};
use etcd_backup_operations::{Deadline, Operation, OperationError, OperationErrorKind, RunContext};
use lambda_runtime::{Context, Diagnostic, Error, LambdaEvent, service_fn};
use serde_json::Value;
use tokio::time::Instant;

use super::error::{ADVICE_CONTEXT_KEY, ErrorFormat, encode_error};
use super::event::EventPayload;
use super::log::{init_logging, log_outcome};
use super::response::{HandlerResponse, OrderedResponse};
use super::sink::LambdaSink;

/// The maximum length of the message about an invalid event, which may quote a value of any size.
const MAX_INVALID_EVENT_CHARS: usize = 700;
/// Lambda's longest timeout.
const MAX_TIMEOUT: Duration = Duration::from_mins(15);

/// An operation deployed as a Lambda function.
pub(crate) trait LambdaHandler: Operation {
    /// Text appended to a refusal's message.
    const REFUSAL_SUFFIX: &str = "";

    /// Handles one invocation.
    async fn handle(
        &self,
        event: Value,
        invocation: InvocationContext<'_>,
    ) -> Result<HandlerResponse, OperationError>;

    /// Handles an event when the function's settings are invalid. Returning `None` fails the
    /// invocation.
    fn handle_misconfigured(
        _event: Value,
        _invalid: &OperationError,
        _call: InvocationContext<'_>,
    ) -> Option<HandlerResponse> {
        None
    }

    /// Returns the full user-facing message for an error.
    fn error_message(&self, error: &OperationError) -> Text {
        let message = &error.message;
        let suggests_event = message.parts().any(|part| matches!(part, Part::Do(_)));
        let is_too_long = message.as_str().chars().count() > MAX_INVALID_EVENT_CHARS;
        match error.cause {
            OperationErrorKind::Invalid if is_too_long && !suggests_event => text![
                message.truncated(MAX_INVALID_EVENT_CHARS),
                "... Nothing was done"
            ],
            OperationErrorKind::Invalid => text![message, ". Nothing was done"],
            OperationErrorKind::Refused(_) => text![message, Self::REFUSAL_SUFFIX],
            OperationErrorKind::Failed(_) | OperationErrorKind::External => message.clone(),
        }
    }

    /// Logs an error and returns its full message. Used for errors rendered in a view, which are
    /// not reported to Lambda.
    fn log_error(&self, error: &OperationError) -> Text {
        let error_type = error.cause.name();
        let message = self.error_message(error);
        tracing::error!(error_type, "{error_type}: {}", message.as_str());
        message
    }
}

/// The context of a single Lambda invocation.
#[derive(Clone, Copy)]
pub(crate) struct InvocationContext<'a> {
    pub(crate) run: RunContext<'a>,
    /// The warning about invalid settings that the function ignores, if any.
    pub(crate) config_warning: Option<&'a Warning>,
    context: &'a Context,
}

impl<'a> InvocationContext<'a> {
    fn new(context: &'a Context, config_warning: Option<&'a Warning>) -> Self {
        let run = RunContext {
            id: &context.request_id,
            deadline: Deadline::new(end_time(context.deadline, SystemTime::now())),
            sink: &LambdaSink,
        };
        Self {
            run,
            config_warning,
            context,
        }
    }

    /// Returns the invoked alias or version, which is the eighth component of the ARN.
    pub(crate) fn qualifier(&self) -> Option<&str> {
        self.context.invoked_function_arn.split(':').nth(7)
    }

    /// Returns the viewer if a dashboard sent the event, and removes the fields that the dashboard
    /// added.
    pub(crate) fn take_viewer(&self, event: &mut Value) -> Option<ViewContext> {
        ViewContext::extract(event, &self.context.invoked_function_arn, time::now())
    }
}

/// Converts an invocation's deadline, in milliseconds since 1970. A value that is too small to be
/// a date is the timeout itself, which is what `cargo lambda watch` sends.
fn end_time(deadline_ms: u64, now: SystemTime) -> SystemTime {
    let deadline = Duration::from_millis(deadline_ms);
    if deadline <= MAX_TIMEOUT {
        now + deadline
    } else {
        SystemTime::UNIX_EPOCH + deadline
    }
}

/// A function's configuration, or the invalid settings that prevent it from working.
pub(crate) type ConfigResult<C> = Result<LenientConfig<C>, InvalidConfiguration>;

/// Reads a configuration from the environment, ignoring invalid non-essential settings.
pub(crate) fn read_config<C: EnvConfig>() -> ConfigResult<C> {
    LenientConfig::read(from_env, is_non_essential)
}

/// Handles invocations until Lambda stops the process.
///
/// The function starts even if a required setting is invalid. It then responds to every invocation
/// with the configuration errors and makes no AWS calls. Failing at startup would be less
/// informative, and Lambda would retry it forever.
pub(crate) async fn serve<F: LambdaHandler>(
    load_config: fn() -> ConfigResult<F::Config>,
) -> Result<(), Error> {
    init_logging();
    let function = &match load_config() {
        Ok(LenientConfig { config, ignored }) => {
            let function = F::new(config, &clients::load().await);
            Ok((function, ignored.as_ref().map(ignored_settings_warning)))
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
    let docs = &DocsBaseUrl::from_env();
    lambda_runtime::run(service_fn(|event: LambdaEvent<EventPayload>| async move {
        let started = Instant::now();
        let response = match function {
            Ok((function, config_warning)) => {
                respond(function, config_warning.as_ref(), event, docs).await
            }
            Err(invalid) => {
                let invocation = InvocationContext::new(&event.context, None);
                let payload = event.payload.0.unwrap_or_default();
                F::handle_misconfigured(payload, invalid, invocation).ok_or_else(|| {
                    encode_error(
                        &invalid.message,
                        invalid,
                        docs,
                        requested_error_format(&event.context),
                    )
                })
            }
        };
        let response = response.map(|response| response.into_payload(docs));
        log_outcome(&response, started.elapsed());
        response.map(OrderedResponse)
    }))
    .await
}

fn ignored_settings_warning(ignored: &InvalidConfiguration) -> Warning {
    let message = format!(
        "{ignored}. Until the stack's parameters are corrected, the function ignores the invalid \
         settings"
    );
    Warning::new(WarningType::SettingIgnored, message)
}

/// Passes one event to the function, and encodes any error for Lambda.
async fn respond(
    function: &impl LambdaHandler,
    config_warning: Option<&Warning>,
    event: LambdaEvent<EventPayload>,
    docs: &DocsBaseUrl,
) -> Result<HandlerResponse, Diagnostic> {
    let context = &event.context;
    let invocation = InvocationContext::new(context, config_warning);
    let result = match event.payload.0 {
        Ok(payload) => Box::pin(function.handle(payload, invocation)).await,
        Err(unreadable) => Err(unreadable),
    };
    result.map_err(|error| {
        let message = function.error_message(&error);
        encode_error(&message, &error, docs, requested_error_format(context))
    })
}

fn requested_error_format(context: &Context) -> ErrorFormat {
    match &context.client_context {
        Some(client) if client.custom.contains_key(ADVICE_CONTEXT_KEY) => {
            ErrorFormat::MessageAndAdvice
        }
        _ => ErrorFormat::Message,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// cargo-lambda 1.9.2 always sends `Lambda-Runtime-Deadline-Ms: 600000`.
    #[test]
    fn deadline_is_a_date_or_a_timeout() {
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_001);
        assert_eq!(end_time(600_000, now), now + Duration::from_mins(10));
        assert_eq!(
            end_time(1_800_000_000_000, now),
            now - Duration::from_secs(1)
        );
    }
}
