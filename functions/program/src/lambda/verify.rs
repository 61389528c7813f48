//! The function `verify`. Its event is a batch of notifications, a scheduled one, or one by hand.

use etcd_backup_core::console;
use etcd_backup_core::verify::{Answer, Batch, Delivery, Event, Message, Notice, Record, Request};
use serde_json::{Value, json};

use super::event::{accepted, is_scheduled, read};
use super::run::{Call, Function};
use crate::aws::fit::answer;
use crate::operations::verify::{Verify, failed};
use crate::operations::{Done, Operation, Stopped};

impl Function for Verify {
    const UNTOUCHED: &str = ". Nothing was read";

    fn accepted(&self) -> String {
        let from_aws = "; from AWS: EBS Snapshot Notifications, alone or as messages of a queue, \
                        or a scheduled event";
        accepted(Event::FIELDS, from_aws)
    }

    /// If a dashboard has sent the event, the answer is a view, also for an error. If only some
    /// snapshots could be examined, the view shows the failure and what was found.
    async fn handle(&self, mut event: Value, call: Call<'_>) -> Result<Value, Stopped> {
        let (viewer, run) = (call.viewer(&mut event), call.run);
        if event.get("Records").is_some() {
            let batch = Batch(
                read::<Delivery>(event)?
                    .records
                    .into_iter()
                    .map(message)
                    .collect(),
            );
            return self
                .notified(&batch, run)
                .await
                .map(|again| delivered_again(&again));
        }
        if event["source"] == "aws.ec2" {
            let alone = message(Record {
                message_id: String::new(),
                body: event.to_string(),
            });
            let again = self.notified(&Batch(vec![alone]), run).await?;
            // An error makes Lambda deliver the event again.
            let unhandled = || failed("the notification could not be handled");
            return again
                .is_empty()
                .then(|| delivered_again(&again))
                .ok_or_else(unhandled);
        }
        let answered = if is_scheduled(&event) {
            self.run(Request::Sweep, run).await
        } else {
            async { self.answer(read(event)?, run).await }.await
        };
        match (answered, viewer) {
            (Ok(Answer::Point(point)), Some(viewer)) => {
                Ok(console::verified(&viewer, &point, None).into())
            }
            (Err(stopped), Some(viewer)) => {
                let sentence = self.logged(&stopped);
                Ok(match stopped.done.as_deref() {
                    Some(Done::Verify(Answer::Point(point))) if !point.members.is_empty() => {
                        console::verified(&viewer, point, Some(&sentence)).into()
                    }
                    _ => console::refused(&viewer, &sentence).into(),
                })
            }
            (answered, _) => answered.map(|result| answer(&result)),
        }
    }
}

/// The answer that Lambda expects. The queue deletes all other messages. Source: its developer
/// guide, "Handling errors for an SQS event source in Lambda".
fn delivered_again(messages: &[String]) -> Value {
    json!({"batchItemFailures": messages.iter().map(|id| json!({"itemIdentifier": id})).collect::<Value>()})
}

fn message(record: Record) -> Message {
    let notification = serde_json::from_str(&record.body).map_err(|error| error.to_string());
    Message {
        id: record.message_id,
        notice: notification.and_then(|notification| Notice::read(&notification)),
    }
}
