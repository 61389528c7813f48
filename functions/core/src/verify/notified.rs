//! Decides how to handle notifications about managed snapshots. A recovery point becomes complete
//! when its last snapshot completes, so the notification for that snapshot triggers verification of
//! all the point's snapshots.

use std::collections::BTreeMap;

use etcd_backup_contract::backup::{Action, MemberReport, PointReport};
use etcd_backup_contract::printable;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::{SignedDuration, Timestamp};

use super::periodic::VerifySchedule;
use super::plan::{ObservedSnapshots, SnapshotInspection};
use super::planner::{MemberInspections, member_inspections, plan_inspection};
use super::request::{VerifyPolicy, VerifySettings};
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::point::failed_backup::BackupFailedDetail;
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::{RecoveryPoint, to_millis};
use crate::model::raft::verdict;
use crate::model::snapshot::{ManagedSnapshot, Snapshot};

/// How long after another run started a verification it is assumed to still be in progress. This is
/// longer than the seconds it takes to read a point, and shorter than the 15 minutes after which a
/// message is redelivered.
const IN_PROGRESS_TIMEOUT: SignedDuration = SignedDuration::from_mins(5);

/// The reason a notification needs no action.
#[derive(Debug, thiserror::Error)]
pub(super) enum NoticeSkipReason {
    #[error("{failed} failed, and {slot} has {other} of {member_ref}")]
    Replaced {
        failed: SnapshotId,
        slot: Slot,
        other: SnapshotId,
        member_ref: String,
    },
    #[error("{}: has since failed, or is in the Recycle Bin or the archive tier", .0.join(", "))]
    Unreadable(Vec<String>),
    #[error("{0}, {1}, is skipped: {2}")]
    NotDue(Slot, EtcdClusterId, NotDueReason),
}

/// The reason a recovery point is not verified now.
#[derive(Debug, thiserror::Error)]
pub(super) enum NotDueReason {
    #[error("it will be verified when all its snapshots are complete; still pending: {}", .0.join(", "))]
    Pending(Vec<String>),
    #[error("another run has been verifying it since {0}")]
    BeingRead(Timestamp),
    #[error("`VERIFY=off` only reports failed snapshots")]
    Off,
    #[error("one recovery point is verified every {hours} hours, and this time it is {due}")]
    OtherIsDue { hours: i64, due: Slot },
    #[error("one recovery point is verified every {hours} hours, and none is complete yet")]
    NoneIsDue { hours: i64 },
    #[error("it already has a verdict")]
    HasVerdict,
}

/// The snapshots to inspect in one recovery point, with any warnings.
pub(super) struct PointToRead {
    pub list: Vec<SnapshotInspection>,
    pub warnings: Vec<Warning>,
}

/// The observed snapshots and settings used to plan a notification batch.
pub(super) struct BatchContext<'a> {
    observed: &'a ObservedSnapshots,
    settings: &'a VerifySettings,
    now: Timestamp,
    /// The managed snapshots of the clusters in scope.
    pub managed: BTreeMap<SnapshotId, ManagedSnapshot>,
}

/// Returns the managed snapshots of the clusters in scope, by ID.
fn managed_snapshots(
    observed: &ObservedSnapshots,
    settings: &VerifySettings,
) -> BTreeMap<SnapshotId, ManagedSnapshot> {
    observed
        .snapshots
        .iter()
        .filter_map(Snapshot::to_managed)
        .filter(|managed| {
            settings
                .clusters
                .contains(&managed.member_ref.etcd_cluster.cluster)
        })
        .map(|managed| (managed.id.clone(), managed))
        .collect()
}

impl<'a> BatchContext<'a> {
    pub(super) fn new(
        observed: &'a ObservedSnapshots,
        settings: &'a VerifySettings,
        now: Timestamp,
    ) -> Self {
        Self {
            observed,
            settings,
            now,
            managed: managed_snapshots(observed, settings),
        }
    }

    /// Returns the report for a failed snapshot, or the reason that none is needed.
    pub(super) fn handle_failed(
        &self,
        managed: &ManagedSnapshot,
        cause: Option<&str>,
    ) -> Result<BackupFailedDetail, NoticeSkipReason> {
        backup_failure_report(
            managed,
            &self.containing_point(managed),
            cause,
            &self.observed.unreadable,
        )
    }

    /// Returns the inspections and warnings for one point's completed snapshots, or the reason to
    /// skip it. Notifications can be duplicated, so a point whose snapshots all have verdicts is
    /// not read again.
    pub(super) fn handle_completed(
        &self,
        notified: &[&ManagedSnapshot],
    ) -> Result<PointToRead, NoticeSkipReason> {
        let readable: Vec<&ManagedSnapshot> = notified
            .iter()
            .copied()
            .filter(|managed| self.is_readable(managed))
            .collect();
        let Some(first) = readable.first() else {
            let ids = notified.iter().map(|managed| managed.id.to_string());
            return Err(NoticeSkipReason::Unreadable(ids.collect()));
        };
        let etcd_cluster = &first.member_ref.etcd_cluster;
        let points = self.cluster_points(etcd_cluster);
        // `points` omits a slot whose snapshots are all of leftover volumes, so build that slot's
        // point separately.
        let point = points
            .iter()
            .find(|point| point.slot == first.slot)
            .cloned()
            .unwrap_or_else(|| self.containing_point(first));
        let not_due = |reason| NoticeSkipReason::NotDue(first.slot, etcd_cluster.clone(), reason);
        self.check_due(&point, &points).map_err(not_due)?;

        let MemberInspections { mut list, refusals } = member_inspections(self.observed, &point);
        // Verify every snapshot named in a notification, even if the point has a better snapshot of
        // the same member.
        for managed in &readable {
            let is_listed = list.iter().any(|listed| listed.snapshot == managed.id);
            if !is_listed {
                list.push(plan_inspection(&point, managed));
            }
        }
        if list.iter().all(|listed| listed.earlier_verdict.is_some()) {
            return Err(not_due(NotDueReason::HasVerdict));
        }
        self.observed.add_history(&mut list);

        let mut warnings = self.observed.unreadable.clone();
        for refusal in refusals {
            warnings.push(etcd_cluster.warning(WarningType::NotExamined, refusal.message));
        }
        Ok(PointToRead { list, warnings })
    }

    fn is_readable(&self, managed: &ManagedSnapshot) -> bool {
        managed.state.is_pending_or_completed()
            && self
                .observed
                .find(&managed.id)
                .is_some_and(|snapshot| !snapshot.archived)
    }

    fn check_due(
        &self,
        point: &RecoveryPoint,
        points: &[RecoveryPoint],
    ) -> Result<(), NotDueReason> {
        let complete = point.selected_snapshots();
        let taken = point.started_snapshots();
        let pending: Vec<String> = taken
            .keys()
            .filter(|member| !complete.contains_key(*member))
            .map(ToString::to_string)
            .collect();
        if !pending.is_empty() {
            return Err(NotDueReason::Pending(pending));
        }
        let last_started = point
            .snapshots
            .iter()
            .filter_map(|snapshot| verdict::in_progress_since(snapshot.verified.as_deref()?))
            .max();
        if let Some(started) = last_started
            && self.now.duration_since(started) < IN_PROGRESS_TIMEOUT
        {
            return Err(NotDueReason::BeingRead(started));
        }
        match self.settings.policy {
            VerifyPolicy::Periodic(periodic) => self.check_due_in_period(periodic, point, points),
            VerifyPolicy::All => Ok(()),
            VerifyPolicy::Off => Err(NotDueReason::Off),
        }
    }

    /// Fails if a different point is selected for this verification interval, or none is complete
    /// yet.
    fn check_due_in_period(
        &self,
        periodic: VerifySchedule,
        point: &RecoveryPoint,
        points: &[RecoveryPoint],
    ) -> Result<(), NotDueReason> {
        let hours = periodic.every.length().as_hours();
        match periodic.due_point(points, point.slot, self.now) {
            Some(due) if due.slot == point.slot => Ok(()),
            Some(due) => Err(NotDueReason::OtherIsDue {
                hours,
                due: due.slot,
            }),
            None => Err(NotDueReason::NoneIsDue { hours }),
        }
    }

    fn cluster_points(&self, etcd_cluster: &EtcdClusterId) -> Vec<RecoveryPoint> {
        let snapshots = self
            .managed
            .values()
            .filter(|managed| managed.member_ref.etcd_cluster == *etcd_cluster);
        group_points(snapshots.cloned().collect())
            .remove(etcd_cluster)
            .unwrap_or_default()
    }

    /// Builds the snapshot's recovery point from the observed snapshots.
    fn containing_point(&self, managed: &ManagedSnapshot) -> RecoveryPoint {
        let point_snapshots = self.managed.values().filter(|other| {
            other.member_ref.etcd_cluster == managed.member_ref.etcd_cluster
                && other.slot == managed.slot
        });
        RecoveryPoint::new(managed.slot, point_snapshots.cloned().collect())
    }
}

/// Builds the backup failure report for one member. Returns the skip reason instead if the member
/// has another snapshot in this slot.
pub(super) fn backup_failure_report(
    failed: &ManagedSnapshot,
    point: &RecoveryPoint,
    cause: Option<&str>,
    unreadable: &[Warning],
) -> Result<BackupFailedDetail, NoticeSkipReason> {
    let ManagedSnapshot {
        id,
        slot,
        member_ref,
        ..
    } = failed;
    if let Some(other) = point.started_snapshots().get(&member_ref.member) {
        return Err(NoticeSkipReason::Replaced {
            failed: id.clone(),
            slot: *slot,
            other: other.id.clone(),
            member_ref: member_ref.to_string(),
        });
    }
    let reason = cause
        .or(failed.state_message.as_deref())
        .unwrap_or("EC2 gave no reason");
    let error = format!("snapshot {id} failed: {}", printable::sentence(reason));
    let failure = format!("slot {slot}: {member_ref}: {error}");
    Ok(BackupFailedDetail::new(
        *slot,
        vec![point_report(point, failed, error)],
        unreadable.to_vec(),
        failure.into(),
    ))
}

/// Builds the point's report in the `backup` format, listing only the failed member.
fn point_report(point: &RecoveryPoint, failed: &ManagedSnapshot, error: String) -> PointReport {
    let member = MemberReport {
        member: Some(failed.member_ref.member.to_string()),
        zone: Some(failed.volume.zone.to_string()),
        volume: Some(failed.volume.id.to_string()),
        snapshot: Some(failed.id.to_string()),
        action: Action::Failed,
        error: Some(error.into()),
    };
    PointReport {
        cluster: failed.member_ref.etcd_cluster.cluster.to_string(),
        etcd_cluster: failed.member_ref.etcd_cluster.name.to_string(),
        state: point.state(),
        skew_ms: point.skew().map(to_millis),
        members: vec![member],
    }
}
