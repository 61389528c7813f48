//! Runs the real function binary as Lambda does, behind the runtime API and with only Lambda's
//! environment variables.

mod binary;
mod builder;
mod console;
mod error;
mod process;
mod runtime_api;

use std::fmt::Display;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use axum::body::Bytes;
pub(crate) use binary::{cli_path, profile_dir};
pub use builder::TestFunction;
pub(crate) use builder::{CERT_FILE_VAR, ROOT_CERT_PATH};
pub use error::InvocationError;
use process::FunctionProcess;
use runtime_api::RuntimeApi;
use serde_json::{Value, json};

use crate::{LocalAccount, REGION, clock, contract, wait};

/// The default timeout of an invocation.
const DEFAULT_TIMEOUT: Duration = Duration::from_mins(1);
/// How long a function may run beyond its deadline before the scenario fails.
const GRACE_PERIOD: Duration = Duration::from_secs(10);

/// A running function process. It handles one invocation at a time, so concurrent invocations need
/// separate processes.
pub struct RunningFunction {
    name: String,
    /// The URL and the ID of the function's account.
    endpoint: Option<(String, String)>,
    session_token: String,
    api: RuntimeApi,
    process: FunctionProcess,
    init_time: Duration,
    run_time: Mutex<Duration>,
    last_body: Mutex<Bytes>,
}

impl RunningFunction {
    /// Invokes the function with a new request ID and a one-minute timeout.
    ///
    /// # Errors
    /// Returns the function's error, or `Runtime.ExitError` if its process exited.
    pub async fn invoke(&self, event: Value) -> Result<Value, InvocationError> {
        self.invoke_with_timeout(DEFAULT_TIMEOUT, event).await
    }

    /// Invokes the function with this exact JSON text.
    ///
    /// # Errors
    /// See [`invoke`](Self::invoke).
    pub async fn invoke_with_text(&self, event: &str) -> Result<Value, InvocationError> {
        self.deliver(&request_id(), DEFAULT_TIMEOUT, &event, None)
            .await
    }

    /// Invokes the function with the given request ID. Reuse an ID to simulate a redelivery.
    ///
    /// # Errors
    /// See [`invoke`](Self::invoke).
    pub async fn invoke_with_id(
        &self,
        request_id: &str,
        event: Value,
    ) -> Result<Value, InvocationError> {
        self.deliver(request_id, DEFAULT_TIMEOUT, &event, None)
            .await
    }

    /// Invokes the function with the given timeout. The harness does not kill the function at its
    /// deadline, so the function must stop by itself.
    ///
    /// # Errors
    /// See [`invoke`](Self::invoke).
    pub async fn invoke_with_timeout(
        &self,
        timeout: Duration,
        event: Value,
    ) -> Result<Value, InvocationError> {
        self.deliver(&request_id(), timeout, &event, None).await
    }

    /// Invokes the function and crashes it right after its first mutating call. Returns a response
    /// only if it made no such call.
    pub async fn invoke_until_crash(self, account: &LocalAccount, event: Value) -> Option<Value> {
        let response = account
            .with_crash(&self.session_token, 1, self.invoke(event))
            .await;
        response.map(|response| response.unwrap_or_else(|error| panic!("{error}")))
    }

    /// Invokes the function with a client context.
    pub(crate) async fn invoke_with_context(
        &self,
        client: Option<String>,
        event: Value,
    ) -> Result<Value, InvocationError> {
        self.deliver(&request_id(), DEFAULT_TIMEOUT, &event, client)
            .await
    }

    async fn deliver(
        &self,
        id: &str,
        timeout: Duration,
        event: &impl Display,
        client: Option<String>,
    ) -> Result<Value, InvocationError> {
        let event = &event.to_string();
        let label = format!("{} responds to {event}", self.name);
        let result = tokio::select! {
            biased;
            outcome = wait::with_timeout(&label, self.api.deliver(id, timeout, event, client)) => {
                *self.run_time.lock().unwrap_or_else(PoisonError::into_inner) = outcome.duration;
                *self.last_body.lock().unwrap_or_else(PoisonError::into_inner) = outcome.body;
                outcome.result.inspect(|response| contract::validate_response(&self.name, response))
            }
            status = self.process.wait_for_exit() => Err(InvocationError::exited(id, &status)),
            () = clock::sleep(timeout + GRACE_PERIOD) => panic!(
                "{} did not respond within {timeout:?} plus {GRACE_PERIOD:?}; event: {event}; output:\n{}",
                self.name, self.process.output(),
            ),
        };
        if let Ok(Value::String(page)) = &result {
            self.check_buttons(page).await;
        }
        result
    }

    async fn check_buttons(&self, page: &str) {
        let times = dashboard_buttons::check_labels(page);
        let Some((url, id)) = self.endpoint.as_ref().filter(|_| !times.is_empty()) else {
            return;
        };
        let snapshots = Box::pin(LocalAccount::connect(url, id, REGION).snapshots()).await;
        for time in times {
            let mut tags = snapshots.iter().flat_map(|snapshot| snapshot.tags.values());
            let is_point = tags.any(|value| *value == time);
            assert!(is_point, "a button names {time}, which is no point: {page}");
        }
    }

    /// Formats the last response or error as the Lambda console does: indented, with the fields in
    /// their original order.
    pub fn console_output(&self) -> String {
        console::pretty_print(
            &self
                .last_body
                .lock()
                .unwrap_or_else(PoisonError::into_inner),
        )
    }

    /// Kills the process, failing any running invocation with `Runtime.ExitError`. Calls that
    /// simulated AWS has already started still take effect, and later ones are dropped.
    pub async fn kill(&self, account: &LocalAccount) {
        self.process.kill();
        account.drop_calls_from(&self.session_token).await;
    }

    /// The lines that the function wrote to standard output and standard error.
    pub fn logs(&self) -> Vec<String> {
        self.process.output().lines().map(str::to_owned).collect()
    }

    /// Returns the log lines that are in CloudWatch embedded metric format.
    pub fn metrics(&self) -> Vec<Value> {
        let output = self.process.output();
        let lines = output
            .lines()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok());
        lines.filter(|line| line.get("_aws").is_some()).collect()
    }

    /// Returns the values emitted for the metric `name` with exactly the given dimensions, in
    /// order.
    pub fn metric(&self, name: &str, dimensions: &[(&str, &str)]) -> Vec<f64> {
        let names: Vec<&str> = dimensions.iter().map(|(name, _)| *name).collect();
        let has_metric = |line: &Value| {
            let directive = &line["_aws"]["CloudWatchMetrics"][0];
            let is_declared = directive["Metrics"]
                .as_array()
                .is_some_and(|all| all.iter().any(|metric| metric["Name"] == name));
            let has_values = dimensions.iter().all(|(name, value)| line[*name] == *value);
            is_declared && directive["Dimensions"] == json!([names]) && has_values
        };
        self.metrics()
            .iter()
            .filter(|line| has_metric(line))
            .filter_map(|line| line[name].as_f64())
            .collect()
    }

    /// The time from the start of the process to its first poll for an invocation.
    pub fn init_time(&self) -> Duration {
        self.init_time
    }

    /// Returns the last invocation's duration by the function's own clock, which is the time that
    /// Lambda would bill.
    pub fn run_time(&self) -> Duration {
        *self.run_time.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the total size of the unlinked temporary files that the process has open, or 0 if
    /// `/proc` is unavailable.
    pub fn temporary_bytes(&self) -> u64 {
        self.process.temporary_bytes()
    }

    /// Returns the process's peak memory in bytes, or `None` if it has exited or `/proc` is
    /// unavailable.
    pub fn peak_memory(&self) -> Option<u64> {
        self.process.peak_memory()
    }
}

/// Generates a request ID in Lambda's format.
fn request_id() -> String {
    static COUNT: AtomicU64 = AtomicU64::new(1);
    let count = COUNT.fetch_add(1, Ordering::Relaxed);
    format!("{:08x}-0000-4000-8000-{count:012x}", std::process::id())
}
