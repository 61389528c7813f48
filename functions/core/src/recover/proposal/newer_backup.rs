//! Searches etcd-manager's backup store for data newer than what the recovery restores.
//! etcd-manager backs up every 15 minutes, whereas recovery points are hourly.

use etcd_backup_contract::advice::{Shell, Text, Tool};
use etcd_backup_contract::export::Maker;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{links, printable, text};
use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::is_blank;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::{NewerBackup, RebuildIntent, RestoredEtcdCluster};
use crate::model::restore_tags::role::VolumeRole;
use crate::model::store::version::{EtcdSemver, MinorVersion};
use crate::recover::observed::ObservedCluster;
use crate::recover::points::PointCatalog;

/// Tolerance for comparing a backup's time with the last write. Times in etcd's history have a
/// resolution of a few seconds and come from another node, so a backup within this margin may have
/// no newer data.
const CLOCK_SKEW_TOLERANCE: SignedDuration = SignedDuration::from_secs(30);

/// The first etcd version for which a backup proves that etcd had a quorum at the time.
/// etcd-manager creates backups as long as etcd answers member list requests, and older versions
/// answer them even without a quorum (etcd#11639).
const BACKUP_NEEDS_QUORUM_SINCE: MinorVersion = MinorVersion { major: 3, minor: 5 };

/// Stores any newer backup in `restored` and returns a warning about it. Also warns if the store
/// cannot be listed.
pub(super) fn record_and_warn(
    restored: &mut RestoredEtcdCluster,
    points: &PointCatalog<'_>,
) -> Option<Warning> {
    let PointCatalog {
        observed,
        etcd_cluster,
        ..
    } = points;
    let name = points.name();
    let covered_until = if let Some(rebuild) = &restored.rebuild {
        if may_be_backed_up_without_quorum(rebuild, observed) {
            return None;
        }
        rebuild.as_of?.checked_add(CLOCK_SKEW_TOLERANCE).ok()?
    } else {
        let is_restored = |point: &&RecoveryPoint| point.slot.time() == restored.point;
        backup_cutoff(points.all.iter().find(is_restored)?, points)?
    };
    let store = match observed.backups.get(name)? {
        Ok(store) => store,
        Err(reason) => {
            let message = text![
                "etcd-manager may have a backup of {name} with newer data, but its store cannot \
                 be listed: {reason} (",
                links::RECOVER_PERMISSIONS,
                ")"
            ];
            return Some(etcd_cluster.warning(WarningType::AnswerIncomplete, message));
        }
    };

    // Ignore backups made after the first blank volume was created. etcd-manager may have started
    // an empty etcd on the blank volumes, and would back that up too.
    let live = observed.live_volumes(name);
    let blank = live.iter().filter(|volume| is_blank(volume, covered_until));
    let first_blank = blank.map(|volume| volume.created).min();
    let has_lost_data = |at: &Timestamp| {
        *at > covered_until
            && first_blank.is_none_or(|created| *at < created)
            && points.lineage().has_writes_from(*at)
    };
    let mut backups = store.newest_first();
    backups.retain(|backup| backup.creator == Maker::EtcdManager);
    let newer = backups.into_iter().find_map(|backup| {
        Some(NewerBackup {
            name: printable::value(&backup.name).to_string(),
            at: backup.taken_at.filter(has_lost_data)?,
        })
    })?;

    let backup = &newer.name;
    let minutes = newer.minutes_after(restored.data_end()?);
    let message = if restored.rebuild.is_some() {
        format!(
            "the survivors of {name} had probably fallen behind: etcd-manager's backup {backup} \
             is {minutes} min newer than their data. When the recovery finishes, it shows how to \
             restore that backup"
        )
    } else {
        format!(
            "etcd-manager's backup {backup} of {name} is newer than the recovery point, and would \
             save {minutes} min of writes. When the recovery finishes, it shows how to restore \
             that backup"
        )
    };
    let message = Text::from(message).and(copy_backup_advice(&newer, points));
    restored.newer_backup = Some(newer);
    Some(etcd_cluster.warning(WarningType::NewerBackup, message))
}

fn copy_backup_advice(backup: &NewerBackup, points: &PointCatalog<'_>) -> Option<Text> {
    let location = &points
        .observed
        .stores
        .get(points.name())?
        .as_ref()
        .ok()?
        .location;
    let [from, to] = [&backup.name, &backup.copy_name()].map(|name| format!("{location}/{name}/"));
    Some(text![
        "etcd-manager may delete it when it restarts, so copy it before you confirm: ",
        Shell::new(Tool::Aws, ["s3", "cp", "--recursive", &from, &to])
    ])
}

/// Returns whether a survivor's etcd version allows backups without a quorum. A later backup may
/// then just be a copy of the survivor's data.
fn may_be_backed_up_without_quorum(rebuild: &RebuildIntent, observed: &ObservedCluster) -> bool {
    let survivors = rebuild.survivors.values();
    survivors
        .filter_map(|survivor| {
            observed
                .findings
                .get(&survivor.temp_snapshot)?
                .etcd_version
                .as_deref()
        })
        .filter_map(EtcdSemver::parse)
        .any(|version| version.minor() < BACKUP_NEEDS_QUORUM_SINCE)
}

/// Returns the time up to which etcd-manager's backups are ignored. A backup from before the point
/// has no newer data. If a manual restore later retired the point's volumes, backups up to that
/// restore are ignored too, because it discarded their data.
fn backup_cutoff(point: &RecoveryPoint, points: &PointCatalog<'_>) -> Option<Timestamp> {
    let mut times = Vec::new();
    for snapshot in point.selected_snapshots().into_values() {
        times.push(snapshot.started);
        if let Some(volume) = points.observed.volume(&snapshot.volume.id)
            && let VolumeRole::Replaced(replaced) = volume.role()
            && !volume.is_retired_for_blank()
        {
            times.extend(replaced.retired_at.map(Slot::time));
        }
    }
    times.into_iter().max()
}
