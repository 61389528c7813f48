//! Says of each deletion and each change whether it is routine. Some of that shows only over time,
//! so it is decided anew when an earlier history has been added.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use jiff::SignedDuration;

use super::Timeline;
use super::accidents::Nearness;
use super::causes::{self, FirstDeletion};
use super::changes::{KeptChange, What};
use super::churn::Churn;
use super::removal::Removal;
use super::routine::Routine;
use crate::decoding::id::Id;

/// A program writes a field all the time if it does so at least so often in a row, without a
/// longer pause, and for longer than one rollout takes.
const STEADY_WRITES: usize = 6;
const LONGEST_PAUSE: SignedDuration = SignedDuration::from_mins(5);
const SHORTEST_STEADY: SignedDuration = SignedDuration::from_mins(2);
/// How the field managers of people's own tools begin. Their changes are never steady.
const TOOLS: [&str; 3] = ["etcd-backup", "helm", "kubectl"];

/// Whether something counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Relevance {
    Notable,
    Routine,
    Churn,
}

pub(super) struct JudgedRemoval<'t> {
    pub(super) removal: &'t Removal,
    pub(super) cause: FirstDeletion,
    pub(super) verdict: Relevance,
}

pub(super) struct JudgedChange<'t> {
    pub(super) kept: &'t KeptChange,
    pub(super) verdict: Relevance,
}

/// All that a timeline has, oldest first.
pub(super) struct Judgement<'t> {
    pub(super) removals: Vec<JudgedRemoval<'t>>,
    pub(super) changes: Vec<JudgedChange<'t>>,
    pub(super) churn: Churn,
    pub(super) nearness: Nearness<'t>,
}

impl Timeline {
    pub(super) fn judge(&self) -> Judgement<'_> {
        let nearness = Nearness {
            clock: &self.clock,
            start: self.start.unwrap_or_default(),
        };
        let churn = self.churn();
        let removals = self.judge_removals(&churn, &nearness);
        let changes = self.judge_changes(&churn, &removals);
        Judgement {
            removals,
            changes,
            churn,
            nearness,
        }
    }

    /// When objects of each like were deleted.
    pub(crate) fn churn(&self) -> Churn {
        let dated = |removal: &Removal| removal.dated_likeness(&self.clock);
        Churn::of(self.removals.iter().filter_map(dated))
    }

    /// Whether a deletion in these revisions may turn out to be churn, if an earlier history is
    /// added.
    #[must_use]
    pub fn has_undecided_churn(&self, revisions: &RangeInclusive<i64>) -> bool {
        let (Some(span), None) = (self.clock.span(), &self.wanted.name) else {
            return false;
        };
        self.judge().removals.iter().any(|judged| {
            let removal = judged.removal;
            judged.verdict == Relevance::Notable
                && removal.wanted_object.is_some()
                && judged.cause.began == removal.began
                && removal
                    .began
                    .is_some_and(|began| revisions.contains(&began))
                && removal
                    .dated_likeness(&self.clock)
                    .is_some_and(|(likeness, deleted)| {
                        likeness.is_undecided(deleted, *span.start())
                    })
        })
    }

    fn judge_removals(&self, churn: &Churn, nearness: &Nearness<'_>) -> Vec<JudgedRemoval<'_>> {
        let is_churn = |removal: &Removal| {
            removal.routine == Routine::NotByItself
                && removal
                    .dated_likeness(&self.clock)
                    .is_some_and(|(likeness, deleted)| churn.has(likeness, deleted))
        };
        let causes = causes::of_all(&self.removals, is_churn, nearness);
        let judged = self.removals.iter().zip(causes).map(|(removal, cause)| {
            let verdict = if cause.is_routine && is_churn(removal) {
                Relevance::Churn
            } else if cause.is_routine || removal.is_of_cluster() {
                Relevance::Routine
            } else {
                Relevance::Notable
            };
            JudgedRemoval {
                removal,
                cause,
                verdict,
            }
        });
        judged.collect()
    }

    fn judge_changes(
        &self,
        churn: &Churn,
        removals: &[JudgedRemoval<'_>],
    ) -> Vec<JudgedChange<'_>> {
        let ends: HashMap<_, Relevance> = removals
            .iter()
            .map(|judged| {
                (
                    (judged.removal.key, judged.removal.likeness),
                    judged.verdict,
                )
            })
            .collect();
        let end_of_history = self.clock.span().map(|span| *span.end());
        // An object that is still there may be the next of its like to go.
        let is_of_churn = |kept: &KeptChange| match ends.get(&(kept.key, kept.likeness)) {
            Some(verdict) => *verdict == Relevance::Churn,
            None => (kept.likeness.zip(end_of_history))
                .is_some_and(|(likeness, end)| churn.has(likeness, end)),
        };
        let judged = self.changes.iter().zip(self.steady_changes());
        let judged = judged.map(|(kept, is_steady)| {
            let verdict = if is_of_churn(kept) {
                Relevance::Churn
            } else if kept.is_routine || is_steady {
                Relevance::Routine
            } else {
                Relevance::Notable
            };
            JudgedChange { kept, verdict }
        });
        judged.collect()
    }

    /// For each change, whether its field manager writes those fields all the time.
    fn steady_changes(&self) -> Vec<bool> {
        let mut series = HashMap::<Id, Vec<_>>::new();
        for (nth, KeptChange { change, key, .. }) in self.changes.iter().enumerate() {
            if change.what == What::Changed
                && let Some(manager) = &change.manager
                && !TOOLS.iter().any(|tool| manager.starts_with(tool))
                && let Some(time) = self.clock.time_of(change.revision)
            {
                let writes = series.entry(Id::of(&(key, manager, &change.fields)));
                writes.or_default().push((nth, time));
            }
        }
        let mut is_steady = vec![false; self.changes.len()];
        for writes in series.values() {
            let runs =
                writes.chunk_by(|(_, time), (_, next)| next.duration_since(*time) <= LONGEST_PAUSE);
            for run in runs.filter(|run| run.len() >= STEADY_WRITES) {
                let ((_, first), (_, last)) = (run[0], run[run.len() - 1]);
                for (nth, _) in run {
                    is_steady[*nth] = last.duration_since(first) >= SHORTEST_STEADY;
                }
            }
        }
        is_steady
    }

    /// Whether something with this verdict is a part of an accident. A name brings routine back.
    pub(super) fn counts(&self, verdict: Relevance) -> bool {
        verdict == Relevance::Notable || self.wanted.name.is_some()
    }
}
