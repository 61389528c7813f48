//! Judges each etcd cluster, for the dashboard and for `status`: what there is, and what has to be
//! done.
//!
//! This module finds out nothing a second time. The [inventory](crate::model::inventory) says what
//! is wrong with a member, why a point is kept, and how it can be restored. `backup` and the list
//! of `plan` read the same.

// What is wrong with one etcd cluster.
mod alarm;
mod health;
mod need;
mod restores;

// What the operator does about it.
mod next_steps;

// The answers: in full for the dashboard, and in a few figures.
mod assessment;
mod report;

// What etcd-manager's stores add, where they are known.
mod store;

#[cfg(test)]
mod tests;

pub use assessment::{Assessment, DoubtfulSnapshot, EtcdClusterDetails, PointDetails, assess};
pub use etcd_backup_contract::status::{EtcdClusterStatus, Need, Status};
pub use health::{Health, MemberHealth};
pub use report::of_list;
pub use restores::UnfinishedRestore;
pub use store::{ListedStores, add_stores, stores_to_list, stores_unknown};
