//! The `Etcd Backup Failed` event detail for cases with no full run result. `backup` sends it when
//! a run fails early, and `verify` when a snapshot fails later.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::backup::{BackupResult, Outcome, PointReport};
use etcd_backup_contract::warning::Warning;

use crate::model::ec2::slot::Slot;

/// The detail of an `Etcd Backup Failed` event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupFailedDetail {
    /// The response that a run would have given.
    pub result: BackupResult,
    /// A one-sentence description of the failure.
    pub failure: Text,
}

impl BackupFailedDetail {
    pub(crate) fn new(
        slot: Slot,
        points: Vec<PointReport>,
        warnings: Vec<Warning>,
        failure: Text,
    ) -> Self {
        let result = BackupResult {
            outcome: Outcome::Incomplete,
            slot: slot.time(),
            recovery_points: points,
            pruned: Vec::new(),
            pruned_later: None,
            kept: 0,
            kept_points: None,
            left_out: Vec::new(),
            warnings,
        };
        Self { result, failure }
    }
}
