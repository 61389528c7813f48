//! Event and response types of the `plan` and `restore` functions.

mod event;
mod highlights;
mod joint;
mod joint_highlights;
mod list;
mod messages;
mod resolved;
mod result;

pub use event::{Event, MAX_PARTS, Mode, too_many_parts};
pub use highlights::{EtcdState, Highlights, NewerData};
pub use list::{ListOutcome, ListResult, ListedMember, ListedPoint, ListedState};
pub use messages::{Headline, NextAction, PlanState, Tone, foreign_snapshot_caution, is_denied};
pub use resolved::ResolvedRequest;
pub use result::{
    Acceptance, MemberReport, Outcome, RestoreResult, StepName, StepReport, StepState,
    VolumeSettings,
};
use serde::{Deserialize, Serialize};

/// The response of the `plan` and `restore` functions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum Response {
    /// The response to `plan`, `apply` and `undo`.
    Restore(Box<RestoreResult>),
    /// The response to `list`.
    List(ListResult),
}
