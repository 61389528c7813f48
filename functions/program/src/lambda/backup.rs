//! The function `backup`. A schedule or a person sends its event.

use etcd_backup_contract::advice::about;
use etcd_backup_contract::backup::{Event, Response, ScheduledTime};
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::fields::schedule::{SCHEDULED_TIME, TIME};
use etcd_backup_core::backup::Request;
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use super::event::{accepted, is_scheduled, read};
use super::run::{Function, Invocation};
use crate::aws::fit::{MOST_RESPONSE, response};
use crate::aws::links::Docs;
use crate::aws::time;
use crate::operations::backup::{Asked, Backup, fit};
use crate::operations::{Operation, OperationError};

/// An EventBridge scheduled event. Only its time is used.
#[derive(Debug, Deserialize)]
struct ScheduledEvent {
    time: Timestamp,
}

impl Function for Backup {
    fn accepted(&self) -> String {
        let from_aws = "; from a schedule: an EventBridge scheduled event, or \
                        {\"scheduled_time\": RFC 3339 time}";
        accepted(Event::FIELDS, from_aws)
    }

    async fn handle(
        &self,
        event: Value,
        Invocation { run, .. }: Invocation<'_>,
    ) -> Result<Value, OperationError> {
        let scheduled = |field: FieldName, at| {
            let clusters = &self.config.shared.clusters;
            match Request::accept_time(at, run.id, clusters, &self.config.settings, time::now()) {
                Ok(request) => Ok(Asked::Backup(request)),
                Err(why) => Err(about(field, why)),
            }
        };
        let asked = if is_scheduled(&event) {
            scheduled(TIME, read::<ScheduledEvent>(event)?.time)
        } else if event.get(SCHEDULED_TIME.as_str()).is_some() {
            scheduled(SCHEDULED_TIME, read::<ScheduledTime>(event)?.scheduled_time)
        } else {
            self.accept(read(event)?, run)
        };
        let asked = asked.map_err(OperationError::invalid)?;
        match self.run(asked, run).await? {
            Response::Backup(result) => {
                Ok(Docs::from_env().in_json_of(|| fit(&result, MOST_RESPONSE)))
            }
            Response::Migration(result) => Ok(response(&result)),
        }
    }
}
