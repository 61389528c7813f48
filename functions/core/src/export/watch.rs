//! Checks whether etcd-manager still makes its own backups, whether they shrink, and whether a
//! store endangers etcd's data.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::export::{Maker, Outcome, WatchResult, WatchedStore};
use etcd_backup_contract::printable;
use etcd_backup_contract::warning::WarningType;
use jiff::Timestamp;

use super::list::age_seconds;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::point::deletion::ASSUME_DELETED_AFTER;
use crate::model::store::contents::{StoreAddress, StoreContents, StoredBackup, UnreadableStore};
use crate::model::store::risk;
use crate::model::trial;

/// The UTC hour in which the newest backup is verified in full.
const FULL_CHECK_HOUR: i64 = 3;
/// The number of earlier backups that the newest one's size is compared with.
const SIZE_COMPARISON_COUNT: usize = 10;

const SECONDS_PER_HOUR: i64 = 3600;
const HOURS_PER_DAY: i64 = 24;

/// The inputs for checking one etcd cluster's backup store.
#[derive(Debug)]
pub struct StoreToWatch {
    /// The store's location.
    pub location: StoreAddress,
    /// The store's contents, or the listing error.
    pub store: Result<StoreContents, UnreadableStore>,
    /// The times of the etcd cluster's oldest and newest recovery points.
    pub points: RangeInclusive<Timestamp>,
    /// Whether the cluster may be stopped, in which case etcd-manager takes no backups.
    pub is_parked: bool,
}

/// A store backup that is due for a full verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupToVerify {
    /// The backup's etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// The backup's name.
    pub backup: String,
}

/// The result of a store check, and the backups still to verify.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchReport {
    /// The result to return in the response.
    pub result: WatchResult,
    /// The backups to verify in full.
    pub to_verify: Vec<BackupToVerify>,
    /// An error naming the stores that could not be listed, which fails the run.
    pub error: Option<String>,
    /// The age in seconds of each etcd cluster's newest backup, except for parked clusters.
    pub ages: Vec<i64>,
}

impl WatchReport {
    /// Returns the store problems that endanger etcd's data. These fail the run, because a warning
    /// raises no alarm.
    #[must_use]
    pub fn risks(&self) -> Vec<Text> {
        let warnings = self.result.warnings.iter();
        warnings
            .filter(|warning| warning.kind == WarningType::StoreEndangersData)
            .map(|warning| warning.message.clone())
            .collect()
    }

    /// Returns the largest of the ages, or `None` if no such store could be listed. Returns 0 if
    /// there are none, because reporting no value would also trigger the alarm.
    #[must_use]
    pub fn max_age(&self) -> Option<i64> {
        let max = self.ages.iter().copied().max();
        if max.is_none() && self.error.is_none() {
            return Some(0);
        }
        max
    }
}

/// Checks the backup stores. If a store has no backup, its backup age is measured from the oldest
/// recovery point. An etcd cluster without a new point for a week counts as deleted, as in
/// `backup`. `time` is the scheduled time of the check.
#[must_use]
pub fn watch(
    stores: &BTreeMap<EtcdClusterId, StoreToWatch>,
    time: Timestamp,
    now: Timestamp,
) -> WatchReport {
    let reads_contents = hour_of_day(time) == FULL_CHECK_HOUR;
    let mut result = WatchResult {
        outcome: Outcome::Watched,
        stores: Vec::new(),
        warnings: Vec::new(),
    };
    let mut to_verify = Vec::new();
    let mut unlisted = Vec::new();
    let mut ages = Vec::new();
    for (
        etcd_cluster,
        StoreToWatch {
            location,
            store,
            points,
            is_parked,
        },
    ) in stores
    {
        // A trial's cluster has no etcd-manager.
        if trial::is_trial_cluster(etcd_cluster.cluster.as_str()) {
            continue;
        }
        let newest_point = *points.end();
        if time.duration_since(newest_point) >= ASSUME_DELETED_AFTER {
            let message = format!(
                "{etcd_cluster}: there has been no recovery point since {newest_point}. The etcd \
                 cluster is considered deleted, so its store is not monitored"
            );
            result
                .warnings
                .push(etcd_cluster.warning(WarningType::NotFound, message));
            continue;
        }
        let store = match store {
            Ok(store) => store,
            Err(reason) => {
                unlisted.push(format!("{etcd_cluster}: {reason}"));
                continue;
            }
        };
        result
            .warnings
            .extend(risk::warnings(etcd_cluster, location, &store.control));
        let backups = etcd_manager_backups(store);
        if let Some(reason) = detect_backup_anomaly(&backups) {
            let message = format!("{etcd_cluster}: {reason}");
            result
                .warnings
                .push(etcd_cluster.warning(WarningType::StoreBackupUnsound, message));
        }
        if reads_contents && let Some(newest) = backups.first() {
            to_verify.push(BackupToVerify {
                etcd_cluster: etcd_cluster.clone(),
                backup: newest.name.clone(),
            });
        }
        let watched = watched_store(etcd_cluster, &backups, *points.start(), now);
        if !is_parked {
            ages.extend(watched.age_seconds);
        }
        result.stores.push(watched);
    }
    // Rotate the order daily, so that running out of time does not always skip the same backups.
    if !to_verify.is_empty() {
        let first = days_since_epoch(time) % to_verify.len();
        to_verify.rotate_left(first);
    }
    let error = if unlisted.is_empty() {
        None
    } else {
        Some(format!(
            "stores could not be listed: {}",
            printable::list(&unlisted)
        ))
    };
    WatchReport {
        result,
        to_verify,
        error,
        ages,
    }
}

/// etcd-manager's own backups, newest first.
fn etcd_manager_backups(store: &StoreContents) -> Vec<&StoredBackup> {
    let mut backups = store.newest_first();
    backups.retain(|backup| backup.creator == Maker::EtcdManager);
    backups
}

/// A store's entry in the response.
fn watched_store(
    etcd_cluster: &EtcdClusterId,
    newest_first: &[&StoredBackup],
    oldest_point: Timestamp,
    now: Timestamp,
) -> WatchedStore {
    let newest = newest_first.first();
    let since = newest
        .and_then(|newest| newest.taken_at)
        .unwrap_or(oldest_point);
    WatchedStore {
        cluster: etcd_cluster.cluster.to_string(),
        etcd_cluster: etcd_cluster.name.to_string(),
        newest: newest.map(|newest| printable::value(&newest.name).to_string()),
        age_seconds: Some(age_seconds(since, now)),
        bytes: newest.map(|newest| newest.bytes),
        backups: newest_first.len(),
    }
}

/// The hour in UTC, from 0 to 23.
fn hour_of_day(time: Timestamp) -> i64 {
    time.as_second()
        .div_euclid(SECONDS_PER_HOUR)
        .rem_euclid(HOURS_PER_DAY)
}

/// The number of days since 1970.
fn days_since_epoch(time: Timestamp) -> usize {
    usize::try_from(time.as_second() / (HOURS_PER_DAY * SECONDS_PER_HOUR)).unwrap_or_default()
}

/// Reports if etcd-manager's backups are missing or have shrunk. A backup less than half the usual
/// size may be from a new, empty etcd cluster.
fn detect_backup_anomaly(newest_first: &[&StoredBackup]) -> Option<String> {
    let Some((newest, earlier)) = newest_first.split_first() else {
        return Some("the store has no backup created by etcd-manager".to_owned());
    };
    let mut sizes: Vec<u64> = earlier
        .iter()
        .take(SIZE_COMPARISON_COUNT)
        .map(|backup| backup.bytes)
        .collect();
    sizes.sort_unstable();
    let median = *sizes.get(sizes.len() / 2)?;
    if newest.bytes >= median / 2 {
        return None;
    }
    Some(format!(
        "{} is {} bytes, but earlier backups were about {median}. Was the etcd cluster recreated, \
         or was a lot of data deleted?",
        printable::value(&newest.name),
        newest.bytes
    ))
}
