//! Decides how to restore deleted objects through an API server. This module makes no API calls.
//!
//! 1. An [`IncidentSearch`] selects what to revert, unless the user specified it.
//! 2. `planning`: an [`UndeletePlanner`] compares the snapshot with the cluster to build an
//!    [`UndeletePlan`].
//! 3. `execution`: a [`WriteQueue`] yields the objects that are ready to write.
//! 4. An [`UndeleteReport`] lists the outcome for each object.
//!
//! The caller runs each [`ClusterQuery`] from the planner and stores the response in a
//! [`ClusterState`]. Each ready object gets a [`Reconciler`], which produces one [`ObjectRequest`]
//! at a time.
//!
//! All state is kept in the cluster. An object is marked with this tool's field manager until it is
//! finished, so a later run can resume an interrupted one.

mod api;
mod catalog;
mod cluster_state;
mod comparison;
mod dependencies;
mod execution;
mod last_change;
mod later_deletion;
mod outcome;
mod plan;
mod planning;
mod replacement;
mod report;
mod search;
#[cfg(test)]
mod tests;
mod version_choice;
mod versions;
mod volume_snapshots;
mod waves;
mod write;

pub use api::{
    ApiAddress, ClusterQuery, ErrorResponse, MergePatch, ObjectRequest, Permission,
    ResourceCollection, ServedResource,
};
pub use cluster_state::ClusterState;
pub use execution::reconciler::{ReconcileResult, Reconciler};
pub use execution::write_queue::{ReadyObject, WriteBatch, WriteQueue};
pub use last_change::{
    NamedObject, ObjectVersion, RevertTarget, VersionEndReason, object_versions,
};
pub use plan::{ClusterMatch, UndeletePlan};
pub use planning::options::PlannerOptions;
pub use planning::planner::UndeletePlanner;
pub use replacement::ReplacementPreview;
pub use report::{OverwriteRecord, UndeleteReport, UnrestoredObject};
pub use search::{
    ClusterComparison, HistoryBoundary, IncidentSearch, SearchStep, SelectedIncident,
    UndeleteTarget,
};
pub use version_choice::{Namesake, OtherVersion, VersionChoice, VersionSource};
