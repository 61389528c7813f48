//! The error for a `verify` run that inspected no snapshots.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::FailureKind;
use etcd_backup_contract::restore::{Event, ResolvedRequest};
use etcd_backup_core::verify::{Outcome, Response, SweepResult};

use crate::{OperationError, PartialResult};

/// Creates the error for a run that inspected no snapshots.
pub fn nothing_verified_error(reason: impl Into<Text>) -> OperationError {
    let empty_result = SweepResult {
        outcome: Outcome::Incomplete,
        recovery_points: Vec::new(),
        left: 0,
        warnings: Vec::new(),
    };
    OperationError::failed(FailureKind::VerifyIncomplete, reason)
        .with_partial_result(PartialResult::Verify(Response::Sweep(empty_result)))
}

/// Adds the options from a `verify` event's `plan` field to the restore that its error suggests.
#[must_use]
pub fn with_plan_options(mut error: OperationError, plan: Option<&Event>) -> OperationError {
    if let Some(PartialResult::Verify(Response::Point(point))) = error.partial_result.as_deref() {
        error.message = ResolvedRequest::from_verification(plan, point).carry_into(&error.message);
    }
    error
}
