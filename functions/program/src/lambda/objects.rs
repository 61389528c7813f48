//! The function `objects`.

use etcd_backup_contract::objects::Event;
use serde_json::Value;

use super::event::{accepted, read};
use super::run::{Function, Invocation};
use crate::aws::fit::MOST_RESPONSE;
use crate::aws::links::Docs;
use crate::operations::objects::{Objects, too_long};
use crate::operations::{Operation, OperationError};

impl Function for Objects {
    fn accepted(&self) -> String {
        accepted(Event::FIELDS, "")
    }

    async fn handle(&self, event: Value, call: Invocation<'_>) -> Result<Value, OperationError> {
        let response = self.respond(read(event)?, call.run).await?;
        fitting(Docs::from_env().json(&response))
    }
}

/// The response, if Lambda takes it.
fn fitting(response: Value) -> Result<Value, OperationError> {
    if response.to_string().len() <= MOST_RESPONSE {
        Ok(response)
    } else {
        Err(too_long().into())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_answer_that_lambda_would_not_take_says_how_to_ask_for_less() {
        assert!(fitting(json!("x".repeat(MOST_RESPONSE - 2))).is_ok());
        let refused = fitting(json!("x".repeat(MOST_RESPONSE - 1))).unwrap_err();
        assert!(
            refused.cause.name() == "AnswerTooLong"
                && refused.message.contains("Ask for one `namespace`")
        );
    }
}
