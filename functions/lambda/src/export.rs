//! The `export` function, invoked manually, on a schedule, or by the event that `verify` sends for
//! a verified recovery point.

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::export::Response;
use etcd_backup_contract::fields::schedule::TIME;
use etcd_backup_contract::notification::{DetailType, SOURCE};
use etcd_backup_core::export::{Event, ExportInvocation, ExportPolicy, ExportSettings};
use etcd_backup_core::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId};
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::trial;
use etcd_backup_operations::aws::truncate::response_json;
use etcd_backup_operations::export::ExportService;
use etcd_backup_operations::{Operation, OperationError};
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use crate::invocation::event::is_scheduled;
use crate::invocation::manual_event::ManualEventParser;
use crate::invocation::response::{HandlerResponse, with_summary};
use crate::invocation::run::{InvocationContext, LambdaHandler};
use crate::summary;

/// The fields that `export` needs from the event that `verify` sends.
#[derive(Deserialize)]
struct VerifiedEventDetail {
    cluster: String,
    etcd_cluster: String,
    recovery_point: String,
}

const EVENT_PARSER: ManualEventParser = ManualEventParser {
    example: "{} would list the backups in the store",
    fields: Event::FIELDS,
    keys: &["apply"],
};

impl LambdaHandler for ExportService {
    const REFUSAL_SUFFIX: &str = ". No backup or command was written";

    async fn handle(
        &self,
        event: Value,
        InvocationContext { run, .. }: InvocationContext<'_>,
    ) -> Result<HandlerResponse, OperationError> {
        let request = if is_scheduled(&event) {
            scheduled_request(&event)
        } else if event["source"] == SOURCE
            && event["detail-type"] == DetailType::SnapshotVerified.name()
        {
            verified_request(event["detail"].clone(), &self.config.settings).map_err(Text::from)
        } else {
            self.validate(EVENT_PARSER.parse(event)?, run)
        };
        let output = self
            .run(request.map_err(OperationError::invalid)?, run)
            .await?;
        let warnings = match &output {
            Response::Export(result) => &result.warnings,
            Response::Restore(result) => &result.warnings,
            Response::List(result) => &result.warnings,
            Response::Watch(result) => &result.warnings,
            Response::Nothing(result) => &result.warnings,
        };
        for warning in warnings {
            tracing::warn!("{warning}");
        }
        Ok(HandlerResponse::Json(with_summary(
            response_json(&output),
            summary::export::summarize(&output),
        )))
    }
}

/// Parses a scheduled event into a request.
fn scheduled_request(event: &Value) -> Result<ExportInvocation, Text> {
    if let Some(time) = event[TIME.as_str()].as_str()
        && let Ok(time) = time.parse::<Timestamp>()
    {
        return Ok(ExportInvocation::Watch(time));
    }
    Err(field_error(TIME, "is missing or not a time"))
}

/// Parses the event that `verify` sends for a verified recovery point into a request.
fn verified_request(
    detail: Value,
    settings: &ExportSettings,
) -> Result<ExportInvocation, InvalidInput> {
    if settings.exports == ExportPolicy::Off {
        return Ok(ExportInvocation::Ignored(
            "`EXPORT` is `off`: automatic exports are disabled".to_owned(),
        ));
    }
    let event: VerifiedEventDetail =
        serde_json::from_value(detail).map_err(|error| format!("detail: {error}"))?;
    let no_point = || "detail: does not name a recovery point".to_owned();
    let cluster = Cluster::parse(&event.cluster).map_err(|_| no_point())?;
    let name = EtcdCluster::parse(&event.etcd_cluster).map_err(|_| no_point())?;
    let slot = Slot::parse(&event.recovery_point).ok_or_else(no_point)?;
    if trial::is_trial_cluster(&event.cluster) {
        let reason = format!("{cluster} is a trial cluster, which is not exported automatically");
        return Ok(ExportInvocation::Ignored(reason));
    }
    if let Some(parameter) = settings.clusters.left_out_by(&cluster) {
        let reason = format!("{cluster} is {}", parameter.reason());
        return Ok(ExportInvocation::Ignored(reason));
    }
    let etcd_cluster = EtcdClusterId { cluster, name };
    Ok(ExportInvocation::Verified { etcd_cluster, slot })
}
