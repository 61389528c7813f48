//! Request and response types of the `recover` function and CLI command.

mod command;
mod event;
mod messages;
mod replacement;
mod replanning;
mod response;

pub use command::Recover;
pub use event::Event;
pub use replacement::{EtcdOutage, MemberReplacement, ReplacedVolume};
pub use response::{
    Change, EtcdClusterReport, Execution, GroupReport, Mail, Nodes, Outcome, Response, Way,
};

/// The etcd cluster for Kubernetes Events, which expire after an hour.
pub const EVENTS: &str = "events";

/// Returns whether worker nodes cache this etcd cluster's revisions. This is true of every etcd
/// cluster except `events`, which only API servers watch.
#[must_use]
pub fn is_watched_by_workers(etcd_cluster: &str) -> bool {
    etcd_cluster != EVENTS
}
