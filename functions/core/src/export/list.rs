//! Lists a store's backups together with the recovery points.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use crate::contract::export::{ListResult, Listed, ListedBackup, ListedPoint, Outcome};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::printable;
use crate::model::ec2::scope::Scope;
use crate::model::inventory::own_and_doubtful::OwnAndDoubtful;
use crate::model::point::recovery_point::{RecoveryPoint, group};
use crate::model::reading::Observed;
use crate::model::store::contents::{Backup, Store};

/// Lists backups and recovery points: for each etcd cluster the `limit` newest of each kind.
#[must_use]
pub fn list(
    observed: &Observed,
    stores: &BTreeMap<EtcdClusterId, Result<Store, String>>,
    scope: &Scope,
    limit: usize,
    now: Timestamp,
) -> ListResult {
    let snapshots: OwnAndDoubtful = observed.snapshots.iter().collect();
    let (ours, of_doubtful) = snapshots.within(|etcd_cluster| scope.contains(etcd_cluster));
    let mut warnings = [observed.unreadable.clone(), of_doubtful].concat();
    let mut points = group(ours);
    let mut listed = Vec::new();
    for (etcd_cluster, store) in stores {
        let mut all: Vec<(Option<Timestamp>, Listed)> = Vec::new();
        match store {
            Ok(store) => {
                let newest = store.newest_first().into_iter().take(limit);
                all.extend(newest.map(|backup| {
                    (
                        backup.at,
                        Listed::Backup(of_store(etcd_cluster, backup, now)),
                    )
                }));
                warnings.extend(unfinished(etcd_cluster, store));
            }
            Err(why) => {
                let message = format!("{etcd_cluster}: the store could not be listed: {why}");
                warnings.push(etcd_cluster.warning(WarningType::AnswerIncomplete, message));
            }
        }
        let points = points.remove(etcd_cluster).unwrap_or_default();
        let of_point = |point: &RecoveryPoint| {
            (
                Some(point.slot.time()),
                Listed::RecoveryPoint(listed_point(etcd_cluster, point, now)),
            )
        };
        all.extend(points.iter().take(limit).map(of_point));
        all.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
        listed.extend(all.into_iter().map(|(_, listed)| listed));
    }
    ListResult {
        outcome: Outcome::Listed,
        backups: listed,
        warnings,
    }
}

fn of_store(etcd_cluster: &EtcdClusterId, backup: &Backup, now: Timestamp) -> ListedBackup {
    ListedBackup {
        cluster: etcd_cluster.cluster.to_string(),
        etcd_cluster: etcd_cluster.name.to_string(),
        backup: printable::value(&backup.name).to_string(),
        at: backup.at,
        age_seconds: backup
            .at
            .map(|at| now.duration_since(at).max(SignedDuration::ZERO).as_secs()),
        made_by: backup.maker,
        bytes: backup.bytes,
    }
}

fn listed_point(
    etcd_cluster: &EtcdClusterId,
    point: &RecoveryPoint,
    now: Timestamp,
) -> ListedPoint {
    ListedPoint {
        cluster: etcd_cluster.cluster.to_string(),
        etcd_cluster: etcd_cluster.name.to_string(),
        recovery_point: point.slot.time(),
        age_seconds: now
            .duration_since(point.slot.time())
            .max(SignedDuration::ZERO)
            .as_secs(),
        state: point.state(),
        verified: point.verdict(),
        members: point
            .chosen()
            .into_keys()
            .map(ToString::to_string)
            .collect(),
    }
}

fn unfinished(etcd_cluster: &EtcdClusterId, store: &Store) -> Option<Warning> {
    let names = store
        .backups
        .iter()
        .filter(|backup| !backup.is_whole)
        .map(|backup| backup.name.clone());
    let names: Vec<String> = names.collect();
    let message = || {
        format!(
            "{etcd_cluster}: these backups are incomplete, so etcd-manager ignores them: {}",
            printable::list(&names)
        )
    };
    (!names.is_empty()).then(|| etcd_cluster.warning(WarningType::StoreBackupUnsound, message()))
}
