//! Assesses whether, and in which order, members can start from snapshots that are restored
//! together.
//!
//! [`crate::model::raft`] orders members with known positions. This module adds messages for
//! unknown positions, and the response format.

use std::collections::BTreeMap;
use std::fmt;

use etcd_backup_contract::humanize::count;
use etcd_backup_contract::point::{SetOrder, SetReport};

use super::consistent_subset::{ConsistentSubset, find_consistent_subset};
use super::position::RaftPosition;
use super::quorum;
use super::start_order::{StartOrder, StartOrderResult, plan_start_order};
use super::verdict::Verdict;
use crate::model::ec2::ids::{Member, SnapshotId};

/// Whether, and in which order, a set of members can start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StartupAssessment {
    /// The members can start in this order.
    Ordered(StartOrder),
    /// No order is known to be safe, because the members contradict each other.
    Inconsistent(MemberContradiction),
    /// The members are too few to elect a leader, even all together.
    NoMajority(VoterShortfall),
    /// Unknown, because a position is unknown or there are too few members.
    Unknown {
        /// The reason why no order could be determined.
        reason: String,
        /// Whether running `verify` could supply a missing position.
        needs_verification: bool,
    },
}

/// A state in which the members with volumes are not a majority of etcd's recorded voters
/// (kops#3412).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VoterShortfall {
    /// How many voters etcd has.
    pub voters: usize,
    /// How many members have a volume with data.
    pub volumes: usize,
}

impl VoterShortfall {
    pub(crate) fn detect(voters: usize, volumes: usize) -> Option<Self> {
        (volumes < quorum(voters)).then_some(Self { voters, volumes })
    }
}

impl fmt::Display for VoterShortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "etcd has {} but only {} with data, so it cannot elect a leader",
            count(self.voters, "voter"),
            count(self.volumes, "volume")
        )
    }
}

/// An inconsistency between members. Its [`Display`](fmt::Display) output gives the reasons and the
/// members that are consistent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberContradiction {
    /// One message per contradiction.
    pub reasons: Vec<String>,
    /// The members that can still be restored.
    pub consistent: ConsistentSubset,
}

impl fmt::Display for MemberContradiction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            reasons,
            consistent: ConsistentSubset { best, quorum },
        } = self;
        f.write_str(&reasons.join("; "))?;
        if !quorum.is_empty() {
            let names: Vec<&str> = quorum.iter().map(Member::as_str).collect();
            write!(f, "; {} agree with each other", names.join(" and "))?;
        }
        if let Some(best) = best {
            write!(f, "; the best single member is {best}")?;
        }
        Ok(())
    }
}

/// Why a member's position is not known.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PositionUnknown {
    /// There is no snapshot to read.
    #[error("has no completed snapshot")]
    NoSnapshot,
    /// The snapshot has not been verified, or verification did not record a position.
    #[error("has not been verified ({0})")]
    Unverified(SnapshotId),
    /// `verify` found no restorable etcd, and gave this verdict.
    #[error("was found {0}")]
    NotRestorable(Verdict),
    /// This run inspected only a different member.
    #[error("was not checked")]
    NotInspected,
}

impl StartupAssessment {
    /// Assesses members, each given with its position or the reason why that is unknown. `expected`
    /// is the etcd cluster's member count. A single-member etcd cluster needs no position, since
    /// there is no order to choose.
    pub fn assess<'a>(
        expected: usize,
        members: impl IntoIterator<Item = (&'a Member, Result<RaftPosition, PositionUnknown>)>,
    ) -> Self {
        let members: BTreeMap<&Member, Result<RaftPosition, PositionUnknown>> =
            members.into_iter().collect();
        let no_majority = members
            .values()
            .flatten()
            .find_map(|position| VoterShortfall::detect(position.voters?.count, expected));
        if no_majority.is_none()
            && expected == 1
            && members.len() == 1
            && let Some(only) = members.keys().next()
        {
            let reason = format!("{only} is the only member");
            return Self::Ordered(StartOrder {
                stages: vec![vec![(*only).clone()]],
                any_order: true,
                reason,
            });
        }
        let mut known = BTreeMap::new();
        let mut unknown = Vec::new();
        let mut needs_verification = false;
        for (member, position) in members {
            match position {
                Ok(position) => {
                    known.insert(member.clone(), position);
                }
                Err(reason) => {
                    needs_verification |= matches!(reason, PositionUnknown::Unverified(_));
                    unknown.push(format!("{member} {reason}"));
                }
            }
        }
        match plan_start_order(expected, &known) {
            // A contradiction among the known members holds regardless of the unknown ones.
            StartOrderResult::Inconsistent(reasons) => Self::Inconsistent(MemberContradiction {
                reasons,
                consistent: find_consistent_subset(expected, &known),
            }),
            _ if let Some(no_majority) = no_majority => Self::NoMajority(no_majority),
            _ if !unknown.is_empty() => Self::Unknown {
                reason: unknown.join("; "),
                needs_verification,
            },
            StartOrderResult::Ordered(order) => Self::Ordered(order),
            StartOrderResult::TooFewMembers { members, quorum } => {
                let reason = format!(
                    "only {members} of {expected} members can be used, and a quorum needs {quorum}"
                );
                Self::Unknown {
                    reason,
                    needs_verification: false,
                }
            }
        }
    }

    /// Returns the start order, if there is a safe one.
    #[must_use]
    pub fn order(&self) -> Option<&StartOrder> {
        match self {
            Self::Ordered(order) => Some(order),
            Self::Inconsistent(_) | Self::NoMajority(_) | Self::Unknown { .. } => None,
        }
    }

    /// Returns the voter and volume counts if the members cannot elect a leader.
    pub(crate) fn no_majority(&self) -> Option<VoterShortfall> {
        match self {
            Self::NoMajority(no_majority) => Some(*no_majority),
            Self::Ordered(_) | Self::Inconsistent(_) | Self::Unknown { .. } => None,
        }
    }

    /// Returns the contradiction between the members, if there is one.
    #[must_use]
    pub fn contradiction(&self) -> Option<&MemberContradiction> {
        match self {
            Self::Inconsistent(contradiction) => Some(contradiction),
            Self::Ordered(_) | Self::NoMajority(_) | Self::Unknown { .. } => None,
        }
    }
}

/// Converts the assessment to its response format.
impl From<&StartupAssessment> for SetReport {
    fn from(set: &StartupAssessment) -> Self {
        let ordered = |set: SetOrder| Self {
            set: Some(set),
            set_reason: None,
        };
        let unstartable = |reason: String| {
            ordered(SetOrder {
                order: Vec::new(),
                any_order: false,
                contradicts: true,
                why: reason,
            })
        };
        match set {
            StartupAssessment::Ordered(StartOrder {
                stages,
                any_order,
                reason,
            }) => ordered(SetOrder {
                order: stages
                    .iter()
                    .map(|stage| stage.iter().map(ToString::to_string).collect())
                    .collect(),
                any_order: *any_order,
                contradicts: false,
                why: reason.clone(),
            }),
            StartupAssessment::Inconsistent(contradiction) => {
                unstartable(contradiction.to_string())
            }
            StartupAssessment::NoMajority(no_majority) => unstartable(no_majority.to_string()),
            StartupAssessment::Unknown { reason, .. } => Self {
                set: None,
                set_reason: Some(reason.clone()),
            },
        }
    }
}
