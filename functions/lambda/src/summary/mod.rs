//! The summary at the top of each response. Like the CLI's output, it is generated from the typed
//! response.

pub(super) mod backup;
pub(super) mod email;
mod events;
pub(super) mod export;
pub(super) mod objects;
pub(super) mod readiness;
pub(super) mod recover;
pub(super) mod restore;
pub(super) mod status;
pub(super) mod verify;

use etcd_backup_contract::nothing::NothingResult;
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::warning::{Warning, WarningType};

fn summarize_no_op(result: &NothingResult) -> Summary {
    let reason = result.reason.as_str();
    Summary::new(format!("Nothing to do: {reason}."))
}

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
