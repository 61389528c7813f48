//! Raft: each member's position in its log, the order in which a set of members can start, and
//! contradictions between them.
//!
//! Members that were copied at different moments can start in an order that leaves one of them
//! stuck for ever, without an error. That happens if the leader's log ends before an entry that
//! another member knows to be committed. Raft allows a member to lead if its log is at least as
//! long as the logs of a quorum (Ongaro, "Consensus: Bridging Theory and Practice", 3.6.1;
//! etcd-io/raft `raft.go`, `isUpToDate`). So the members' [`Position`]s decide what can happen, and
//! clocks do not.

mod agree;
mod contradict;
pub(crate) mod etcdctl;
pub(crate) mod findings;
mod furthest;
mod judge;
mod position;
pub mod set;
#[cfg(test)]
mod tests;
pub mod verdict;

pub use agree::Agreement;
pub(crate) use contradict::can_start_alone;
pub(crate) use furthest::Rank;
pub use judge::{Order, SetJudgement, judge, quorum};
pub use position::{InvalidPosition, LogEnd, Position, Voters};
