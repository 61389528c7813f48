//! Raft log positions, safe start orders, and inconsistencies between members.
//!
//! Members snapshotted at different times can start in an order that leaves one stuck forever,
//! without an error. This happens if the leader's log ends before an entry that another member
//! knows to be committed. Raft lets a member lead if its log is at least as long as those of a
//! quorum (Ongaro, "Consensus: Bridging Theory and Practice", 3.6.1; etcd-io/raft `raft.go`,
//! `isUpToDate`). Safety therefore depends on the members' [`RaftPosition`]s, not on clocks.

mod consistent_subset;
mod contradictions;
pub(crate) mod etcdctl;
pub(crate) mod findings;
mod position;
mod ranking;
mod start_order;
pub mod startup;
#[cfg(test)]
mod tests;
pub mod verdict;

pub use consistent_subset::ConsistentSubset;
pub(crate) use contradictions::{can_start_alone, has_diverged};
pub use position::{InvalidPosition, LogEnd, RaftPosition, Voters, quorum};
pub(crate) use ranking::MemberRank;
pub use start_order::{StartOrder, StartOrderResult, plan_start_order};
