//! Assesses each etcd cluster's state and required actions, for `status` and the dashboard.
//!
//! Member problems, retention reasons and restore options all come from the
//! [inventory](crate::model::inventory), which `backup` and the list mode of `plan` also use.

// Diagnosis of one etcd cluster.
mod after_restore;
mod alarm;
mod health;
mod health_report;
mod missing_groups;
mod need;
mod restart;
mod restore_offer;
mod restores;
mod stopped;

// Remedies for the operator.
mod next_steps;

// Results: detailed for the dashboard, and summarized for `status`.
mod assessment;
mod report;
mod urgency;

// Findings from etcd-manager's backup stores, if their location is known.
mod store;

#[cfg(test)]
mod tests;

pub use assessment::{
    Assessment, EtcdClusterDetails, PointDetails, UntrustedSnapshotDetails, assess,
};
pub use etcd_backup_contract::status::{EtcdClusterStatus, Need, Status};
pub use health_report::{HealthReport, MemberHealth};
pub use report::list_statuses;
pub use restores::UnfinishedRestore;
pub use store::{ListedStores, add_store_risks, stores_to_list, unchecked_stores_warning};
