//! The summary at the top of each response. Like the CLI's output, it is generated from the typed
//! response.

pub(super) mod backup;
pub(super) mod email;
pub(super) mod export;
pub(super) mod objects;
pub(super) mod readiness;
pub(super) mod recover;

use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::warning::{Warning, WarningType};
pub(super) use etcd_backup_core::summary::{restore, status, verify};

/// Adds the warnings that an operator must read before confirming a plan.
fn with_urgent_warnings(mut summary: Summary, warnings: &[Warning]) -> Summary {
    use WarningType::{
        DataReplaced, NewerBackup, NewerPointPassedOver, NoProgress, TimeInFuture, VolumeReplaced,
        VotersMissing,
    };
    for warning in warnings {
        if matches!(
            warning.kind,
            DataReplaced
                | NewerBackup
                | NewerPointPassedOver
                | NoProgress
                | TimeInFuture
                | VolumeReplaced
                | VotersMissing
        ) {
            summary = summary.with_sentence(&format!("Warning: {}.", warning.message.as_str()));
        }
    }
    summary
}
