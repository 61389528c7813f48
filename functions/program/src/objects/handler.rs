//! Reads the event, has the databases read, and answers.

use std::sync::Arc;

use etcd_backup_core::contract::error::{Refusal, RefusalKind};
use etcd_backup_core::contract::objects::{Event, FoundAt, Inventory, Mode, Named, Objects as ObjectsResult};
use etcd_backup_core::ec2::scope::ClusterSet;
use etcd_backup_core::objects::Request;
use etcd_backup_etcd::files::File;
use etcd_backup_etcd::objects as read;
use etcd_backup_etcd::objects::{Form, Wanted};
use serde_json::{Value, json};

use super::reader::{Objects, Read, Reader};
use crate::aws::clients::SdkConfig;
use crate::aws::config::Shared;
use crate::aws::ebs::Ebs;
use crate::aws::ec2::Ec2;
use crate::lambda::{Deadline, Function, FunctionError, LambdaEvent, MOST_ANSWER, event};

impl Function for Objects {
    type Config = Shared;

    fn new(config: Shared, sdk: &SdkConfig) -> Self {
        let ec2 = Ec2::new(sdk, config.concurrency);
        Self { config, ec2, ebs: Ebs::new(sdk) }
    }

    async fn handle(self: Arc<Self>, event: LambdaEvent<Value>) -> Result<Value, FunctionError> {
        let (event, context) = event.into_parts();
        let answer = answer(event, Databases::default(), Some((&self, Deadline::new(context.deadline())))).await?;
        Ok(fitting(answer)?)
    }
}

/// The answer, if Lambda takes it. A part of a namespace would look like all of it.
fn fitting(answer: Value) -> Result<Value, Refusal> {
    let bytes = answer.to_string().len();
    if bytes <= MOST_ANSWER {
        return Ok(answer);
    }
    let message = format!(
        "the answer has {bytes} bytes, and a function can answer with {MOST_ANSWER}. Ask for one `namespace`, `kind` or \
         `name`, or use the command `etcd-backup objects` in your terminal, which has no such limit"
    );
    Err(Refusal::new(RefusalKind::AnswerTooLong, message))
}

/// Databases that the caller already has.
#[derive(Default)]
pub(crate) struct Databases {
    pub(crate) from: Option<Box<dyn File>>,
    pub(crate) to: Option<Box<dyn File>>,
}

/// Answers an event. `aws` reads the databases that the caller does not have.
pub(crate) async fn answer(
    event: Value,
    have: Databases,
    aws: Option<(&Objects, Deadline)>,
) -> Result<Value, FunctionError> {
    let accepted = event::accepted(Event::FIELDS, "");
    let event: Event = event::read(event, &accepted)?;
    let clusters = aws.map_or(ClusterSet::All, |(aws, _)| aws.config.clusters.clone());
    let request = Request::accept(&event, &clusters, (have.from.is_some(), have.to.is_some()));
    let request = request.map_err(|why| event::invalid(why, &accepted))?;
    let wanted = Wanted { namespace: event.namespace.clone(), kind: event.kind.clone(), name: event.name.clone() };
    let reader = Reader { wanted: &wanted, before: request.before, aws };
    Ok(match request.mode {
        Mode::List => {
            let Read { found, source, warnings } = reader.read(have.from, request.from, read::list, |_| true).await?;
            json!(Inventory { source, objects: read::counted(found), warnings })
        }
        Mode::Diff => {
            let from = reader.read(have.from, request.from, read::contents, |_| true).await?;
            let to = reader.read(have.to, request.to, read::contents, |_| true).await?;
            let nothing = Vec::from_iter((from.found.is_empty() && to.found.is_empty()).then(read::nothing));
            json!(read::named(read::diff(from.found, to.found), [from.warnings, to.warnings, nothing].concat()))
        }
        Mode::Get => {
            let Read { found, source, warnings } = reader.read(have.from, request.from, read::get, |_| true).await?;
            let form = Form { secrets: event.secrets == Some(true), as_stored: event.as_stored == Some(true) };
            let (list, left_out) = read::list_of(found, &wanted, form);
            json!(ObjectsResult { source, list, warnings: [warnings, left_out].concat() })
        }
        Mode::Find => {
            let Read { found, source, warnings } =
                reader.read(None, request.from, read::get, |found| read::has_one(found)).await?;
            let source = source.ok_or_else(|| Refusal::invalid("cluster: is missing"))?;
            let recovery_point = Some(source.recovery_point.to_string());
            let get = Event { mode: Some(Mode::Get), recovery_point, before: None, ..event };
            let objects = found.into_iter().map(|one| Named::from(one.head.identity)).collect();
            let next_steps = vec![format!("To get it, send this to the `objects` function: {get}")];
            json!(FoundAt { source, objects, next_steps, warnings })
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_that_lambda_would_not_take_says_how_to_ask_for_less() {
        assert!(fitting(json!("x".repeat(MOST_ANSWER - 2))).is_ok());
        let refused = fitting(json!("x".repeat(MOST_ANSWER - 1))).unwrap_err();
        assert!(refused.kind == RefusalKind::AnswerTooLong && refused.message.contains("Ask for one `namespace`"));
    }
}
