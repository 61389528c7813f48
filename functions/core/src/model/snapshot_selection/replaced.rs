//! Tells the reader of a recovery point that it holds a new etcd, which may be empty.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;

/// A replacement of etcd's data that `verify` has found, and that nobody has accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplacedData {
    pub(super) etcd_cluster: EtcdClusterId,
    /// The last verified point with the earlier data.
    pub before: Slot,
    /// The first verified point with the new data.
    pub(super) after: Slot,
}

impl ReplacedData {
    /// Says when the data was replaced.
    pub(crate) fn describe(&self) -> Text {
        let etcd_cluster = &self.etcd_cluster;
        let (before, after) = (self.before.readable(), self.after.readable());
        text!["the data of {etcd_cluster} was replaced between {before} and {after}"]
    }

    /// Returns the warning for whoever has read the new data.
    #[must_use]
    pub fn warning(&self) -> Warning {
        let before = self.before;
        let message = text![
            self.describe(),
            ". The last verified recovery point with the earlier data is {before}"
        ];
        self.etcd_cluster
            .warning(WarningType::DataReplaced, message)
    }
}
