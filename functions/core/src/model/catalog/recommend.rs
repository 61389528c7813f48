//! The rule that chooses the data for a restore.

use std::collections::BTreeSet;

use jiff::Timestamp;

use super::DataCatalog;
use super::entry::{DataEntry, DataNeed};
use crate::model::ec2::ids::{Member, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::point::continuity::Continuity;
use crate::model::raft::quorum;

/// What the operator has fixed and permitted, however they asked. The default asks for the newest
/// data.
#[derive(Debug, Clone, Default)]
pub(crate) struct DataRequest {
    /// The time after which they want no data.
    pub limit: Option<Timestamp>,
    /// The time of the data that they named, or that an earlier response chose for them. Nothing
    /// newer is preferred to it, because that may hold the very changes that they want to undo.
    pub named: Option<Timestamp>,
    /// One of the snapshots that they named.
    pub snapshot: Option<SnapshotId>,
    /// The only members to restore.
    pub members: Option<BTreeSet<Member>>,
    /// Whether they accept data that `verify` has not read, or cannot read.
    pub declines_verification: bool,
    /// Whether they accept only `ok` verdicts.
    pub requires_ok: bool,
}

impl DataRequest {
    pub(crate) fn without_verification() -> Self {
        Self {
            declines_verification: true,
            ..Self::default()
        }
    }

    /// Returns the time as of which they want etcd's data, if not now.
    pub(crate) fn as_of(&self) -> Option<Timestamp> {
        self.limit.max(self.named)
    }
}

/// The data to restore.
pub(crate) struct Recommendation<'a> {
    pub entry: &'a DataEntry,
    pub members: BTreeSet<Member>,
    /// The point to verify first. The recommendation may then change.
    pub verify: Option<Slot>,
}

/// The kinds of data that can be recommended, best first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Named,
    Trusted,
    MayNotStart,
    Untrusted,
}

impl DataCatalog {
    /// Recommends the newest trusted data that continues etcd's history, within the time limit.
    /// Data that may not start, and then untrusted data, is recommended only if there is none.
    pub(crate) fn recommend(&self, request: &DataRequest) -> Option<Recommendation<'_>> {
        self.recommend_among(|_| true, request)
    }

    pub(super) fn recommend_among(
        &self,
        is_eligible: impl Fn(&DataEntry) -> bool,
        request: &DataRequest,
    ) -> Option<Recommendation<'_>> {
        let eligible = self.entries.iter().filter(|entry| is_eligible(entry));
        let ranked = eligible.filter_map(|entry| {
            let rank = rank(entry, request)?;
            let mut members: BTreeSet<Member> = entry.members.keys().cloned().collect();
            if let Some(requested) = &request.members {
                members.retain(|member| requested.contains(member));
            }
            (members.len() >= quorum(entry.member_count)).then_some((rank, entry, members))
        });
        // Of several equal ranks, this returns the first, which is the newest.
        let (_, entry, members) = ranked.min_by_key(|(rank, ..)| *rank)?;
        let verify = match entry.continuity {
            _ if request.declines_verification => None,
            Continuity::Unproven(slot) => Some(slot),
            _ => entry.point.filter(|_| entry.need == DataNeed::Verification),
        };
        Some(Recommendation {
            entry,
            members,
            verify,
        })
    }
}

fn rank(entry: &DataEntry, request: &DataRequest) -> Option<Rank> {
    let is_named = request
        .snapshot
        .as_ref()
        .is_some_and(|id| entry.snapshots.contains(id));
    if is_named && entry.point.is_none() {
        return Some(Rank::Named);
    }
    let declines = request.declines_verification;
    let continues = match entry.continuity {
        Continuity::Continues => true,
        Continuity::Unproven(_) => !declines,
        Continuity::Replaced => false,
    };
    if !continues
        || entry.is_discarded(request.as_of())
        || (request.requires_ok && entry.is_degraded)
    {
        return None;
    }
    let rank = match entry.need {
        DataNeed::Verification if declines && entry.follows_damage => Rank::MayNotStart,
        DataNeed::Nothing | DataNeed::Verification => Rank::Trusted,
        DataNeed::Override if declines => Rank::Trusted,
        DataNeed::Override | DataNeed::Repair => Rank::MayNotStart,
        DataNeed::Consent(_) => Rank::Untrusted,
        DataNeed::Waiting | DataNeed::Retagging | DataNeed::Quorum | DataNeed::Corrupt => {
            return None;
        }
    };
    // A last resort may be newer than a point that was chosen, but then failed verification.
    let limit = if rank == Rank::Trusted {
        request.named.or(request.limit)
    } else {
        request.as_of()
    };
    entry.is_within(limit).then_some(rank)
}
