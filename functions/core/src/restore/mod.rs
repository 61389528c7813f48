//! Decides a restore. It makes a plan from what was observed, the request and `now`. Between the
//! steps it says whether the next one may be taken. In the end it makes the answer. Undo works the
//! same way in reverse.

// The event, as a request.
mod accept;
mod request;

// The recovery point and the snapshots that it is about.
mod point;
mod snapshots;
mod source;

// What EC2 lists, what kops' programs make of it, and what earlier restores have done.
mod finished;
mod kops;
mod observed;
mod parking;
mod restored_volumes;
mod role;
mod under_way;

// The plan, the reasons against it, and what the operator should know.
mod as_shown;
mod blueprint;
mod hazards;
mod in_the_way;
mod membership;
mod new_volume;
mod paths;
mod plan;
mod planner;
mod progress;
mod stages;
mod warnings;

// Between the steps: may the next one be taken, and which tags does it change?
mod clearance;
mod cut_over;
mod done;

// The undo.
mod undo;
mod undo_plan;

// The answer: what was done, the next events, and the operator's steps.
mod events;
mod left_behind;
mod list;
mod masters;
mod next_steps;
mod report;
mod spec;

#[cfg(test)]
mod tests;

pub use crate::contract::error::{Refusal, RefusalKind};
pub use crate::contract::restore::{
    Acceptance, Event, ListOutcome, ListResult, ListedMember, ListedPoint, ListedState,
    MemberReport, Mode, Outcome, RestoreResult, StepName, StepReport, StepState, VolumeSettings,
};

pub use accept::accepts;
pub use clearance::{ApplyPhase, Clearance};
pub use done::Done;
pub use finished::{Finished, finished};
pub use kops::{Expected, Generation, acceptance};
pub use list::list;
pub use new_volume::NewVolume;
pub use observed::{DefaultEncryption, Master, Observed, OldEncryption};
pub use parking::TagChange;
pub use plan::{EmptiedPlan, MemberPlan, MemberState, NewVolumes, RestorePlan};
pub use planner::plan;
pub use report::{report_applied, report_interrupted, report_plan, report_undo};
pub use request::{
    Allow, Apply, Described, ForeignSnapshots, InvalidRestoreId, NamedSet, Overrides, Pins,
    Request, RestoreId, RestoreRequest, Settings, UndoRequest, WhichPoint, WhichSnapshots,
};
pub use snapshots::subject;
pub(crate) use source::{join, verify_event, ways_out};
// The steps from which a recovery is made too.
pub(crate) use blueprint::{Blueprint, blueprints};
pub(crate) use kops::{claimants, claims};
pub(crate) use membership::{listed, live};
pub(crate) use parking::{discovery, give_back, retire};
pub(crate) use progress::failed;
pub(crate) use role::Made;
pub(crate) use spec::{Terraform, larger_in_spec};
pub use under_way::{NextEvents, UnderWay, under_way};
pub use undo::plan_undo;
pub use undo_plan::{UndoMember, UndoPlan};
