//! The readiness check, which both `restore` and `recover` handle.

use etcd_backup_contract::advice::field_error;
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::metric::Metric;
use etcd_backup_contract::readiness::{Event, Outcome, ProblemKind, Report, Response};
use etcd_backup_contract::warning::WarningType;
use etcd_backup_contract::{field, text};
use etcd_backup_core::console::{self, ViewContext};
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::event_input::typed_field;
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::config::{AllowedModes, RestoreConfig};
use etcd_backup_operations::aws::truncate::response_json;
use etcd_backup_operations::readiness::{Preflight, check};
use serde_json::Value;

use crate::invocation::event::parse_manual_event;
use crate::invocation::response::{HandlerResponse, with_summary};
use crate::invocation::run::InvocationContext;
use crate::summary;

/// EventBridge may invoke only this alias, which runs the check whatever the payload says.
/// Otherwise anyone allowed to edit the EventBridge rule could change its payload and start a
/// restore.
const ALIAS: &str = "check";

/// Whether this invocation must run the check, and nothing else.
pub(crate) fn is_requested(event: &Value, invocation: InvocationContext<'_>) -> bool {
    let check = |event| typed_field(event, field!(readiness.check).as_str());
    invocation.qualifier() == Some(ALIAS) || event.as_object().and_then(check).is_some()
}

/// Runs the check. Only an invalid event is an error.
pub(crate) async fn handle(
    function: &impl Preflight,
    mut event: Value,
    invocation: InvocationContext<'_>,
) -> Result<HandlerResponse, OperationError> {
    let viewer = invocation.take_viewer(&mut event);
    let config = function.restore_config();
    let full_scope = Scope {
        clusters: config.shared.clusters.clone(),
        etcd_cluster: None,
    };
    let scope = match parse_scope(event, config) {
        Ok(scope) => scope,
        Err(_) if invocation.qualifier() == Some(ALIAS) => full_scope,
        Err(invalid) => {
            // Report a refusal, because `OperationErrorKind::Invalid` would list the fields of the
            // function's other events.
            let message = text![
                invalid.message,
                ". A check accepts only ",
                field!(readiness.check),
                " and ",
                field!(readiness.cluster)
            ];
            return Err(Refusal::invalid(message).into());
        }
    };
    let mut result = Box::pin(check(function, &scope, invocation.run)).await;
    // Do not publish the result for an unknown cluster name, or a typo would keep the alarm active
    // for a day. Nor for an excluded cluster, which is not monitored.
    let is_unknown_name = config.shared.clusters.names().is_none()
        && result
            .report
            .problems
            .iter()
            .any(|problem| problem.kind == ProblemKind::Warning(WarningType::NotFound));
    let names = scope.clusters.names().unwrap_or_default();
    let is_excluded = names
        .iter()
        .any(|name| !config.shared.clusters.contains(name));
    if !is_unknown_name && !is_excluded {
        publish(&mut result, invocation);
    }
    Ok(render(&result, viewer.as_ref()))
}

/// Responds to a readiness check when the function's settings are invalid. Returns `None` for any
/// other event.
pub(crate) fn handle_misconfigured(
    mut event: Value,
    invalid: &OperationError,
    invocation: InvocationContext<'_>,
) -> Option<HandlerResponse> {
    if !is_requested(&event, invocation) {
        return None;
    }
    let mut result = Report::failed(None, invalid.message.clone()).into();
    publish(&mut result, invocation);
    Some(render(&result, invocation.take_viewer(&mut event).as_ref()))
}

fn parse_scope(event: Value, config: &RestoreConfig) -> Result<Scope, OperationError> {
    let invalid = |reason| OperationError::invalid(field_error(field!(readiness.check), reason));
    let event: Event = parse_manual_event(event, Event::FIELDS)?;
    if event.check != Some(true) {
        return Err(invalid("must be true, or omitted"));
    }
    if config.modes == AllowedModes::ReadOnly {
        return Err(invalid(
            "send this to the `restore` function, whose role it tests",
        ));
    }
    let cluster = event.cluster.as_deref().map(str::trim);
    config
        .shared
        .clusters
        .narrow(cluster, None)
        .map_err(OperationError::invalid)
}

/// Emits the metric and logs the problems, because the response to a scheduled invocation is
/// discarded.
fn publish(result: &mut Response, invocation: InvocationContext<'_>) {
    let not_ready = f64::from(result.outcome == Outcome::NotReady);
    let written = invocation.run.sink.totals(&[(Metric::NotReady, not_ready)]);
    result.report.warnings.extend(written.err());
    result
        .report
        .warnings
        .extend(invocation.config_warning.cloned());
    for problem in &result.report.problems {
        tracing::warn!(
            cluster = problem.cluster,
            "Not ready: {}",
            problem.message.as_str()
        );
    }
    for cluster in &result.report.missed {
        tracing::warn!(cluster, "Not ready: the check ran out of time");
    }
}

fn render(result: &Response, viewer: Option<&ViewContext>) -> HandlerResponse {
    match viewer {
        Some(viewer) => HandlerResponse::View(console::render_readiness(viewer, result)),
        None => HandlerResponse::Json(with_summary(
            response_json(result),
            summary::readiness::summarize(result),
        )),
    }
}
