//! Runs the functions as Lambda does: the real binary, with the runtime interface and Lambda's
//! environment, and no other environment.

mod binary;
mod builder;
mod console;
mod error;
mod process;
mod runtime_api;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use axum::body::Bytes;
pub(crate) use binary::profile_folder;
pub use builder::Function;
pub(crate) use builder::{CERTIFICATES, ROOT};
pub use error::FunctionError;
use process::Process;
use runtime_api::RuntimeApi;
use serde_json::{Value, json};

use crate::{Account, clock, contract, wait};

/// The default timeout of an invocation.
const DEADLINE: Duration = Duration::from_mins(1);
/// How long a function may run beyond its deadline before the scenario fails.
const GRACE: Duration = Duration::from_secs(10);

/// A function's process. It answers one invocation at a time, so two concurrent deliveries need two
/// processes.
pub struct RunningFunction {
    name: String,
    session_token: String,
    api: RuntimeApi,
    process: Process,
    init_time: Duration,
    run_time: Mutex<Duration>,
    last_body: Mutex<Bytes>,
}

impl RunningFunction {
    /// Invokes the function with a new request id, and a timeout of a minute.
    ///
    /// # Errors
    /// The function's error, or `Runtime.ExitError` if its process ended.
    pub async fn invoke(&self, event: Value) -> Result<Value, FunctionError> {
        self.invoke_within(DEADLINE, event).await
    }

    /// Invokes the function with this request id. A test repeats the id to imitate a redelivery.
    ///
    /// # Errors
    /// As [`invoke`](Self::invoke).
    pub async fn invoke_as(&self, request_id: &str, event: Value) -> Result<Value, FunctionError> {
        self.deliver(request_id, DEADLINE, &event, None).await
    }

    /// Invokes the function with this timeout. The harness does not stop the function at its
    /// deadline: the function must watch it.
    ///
    /// # Errors
    /// As [`invoke`](Self::invoke).
    pub async fn invoke_within(
        &self,
        time: Duration,
        event: Value,
    ) -> Result<Value, FunctionError> {
        self.deliver(&request_id(), time, &event, None).await
    }

    /// Invokes the function, which dies right after its first call that changes something. It
    /// returns a response only if there was no such call.
    pub async fn dying(self, account: &Account, event: Value) -> Option<Value> {
        let response = account
            .dying_as(&self.session_token, 1, self.invoke(event))
            .await;
        response.map(|response| response.unwrap_or_else(|error| panic!("{error}")))
    }

    /// Invokes the function with a client context.
    pub(crate) async fn invoke_for(
        &self,
        client: Option<String>,
        event: Value,
    ) -> Result<Value, FunctionError> {
        self.deliver(&request_id(), DEADLINE, &event, client).await
    }

    async fn deliver(
        &self,
        id: &str,
        time: Duration,
        event: &Value,
        client: Option<String>,
    ) -> Result<Value, FunctionError> {
        let what = format!("{} responds to {event}", self.name);
        tokio::select! {
            biased;
            answer = wait::limited(&what, self.api.deliver(id, time, event, client)) => {
                *self.run_time.lock().unwrap_or_else(PoisonError::into_inner) = answer.took;
                *self.last_body.lock().unwrap_or_else(PoisonError::into_inner) = answer.body;
                answer.result.inspect(|answer| contract::check_answer(&self.name, answer))
            }
            status = self.process.ended() => Err(FunctionError::exited(id, &status)),
            () = clock::sleep(time + GRACE) => panic!(
                "{} did not answer within {time:?} and {GRACE:?} more; it was sent {event} and wrote:\n{}",
                self.name, self.process.output(),
            ),
        }
    }

    /// The last response or error as the Lambda console shows it: indented, and with its fields in
    /// the order in which the function has written them.
    pub fn in_console(&self) -> String {
        console::indented(
            &self
                .last_body
                .lock()
                .unwrap_or_else(PoisonError::into_inner),
        )
    }

    /// Kills the process. A running invocation ends with `Runtime.ExitError`. Calls that the
    /// account has already begun take effect. All later ones are lost.
    pub async fn kill(&self, account: &Account) {
        self.process.kill();
        account.lose_all_of(&self.session_token).await;
    }

    /// The lines that the function wrote to standard output and standard error.
    pub fn logs(&self) -> Vec<String> {
        self.process.output().lines().map(str::to_owned).collect()
    }

    /// The lines in CloudWatch's embedded metric format.
    pub fn metrics(&self) -> Vec<Value> {
        let output = self.process.output();
        let lines = output
            .lines()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok());
        lines.filter(|line| line.get("_aws").is_some()).collect()
    }

    /// The values of one metric, with exactly these dimensions, in the order written.
    pub fn metric(&self, name: &str, dimensions: &[(&str, &str)]) -> Vec<f64> {
        let names: Vec<&str> = dimensions.iter().map(|(name, _)| *name).collect();
        let has_it = |line: &Value| {
            let directive = &line["_aws"]["CloudWatchMetrics"][0];
            let is_declared = directive["Metrics"]
                .as_array()
                .is_some_and(|all| all.iter().any(|one| one["Name"] == name));
            let has_values = dimensions.iter().all(|(name, value)| line[*name] == *value);
            is_declared && directive["Dimensions"] == json!([names]) && has_values
        };
        self.metrics()
            .iter()
            .filter(|line| has_it(line))
            .filter_map(|line| line[name].as_f64())
            .collect()
    }

    /// The time from the start of the process to its first poll for an invocation.
    pub fn init_time(&self) -> Duration {
        self.init_time
    }

    /// How long the last invocation took from its delivery to its answer, by the function's own
    /// clock. Lambda would bill this time.
    pub fn run_time(&self) -> Duration {
        *self.run_time.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The bytes in the files without a name that the process has open now. 0 without `/proc`.
    pub fn temporary_bytes(&self) -> u64 {
        self.process.temporary_bytes()
    }

    /// The most memory that the process has used, in bytes. `None` without `/proc`, or if the
    /// process has ended.
    pub fn peak_memory(&self) -> Option<u64> {
        self.process.peak_memory()
    }
}

/// A new request id in Lambda's format.
fn request_id() -> String {
    static COUNT: AtomicU64 = AtomicU64::new(1);
    let count = COUNT.fetch_add(1, Ordering::Relaxed);
    format!("{:08x}-0000-4000-8000-{count:012x}", std::process::id())
}
