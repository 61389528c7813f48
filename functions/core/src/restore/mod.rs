//! The decision logic for manual restores. It builds a plan from the observed state, the request
//! and `now`, checks before each step that it is safe to proceed, and builds the response. An undo
//! works the same way in reverse.
//!
//! The modules are listed in execution order, and each imports only from earlier ones:
//!
//! - `request` validates the event.
//! - `selection` finds the snapshots to restore.
//! - `situation` normalizes the request.
//! - `advice` explains a plan or a list: the diagnosis, the manual steps, and the next event.
//! - `plan` makes all decisions, using [`crate::model::volume_plan`].
//! - `apply` turns the plan into tag changes, and `undo` plans their reversal.
//! - `response` builds the response, and joins those of several etcd clusters.
//! - `check` plans a rollback only to find what would block it.

mod advice;
mod apply;
pub mod check;
mod observed;
mod plan;
mod request;
mod response;
mod selection;
mod situation;
#[cfg(test)]
mod tests;
mod undo;

pub use advice::list::{ListSuggestion, suggest_restore};
pub use apply::availability::UnlistedVolumePolicy;
pub use apply::progress::ApplyProgress;
pub use apply::step_check::{ApplyPhase, StepDecision};
pub use etcd_backup_contract::error::{Refusal, RefusalKind};
pub use etcd_backup_contract::restore::{
    Acceptance, Event, ListOutcome, ListResult, ListedMember, ListedPoint, ListedState,
    MemberReport, Mode, Outcome, RestoreResult, StepName, StepReport, StepState, VolumeSettings,
};
pub use observed::{ControlPlaneNode, RestoreObservation, lost_volumes};
pub use plan::planner::{plan, plan_parts};
pub use plan::restore_plan::RestorePlan;
pub use request::joint::{EventPart, JointOperation};
pub use request::parse::accepts_field;
pub use request::validated::{
    AllowedRisk, ApplyParams, ConfirmedPlan, ExplicitSnapshots, ListRequest, RestoreOperation,
    RestorePointSelector, RestoreRequest, SnapshotIdentity, SourceSelector, UndoRequest,
};
pub use response::joint::{
    RefusedUndo, accept_all, accept_undos, join_applies, join_plans, join_undos,
    report_applied_parts, report_undo_parts,
};
pub use response::report::{
    UndoOutcome, report_applied, report_interrupted, report_plan, report_undo,
};
pub use selection::identify::unidentified_volumes;
pub use selection::select::{needed_defaults, target_etcd_cluster};
pub use selection::zones::RegionZones;
pub use undo::planner::plan_undo;
pub use undo::undo_plan::{MemberUndoPlan, RestoredVolumeOrigin, UndoPlan};

pub use crate::model::volume_plan::member_plan::{
    MemberRestorePlan, MemberRestoreState, NewVolumeIds, RetireOnlyPlan,
};
