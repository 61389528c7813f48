//! The rule that chooses the data for a restore.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use jiff::Timestamp;

use super::{DataCatalog, DataEntry, DataNeed};
use crate::model::ec2::ids::{Member, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::lineage::usable::Suitability;
use crate::model::lineage::{Branch, Continuity};
use crate::model::raft::quorum;
use crate::model::time_input::TypedMinute;

/// What the operator has fixed and permitted, however they asked. The default asks for the newest
/// data.
#[derive(Debug, Clone, Default)]
pub(crate) struct DataRequest {
    /// The time after which they want no data.
    pub limit: Option<Timestamp>,
    /// Whether they gave `limit` for this etcd cluster. They may then mean any new etcd that had begun
    /// by that time, however briefly it ran.
    pub is_limit_given: bool,
    /// The minute of `limit`, if they typed no seconds.
    pub minute: Option<TypedMinute>,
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

    /// Asks for the data up to the time that the operator gave, if any.
    pub(crate) fn up_to(limit: Option<Timestamp>, minute: Option<TypedMinute>) -> Self {
        Self {
            limit,
            is_limit_given: limit.is_some(),
            minute,
            ..Self::default()
        }
    }

    /// Returns whether the limit comes from another etcd cluster's request.
    pub(crate) fn is_limit_inherited(&self) -> bool {
        self.limit.is_some() && !self.is_limit_given
    }

    /// Returns whether the limit is this exact time, which chooses its point whatever that holds.
    pub(crate) fn chooses(&self, time: Timestamp) -> bool {
        self.limit == Some(time) && self.minute.is_none()
    }

    /// Returns the branch's new etcds that the operator may want instead of the earlier data.
    pub(crate) fn contenders<'a>(&self, branch: &Branch<'a>) -> Vec<Branch<'a>> {
        if self.is_limit_given {
            branch.new_etcds().collect()
        } else {
            branch.rivals().collect()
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
    /// The question, if only the operator knows whether they want a new etcd's data instead.
    pub rival: Option<Rival>,
}

impl Recommendation<'_> {
    /// Returns whether there is a question between etcds, and `time` is one of its answers.
    pub(crate) fn has_answer(&self, time: Timestamp) -> bool {
        let mut answers = self.rival.iter().flat_map(|rival| &rival.answers);
        answers.any(|answer| answer.time == time)
    }
}

/// The question that a new etcd opens until somebody accepts it. It must have run for more than a
/// day, or have begun by the time that the operator gave.
#[derive(Debug, Clone)]
pub(crate) struct Rival {
    /// Newest first. There are at least two.
    pub answers: Vec<Answer>,
}

/// Data that the operator can choose by its exact time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Answer {
    pub kind: AnswerKind,
    /// The time of the first point that has only this answer's writes.
    pub since: Timestamp,
    pub time: Timestamp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AnswerKind {
    NewEtcd,
    /// More than a day of writes that an undo, or the return of earlier data, has left behind.
    LeftBehind,
    /// The data that the first new etcd replaced.
    Replaced,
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

    pub(crate) fn recommend_among(
        &self,
        is_eligible: impl Fn(&DataEntry) -> bool,
        request: &DataRequest,
    ) -> Option<Recommendation<'_>> {
        let branch = self.lineage.branch(request.as_of());
        let best = self.best_in(&branch, &is_eligible, request);
        if request.contenders(&branch).is_empty() {
            return best;
        }
        let mut choices = self.alternatives(&branch, &is_eligible, request);
        // A late undo adds an answer, but opens no question.
        if choices.iter().all(|(it, _)| it.kind != AnswerKind::NewEtcd) {
            return best;
        }
        choices.extend(best.map(|best| {
            let answer = Answer {
                kind: AnswerKind::Replaced,
                since: Timestamp::MIN,
                time: best.entry.time,
            };
            (answer, best)
        }));
        let (mut answers, mut data): (Vec<_>, Vec<_>) = choices.into_iter().unzip();
        if let Some(chosen) = answers.iter().position(|it| request.chooses(it.time)) {
            return Some(data.swap_remove(chosen));
        }
        let best = data.pop()?;
        if data.is_empty() {
            return Some(best);
        }
        // The question must have the true times, so the search comes first.
        let verify = best.verify.or(best.earlier);
        let verify = verify.or_else(|| data.iter().find_map(|other| other.verify));
        answers.sort_by_key(|answer| Reverse(answer.time));
        Some(Recommendation {
            verify,
            is_searching: verify.is_some(),
            rival: verify.is_none().then_some(Rival { answers }),
            ..best
        })
    }

    /// Returns the answers other than the replaced data, even if points must be verified first.
    pub(crate) fn other_answers(&self, request: &DataRequest) -> Vec<Answer> {
        let branch = self.lineage.branch(request.as_of());
        let choices = self.alternatives(&branch, |_| true, request);
        choices.into_iter().map(|(answer, _)| answer).collect()
    }

    /// Returns the best point of each contender, and of each long run that was left behind.
    fn alternatives(
        &self,
        branch: &Branch<'_>,
        is_eligible: impl Fn(&DataEntry) -> bool,
        request: &DataRequest,
    ) -> Vec<(Answer, Recommendation<'_>)> {
        let new_etcds = request.contenders(branch).into_iter();
        let new_etcds = new_etcds.map(|new| (AnswerKind::NewEtcd, new.first_of_new_etcd(), new));
        let left_behind = branch.left_behind().into_iter();
        let left_behind =
            left_behind.map(|(first, left)| (AnswerKind::LeftBehind, Some(first), left));
        let mut choices: Vec<(Answer, Recommendation<'_>)> = Vec::new();
        for (kind, first, branch) in new_etcds.chain(left_behind) {
            let is_own = |entry: &DataEntry| entry.point >= first && is_eligible(entry);
            let Some((first, best)) = first.zip(self.best_in(&branch, is_own, request)) else {
                continue;
            };
            let (since, time) = (first.time(), best.entry.time);
            if choices.iter().all(|(other, _)| other.time != time) {
                choices.push((Answer { kind, since, time }, best));
            }
        }
        choices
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
