//! Finds the etcd clusters that are not running in this region, and could start from their copies.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::restore::Mode;
use etcd_backup_contract::text;
use jiff::{SignedDuration, Timestamp};

use super::{CopiedHistory, DataCatalog, DataRequest, HistoryChoice};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::missing::ClusterRemains;
use crate::model::kops::discovery::{live_member_volumes, volume_etcd_cluster};
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::restores::in_progress::restores_in_progress;
use crate::model::trial::is_trial_cluster;

/// How long a new standby may take to get its first usable copy.
const FIRST_COPY_GRACE: SignedDuration = SignedDuration::from_hours(24);

/// How long the restore of one etcd cluster from copies decides for the others, despite their own
/// data. After that, the operator is asked again.
const MAX_FAILBACK_TIME: SignedDuration = SignedDuration::from_hours(24);

/// An etcd cluster that a failover to this region must restore.
pub(crate) struct StandbyEtcdCluster {
    pub id: EtcdClusterId,
    pub copies: CopiedHistory,
    /// Whether this region has data of its own, as in a failback.
    pub has_local_data: bool,
    /// Whether the failover has begun, so that nodes could start without this etcd cluster.
    pub is_failing_over: bool,
    /// Whether the nodes have started a new etcd on kops' blank volumes.
    pub is_running: bool,
}

impl StandbyEtcdCluster {
    /// Returns whether the operator has yet to choose between this region's data and the copies.
    pub(crate) fn is_undecided(&self) -> bool {
        self.has_local_data && !self.is_failing_over
    }

    /// Returns the advice for an operator who may be about to start the nodes.
    pub(crate) fn advice(&self) -> Text {
        let (name, region) = (&self.id.name, &self.copies.region);
        if self.is_running {
            return text![
                "etcd {name} has started empty here, and lacks the data in its copies from \
                 {region}. To choose between them, ",
                Remedy::send(self.id.event(Mode::Plan))
            ];
        }
        if self.is_undecided() {
            return text![
                "etcd {name} also has copies from {region}, so this region's data may be stale. To \
                 compare them before a node starts, ",
                Remedy::send(self.id.event(Mode::Plan))
            ];
        }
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
    for id in with_copies.keys() {
        let catalog = DataCatalog::new(id, local_points(id), snapshots, volumes, now);
        catalogs.insert(id, catalog);
    }
    let latest = catalogs
        .iter()
        .map(|(id, catalog)| (*id, catalog.latest_history(local_points(id))));
    let remains = ClusterRemains::new(latest, volumes, &snapshots.recoveries, now);
    let restores = restores_in_progress(volumes);

    let mut standby = Vec::new();
    for (&id, catalog) in &catalogs {
        let Some((copies, has_local_data)) = catalog.standby_copies(now) else {
            continue;
        };
        let live = || live_member_volumes(volumes, id).map(|(volume, _)| volume);
        // In a planned move, the source may be deleted before its copies are restored.
        let awaits_data = !has_local_data && live().next().is_some();
        let is_deleted = copies.points.first().is_none_or(|last| {
            !awaits_data && (copies.is_deleted() || remains.was_removed(id, Some(last.slot.time())))
        });
        let is_being_restored = restores.iter().any(|restore| restore.etcd_cluster == *id);
        let is_running = has_local_data && live().any(Volume::is_attached);
        let mut backed_up = local_points(id)
            .iter()
            .flat_map(RecoveryPoint::source_volumes);
        let has_started_empty =
            copies.has_only_blank_volumes && backed_up.all(|id| live().any(|it| it.id == *id));
        let has_own_history = is_running && !has_started_empty;
        if is_deleted
            || is_trial_cluster(id.cluster.as_str())
            || is_being_restored
            || has_own_history
        {
            continue;
        }
        let is_failing_over = if has_local_data {
            let same_cluster = catalogs
                .iter()
                .filter(|(other, _)| other.cluster == id.cluster);
            !copies.is_wiped()
                && same_cluster
                    .filter_map(|(_, other)| other.copies_from(&copies.region))
                    .any(|other| other.is_restored_since(now - MAX_FAILBACK_TIME))
        } else {
            let mut with_volumes = volumes.iter().filter_map(volume_etcd_cluster);
            with_volumes.any(|other| other.cluster == id.cluster)
        };
        standby.push(StandbyEtcdCluster {
            id: id.clone(),
            copies: copies.clone(),
            has_local_data,
            is_failing_over,
            is_running,
        });
    }
    standby.sort_by_cached_key(|standby| {
        let id = &standby.id;
        (!standby.is_failing_over, id.cluster.clone(), !id.is_main())
    });
    standby
}

impl DataCatalog {
    /// Returns the copies that a failover would restore, even if none is usable, and whether this
    /// region has data of its own.
    fn standby_copies(&self, now: Timestamp) -> Option<(&CopiedHistory, bool)> {
        let newest = DataRequest::default();
        let copies = match self.choose_history(&newest) {
            HistoryChoice::Both(copies) => return Some((copies, true)),
            HistoryChoice::Copies(copies) => copies,
            HistoryChoice::Local if self.recommend(&newest).is_some() => return None,
            HistoryChoice::Local => self.copies.iter().find(|copies| {
                let oldest = copies.points.last();
                oldest.is_some_and(|oldest| now.duration_since(oldest.started()) > FIRST_COPY_GRACE)
            })?,
        };
        (!copies.is_restored).then_some((copies, !copies.has_only_blank_volumes))
    }

    /// Returns the points that show best whether the etcd cluster still exists: `local`, or those
    /// of a region with a newer copy.
    pub(crate) fn latest_history<'a>(&'a self, local: &'a [RecoveryPoint]) -> &'a [RecoveryPoint] {
        let copied = self.copies.iter().map(|copies| copies.points.as_slice());
        let newest = |points: &&[RecoveryPoint]| points.first().map(|point| point.slot);
        copied.chain([local]).max_by_key(newest).unwrap_or(local)
    }
}
