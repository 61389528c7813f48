//! Which member's database has the newest data.

use std::cmp::Reverse;

use etcd_backup_contract::position::DbPosition;

use super::position::Position;
use super::verdict::Verdict;
use crate::model::ec2::ids::Member;

impl Position {
    /// `None` if the numbers of its database are not known.
    pub(crate) fn of_database(&self) -> Option<DbPosition> {
        Some(DbPosition {
            revision: self.revision?,
            index: self.index?,
            cluster: self.cluster,
            member: self.member,
        })
    }
}

/// A member's place among the members of one recovery point. The greatest is the best one to read,
/// or to build an etcd from. An earlier field counts more than a later one, and what is not known
/// is lowest.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank<'a> {
    /// It comes before the indexes, because a database that etcd was just replacing has the index
    /// of the leader's, but its old revision.
    pub revision: Option<i64>,
    /// The index of the last entry in its log.
    pub logged: Option<u64>,
    pub verdict: Option<Reverse<Verdict>>,
    /// The index up to which its database has applied the log.
    pub applied: Option<u64>,
    /// Among equals, the first name wins.
    pub member: Reverse<&'a Member>,
}
