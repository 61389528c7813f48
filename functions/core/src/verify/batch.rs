//! Handles a batch of snapshot notifications. Most concern unrelated snapshots, whose only cost is
//! extra IDs in one EC2 query. Notifications about this tool's snapshots are grouped by recovery
//! point.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use super::notice::{QueueMessage, SnapshotNotice};
use super::notified::{BatchContext, PointToRead};
use super::outcome::InspectionOutcome;
use super::plan::{InspectionPlan, ObservedSnapshots, SnapshotInspection};
use super::planner::{set_source_region, sort_inspections};
use super::request::{SnapshotQuery, VerifyPolicy, VerifySettings};
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId};
use crate::model::ec2::outcomes::zip_outcomes;
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::point::failed_backup::BackupFailedDetail;
use crate::model::snapshot::{ManagedSnapshot, Snapshot, SnapshotState};

/// A batch of queue messages, in no particular order. Several may refer to the same snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageBatch(pub Vec<QueueMessage>);

/// One recovery point's newly completed snapshots, and the messages that reported them.
#[derive(Default)]
struct CompletedPoint<'a> {
    snapshots: Vec<&'a ManagedSnapshot>,
    messages: Vec<String>,
}

/// The queue messages for one snapshot.
struct SnapshotMessages<'a> {
    /// The notice of the first message.
    notice: &'a SnapshotNotice,
    /// The IDs of all messages about the snapshot.
    messages: Vec<String>,
}

impl MessageBatch {
    /// Returns the errors of messages that could not be parsed. These messages are dropped, because
    /// redelivery would not help.
    pub fn parse_errors(&self) -> impl Iterator<Item = &InvalidInput> {
        self.0
            .iter()
            .filter_map(|message| message.notice.as_ref().err())
    }

    /// Returns the first query, which looks up the notified snapshots in this account.
    #[must_use]
    pub fn initial_query(&self, settings: &VerifySettings) -> SnapshotQuery {
        let mut ids = BTreeSet::new();
        for (id, SnapshotMessages { notice, .. }) in self.by_snapshot() {
            // Failed snapshots are reported even when verification is off.
            if settings.policy != VerifyPolicy::Off
                || matches!(notice, SnapshotNotice::Failed { .. })
            {
                ids.insert(id.clone());
            }
        }
        if ids.is_empty() {
            SnapshotQuery::Nothing
        } else {
            SnapshotQuery::Snapshots(ids)
        }
    }

    /// Returns the second query, which lists all snapshots of the affected clusters so that new
    /// recovery points can be compared with earlier ones.
    #[must_use]
    pub fn follow_up_query(
        &self,
        observed: &ObservedSnapshots,
        settings: &VerifySettings,
    ) -> SnapshotQuery {
        let clusters: BTreeSet<_> = observed
            .snapshots
            .iter()
            .filter_map(Snapshot::to_managed_or_copy)
            .map(|snapshot| snapshot.member_ref.etcd_cluster.cluster.clone())
            .filter(|cluster| settings.clusters.contains(cluster))
            .collect();
        if clusters.is_empty() {
            return SnapshotQuery::Nothing;
        }
        let scope = Scope {
            clusters: settings.clusters.only(clusters),
            etcd_cluster: None,
        };
        SnapshotQuery::Tagged(scope)
    }

    /// Plans the work for this batch. Snapshots that this tool does not manage are silently
    /// ignored.
    #[must_use]
    pub fn plan(
        &self,
        observed: &ObservedSnapshots,
        settings: &VerifySettings,
        now: Timestamp,
    ) -> BatchPlan {
        let mut plan = self.plan_in_history(observed, settings, now);
        for (region, copies) in observed.copied_histories() {
            // Failed copies are left out, because `copy` reports and retries them.
            let copied = self.plan_in_history(&copies, &settings.for_copies(), now);
            for mut point in copied.points {
                set_source_region(&mut point.list, &region);
                plan.points.push(point);
            }
            plan.skipped.extend(copied.skipped);
        }
        plan
    }

    fn plan_in_history(
        &self,
        observed: &ObservedSnapshots,
        settings: &VerifySettings,
        now: Timestamp,
    ) -> BatchPlan {
        let observed = self.with_notified_states(observed);
        let context = BatchContext::new(&observed, settings, now);
        let mut plan = BatchPlan::default();
        let mut points: BTreeMap<(EtcdClusterId, Slot), CompletedPoint<'_>> = BTreeMap::new();
        for (id, SnapshotMessages { notice, messages }) in self.by_snapshot() {
            let Some(managed) = context.managed.get(id) else {
                continue;
            };
            match notice {
                SnapshotNotice::Failed { cause, .. } => {
                    match context.handle_failed(managed, cause.as_deref()) {
                        Ok(report) => plan.failed.push(FailedSnapshotReport { report, messages }),
                        Err(reason) => plan.skipped.push(reason.to_string()),
                    }
                }
                SnapshotNotice::Completed(_) => {
                    let etcd_cluster = managed.member_ref.etcd_cluster.clone();
                    let point = points.entry((etcd_cluster, managed.slot)).or_default();
                    point.snapshots.push(managed);
                    point.messages.extend(messages);
                }
            }
        }
        for point in points.into_values() {
            match context.handle_completed(&point.snapshots) {
                Ok(PointToRead { list, warnings }) => plan.points.push(NotifiedPoint {
                    list,
                    messages: point.messages,
                    warnings,
                }),
                Err(reason) => plan.skipped.push(reason.to_string()),
            }
        }
        plan
    }

    /// Groups the readable messages by the snapshot that they are about.
    fn by_snapshot(&self) -> BTreeMap<&SnapshotId, SnapshotMessages<'_>> {
        let mut by_snapshot = BTreeMap::new();
        for message in &self.0 {
            let Ok(notice) = &message.notice else {
                continue;
            };
            let notified = by_snapshot
                .entry(notice.snapshot())
                .or_insert(SnapshotMessages {
                    notice,
                    messages: Vec::new(),
                });
            notified.messages.push(message.id.clone());
        }
        by_snapshot
    }

    /// Takes a snapshot's state from its notification if EC2's lagging listing still shows it as
    /// `pending`. The whole batch is applied at once. Otherwise, when two snapshots of one point
    /// complete together, each would be skipped because the other still looked pending.
    fn with_notified_states(&self, observed: &ObservedSnapshots) -> ObservedSnapshots {
        let by_snapshot = self.by_snapshot();
        let mut observed = observed.clone();
        for snapshot in &mut observed.snapshots {
            if snapshot.state == SnapshotState::Pending
                && let Some(notified) = by_snapshot.get(&snapshot.id)
            {
                snapshot.state = match notified.notice {
                    SnapshotNotice::Completed(_) => SnapshotState::Completed,
                    SnapshotNotice::Failed { .. } => SnapshotState::Error,
                };
            }
        }
        observed
    }
}

/// The work required by a batch of notifications.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BatchPlan {
    /// Managed snapshots that failed.
    pub failed: Vec<FailedSnapshotReport>,
    /// Recovery points to read.
    pub points: Vec<NotifiedPoint>,
    /// The reasons that notifications about managed snapshots were skipped.
    pub skipped: Vec<String>,
}

/// A failed managed snapshot, which is reported like a failed backup run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedSnapshotReport {
    /// The detail of the `Etcd Backup Failed` event.
    pub report: BackupFailedDetail,
    /// The IDs of the messages that reported the failure.
    pub messages: Vec<String>,
}

/// A recovery point to verify in response to notifications.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotifiedPoint {
    /// The snapshots to inspect.
    pub list: Vec<SnapshotInspection>,
    /// The IDs of the messages that reported the completed snapshots.
    pub messages: Vec<String>,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
}

impl NotifiedPoint {
    fn contains(&self, inspection: &SnapshotInspection) -> bool {
        self.list
            .iter()
            .any(|own| own.snapshot == inspection.snapshot)
    }
}

/// The parts of a notification batch that could not be verified.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BatchFailures<'a> {
    /// The IDs of the messages to redeliver.
    pub redeliver: Vec<&'a str>,
    /// How many snapshots could not be read.
    pub failed: usize,
}

impl BatchPlan {
    /// Returns the snapshots to inspect, ordered as in a sweep, so that one snapshot that times out
    /// or crashes the function does not block the other points.
    #[must_use]
    pub fn inspections(&self) -> InspectionPlan {
        let mut list = Vec::new();
        let mut warnings = Vec::new();
        for point in &self.points {
            list.extend_from_slice(&point.list);
            warnings.extend_from_slice(&point.warnings);
        }
        InspectionPlan {
            list: sort_inspections(list),
            is_sweep: true,
            warnings,
        }
    }

    /// Collects the failures among the plan's [inspections](Self::inspections). The messages of an
    /// incompletely read point are redelivered, unless the error is permanent or this was already a
    /// retry. The hourly sweep then takes over, and fails if it cannot read the point either.
    #[must_use]
    pub fn failures(
        &self,
        list: &[SnapshotInspection],
        outcomes: &[InspectionOutcome],
    ) -> BatchFailures<'_> {
        let mut failures = BatchFailures::default();
        for point in &self.points {
            let mut is_read_completely = true;
            let mut skip_retry = false;
            for (inspection, outcome) in zip_outcomes(list, outcomes) {
                if !point.contains(inspection) {
                    continue;
                }
                match outcome {
                    InspectionOutcome::Inspected { .. } => continue,
                    InspectionOutcome::NotStarted => {}
                    InspectionOutcome::Failed(_) | InspectionOutcome::Unavailable(_) => {
                        failures.failed += 1;
                        skip_retry |= inspection.is_retry;
                    }
                    InspectionOutcome::Refused(_) | InspectionOutcome::KeyUnusable(_) => {
                        failures.failed += 1;
                        skip_retry = true;
                    }
                }
                is_read_completely = false;
            }
            if !is_read_completely && !skip_retry {
                failures
                    .redeliver
                    .extend(point.messages.iter().map(String::as_str));
            }
        }
        failures
    }
}
