//! The error for a restore that could not list its EC2 resources.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::FailureKind;
use etcd_backup_contract::text;
use serde_json::json;

use crate::aws::error::AwsError;
use crate::{OperationError, PartialResult};

/// Converts an error from the initial EC2 listing, before anything was changed.
pub(super) fn listing_error(error: AwsError) -> OperationError {
    let correction = if error.is_transient() {
        ""
    } else {
        "fix that first, then "
    };
    not_started_error(text![error.message, "; {correction}", Remedy::again()])
}

/// Returns the error for a run that changed nothing, and can be retried.
pub(super) fn not_started_error(reason: Text) -> OperationError {
    let message = text!["nothing was changed: ", reason];
    let nothing_done = json!({"outcome": "interrupted", "steps": [], "warnings": []});
    OperationError::failed(FailureKind::RestoreInterrupted, message)
        .with_partial_result(PartialResult::Other(nothing_done))
}
