//! Finds the moment before the newest deletion that fits.
//!
//! A deletion after the newest point shows only by comparing that point with the cluster. An
//! earlier one is in the history. Where that has a gap, the point before the gap is compared with
//! the cluster again. A second run finds the same moment, because an object that has come back has
//! another uid, and the history does not change.

use std::collections::BTreeSet;
use std::mem;

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::error::Refusal;
use etcd_backup_core::contract::objects::{self, Gap, Moment};
use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_kubernetes::timeline::{Deletion, Timeline};
use etcd_backup_kubernetes::undelete::{DeletionChoice, deletion_to_take_back};
use jiff::Timestamp;
use tokio::time::{Instant, timeout_at};

use super::last_change;
use super::proposal::{Choice, Proposal, TIME_FOR_OLDER};
use super::undeletion::Undeletion;
use crate::operations::objects::{
    Failed, Histories, Period, RECENT, Start, contract_deletion, warning_of_gap,
};

/// Periods that follow each other without a gap.
struct Stretch {
    timeline: Timeline,
    /// Those that may have the moment before a deletion, newest first.
    periods: Vec<Period>,
}

/// A deletion, and the period that has the moment before it.
struct Found {
    deletion: Deletion,
    period: Period,
    is_before_restore: bool,
}

/// How the search through one stretch has ended.
enum Searched {
    Found(Box<Found>, Box<Stretch>),
    /// With the gap before the stretch, if the search has not ended for another reason.
    Nothing(Option<Gap>),
}

struct Search<'s, 'a> {
    histories: Histories<'s>,
    undeletion: &'s mut Undeletion<'a>,
    now: Timestamp,
    missing_namespaces: BTreeSet<String>,
    /// Where the history ends.
    until: Option<Timestamp>,
    /// The deletions of the stretches that were searched in vain.
    passed: Vec<objects::Deletion>,
    /// The deletion to take if that of a missing namespace is never found. Its name may be
    /// mistyped.
    second_best: Option<Found>,
    /// Whether the search has gone back beyond a restore.
    is_before_restore: bool,
    /// What may be wrong with all that was read, and so with the choice.
    doubts: Vec<Warning>,
}

/// The plan for the right moment. If nothing was deleted, it is that for the newest point that has
/// anything that is asked for, or else for the newest one.
pub(crate) async fn search(
    mut histories: Histories<'_>,
    undeletion: &mut Undeletion<'_>,
    now: Timestamp,
) -> Result<Proposal, Failed> {
    let Some(read) = histories.next_point().await? else {
        return Err(Refusal::invalid("there is no snapshot to read").into());
    };
    let newest = undeletion.plan(read).await?;
    // If a CRD was deleted and installed again, the operator misses its custom objects. So the
    // search looks for that deletion, and not for the last change of the CRD.
    if let Some(named) = newest.plan.named_object
        && !newest.plan.has_objects_of_reinstalled()
    {
        return Box::pin(last_change::take_back(
            histories, undeletion, newest, named, now,
        ))
        .await;
    }
    if newest.plan.has_later_deletion {
        return Ok(newest.because(Choice::Newest));
    }
    // The cluster lacks these too, unless a first run has brought them back.
    let missing_namespaces = newest
        .plan
        .missing_namespaces(&histories.wanted().namespaces);
    let mut search = Search {
        histories,
        undeletion,
        now,
        missing_namespaces,
        until: None,
        passed: Vec::new(),
        second_best: None,
        is_before_restore: false,
        doubts: Vec::new(),
    };
    let mut proposal = Box::pin(search.back_from(newest)).await?;
    proposal.doubt(search.doubts);
    proposal.doubt(search.histories.warning_of_withheld());
    Ok(proposal)
}

impl Search<'_, '_> {
    async fn back_from(&mut self, newest: Proposal) -> Result<Proposal, Failed> {
        let replaces_something = !newest.plan.report().replaced.is_empty();
        let mut fallback = newest;
        loop {
            let mut gap = None;
            if self.histories.has_recent_period(self.now) {
                match self.search_stretch().await? {
                    Searched::Found(found, stretch) => {
                        return self.before(*found, Some(*stretch)).await;
                    }
                    Searched::Nothing(before) => gap = before,
                }
            } else {
                // That point has been compared with the cluster, and its history is not read.
                self.histories.skip();
            }
            let Some(read) = self.histories.next_point().await? else {
                break;
            };
            let point = self.undeletion.plan(read).await?;
            // An object that only differs from an old point is not missing. Otherwise a second run
            // with `--overwrite` would suggest that old point, and so undo the first run.
            let is_only_changed =
                !point.plan.has_later_deletion && !point.plan.report().replaced.is_empty();
            match gap {
                Some(gap) if point.plan.has_later_deletion => {
                    self.doubts.push(warning_of_gap(&gap));
                    return Ok(point.because(Choice::BeforeGap));
                }
                // The last day has no deletion, so the accident is what was changed after the
                // newest point.
                None if replaces_something => break,
                None if point.plan.has_something_missing() && !is_only_changed => {
                    return Ok(point.because(Choice::OldPoint));
                }
                _ => {}
            }
            // Something that was created and deleted in the gap would show nowhere.
            self.doubts.extend(gap.as_ref().map(warning_of_gap));
            if point.plan.has_requested_objects() && !fallback.plan.has_requested_objects() {
                fallback = point;
            }
        }
        match self.second_best.take() {
            Some(found) => self.before(found, None).await,
            None => Ok(fallback.because(Choice::NoDeletion)),
        }
    }

    /// Reads periods until one shows the beginning of the deletion, or there is a gap.
    async fn search_stretch(&mut self) -> Result<Searched, Failed> {
        let mut stretch = Stretch {
            timeline: Timeline::new(self.histories.wanted()),
            periods: Vec::new(),
        };
        let mut gap = None;
        let mut follows_restore = false;
        let mut deletions = Vec::new();
        while let Some(period) = self.histories.next().await? {
            stretch.timeline = period.add_to(stretch.timeline).await?;
            let clock = stretch.timeline.clock();
            self.until = self.until.or(clock.span().map(|span| *span.end()));
            self.doubts.extend(period.doubts());
            let goes_on =
                period.start == Start::Joined && self.histories.has_recent_period(self.now);
            gap = period.gap(clock);
            follows_restore = period.may_follow_restore();
            stretch.periods.push(period);

            deletions = stretch.timeline.deletions();
            if let Some(DeletionChoice { deletion, is_final }) =
                deletion_to_take_back(&deletions, &self.missing_namespaces)
            {
                // The accident may have begun in the period before.
                if deletion.is_near_start && goes_on {
                    continue;
                }
                if deletion.is_near_start {
                    self.doubts.extend(gap.as_ref().map(warning_of_gap));
                }
                match self.found(&stretch, deletion) {
                    Some(found) if is_final => {
                        self.note_doubts(&stretch.timeline);
                        return Ok(Searched::Found(Box::new(found), Box::new(stretch)));
                    }
                    Some(found) if self.passed.is_empty() => self.second_best = Some(found),
                    _ => {}
                }
            }
            // Each has two databases on this machine.
            stretch.periods.clear();
            if !goes_on {
                break;
            }
        }
        self.note_doubts(&stretch.timeline);
        self.passed.extend(self.listed(deletions));
        self.is_before_restore |= follows_restore;
        Ok(Searched::Nothing(gap))
    }

    fn found(&self, stretch: &Stretch, deletion: &Deletion) -> Option<Found> {
        let mut periods = stretch.periods.iter();
        Some(Found {
            period: periods
                .rfind(|period| period.has(deletion.revision))?
                .clone(),
            deletion: deletion.clone(),
            is_before_restore: self.is_before_restore,
        })
    }

    /// These deletions of the stretch that is read now, as a response has them.
    fn listed(&self, deletions: Vec<Deletion>) -> Vec<objects::Deletion> {
        let listed = |deletion| contract_deletion(deletion, self.is_before_restore);
        deletions.into_iter().map(listed).collect()
    }

    fn note_doubts(&mut self, timeline: &Timeline) {
        for doubt in timeline.doubts() {
            let warning = Warning::new(WarningType::ObjectsIncomplete, Text::from(doubt));
            self.doubts.push(warning);
        }
    }

    /// The plan for the moment before a deletion, which was found in this stretch.
    async fn before(&mut self, found: Found, stretch: Option<Stretch>) -> Result<Proposal, Failed> {
        let Found {
            deletion,
            period,
            is_before_restore,
        } = found;
        let moment = Moment {
            revision: deletion.revision,
            as_of: deletion.time,
        };
        let read = period.read(moment, self.histories.wanted()).await?;
        let mut proposal = self.undeletion.plan(read).await?;
        proposal.is_before_restore = is_before_restore;
        if !proposal.plan.report().replaced.is_empty() {
            let why = "--overwrite takes objects back to the moment before a deletion, so all \
                       their changes since then are lost. For a later moment, name one with \
                       --as-of or --at";
            proposal.doubt([Warning::new(
                WarningType::ObjectsIncomplete,
                Text::from(why),
            )]);
        }

        let mut others = mem::take(&mut self.passed);
        let mut has_all_others = true;
        if let Some(stretch) = stretch {
            has_all_others = self.add_others(stretch, &mut others).await;
        }
        others.retain(|other| {
            let is_recent = |time| self.now.duration_since(time) <= RECENT;
            other.revision != deletion.revision
                && (period.source.is_none() || other.time.is_none_or(is_recent))
        });
        Ok(proposal.because(Choice::BeforeDeletion {
            until: self.until,
            others,
            has_all_others,
        }))
    }

    /// Adds the deletions of this stretch, and goes on through the last day for as long as that is
    /// quick. Returns whether it has all of them.
    async fn add_others(&mut self, stretch: Stretch, others: &mut Vec<objects::Deletion>) -> bool {
        let deadline = Instant::now() + TIME_FOR_OLDER;
        let Stretch {
            mut timeline,
            mut periods,
        } = stretch;
        let mut oldest = periods.pop();
        drop(periods);
        let mut known = timeline.deletions();
        let mut has_all = true;
        while let Some(period) = oldest.take() {
            // What was deleted before a restore is no part of this cluster's past.
            if period.may_follow_restore() || !self.histories.has_recent_period(self.now) {
                break;
            }
            if period.start != Start::Joined {
                others.extend(self.listed(mem::take(&mut known)));
                timeline = Timeline::new(self.histories.wanted());
            }
            drop(period);
            let read = async {
                let Some(period) = self.histories.next().await? else {
                    return Ok(None);
                };
                Ok::<_, Failed>(Some((period.add_to(timeline).await?, period)))
            };
            match timeout_at(deadline, Box::pin(read)).await {
                Ok(Ok(Some((longer, period)))) => {
                    known = longer.deletions();
                    timeline = longer;
                    oldest = Some(period);
                }
                Ok(Ok(None)) => break,
                Ok(Err(_)) | Err(_) => {
                    has_all = false;
                    break;
                }
            }
        }
        others.extend(self.listed(known));
        has_all
    }
}
