//! Decides a recovery: all etcd clusters of a cluster come back, and its control-plane nodes are
//! replaced.
//!
//! [`propose()`] checks everything, and says what would happen. From then on, [`next`] makes the
//! next action from what is observed and the [`Record`]. It remembers nothing, so any machine can
//! go on after any call. If a run has to stop, [`after_giving_up`] makes the actions that let the
//! nodes run again.

// What is known.
mod observed;
mod probe;

// Whether it may begin, and what it would do.
mod loss;
mod outage;
mod point;
mod propose;
mod propose_new;
mod propose_undo;
mod ready;
mod restoration;
mod store;
mod survivors;
mod versions;

// The way there, and back.
mod action;
mod course;
mod giving_up;
mod health;
mod nodes;
mod proof;
mod stopping;
mod volumes;
mod way_back;

mod report;
#[cfg(test)]
mod tests;
mod undo_limits;

pub use crate::contract::recover::{
    Answer, Change, EtcdClusterReport, GroupReport, Outcome, Recover, Way,
};
pub use action::{Action, Call, Next, Phase};
pub use course::{HELP_AFTER, Job, next};
pub use giving_up::after_giving_up;
pub use nodes::group_names;
pub use observed::{
    FailedLaunch, Group, GroupMember, Instance, InstanceState, Launch, Lifecycle, Observed,
    Settings, Store,
};
pub use probe::NewSnapshot;
pub use propose::{Proposal, Proposed, Request, by_hand, propose};
pub use report::{Stop, ended, refused, repeated, stopped};
