//! Planning inputs other than the snapshot and the cluster.

use jiff::Timestamp;

/// The user's flags and the current time, as needed for planning.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "the bools are CLI flags")]
pub struct PlannerOptions {
    /// Whether objects that have changed are replaced.
    pub overwrite: bool,
    /// Whether the snapshot was taken for this run. If so, in-place changes made after it are not
    /// part of the incident.
    pub is_fresh_snapshot: bool,
    /// Whether to allow a snapshot from a different cluster.
    pub allow_other_cluster: bool,
    /// Whether the plan must also report changes since the snapshot, because the user gave no point
    /// in time. This may need extra queries.
    pub is_search: bool,
    /// The current time, used to decide whether a finished Job has expired.
    pub now: Timestamp,
}
