//! A batch of notifications. Most of them are about other people's snapshots, which only make one
//! listing longer. Those about ours are grouped by recovery point.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use super::notice::{Notice, QueueMessage};
use super::notified::{BatchContext, PointToRead, our_snapshots};
use super::outcome::ExaminationOutcome;
use super::plan::{Examination, Examinations, Observed};
use super::planner::in_order;
use super::request::{Reads, Settings, ToObserve};
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId};
use crate::model::ec2::outcomes::with_outcomes;
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::point::failed_backup::BackupFailedDetail;
use crate::model::snapshot::{OurSnapshot, SnapshotState};

/// The messages that Lambda takes from the queue together, in any order. Several can be about one
/// snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageBatch(pub Vec<QueueMessage>);

/// The snapshots of one recovery point that are complete now, and the messages that say so.
#[derive(Default)]
struct CompletedPoint<'a> {
    snapshots: Vec<&'a OurSnapshot>,
    messages: Vec<String>,
}

/// What the messages say about one snapshot.
struct Notified<'a> {
    /// The notice of the first message.
    notice: &'a Notice,
    /// The ids of all messages about the snapshot.
    messages: Vec<String>,
}

impl MessageBatch {
    /// Why some messages cannot be read. These messages are dropped, because they would be the same
    /// the next time.
    pub fn unreadable(&self) -> impl Iterator<Item = &InvalidInput> {
        self.0
            .iter()
            .filter_map(|message| message.notice.as_ref().err())
    }

    /// What to observe first: which of the snapshots belong to this account.
    #[must_use]
    pub fn to_observe(&self, settings: &Settings) -> ToObserve {
        let mut ids = BTreeSet::new();
        for (id, Notified { notice, .. }) in self.by_snapshot() {
            // A failed snapshot is announced even if nothing is read.
            if settings.reads != Reads::Off || matches!(notice, Notice::Failed { .. }) {
                ids.insert(id.clone());
            }
        }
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
        let ours = our_snapshots(observed, settings);
        if ours.is_empty() {
            return ToObserve::Nothing;
        }
        let clusters = ours
            .values()
            .map(|snapshot| snapshot.member_ref.etcd_cluster.cluster.clone())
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
        let observed = self.with_notified_states(observed);
        let context = BatchContext::new(&observed, settings, now);
        let mut plan = BatchPlan::default();
        let mut points: BTreeMap<(EtcdClusterId, Slot), CompletedPoint<'_>> = BTreeMap::new();
        for (id, Notified { notice, messages }) in self.by_snapshot() {
            let Some(ours) = context.ours.get(id) else {
                continue;
            };
            match notice {
                Notice::Failed { cause, .. } => match context.failed(ours, cause.as_deref()) {
                    Ok(report) => plan.failed.push(Announcement { report, messages }),
                    Err(why) => plan.passed_over.push(why.to_string()),
                },
                Notice::Completed(_) => {
                    let etcd_cluster = ours.member_ref.etcd_cluster.clone();
                    let point = points.entry((etcd_cluster, ours.slot)).or_default();
                    point.snapshots.push(ours);
                    point.messages.extend(messages);
                }
            }
        }
        for point in points.into_values() {
            match context.completed(&point.snapshots) {
                Ok(PointToRead { list, warnings }) => plan.points.push(Reading {
                    list,
                    messages: point.messages,
                    warnings,
                }),
                Err(why) => plan.passed_over.push(why.to_string()),
            }
        }
        plan
    }

    /// Groups the readable messages by the snapshot that they are about.
    fn by_snapshot(&self) -> BTreeMap<&SnapshotId, Notified<'_>> {
        let mut by_snapshot = BTreeMap::new();
        for message in &self.0 {
            let Ok(notice) = &message.notice else {
                continue;
            };
            let notified = by_snapshot.entry(notice.snapshot()).or_insert(Notified {
                notice,
                messages: Vec::new(),
            });
            notified.messages.push(message.id.clone());
        }
        by_snapshot
    }

    /// If EC2's listing lags behind and still says `pending`, the notifications are believed. All
    /// of them are applied at once: otherwise two members that are complete now would wait for each
    /// other.
    fn with_notified_states(&self, observed: &Observed) -> Observed {
        let by_snapshot = self.by_snapshot();
        let mut observed = observed.clone();
        for snapshot in &mut observed.snapshots {
            if snapshot.state == SnapshotState::Pending
                && let Some(notified) = by_snapshot.get(&snapshot.id)
            {
                snapshot.state = match notified.notice {
                    Notice::Completed(_) => SnapshotState::Completed,
                    Notice::Failed { .. } => SnapshotState::Error,
                };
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
    pub report: BackupFailedDetail,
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

impl Reading {
    fn contains(&self, examination: &Examination) -> bool {
        self.list
            .iter()
            .any(|own| own.snapshot == examination.snapshot)
    }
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
    /// The snapshots to read, in the way of a sweep: the other points are read even if one snapshot
    /// takes too long, or ends the function.
    #[must_use]
    pub fn examinations(&self) -> Examinations {
        let mut list = Vec::new();
        let mut warnings = Vec::new();
        for point in &self.points {
            list.extend_from_slice(&point.list);
            warnings.extend_from_slice(&point.warnings);
        }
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
            let mut is_read_completely = true;
            let mut is_hopeless = false;
            for (examination, outcome) in with_outcomes(list, outcomes) {
                if !point.contains(examination) {
                    continue;
                }
                match outcome {
                    ExaminationOutcome::Found { .. } => continue,
                    ExaminationOutcome::Left => {}
                    ExaminationOutcome::Failed(_) => {
                        unread.failed += 1;
                        is_hopeless |= examination.is_retry;
                    }
                    ExaminationOutcome::Refused(_) => {
                        unread.failed += 1;
                        is_hopeless = true;
                    }
                }
                is_read_completely = false;
            }
            if !is_read_completely && !is_hopeless {
                unread
                    .again
                    .extend(point.messages.iter().map(String::as_str));
            }
        }
        unread
    }
}
