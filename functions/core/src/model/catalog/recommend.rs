//! The rule that chooses the data for a restore.

use std::collections::BTreeSet;

use jiff::Timestamp;

use super::{DataCatalog, DataEntry, DataNeed};
use crate::model::ec2::ids::{Member, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::lineage::usable::Suitability;
use crate::model::lineage::{Branch, Continuity};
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
    /// A point from before the first that `verify` has read. Only that comparison can show that etcd
    /// was wiped in between.
    pub earlier: Option<Slot>,
    /// Whether `verify` is part of the search for the last point before a new etcd, so that
    /// `entry` is only a guess.
    pub is_searching: bool,
    /// A new etcd, if only the operator knows whether they want its data instead.
    pub rival: Option<Rival>,
}

impl Recommendation<'_> {
    /// Returns whether there is a question between etcds, and `time` is one of its answers.
    pub(crate) fn has_answer(&self, time: Timestamp) -> bool {
        self.rival
            .is_some_and(|rival| time == self.entry.time || time == rival.best)
    }
}

/// A new etcd that ran for more than a day, and that nobody has accepted.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rival {
    pub first: Slot,
    /// The time of its best data.
    pub best: Timestamp,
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
        let branch = self.lineage.branch(request.as_of());
        let best = self.best_in(&branch, &is_eligible, request);
        let rival = branch.rival().and_then(|rival| {
            let is_own = |entry: &DataEntry| entry.point.is_some() && is_eligible(entry);
            let first = rival.first_of_new_etcd()?;
            Some((first, self.best_in(&rival, is_own, request)?))
        });
        let Some((first, new)) = rival else {
            return best;
        };
        // The operator answers the question with a point's exact time.
        let Some(best) = best.filter(|_| request.limit != Some(new.entry.time)) else {
            return Some(new);
        };
        // The question must have the true times, so the search comes first.
        let verify = best.verify.or(best.earlier);
        let rival = Rival {
            first,
            best: new.entry.time,
        };
        Some(Recommendation {
            verify,
            is_searching: verify.is_some(),
            rival: verify.is_none().then_some(rival),
            ..best
        })
    }

    /// Returns the data that continues etcd's history as it is now, within the time limit, whatever
    /// was live at that time. Unverified data is followed by the best that is verified.
    pub(crate) fn best_of_today(&self, limit: Option<Timestamp>) -> Vec<&DataEntry> {
        let request = DataRequest {
            limit,
            ..DataRequest::without_verification()
        };
        let branch = self.lineage.branch(None);
        let best = self.best_in(&branch, |_| true, &request);
        let verified = self.best_in(&branch, |entry| entry.need == DataNeed::Nothing, &request);
        let mut entries: Vec<_> = best
            .into_iter()
            .chain(verified)
            .map(|it| it.entry)
            .collect();
        entries.dedup_by_key(|entry| entry.time);
        entries
    }

    fn best_in(
        &self,
        branch: &Branch<'_>,
        is_eligible: impl Fn(&DataEntry) -> bool,
        request: &DataRequest,
    ) -> Option<Recommendation<'_>> {
        let eligible = self.entries.iter().filter(|entry| is_eligible(entry));
        let ranked = eligible.filter_map(|entry| {
            let rank = rank(entry, entry.continuity(branch), request)?;
            let mut members: BTreeSet<Member> = entry.members.keys().cloned().collect();
            if let Some(requested) = &request.members {
                members.retain(|member| requested.contains(member));
            }
            (members.len() >= quorum(entry.member_count)).then_some((rank, entry, members))
        });
        // Of several equal ranks, this returns the first, which is the newest.
        let (_, entry, members) = ranked.min_by_key(|(rank, ..)| *rank)?;
        let own = entry.point.filter(|_| entry.need == DataNeed::Verification);
        let continuity = entry.continuity(branch);
        let (verify, earlier) = match continuity {
            _ if request.declines_verification => (None, None),
            Continuity::Unproven(slot) => (Some(slot), None),
            Continuity::Assumed(slot) => (own, Some(slot)),
            _ => (own, None),
        };
        Some(Recommendation {
            entry,
            members,
            verify,
            earlier,
            is_searching: verify.is_some() && !continuity.is_wanted() && branch.ends_in_new_etcd(),
            rival: None,
        })
    }
}

/// Adjusts an entry's [`Suitability`] to what the operator has named and accepted.
fn rank(entry: &DataEntry, continuity: Continuity, request: &DataRequest) -> Option<Rank> {
    let is_named = request
        .snapshot
        .as_ref()
        .is_some_and(|id| entry.snapshots.contains(id));
    if is_named && entry.point.is_none() {
        return Some(Rank::Named);
    }
    if request.requires_ok && entry.is_degraded {
        return None;
    }
    // Only a verdict could show that such a point has the wanted data.
    if request.declines_verification && matches!(continuity, Continuity::Unproven(_)) {
        return None;
    }
    let may_not_start = if request.declines_verification {
        entry.need == DataNeed::Verification && entry.follows_damage
    } else {
        entry.need == DataNeed::Override
    };
    let rank = match Suitability::of(entry.need, continuity) {
        Suitability::Recommendable if may_not_start => Rank::MayNotStart,
        Suitability::Recommendable => Rank::Trusted,
        Suitability::WouldNotStart => Rank::MayNotStart,
        Suitability::Untrusted => Rank::Untrusted,
        Suitability::Unsuitable => return None,
    };
    // A last resort may be newer than a point that was chosen, but then failed verification.
    let limit = if rank == Rank::Trusted {
        request.named.or(request.limit)
    } else {
        request.as_of()
    };
    entry.is_within(limit).then_some(rank)
}
