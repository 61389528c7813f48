//! Builds the command that rolls back to the newest data that no restore has abandoned.

use etcd_backup_contract::recover::Recover;
use jiff::Timestamp;

use super::observed::ObservedCluster;
use super::points::{MAIN, PointCatalog};
use crate::model::ec2::commands;
use crate::model::ec2::ids::EtcdCluster;

/// Returns the command that rolls these etcd clusters back to the newest usable points that nobody
/// has discarded. If no single `--at` time selects all those points, the command covers only one etcd
/// cluster: `main`, or else the first by name. Returns `None` if any etcd cluster has no usable
/// point.
pub(super) fn rollback_command<'n>(
    observed: &ObservedCluster,
    names: impl IntoIterator<Item = &'n EtcdCluster>,
) -> Option<Recover> {
    let snapshots = observed.snapshots_with_verdicts();
    let mut wanted = Vec::new();
    for name in names {
        let points = PointCatalog::new(observed, &snapshots, name);
        let newest = points.undiscarded().find(|point| {
            point.is_valid()
                && point.unstartable_members().is_empty()
                && point.assess_startup().contradiction().is_none()
                && point.assess_startup().no_majority().is_none()
        })?;
        let time = newest.slot.time();
        wanted.push((points, time));
    }
    wanted.sort_by_key(|(points, _)| (points.name().as_str() != MAIN, points.name().clone()));

    let latest = wanted.iter().map(|(_, time)| *time).max();
    let is_reached = |(points, time): &(PointCatalog<'_>, Timestamp)| {
        points
            .live_at(latest)
            .next()
            .is_some_and(|point| point.slot.time() == *time)
    };
    if !wanted.iter().all(is_reached) {
        wanted.truncate(1);
    }
    let names: Vec<&str> = wanted
        .iter()
        .map(|(points, _)| points.name().as_str())
        .collect();
    Some(Recover {
        etcd_cluster: Some(names.join(",")),
        at: wanted
            .iter()
            .map(|(_, time)| time)
            .max()
            .map(ToString::to_string),
        ..commands::recover(&observed.cluster)
    })
}
