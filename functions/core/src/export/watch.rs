//! Checks whether etcd-manager still makes its own backups, and whether they shrink.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use jiff::{SignedDuration, Timestamp};

use crate::contract::export::{Maker, Outcome, WatchResult, WatchedStore};
use crate::contract::warning::WarningType;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::printable;
use crate::model::inventory::missed::MISSED_FOR;
use crate::model::store::contents::{Backup, Store};
use crate::model::trial;

/// In this hour of the day (UTC), the newest backup is read completely.
const CONTENTS_AT: i64 = 3;
/// The newest backup is compared with this many earlier ones.
const COMPARED: usize = 10;

/// A backup whose contents are to be read now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContentsDue {
    /// Of which etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// Its name.
    pub backup: String,
}

/// The result of a check, and what is left to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchReport {
    /// For the answer.
    pub result: WatchResult,
    /// The backups whose contents are to be read.
    pub due: Vec<ContentsDue>,
    /// Why the run fails, if it does: a store could not be listed.
    pub failure: Option<String>,
}

impl WatchReport {
    /// The highest age of the etcd clusters' newest backups, in seconds. If there is nothing to
    /// watch, it is 0: the alarm also fires without data. It is unknown if no store could be
    /// listed.
    #[must_use]
    pub fn greatest_age(&self) -> Option<i64> {
        let greatest = self
            .result
            .stores
            .iter()
            .filter_map(|store| store.age_seconds)
            .max();
        greatest.or_else(|| self.failure.is_none().then_some(0))
    }
}

/// Checks the stores. Each comes with the times of the etcd cluster's oldest and newest recovery
/// point. If a store has no backup, it counts as having had none since the oldest point. An etcd
/// cluster without a new point for a week counts as deleted, as in `backup`. `time` is the
/// scheduled time of the check.
#[must_use]
pub fn watch(
    stores: &BTreeMap<EtcdClusterId, (Result<Store, String>, RangeInclusive<Timestamp>)>,
    time: Timestamp,
    now: Timestamp,
) -> WatchReport {
    let is_due = time.as_second().div_euclid(3600).rem_euclid(24) == CONTENTS_AT;
    let (mut watched, mut warnings, mut due, mut failed) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for (etcd_cluster, (store, points)) in stores
        .iter()
        .filter(|(one, _)| !trial::is_cluster(one.cluster.as_str()))
    {
        if time.duration_since(*points.end()) >= MISSED_FOR {
            let message = format!(
                "{etcd_cluster}: there is no recovery point since {}. It counts as deleted, so \
                 its store is not watched",
                points.end()
            );
            warnings.push(etcd_cluster.warning(WarningType::NotFound, message));
            continue;
        }
        let store = match store {
            Ok(store) => store,
            Err(why) => {
                failed.push(format!("{etcd_cluster}: {why}"));
                continue;
            }
        };
        let own: Vec<&Backup> = store
            .newest_first()
            .into_iter()
            .filter(|backup| backup.maker == Maker::EtcdManager)
            .collect();
        let newest = own.first().copied();
        let none = newest
            .is_none()
            .then(|| "the store has no backup that etcd-manager made".to_owned());
        let unsound = none
            .or_else(|| shrunk(&own))
            .map(|why| format!("{etcd_cluster}: {why}"));
        warnings.extend(
            unsound.map(|message| etcd_cluster.warning(WarningType::StoreBackupUnsound, message)),
        );
        if let Some(newest) = newest.filter(|_| is_due) {
            due.push(ContentsDue {
                etcd_cluster: etcd_cluster.clone(),
                backup: newest.name.clone(),
            });
        }
        let at = newest
            .and_then(|newest| newest.at)
            .unwrap_or(*points.start());
        watched.push(WatchedStore {
            cluster: etcd_cluster.cluster.to_string(),
            etcd_cluster: etcd_cluster.name.to_string(),
            newest: newest.map(|newest| printable::value(&newest.name).to_string()),
            age_seconds: Some(now.duration_since(at).max(SignedDuration::ZERO).as_secs()),
            bytes: newest.map(|newest| newest.bytes),
            backups: own.len(),
        });
    }
    // If there is too little time to read all, the same ones must not be left out every day.
    if let Some(first) = day(time).checked_rem(due.len()) {
        due.rotate_left(first);
    }
    let failure = (!failed.is_empty())
        .then(|| format!("stores could not be listed: {}", printable::list(&failed)));
    WatchReport {
        result: WatchResult {
            outcome: Outcome::Watched,
            stores: watched,
            warnings,
        },
        due,
        failure,
    }
}

/// The number of days since 1970.
fn day(time: Timestamp) -> usize {
    usize::try_from(time.as_second() / (24 * 3600)).unwrap_or_default()
}

/// A backup of less than half the size of earlier ones may be of a new, empty etcd cluster.
fn shrunk(newest_first: &[&Backup]) -> Option<String> {
    let (newest, before) = newest_first.split_first()?;
    let mut sizes: Vec<u64> = before
        .iter()
        .take(COMPARED)
        .map(|backup| backup.bytes)
        .collect();
    sizes.sort_unstable();
    let usual = *sizes.get(sizes.len() / 2)?;
    (newest.bytes < usual / 2).then(|| {
        format!(
            "{} has {} bytes, but earlier backups had about {usual}. Is it of a new etcd cluster, \
             or was much data deleted?",
            printable::value(&newest.name),
            newest.bytes
        )
    })
}
