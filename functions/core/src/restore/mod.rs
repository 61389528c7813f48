//! Decides a restore. It makes a plan from what was observed, the request and `now`. Between the
//! steps it says whether the next one may be taken. In the end it makes the response. Undo works
//! the same way in reverse.
//!
//! The folders are in the order of a run, and each imports only from those before it:
//!
//! - `request` accepts the event.
//! - `selection` finds the snapshots that it is about.
//! - `steps` words what the operator has to do herself.
//! - `plan` decides everything, with the pieces of [`crate::model::restoration`].
//! - `apply` turns the plan into changes of tags, and `undo` plans the way back.
//! - `response` reports.
//! - `check` plans a rollback only to see what would block it.

mod apply;
pub mod check;
mod observed;
mod plan;
mod request;
mod response;
mod selection;
mod steps;
#[cfg(test)]
mod tests;
mod undo;

pub use apply::availability::Unlisted;
pub use apply::done::Done;
pub use apply::step_check::{ApplyPhase, StepDecision};
pub use etcd_backup_contract::error::{Refusal, RefusalKind};
pub use etcd_backup_contract::restore::{
    Acceptance, Event, ListOutcome, ListResult, ListedMember, ListedPoint, ListedState,
    MemberReport, Mode, Outcome, RestoreResult, StepName, StepReport, StepState, VolumeSettings,
};
pub use observed::{Master, Observed};
pub use plan::planner::plan;
pub use plan::restore_plan::RestorePlan;
pub use request::accept::accepts;
pub use request::accepted::{
    Allow, Apply, Described, NamedSet, Pins, Request, RestoreRequest, UndoRequest, WhichPoint,
    WhichSnapshots,
};
pub use response::report::{
    UndoOutcome, report_applied, report_interrupted, report_plan, report_undo,
};
pub use selection::select::subject;
pub use undo::planner::plan_undo;
pub use undo::undo_plan::{MadeFrom, UndoMember, UndoPlan};

pub use crate::model::restoration::member_plan::{
    EmptiedPlan, MemberPlan, MemberState, NewVolumes,
};
