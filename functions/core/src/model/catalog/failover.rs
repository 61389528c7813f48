//! Finds the etcd clusters whose data this region has only as scheduled copies.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::{CopiedHistory, DataCatalog, DataRequest, HistoryChoice};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::account::volume_etcd_cluster;
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::missing::ClusterRemains;
use crate::model::point::deletion::accepted_at;
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::restores::in_progress::restores_in_progress;

/// An etcd cluster that a failover to this region must restore.
pub(crate) struct StandbyEtcdCluster {
    pub id: EtcdClusterId,
    pub copies: CopiedHistory,
    /// Whether its kops cluster has volumes in this region, so that nodes could start without it.
    pub is_failing_over: bool,
}

impl StandbyEtcdCluster {
    /// Returns the advice for an operator who may be about to start the nodes.
    pub(crate) fn advice(&self) -> Text {
        let name = &self.id.name;
        text![
            "Start no control-plane node until etcd {name} is restored from its copies. To plan \
             that, ",
            Remedy::send(self.copies.plan_event(&self.id))
        ]
    }
}

/// Returns the standby etcd clusters: first those that are failing over, and `main` before the
/// others of its cluster.
pub(crate) fn standby_etcd_clusters(
    snapshots: &ClassifiedSnapshots,
    volumes: &[Volume],
    now: Timestamp,
) -> Vec<StandbyEtcdCluster> {
    let with_copies = snapshots.copied_etcd_clusters();
    let mut trusted = Vec::new();
    for snapshot in &snapshots.trusted {
        if with_copies.contains_key(&snapshot.member_ref.etcd_cluster) {
            trusted.push(snapshot.clone());
        }
    }
    let local = group_points(trusted);
    let local_points = |id: &EtcdClusterId| local.get(id).map_or(&[][..], Vec::as_slice);
    let mut catalogs = BTreeMap::new();
    for id in with_copies.into_keys() {
        let catalog = DataCatalog::new(&id, local_points(&id), snapshots, volumes, now);
        catalogs.insert(id, catalog);
    }
    let latest = catalogs
        .iter()
        .map(|(id, catalog)| (id, catalog.latest_history(local_points(id))));
    let remains = ClusterRemains::new(latest, volumes, &snapshots.recoveries, now);
    let restores = restores_in_progress(volumes);

    let mut standby = Vec::new();
    for (id, catalog) in catalogs {
        let HistoryChoice::Copies(copies) = catalog.choose_history(&DataRequest::default()) else {
            continue;
        };
        let Some(last) = copies.points.first() else {
            continue;
        };
        let is_deleted =
            accepted_at(last).is_some() || remains.was_removed(&id, Some(last.slot.time()));
        let is_being_restored = restores.iter().any(|restore| restore.etcd_cluster == id);
        if is_deleted || is_being_restored || !copies.has_only_blank_volumes {
            continue;
        }
        let mut with_volumes = volumes.iter().filter_map(volume_etcd_cluster);
        standby.push(StandbyEtcdCluster {
            copies: copies.clone(),
            is_failing_over: with_volumes.any(|other| other.cluster == id.cluster),
            id,
        });
    }
    standby.sort_by_cached_key(
        |StandbyEtcdCluster {
             id,
             is_failing_over,
             ..
         }| { (!is_failing_over, id.cluster.clone(), !id.is_main()) },
    );
    standby
}

impl DataCatalog {
    /// Returns the points that show best whether the etcd cluster still exists: `local`, or those
    /// of a region with a newer copy.
    pub(crate) fn latest_history<'a>(&'a self, local: &'a [RecoveryPoint]) -> &'a [RecoveryPoint] {
        let copied = self.copies.iter().map(|copies| copies.points.as_slice());
        let newest = |points: &&[RecoveryPoint]| points.first().map(|point| point.slot);
        copied.chain([local]).max_by_key(newest).unwrap_or(local)
    }
}
