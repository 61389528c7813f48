//! The tool's operations, independent of Lambda and the CLI. Each one observes AWS, calls the core
//! crate for a plan, executes it and reports the result. Requests, responses and errors are typed,
//! and progress goes to a sink.

pub mod aws;
pub mod backoff;
pub mod backup;
pub mod blocks;
pub mod copy;
mod deadline;
mod error;
pub mod export;
pub mod objects;
mod pacing;
pub mod readiness;
pub mod recover;
pub mod restore;
mod runtime;
mod selection;
pub mod sink;
pub mod status;
pub mod verify;

use etcd_backup_contract::advice::Text;
use serde::Serialize;

pub use self::deadline::Deadline;
pub use self::error::{OperationError, OperationErrorKind, PartialResult};
pub use self::runtime::block_on;
pub use self::sink::Sink;
use crate::aws::clients::SdkConfig;
use crate::aws::config::EnvConfig;

/// An operation that the tool can run, such as a backup or a restore.
pub trait Operation: Sized {
    /// The operation's settings.
    type Config: EnvConfig;
    /// The unvalidated user input.
    type Event;
    /// The validated form of an event.
    type Request;
    /// The result of a successful run.
    type Response: Serialize;

    /// Creates the operation and the clients that it needs.
    fn new(config: Self::Config, sdk: &SdkConfig) -> Self;

    /// Validates an event without calling AWS. The error names the invalid field.
    fn validate(&self, event: Self::Event, run: RunContext<'_>) -> Result<Self::Request, Text>;

    /// Executes a validated request.
    fn run(
        &self,
        request: Self::Request,
        run: RunContext<'_>,
    ) -> impl Future<Output = Result<Self::Response, OperationError>>;

    /// Validates the event and executes the resulting request.
    fn respond(
        &self,
        event: Self::Event,
        run: RunContext<'_>,
    ) -> impl Future<Output = Result<Self::Response, OperationError>> {
        async move {
            let request = self.validate(event, run).map_err(OperationError::invalid)?;
            Box::pin(self.run(request, run)).await
        }
    }
}

/// The context for one run of an operation.
#[derive(Clone, Copy)]
pub struct RunContext<'a> {
    /// The run ID, which stays the same across retries.
    pub id: &'a str,
    /// The time by which the run must finish.
    pub deadline: Deadline,
    /// The destination for progress and metrics.
    pub sink: &'a dyn Sink,
}
