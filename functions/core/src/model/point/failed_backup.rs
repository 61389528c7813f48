//! A backup that has failed before there were any figures. `backup` announces a failed run so, and
//! `verify` a snapshot that has failed later.

use crate::contract::advice::Text;
use crate::contract::backup::{BackupResult, Outcome, PointReport};
use crate::contract::warning::Warning;
use crate::model::ec2::slot::Slot;

/// The detail of the event `Etcd Backup Failed`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedBackup {
    /// The response that a run would have given.
    pub result: BackupResult,
    /// Why it failed, in one sentence.
    pub failure: Text,
}

impl FailedBackup {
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
            kept: 0,
            kept_points: None,
            warnings,
        };
        Self { result, failure }
    }
}
