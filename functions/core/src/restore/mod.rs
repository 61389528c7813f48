//! Decides a restore. It makes a plan from what was observed, the request and `now`. Between the
//! steps it says whether the next one may be taken. In the end it makes the answer. Undo works the
//! same way in reverse.

mod answer;
mod apply;
pub(crate) mod observed;
pub(crate) mod plan;
pub(crate) mod request;
pub(crate) mod selection;
mod steps;
#[cfg(test)]
mod tests;
mod undo;

pub use crate::contract::error::{Refusal, RefusalKind};
pub use crate::contract::restore::{
    Acceptance, Event, ListOutcome, ListResult, ListedMember, ListedPoint, ListedState,
    MemberReport, Mode, Outcome, RestoreResult, StepName, StepReport, StepState, VolumeSettings,
};

pub use answer::report::{report_applied, report_interrupted, report_plan, report_undo};
pub use apply::clearance::{ApplyPhase, Clearance};
pub use apply::done::Done;
pub use observed::{Master, Observed};
pub use plan::planner::plan;
pub use plan::restore_plan::{EmptiedPlan, MemberPlan, MemberState, NewVolumes, RestorePlan};
pub use request::accept::accepts;
pub use request::accepted::{
    Allow, Apply, Described, NamedSet, Pins, Request, RestoreRequest, UndoRequest, WhichPoint,
    WhichSnapshots,
};
pub use selection::snapshots::subject;
pub use undo::planner::plan_undo;
pub use undo::undo_plan::{UndoMember, UndoPlan};
