//! A batch of notifications. Most of them are about other people's snapshots, which only make one
//! listing longer. Those about ours are grouped by recovery point.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::findings::ExaminationOutcome;
use super::notified::{Seen, ours};
use super::plan::{Examination, Examinations, Observed};
use super::planner::in_order;
use super::report::{Message, Notice};
use super::request::{Reads, Settings, ToObserve};
use crate::contract::warning::Warning;
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId};
use crate::model::ec2::outcomes::with_outcomes;
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::point::failed_backup::FailedBackup;
use crate::model::snapshot::{OurSnapshot, SnapshotState};

/// The messages that Lambda takes from the queue together, in any order. Several can be about one
/// snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch(pub Vec<Message>);

/// The snapshots of one recovery point that are complete now, and the messages that say so.
#[derive(Default)]
struct Completed<'a> {
    snapshots: Vec<&'a OurSnapshot>,
    messages: Vec<String>,
}

impl Batch {
    /// Why some messages cannot be read. These messages are dropped, because they would be the same
    /// the next time.
    pub fn unreadable(&self) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter_map(|message| message.notice.as_ref().err().map(String::as_str))
    }

    /// What to observe first: which of the snapshots belong to this account.
    #[must_use]
    pub fn to_observe(&self, settings: &Settings) -> ToObserve {
        let is_wanted = |notice: &Notice| {
            settings.reads != Reads::Off || matches!(notice, Notice::Failed { .. })
        };
        let wanted = self
            .by_snapshot()
            .into_iter()
            .filter(|(_, (notice, _))| is_wanted(notice));
        let ids: BTreeSet<SnapshotId> = wanted.map(|(id, _)| id.clone()).collect();
        if ids.is_empty() {
            ToObserve::Nothing
        } else {
            ToObserve::Snapshots(ids)
        }
    }

    /// What to observe next, if some of them are ours: all snapshots of their clusters. Their
    /// recovery points are compared with those before.
    #[must_use]
    pub fn to_observe_around(&self, observed: &Observed, settings: &Settings) -> ToObserve {
        let ours = ours(observed, settings);
        if ours.is_empty() {
            return ToObserve::Nothing;
        }
        let clusters = ours
            .values()
            .map(|one| one.lineage.etcd_cluster.cluster.clone())
            .collect();
        let scope = Scope {
            clusters: ClusterSet::Named(clusters),
            etcd_cluster: None,
        };
        ToObserve::Marked(scope)
    }

    /// Decides what to do. Snapshots that are not ours are ignored without a message.
    #[must_use]
    pub fn plan(&self, observed: &Observed, settings: &Settings, now: Timestamp) -> BatchPlan {
        let observed = self.believed(observed);
        let seen = Seen::new(&observed, settings, now);
        let mut plan = BatchPlan::default();
        let mut points: BTreeMap<(EtcdClusterId, Slot), Completed<'_>> = BTreeMap::new();
        for (id, (notice, messages)) in self.by_snapshot() {
            let Some(ours) = seen.ours.get(id) else {
                continue;
            };
            match notice {
                Notice::Failed { cause, .. } => {
                    plan.announce(seen.failed(ours, cause.as_deref()), messages)
                }
                Notice::Completed(_) => {
                    let point = points
                        .entry((ours.lineage.etcd_cluster.clone(), ours.slot))
                        .or_default();
                    point.snapshots.push(ours);
                    point.messages.extend(messages);
                }
            }
        }
        for Completed {
            snapshots,
            messages,
        } in points.into_values()
        {
            plan.read(seen.completed(&snapshots), messages);
        }
        plan
    }

    /// For each snapshot its notice, and the ids of the messages that contain it.
    fn by_snapshot(&self) -> BTreeMap<&SnapshotId, (&Notice, Vec<String>)> {
        let mut all: BTreeMap<&SnapshotId, (&Notice, Vec<String>)> = BTreeMap::new();
        for message in &self.0 {
            if let Ok(notice) = &message.notice {
                all.entry(notice.snapshot())
                    .or_insert((notice, Vec::new()))
                    .1
                    .push(message.id.clone());
            }
        }
        all
    }

    /// If EC2's listing lags behind and still says `pending`, the notifications are believed. All
    /// of them are applied at once: otherwise two members that are complete now would wait for each
    /// other.
    fn believed(&self, observed: &Observed) -> Observed {
        let notices = self.by_snapshot();
        let mut observed = observed.clone();
        for snapshot in observed
            .snapshots
            .iter_mut()
            .filter(|one| one.state == SnapshotState::Pending)
        {
            match notices.get(&snapshot.id) {
                Some((Notice::Completed(_), _)) => snapshot.state = SnapshotState::Completed,
                Some((Notice::Failed { .. }, _)) => snapshot.state = SnapshotState::Error,
                None => {}
            }
        }
        observed
    }
}

/// Everything that a batch of notifications requires.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BatchPlan {
    /// Snapshots of ours that failed.
    pub failed: Vec<Announcement>,
    /// Recovery points to read.
    pub points: Vec<Reading>,
    /// Why some notifications about our snapshots require nothing.
    pub passed_over: Vec<String>,
}

/// A snapshot of ours failed. It is announced like a failed backup run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Announcement {
    /// The detail of the event `Etcd Backup Failed`.
    pub report: FailedBackup,
    /// The messages that reported it.
    pub messages: Vec<String>,
}

/// A recovery point to read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reading {
    /// Its snapshots.
    pub list: Vec<Examination>,
    /// The messages that reported the completed snapshots.
    pub messages: Vec<String>,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
}

/// What could not be read.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Unread<'a> {
    /// The messages that have to be delivered again.
    pub again: Vec<&'a str>,
    /// How many snapshots could not be read.
    pub failed: usize,
}

impl BatchPlan {
    pub(super) fn announce(&mut self, failed: Result<FailedBackup, String>, messages: Vec<String>) {
        match failed {
            Ok(report) => self.failed.push(Announcement { report, messages }),
            Err(why) => self.passed_over.push(why),
        }
    }

    pub(super) fn read(
        &mut self,
        point: Result<(Vec<Examination>, Vec<Warning>), String>,
        messages: Vec<String>,
    ) {
        match point {
            Ok((list, warnings)) => self.points.push(Reading {
                list,
                messages,
                warnings,
            }),
            Err(why) => self.passed_over.push(why),
        }
    }

    /// The snapshots to read, in the way of a sweep: the other points are read even if one snapshot
    /// takes too long, or ends the function.
    #[must_use]
    pub fn examinations(&self) -> Examinations {
        let list = self
            .points
            .iter()
            .flat_map(|point| point.list.iter().cloned())
            .collect();
        let warnings = self
            .points
            .iter()
            .flat_map(|point| point.warnings.iter().cloned())
            .collect();
        Examinations {
            list: in_order(list),
            is_sweep: true,
            warnings,
        }
    }

    /// The result of the plan's [examinations](Self::examinations). If a point was not read
    /// completely, its messages are delivered again. This does not happen if another try cannot
    /// help: because somebody has to change something first, or because it has failed before. Then
    /// the hourly sweep tries the point, and fails if it cannot read it either.
    #[must_use]
    pub fn unread(&self, list: &[Examination], outcomes: &[ExaminationOutcome]) -> Unread<'_> {
        let mut unread = Unread::default();
        for point in &self.points {
            let is_of_it =
                |one: &Examination| point.list.iter().any(|it| it.snapshot == one.snapshot);
            let of_point: Vec<_> = with_outcomes(list, outcomes)
                .filter(|(one, _)| is_of_it(one))
                .collect();
            let is_whole = of_point
                .iter()
                .all(|(_, outcome)| matches!(outcome, ExaminationOutcome::Found { .. }));
            let is_hopeless = of_point.iter().any(|(one, outcome)| match outcome {
                ExaminationOutcome::Refused(_) => true,
                ExaminationOutcome::Failed(_) => one.again,
                ExaminationOutcome::Found { .. } | ExaminationOutcome::Left => false,
            });
            let failed = |outcome: &ExaminationOutcome| {
                matches!(
                    outcome,
                    ExaminationOutcome::Failed(_) | ExaminationOutcome::Refused(_)
                )
            };
            unread.failed += of_point
                .iter()
                .filter(|(_, outcome)| failed(outcome))
                .count();
            if !is_whole && !is_hopeless {
                unread
                    .again
                    .extend(point.messages.iter().map(String::as_str));
            }
        }
        unread
    }
}
