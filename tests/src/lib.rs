//! The harness for the functions: a local AWS with kops clusters, and the real binaries with
//! Lambda's runtime API.
//!
//! ```ignore
//! let account = LocalAws::account();
//! let cluster = KopsCluster::builder("k8s.example.com").create(&account).await;
//! let backup = TestFunction::named("backup").account(&account).start().await;
//!
//! let volume = cluster.volume("main", "a");
//! account.fail_next("CreateSnapshot").on_volume(volume).drop_response().await;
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
    reason = "only tests use this crate, and they fail by panicking"
)]

pub mod account;
pub mod browser;
pub mod bucket;
pub mod cli;
pub mod clock;
pub mod contract;
mod control;
pub mod control_plane;
pub mod dashboard;
pub mod database;
pub mod disk;
pub mod events;
pub mod executions;
pub mod fault_injection;
pub mod faults;
pub mod function;
pub mod hung;
pub mod instances;
pub mod kops;
pub mod kubernetes;
pub mod link;
pub mod local_aws;
pub mod moto;
pub mod past_points;
pub mod patch;
mod python;
pub mod raw;
pub mod resources;
mod scratch;
pub mod stack;
pub mod tag_history;
pub mod tags;
pub mod terraform;
pub mod wait;

pub use account::LocalAccount;
pub use disk::DiskFixture;
pub use fault_injection::FaultInjection;
pub use function::{InvocationError, RunningFunction, TestFunction};
pub use kops::KopsCluster;
pub use local_aws::LocalAws;
pub use patch::PatchTarget;
pub use raw::{RawSnapshot, RawVolume};
pub use stack::TemplateStack;

/// The default region of all accounts.
pub const REGION: &str = "eu-central-1";
/// The region that copies recovery points from [`REGION`].
pub const STANDBY_REGION: &str = "eu-west-1";
