//! Emulates the state machine in `infra/recover.yaml` on simulated AWS. `make test-stack` runs the
//! real definition.

use std::time::Duration;

use serde_json::{Value, json};

use crate::account::LocalAccount;
use crate::function::RunningFunction;
use crate::wait;

/// The `recover` function's timeout in the stack.
pub const STEP_TIMEOUT: Duration = Duration::from_mins(15);

/// A Step Functions execution started by an `apply` event.
pub struct SimulatedExecution<'a> {
    /// The execution's ARN.
    pub arn: String,
    /// The input event of the next step.
    pub event: Value,
    account: &'a LocalAccount,
}

impl LocalAccount {
    /// Returns all executions in `DescribeExecution` format, oldest first.
    pub async fn executions(&self) -> Vec<Value> {
        serde_json::from_value(self.control.get("executions").await)
            .expect("the executions should parse")
    }

    /// Waits for a running execution and returns the latest one, positioned before its first step.
    pub async fn wait_for_execution(&self) -> SimulatedExecution<'_> {
        let running = wait::until_some("an execution runs", || async {
            let all = self.executions().await;
            all.into_iter()
                .rfind(|execution| execution["status"] == "RUNNING")
        })
        .await;
        let text = |field: &str| {
            running[field]
                .as_str()
                .expect("the field should be a string")
        };
        SimulatedExecution {
            arn: text("executionArn").to_owned(),
            event: serde_json::from_str(text("input")).expect("the event should be JSON"),
            account: self,
        }
    }
}

impl SimulatedExecution<'_> {
    /// Runs all remaining steps, each with `timeout`, and returns the last response.
    pub async fn finish(&mut self, function: &RunningFunction, timeout: Duration) -> Value {
        let steps = async {
            loop {
                if let Some(response) = self.step(function, timeout).await {
                    return response;
                }
            }
        };
        wait::with_timeout("the execution ends", steps).await
    }

    /// Runs one step. Returns its response if the execution has finished.
    pub async fn step(&mut self, function: &RunningFunction, timeout: Duration) -> Option<Value> {
        const MAX_ATTEMPTS: usize = 10;
        let mut errors = Vec::new();
        while errors.len() < MAX_ATTEMPTS {
            match function
                .invoke_with_timeout(timeout, self.event.clone())
                .await
            {
                Ok(response) => return self.handle_response(response).await,
                Err(error) => errors.push(error),
            }
        }
        panic!("the step keeps failing: {errors:?}");
    }

    /// Advances the execution with a step's response. Returns the response if that step was the
    /// last. Enforces the size limits in the API references of Step Functions (`input`, `cause`)
    /// and SNS (`Subject`).
    pub async fn handle_response(&mut self, response: Value) -> Option<Value> {
        let json = response.to_string();
        if response["outcome"] == "running" {
            assert!(json.len() <= 262_144);
            self.event = response["then"].clone();
            return None;
        }
        let subject = response["mail"]["subject"]
            .as_str()
            .expect("the email should have a subject");
        assert!(json.len() <= 32_768 && subject.len() < 100, "{json}");
        if response["failed"]
            .as_bool()
            .expect("`failed` should be a boolean")
        {
            self.set_final_status(
                json!({"status": "FAILED", "error": "RecoveryFailed", "cause": json}),
            )
            .await;
        } else {
            self.set_final_status(json!({"status": "SUCCEEDED", "output": json}))
                .await;
        }
        Some(response)
    }

    /// Aborts the execution like `StopExecution`, which does not interrupt a running step.
    pub async fn abort(&self) {
        self.set_final_status(json!({"status": "ABORTED"})).await;
    }

    async fn set_final_status(&self, mut fields: Value) {
        fields["executionArn"] = json!(self.arn);
        self.account.control.patch("executions", &fields).await;
    }
}
