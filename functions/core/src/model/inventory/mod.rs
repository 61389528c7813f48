//! An account's etcd clusters, their members, and their trusted and untrusted snapshots.
//!
//! The input is an EC2 [`listing::Ec2Listing`]. The `account` module groups it by etcd cluster and
//! builds each etcd cluster's state, defined in `state`. `backup` plans its run from these states,
//! and `status` evaluates them.

// EC2 listings.
pub mod classified;
pub mod listing;
pub mod snapshot_listing;

// Untrusted and unmigrated snapshots.
pub mod ignored;
pub(crate) mod ignored_backup;
pub mod unmigrated;
pub(crate) mod untrusted;

// Members and their volumes.
pub(crate) mod discovery;
pub(crate) mod member;
pub mod missing;
pub mod problem;
mod shrinking;

// The state of each etcd cluster.
pub(crate) mod account;
pub(crate) mod exemption;
pub(crate) mod slot_snapshots;
pub(crate) mod state;

// Recovery point listing.
pub mod copies;
pub(crate) mod left_out;
pub mod list;

// The tags and description of a new snapshot.
pub mod new_snapshot;
pub(crate) mod snapshot_tags;
