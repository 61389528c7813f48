//! The `backup` function, invoked on a schedule or manually.

use etcd_backup_contract::advice::field_error;
use etcd_backup_contract::backup::{Event, Response, ScheduledTime};
use etcd_backup_contract::error::FailureKind;
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::fields::schedule::{SCHEDULED_TIME, TIME};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use etcd_backup_core::backup::BackupRunRequest;
use etcd_backup_operations::aws::links::DocsBaseUrl;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::aws::truncate::{MAX_RESPONSE_BYTES, response_json};
use etcd_backup_operations::backup::{BackupRequest, BackupService, truncated_backup_json};
use etcd_backup_operations::{Operation, OperationError, PartialResult};
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use crate::invocation::event::{is_scheduled, parse_event};
use crate::invocation::manual_event::ManualEventParser;
use crate::invocation::response::{HandlerResponse, with_summary};
use crate::invocation::run::{InvocationContext, LambdaHandler};
use crate::summary;

/// An EventBridge scheduled event. Only its time is used.
#[derive(Debug, Deserialize)]
struct ScheduledEvent {
    time: Timestamp,
}

const EVENT_PARSER: ManualEventParser = ManualEventParser {
    example: "{} would back up all clusters now",
    fields: Event::FIELDS,
    keys: &[],
};

impl LambdaHandler for BackupService {
    async fn handle(
        &self,
        event: Value,
        InvocationContext {
            run,
            config_warning,
            ..
        }: InvocationContext<'_>,
    ) -> Result<HandlerResponse, OperationError> {
        let scheduled = |field: FieldName, at| {
            let clusters = &self.config.shared.clusters;
            match BackupRunRequest::from_schedule(
                at,
                run.id,
                clusters,
                &self.config.settings,
                time::now(),
            ) {
                Ok(request) => Ok(BackupRequest::Backup(request)),
                Err(reason) => Err(field_error(field, reason)),
            }
        };
        let request = if is_scheduled(&event) {
            scheduled(TIME, parse_event::<ScheduledEvent>(event)?.time)
        } else if event.get(SCHEDULED_TIME.as_str()).is_some() {
            scheduled(
                SCHEDULED_TIME,
                parse_event::<ScheduledTime>(event)?.scheduled_time,
            )
        } else {
            self.validate(EVENT_PARSER.parse(event)?, run)
        };
        let request = request.map_err(OperationError::invalid)?;
        let is_pinned = matches!(&request, BackupRequest::Backup(backup) if backup.keep);
        let result = self.run(request, run).await;
        if let Some(config_warning) = config_warning {
            return Err(ignored_setting_error(result, config_warning));
        }
        let result = result?;
        let json = match &result {
            Response::Backup(backup) => DocsBaseUrl::from_env()
                .json_with(|| truncated_backup_json(backup, MAX_RESPONSE_BYTES)),
            Response::Migration(migration) => response_json(migration),
            Response::Deletion(deletion) => response_json(deletion),
            Response::Data(data) => response_json(data),
        };
        let mut summary = summary::backup::summarize(&result);
        if is_pinned {
            summary = summary::backup::with_pin(summary, &result);
        }
        if matches!(&result, Response::Backup(backup) if backup.recovery_points.is_empty()) {
            summary = summary::with_searched_region(summary, self.ec2.region());
        }
        Ok(HandlerResponse::Json(with_summary(json, summary)))
    }
}

/// Builds the error for a run that ignored an invalid setting. Warnings from scheduled runs go
/// unread, so the run fails after finishing its work, which raises the alarm. An error from the
/// backup itself takes precedence.
fn ignored_setting_error(
    result: Result<Response, OperationError>,
    config_warning: &Warning,
) -> OperationError {
    let response = match result {
        Ok(response) => response,
        Err(mut error) => {
            error
                .message
                .push(text![". Also, ", &config_warning.message]);
            return error;
        }
    };
    let message = text![
        &config_warning.message,
        ", and prunes nothing. ",
        summary::backup::summarize(&response).sentences
    ];
    let partial_result = match response {
        Response::Backup(result) => PartialResult::Backup(result),
        Response::Migration(result) => PartialResult::Migration(result),
        Response::Deletion(result) => PartialResult::Other(serde_json::json!(result)),
        Response::Data(result) => PartialResult::Other(serde_json::json!(result)),
    };
    OperationError::failed(FailureKind::InvalidConfiguration, message)
        .with_partial_result(partial_result)
}
