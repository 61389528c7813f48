//! The summary at the top of each response. Like the CLI's output, it is generated from the typed
//! response.

pub(super) mod backup;
pub(super) mod copy;
pub(super) mod email;
pub(super) mod export;
pub(super) mod objects;
pub(super) mod readiness;
pub(super) mod recover;

use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::model::point::time_limit::yesterday_caution;
pub(super) use etcd_backup_core::summary::{restore, status, verify};
use etcd_backup_operations::aws::time;

/// Adds the warnings that an operator must read before confirming a plan.
fn with_urgent_warnings(mut summary: Summary, warnings: &[Warning]) -> Summary {
    use WarningType::{
        DataReplaced, EncryptionChanges, EtcdWillUpgrade, NewerBackup, NewerPointPassedOver,
        NoProgress, OtherHistory, PointStartedLater, VolumeReplaced, VotersMissing, WritesLost,
    };
    for warning in warnings {
        if matches!(
            warning.kind,
            DataReplaced
                | EncryptionChanges
                | EtcdWillUpgrade
                | NewerBackup
                | NewerPointPassedOver
                | NoProgress
                | OtherHistory
                | PointStartedLater
                | VolumeReplaced
                | VotersMissing
                | WritesLost
        ) {
            summary = summary.with_sentence(&format!("Warning: {}.", warning.message.as_str()));
        }
    }
    summary
}

/// Names the region in the summary of a run that found nothing, because the likely cause is that
/// the stack is in the wrong one.
pub(super) fn with_searched_region(summary: Summary, region: Option<String>) -> Summary {
    match region {
        Some(region) => summary.with_sentence(&format!("This stack looks only in {region}.")),
        None => summary,
    }
}

/// Adds a caution if the event's `at` field was taken as yesterday.
pub(super) fn with_time_caution(summary: Summary, at: Option<&str>) -> Summary {
    match yesterday_caution(at, time::now()) {
        Some(caution) => summary.with_sentence(&caution),
        None => summary,
    }
}
