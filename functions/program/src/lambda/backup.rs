//! The function `backup`. A schedule or a person sends its event.

use etcd_backup_core::backup::Request;
use etcd_backup_core::contract::advice::about;
use etcd_backup_core::contract::backup::{Answer, Event, ScheduledTime};
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use super::event::{accepted, is_scheduled, read};
use super::run::{Call, Function};
use crate::aws::fit::{MOST_ANSWER, answer};
use crate::aws::time;
use crate::operations::backup::{Asked, Backup, fit};
use crate::operations::{Operation, Stopped};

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

    async fn handle(&self, event: Value, Call { run, .. }: Call<'_>) -> Result<Value, Stopped> {
        let scheduled = |field, at| {
            let (clusters, settings) = (&self.config.shared.clusters, &self.config.settings);
            let request = Request::accept_time(at, run.id, clusters, settings, time::now());
            request.map(Asked::Backup).map_err(|why| about(field, why))
        };
        let asked = if is_scheduled(&event) {
            scheduled("time", read::<ScheduledEvent>(event)?.time)
        } else if event.get("scheduled_time").is_some() {
            scheduled(
                "scheduled_time",
                read::<ScheduledTime>(event)?.scheduled_time,
            )
        } else {
            self.accept(read(event)?, run)
        };
        Ok(
            match self.run(asked.map_err(Stopped::invalid)?, run).await? {
                Answer::Backup(result) => fit(&result, MOST_ANSWER),
                Answer::Migration(result) => answer(&result),
            },
        )
    }
}
