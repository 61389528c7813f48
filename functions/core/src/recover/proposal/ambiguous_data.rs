//! Refuses automatic selection when the newest recovery point may not have the data that the
//! operator wants. The operator must then specify a time.

use etcd_backup_contract::advice::{Precondition, Remedy, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::field;
use etcd_backup_contract::recover::{Recover, Way};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use super::outcome::ProposalError;
use super::proposer::Proposer;
use super::target::RecoveryTarget;
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId};
use crate::model::ec2::slot::Slot;
use crate::model::point::advice::{accept_data, verify_event};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::replaced_data::{self, DataReplacement, REPLACEMENT_RETENTION};
use crate::model::recovery::record::{Milestone, RecoveryRecord};
use crate::model::snapshot::ManagedSnapshot;
use crate::recover::points::PointCatalog;

/// Refuses if the data on the members' current volumes recently replaced different data.
pub(super) fn ensure_live_data_not_replaced(
    RecoveryTarget { points, members }: &RecoveryTarget<'_>,
) -> Result<(), ProposalError> {
    match points.newest_restorable(None)? {
        Some(newest) if !members.member_list.is_restored_since(newest) => {
            ensure_data_not_replaced(points, newest)
        }
        _ => Ok(()),
    }
}

/// Refuses a point if etcd's data was replaced shortly before it, as shown by earlier points,
/// unless the operator accepted the replacement.
pub(super) fn ensure_data_not_replaced(
    points: &PointCatalog<'_>,
    point: &RecoveryPoint,
) -> Result<(), ProposalError> {
    // A new etcd that started on blank volumes passes verification, so the data loss can be
    // detected only by comparing this point with an earlier point.
    if let Some(before) = last_before_blank_volumes(points, point) {
        points.read(before)?;
    }
    let own_points = points
        .observed
        .member_list(points.name())
        .own_points(&points.all);
    let Some(replacement) = replaced_data::find_recent(own_points, point) else {
        return Ok(());
    };
    if replacement.is_accepted {
        return Ok(());
    }
    // Read the unverified points in between, because one of them may be the last point before the
    // data was replaced.
    for between in points
        .all
        .iter()
        .filter(|point| replacement.unverified.contains(&point.slot))
    {
        points.read_unless_archived(between)?;
    }
    let EtcdClusterId { cluster, name } = &points.etcd_cluster;
    let roll_back_to = |slot: Slot| Recover {
        etcd_cluster: Some(name.to_string()),
        at: Some(slot.time()),
        replace: true,
        ..commands::recover(cluster)
    };
    let message = text![
        format!(
            "the data of {name} was replaced between {} and {}. ",
            replacement.before, replacement.after
        ),
        accept_data_advice(points, &replacement),
        ". ",
        Precondition::DataReplacedByMistake,
        ", ",
        field!(recover.at),
        " must specify which data you want. ",
        "For the newest point, ",
        roll_back_to(point.slot),
        ". For the last point before the change, ",
        roll_back_to(replacement.before),
    ];
    Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message).into())
}

fn accept_data_advice(points: &PointCatalog<'_>, replacement: &DataReplacement) -> Text {
    let etcd_cluster = &points.etcd_cluster;
    let mut advice = text![
        Precondition::DataReplacedOnPurpose,
        ", accept the new data, and a recovery will keep it. "
    ];
    // Advise running `verify` first on points without verdict tags. To accept the new data,
    // `backup` relies on those tags instead of reading snapshots, and this run does not write them.
    for point in &points.all {
        let slot = point.slot;
        if [replacement.before, replacement.after].contains(&slot)
            && !points.has_verdict_tags(point)
        {
            advice.push(text![
                "That requires {slot} to be verified, so first ",
                Remedy::send(verify_event(etcd_cluster, slot)),
                ". "
            ]);
        }
    }
    text![advice, "To accept it, ", accept_data(etcd_cluster)]
}

/// Warns if the plan relies on an accepted data replacement, because a node could forge the
/// acceptance.
pub(super) fn accepted_data_warning(
    RecoveryTarget { points, members }: &RecoveryTarget<'_>,
    point: &RecoveryPoint,
) -> Option<Warning> {
    let replacement =
        replaced_data::find_recent(members.member_list.own_points(&points.all), point)?;
    replacement
        .is_accepted
        .then(|| replacement.warning(&points.etcd_cluster))
}

/// Returns the newest recent point from before most members' volumes were replaced by the blank
/// ones in `point`.
fn last_before_blank_volumes<'p>(
    points: &'p PointCatalog<'_>,
    point: &RecoveryPoint,
) -> Option<&'p RecoveryPoint> {
    let snapshots = point.selected_snapshots();
    let was_replaced_by_blank = |older: &&ManagedSnapshot| {
        let Some(newer) = snapshots.get(&older.member_ref.member) else {
            return false;
        };
        newer.volume.created_blank && newer.volume.id != older.volume.id
    };
    points
        .up_to(None)
        .filter(|older| {
            older.slot < point.slot && point.slot.since(older.slot) < REPLACEMENT_RETENTION
        })
        .find(|older| {
            let replaced = older
                .selected_snapshots()
                .into_values()
                .filter(was_replaced_by_blank)
                .count();
            replaced * 2 > snapshots.len()
        })
}

/// Refuses a point with data that the last restore or undo discarded. The newest point can have
/// such data until the next backup.
pub(super) fn ensure_data_not_discarded(
    proposer: &Proposer<'_>,
    points: &PointCatalog<'_>,
    point: &RecoveryPoint,
) -> Result<(), Refusal> {
    let EtcdClusterId { cluster, name } = &points.etcd_cluster;
    let last = proposer
        .records
        .iter()
        .filter(|record| record.has_reached(Milestone::Started) && record.rolls_back(name))
        .max_by_key(|record| &record.id);
    let kept = match last {
        Some(record) => retained_data_time(point, record, name),
        None => points.data(proposer.now).kept_instead_of(point.slot),
    };
    let Some(kept) = kept else {
        return Ok(());
    };
    let request = proposer.request;
    let recover_to = |at| Recover {
        etcd_cluster: Some(name.to_string()),
        at: Some(at),
        replace: request.replace,
        again: request.again,
        ..commands::recover(cluster)
    };
    let message = text![
        "the newest point of {name} has data that the last restore discarded, so ",
        field!(recover.at),
        " must specify which data you want. For the discarded data, ",
        recover_to(point.slot.time()),
        ". For the data that the restore kept, ",
        recover_to(kept),
    ];
    Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message))
}

/// If the recovery (or its undo) discarded this point's data, returns the time of the data that it
/// kept instead.
fn retained_data_time(
    point: &RecoveryPoint,
    record: &RecoveryRecord,
    name: &EtcdCluster,
) -> Option<Timestamp> {
    let restored = record.intent.etcd.get(name)?.point;
    let nodes_stopped = record.reached_at(Way::Forward, Milestone::Down)?;
    let snapshots = point.selected_snapshots();
    match record.direction() {
        // An undo discards what was on the new volumes, and keeps what was there before.
        Way::Back => {
            let is_from_new_volumes = snapshots
                .values()
                .any(|snapshot| record.is_new_volume(&snapshot.volume.id));
            is_from_new_volumes.then_some(nodes_stopped)
        }
        // A recovery discards the writes between its recovery point and its start. This counts as
        // intentional only if the operator requested a rollback or a time.
        Way::Forward => {
            let was_intentional = record.intent.replace || record.intent.at.is_some();
            let predates_recovery = snapshots
                .values()
                .all(|snapshot| snapshot.started.as_second() <= nodes_stopped.as_second());
            let is_discarded = was_intentional && predates_recovery && restored < point.slot.time();
            is_discarded.then_some(restored)
        }
    }
}

/// Refuses a point from a deleted cluster with the same name. Restoring one requires `--replace`.
pub(super) fn ensure_not_from_deleted_cluster(
    RecoveryTarget { points, members }: &RecoveryTarget<'_>,
    point: &RecoveryPoint,
) -> Result<(), Refusal> {
    let own_points = members.member_list.own_points(&points.all);
    if own_points.iter().any(|own| own.slot == point.slot) {
        return Ok(());
    }
    let (etcd_cluster, slot) = (&points.etcd_cluster, point.slot);
    let replace = Recover {
        etcd_cluster: Some(etcd_cluster.name.to_string()),
        at: Some(slot.time()),
        replace: true,
        ..commands::recover(&etcd_cluster.cluster)
    };
    let message = text![
        "recovery point {slot} is from a deleted cluster, and {etcd_cluster} has since been \
         recreated. To restore the deleted cluster's data into it, ",
        replace
    ];
    Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message))
}
