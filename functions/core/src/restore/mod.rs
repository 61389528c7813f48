//! Decides a restore. It makes a plan from what was observed, the request and `now`. Between the steps it says whether
//! the next one may be taken. In the end it makes the answer. Undo works the same way in reverse.

// The event, as a request.
mod accept;
mod request;

// The recovery point and the snapshots that it is about.
mod point;
mod source;
mod subject;

// What EC2 lists, what kops' programs make of it, and what earlier restores have done.
mod earlier;
mod kops;
mod observed;
mod parking;

// The plan, the reasons against it, and what the operator should know.
mod hazards;
mod in_the_way;
mod membership;
mod new_volume;
mod pins;
mod plan;
mod planner;
mod progress;
mod stages;
mod warnings;

// Between the steps: may the next one be taken, and which tags does it change?
mod check;

// The undo.
mod undo;
mod undo_plan;

// The answer: what was done, the next events, and the operator's steps.
mod events;
mod list;
mod masters;
mod next_steps;
mod report;
mod spec;

#[cfg(test)]
mod tests;

pub use crate::contract::error::{Refusal, RefusalKind};
pub use crate::contract::restore::{
    Acceptance, Event, ListOutcome, ListResult, ListedMember, ListedPoint, ListedState, MemberReport, Mode, Outcome,
    RestoreResult, StepName, StepReport, StepState, VolumeSettings,
};

pub use accept::accepts;
pub use check::{ApplyPhase, Clearance, Done, NewVolumes};
pub use earlier::{Finished, NextEvents, UnderWay, finished, under_way};
pub use kops::{Expected, Generation, acceptance};
pub use list::list;
pub use new_volume::NewVolume;
pub use observed::{DefaultEncryption, Master, Observed, OldEncryption};
pub use parking::TagChange;
pub use plan::{EmptiedPlan, MemberPlan, MemberState, RestorePlan};
pub use planner::plan;
pub use report::{report_applied, report_interrupted, report_plan, report_undo};
pub use request::{
    Allow, Apply, Described, ForeignSnapshots, InvalidRestoreId, NamedSet, Overrides, Pins, Request, RestoreId,
    RestoreRequest, Settings, UndoRequest, WhichPoint, WhichSnapshots,
};
pub(crate) use source::ways_out;
pub use subject::subject;
pub use undo::plan_undo;
pub use undo_plan::{UndoMember, UndoPlan};
