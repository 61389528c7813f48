//! The error of a restore that could not look at the account.

use etcd_backup_core::contract::advice::Remedy;
use etcd_backup_core::contract::error::FailureKind;
use etcd_backup_core::text;
use serde_json::json;

use crate::aws::failure::Failure;
use crate::operations::{Done, Stopped};

/// EC2 could not be asked. Nothing was changed.
pub(super) fn unobserved(failure: Failure) -> Stopped {
    let correction = if failure.is_passing() {
        ""
    } else {
        "correct that first, then "
    };
    let message = text![
        "nothing was changed: ",
        failure.message,
        "; {correction}",
        Remedy::again()
    ];
    let nothing_done = json!({"outcome": "interrupted", "steps": [], "warnings": []});
    Stopped::failed(FailureKind::RestoreInterrupted, message).after(Done::Other(nothing_done))
}
