//! The harness for the functions: a local AWS with kops clusters, and the real binaries with
//! Lambda's runtime API.
//!
//! ```ignore
//! let account = LocalAws::account();
//! let cluster = Kops::cluster("k8s.example.com").create(&account).await;
//! let backup = Function::named("backup").account(&account).start().await;
//!
//! account.fail_next("CreateSnapshot").on_volume(cluster.volume("main", "a")).losing_the_answer().await;
//! backup.invoke(events::scheduled("2026-11-23T02:00:00Z")).await.unwrap();
//!
//! assert_eq!(account.snapshots().await.len(), 6);
//! ```
//!
//! The harness does not look inside the functions. It invokes them as AWS does, and reads the
//! results from AWS.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    clippy::return_self_not_must_use,
    reason = "only tests use a harness, and they fail by panicking"
)]

pub mod account;
pub mod browser;
pub mod bucket;
pub mod changes;
pub mod clock;
pub mod contract;
mod control;
pub mod control_plane;
pub mod database;
pub mod disk;
pub mod events;
pub mod executions;
pub mod faults;
pub mod function;
pub mod history;
pub mod hung;
pub mod instances;
pub mod kops;
pub mod kubernetes;
pub mod ledger;
pub mod link;
pub mod local_aws;
pub mod observed;
pub mod raw;
pub mod stack;
pub mod tags;
pub mod terminal;
pub mod terraform;
pub mod wait;
pub mod weather;

pub use account::Account;
pub use changes::Which;
pub use disk::Disk;
pub use function::{Function, FunctionError, RunningFunction};
pub use kops::Kops;
pub use local_aws::LocalAws;
pub use raw::{RawSnapshot, RawVolume};
pub use stack::Stack;
pub use weather::Weather;

/// The region of all accounts.
pub const REGION: &str = "eu-central-1";
