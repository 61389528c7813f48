//! The functions `plan` and `restore`.

mod event;
mod list;
mod result;

use serde::{Deserialize, Serialize};

pub use event::{Event, Mode};
pub use list::{ListOutcome, ListResult, ListedMember, ListedPoint, ListedState};
pub use result::{
    Acceptance, MemberReport, Outcome, RestoreResult, StepName, StepReport, StepState,
    VolumeSettings,
};

/// The response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum Response {
    /// The response to `plan`, `apply` and `undo`.
    Restore(Box<RestoreResult>),
    /// The response to `list`.
    List(ListResult),
}
