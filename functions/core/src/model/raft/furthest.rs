//! Which member's database has the newest data.

use std::cmp::Reverse;

use super::position::Position;
use super::verdict::Verdict;
use crate::model::ec2::ids::Member;

/// How far a member's database has come. A few blocks of its snapshot show that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DbPosition {
    /// Its newest revision.
    pub revision: i64,
    /// The index up to which it has applied the log.
    pub index: u64,
    /// The etcd cluster's own id. `None` if the log cannot be read.
    pub cluster: Option<u64>,
    /// The member's own id. `None` if the log cannot be read.
    pub member: Option<u64>,
}

impl DbPosition {
    /// Whether it lacks something that the other one has, if both are of one timeline.
    pub(crate) fn is_behind(self, other: Self) -> bool {
        (self.revision, self.index) < (other.revision, other.index)
    }

    /// Whether both are known to belong to different etcd clusters.
    pub(crate) fn is_of_other_etcd(self, other: Self) -> bool {
        are_different(self.cluster, other.cluster)
    }

    /// Whether etcd must have been restored between this position and a later one.
    #[must_use]
    pub fn cannot_precede(self, later: Self) -> bool {
        self.is_of_other_etcd(later) || self.revision > later.revision || self.index > later.index
    }

    /// Whether somebody has replaced the data on a volume since this earlier position of it.
    /// Neither number ever falls while etcd keeps its data.
    pub(crate) fn was_replaced_since(self, earlier: Self) -> bool {
        // A member that joins anew gets another id, and catches up with the same data.
        let has_joined_anew =
            are_different(self.member, earlier.member) && !self.is_of_other_etcd(earlier);
        earlier.cannot_precede(self) && !has_joined_anew
    }
}

fn are_different(one: Option<u64>, other: Option<u64>) -> bool {
    one.is_some() && other.is_some() && one != other
}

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
