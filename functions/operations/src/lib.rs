//! What the program can do: a typed request becomes a typed answer or error, and progress goes to a
//! sink. Each operation observes, lets the core plan, executes the plan, and reports. None of them
//! knows Lambda or the terminal.

pub mod aws;
pub mod backoff;
pub mod backup;
pub mod blocks;
mod choosing;
mod deadline;
mod error;
pub mod export;
pub mod objects;
pub mod readiness;
pub mod recover;
pub mod restore;
mod runtime;
pub mod sink;
pub mod status;
pub mod verify;

use etcd_backup_contract::advice::Text;
use serde::Serialize;

pub use self::deadline::Deadline;
pub use self::error::{Cause, Done, OperationError};
pub use self::runtime::block_on;
pub use self::sink::Sink;
use crate::aws::clients::SdkConfig;
use crate::aws::config::Configuration;

/// Something that the program can do.
pub trait Operation: Sized {
    /// Its settings.
    type Config: Configuration;
    /// What a person asks for.
    type Event;
    /// The same when it has been checked.
    type Request;
    /// Its result.
    type Response: Serialize;

    /// Makes everything that its runs need.
    fn new(config: Self::Config, sdk: &SdkConfig) -> Self;

    /// Checks an event, without any call. The error names the wrong field.
    fn accept(&self, event: Self::Event, run: Run<'_>) -> Result<Self::Request, Text>;

    /// Does it.
    fn run(
        &self,
        request: Self::Request,
        run: Run<'_>,
    ) -> impl Future<Output = Result<Self::Response, OperationError>>;

    /// Checks the event, and does what it asks for.
    fn respond(
        &self,
        event: Self::Event,
        run: Run<'_>,
    ) -> impl Future<Output = Result<Self::Response, OperationError>> {
        async move {
            let request = self.accept(event, run).map_err(OperationError::invalid)?;
            Box::pin(self.run(request, run)).await
        }
    }
}

/// One run of an operation.
#[derive(Clone, Copy)]
pub struct Run<'a> {
    /// A run that is repeated keeps its id.
    pub id: &'a str,
    /// When the run must end.
    pub deadline: Deadline,
    /// Takes its progress and its metrics.
    pub sink: &'a dyn Sink,
}
