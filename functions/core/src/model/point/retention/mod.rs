//! Retention: the keep rules of restic's `forget`, applied to the complete recovery points of one
//! etcd cluster.
//!
//! The rules follow restic 0.18, `internal/data/snapshot_policy.go` (`ApplyPolicy`) and
//! `internal/data/duration.go`. They use UTC, while restic uses the snapshot's own time zone. The
//! tests compare them with what restic itself keeps.

mod calendar;
mod evaluate;
mod policy;
#[cfg(test)]
pub(crate) mod tests;

pub use etcd_backup_contract::backup::KeepReason;
pub(crate) use evaluate::{REPLACEMENT_RETENTION, apply_rules};
pub use evaluate::{RetentionDecision, apply_retention};
pub use policy::{InvalidPolicy, RetentionPolicy};
