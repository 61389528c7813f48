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
    pub local: LocalData,
    /// Whether the failover has begun, so that nodes could start without this etcd cluster.
    pub is_failing_over: bool,
}

/// What this region has of an etcd cluster whose copies could be restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LocalData {
    /// It has no volumes, and no data that competes with the copies.
    Nothing,
    /// kops has created blank volumes, and no backup shows data on them.
    BlankVolumes,
    /// It has data of its own, as in a failback, and no node has its volumes.
    Stopped,
    /// The nodes have started a new etcd on kops' blank volumes.
    StartedEmpty,
    /// The nodes run an etcd with a history of its own, so this region is no standby for it.
    InUse,
}

impl LocalData {
    /// `points` and `live` are this region's recovery points and member volumes.
    fn assess(
        choice: HistoryChoice<'_>,
        copies: &CopiedHistory,
        points: &[RecoveryPoint],
        live: &[&Volume],
    ) -> Self {
        let competes_with_copies = matches!(choice, HistoryChoice::Both(_));
        if copies.has_only_blank_volumes && !competes_with_copies {
            if live.is_empty() {
                return Self::Nothing;
            }
            return Self::BlankVolumes;
        }
        if !live.iter().any(|volume| volume.is_attached()) {
            return Self::Stopped;
        }
        let mut backed_up = points.iter().flat_map(RecoveryPoint::source_volumes);
        let had_other_volumes = backed_up.any(|id| live.iter().all(|volume| volume.id != *id));
        if copies.has_only_blank_volumes && !had_other_volumes {
            Self::StartedEmpty
        } else {
            Self::InUse
        }
    }

    /// Returns whether this region has data of its own.
    pub(crate) fn exists(self) -> bool {
        !matches!(self, Self::Nothing | Self::BlankVolumes)
    }
}

impl StandbyEtcdCluster {
    /// Returns whether the nodes have started a new etcd on kops' blank volumes.
    pub(crate) fn has_started_empty(&self) -> bool {
        self.local == LocalData::StartedEmpty
    }

    /// Returns whether the operator has yet to choose between this region's data and the copies.
    pub(crate) fn is_undecided(&self) -> bool {
        self.local.exists() && !self.is_failing_over
    }

    /// Returns the advice for an operator who may be about to start the nodes.
    pub(crate) fn advice(&self) -> Text {
        let (name, region) = (&self.id.name, &self.copies.region);
        if self.has_started_empty() {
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
    let points = group_points(trusted);
    let local_points = |id: &EtcdClusterId| points.get(id).map_or(&[][..], Vec::as_slice);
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
        let is_being_restored = restores.iter().any(|restore| restore.etcd_cluster == *id);
        if is_being_restored || is_trial_cluster(id.cluster.as_str()) {
            continue;
        }
        let choice = catalog.choose_history(&DataRequest::default());
        let Some(copies) = catalog.standby_copies(choice, now) else {
            continue;
        };
        let live: Vec<&Volume> = live_member_volumes(volumes, id)
            .map(|(volume, _)| volume)
            .collect();
        let local = LocalData::assess(choice, copies, local_points(id), &live);
        if local == LocalData::InUse || is_deleted(id, copies, local, &remains) {
            continue;
        }
        let is_failing_over = if local.exists() {
            has_failback_begun(id, copies, &catalogs, now)
        } else {
            let mut with_volumes = volumes.iter().filter_map(volume_etcd_cluster);
            with_volumes.any(|other| other.cluster == id.cluster)
        };
        standby.push(StandbyEtcdCluster {
            id: id.clone(),
            copies: copies.clone(),
            local,
            is_failing_over,
        });
    }
    standby.sort_by_cached_key(|standby| {
        let id = &standby.id;
        (!standby.is_failing_over, id.cluster.clone(), !id.is_main())
    });
    standby
}

/// Returns whether the etcd cluster was deleted, so that nobody will restore its copies.
fn is_deleted(
    id: &EtcdClusterId,
    copies: &CopiedHistory,
    local: LocalData,
    remains: &ClusterRemains,
) -> bool {
    let Some(last) = copies.points.first() else {
        return true;
    };
    // In a planned move, the source may be deleted before its copies are restored.
    if local == LocalData::BlankVolumes {
        return false;
    }
    copies.is_deleted() || remains.was_removed(id, Some(last.slot.time()))
}

/// Returns whether the operator has chosen these copies over this region's data, by recently
/// restoring an etcd cluster of the same cluster from their region.
fn has_failback_begun(
    id: &EtcdClusterId,
    copies: &CopiedHistory,
    catalogs: &BTreeMap<&EtcdClusterId, DataCatalog>,
    now: Timestamp,
) -> bool {
    if copies.is_wiped() {
        return false;
    }
    catalogs
        .iter()
        .filter(|(other, _)| other.cluster == id.cluster)
        .filter_map(|(_, catalog)| catalog.copies_from(&copies.region))
        .any(|other| other.is_restored_since(now - MAX_FAILBACK_TIME))
}

impl DataCatalog {
    /// Returns the copies that a failover would restore, even if none is usable.
    fn standby_copies<'a>(
        &'a self,
        choice: HistoryChoice<'a>,
        now: Timestamp,
    ) -> Option<&'a CopiedHistory> {
        let copies = match choice {
            HistoryChoice::Both(copies) => return Some(copies),
            HistoryChoice::Copies(copies) => copies,
            HistoryChoice::Local if self.recommend(&DataRequest::default()).is_some() => {
                return None;
            }
            HistoryChoice::Local => self.copies.iter().find(|copies| {
                let oldest = copies.points.last();
                oldest.is_some_and(|oldest| now.duration_since(oldest.started()) > FIRST_COPY_GRACE)
            })?,
        };
        (!copies.is_restored).then_some(copies)
    }

    /// Returns the points that show best whether the etcd cluster still exists: `local`, or those
    /// of a region with a newer copy.
    pub(crate) fn latest_history<'a>(&'a self, local: &'a [RecoveryPoint]) -> &'a [RecoveryPoint] {
        let copied = self.copies.iter().map(|copies| copies.points.as_slice());
        let newest = |points: &&[RecoveryPoint]| points.first().map(|point| point.slot);
        copied.chain([local]).max_by_key(newest).unwrap_or(local)
    }
}
