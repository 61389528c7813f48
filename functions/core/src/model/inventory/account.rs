//! Groups an account's volumes and snapshots by etcd cluster.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::classified::ClassifiedSnapshots;
use super::discovery::{VolumeDiscovery, discover};
use super::ignored::NotFoundHints;
use super::missing::ClusterRemains;
use super::missing::is_recent;
use super::state::{EtcdClusterListing, EtcdClusterState, InventoryContext, PointViews};
use super::untrusted::UntrustedSnapshots;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::volume_etcd_cluster;
use crate::model::lineage::regions::CopiedPoints;
use crate::model::members::HealthSignals;
use crate::model::point::grouping::group_points;
use crate::model::point::grouping::group_raw_points;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::recovery::unfinished::{UnfinishedRecovery, unfinished_recoveries};
use crate::model::restores::in_progress::{InProgressRestore, restores_in_progress};
use crate::model::snapshot::ManagedSnapshot;

/// An account's volumes, snapshots and unfinished operations for the etcd clusters in scope.
#[derive(Debug)]
pub(crate) struct AccountInventory<'a> {
    /// The volumes of all etcd clusters, including those out of scope.
    pub volumes: &'a [Volume],
    /// The members discovered from volume tags.
    pub discovery: VolumeDiscovery<'a>,
    /// The trusted snapshots in scope.
    pub trusted: Vec<ManagedSnapshot>,
    pub untrusted: UntrustedSnapshots,
    /// Hints for explaining why something was not found: the names of all etcd clusters with a
    /// snapshot or volume, and the ignored snapshots of the etcd clusters that may still be
    /// expected to exist.
    pub hints: NotFoundHints,
    /// The unfinished recoveries.
    pub recoveries: BTreeMap<EtcdClusterId, UnfinishedRecovery>,
    /// The unfinished restores, including those that are part of a recovery.
    pub restores: Vec<InProgressRestore>,
    /// The records of all recoveries.
    records: Vec<RecoveryRecord>,
    copies: BTreeMap<EtcdClusterId, Vec<CopiedPoints>>,
    /// The trusted snapshots of the other etcd clusters of the kops clusters in scope.
    siblings: Vec<ManagedSnapshot>,
    signals: HealthSignals<'a>,
    scope: &'a Scope,
    now: Timestamp,
}

impl<'a> AccountInventory<'a> {
    pub(crate) fn new(
        signals: HealthSignals<'a>,
        snapshots: ClassifiedSnapshots,
        scope: &'a Scope,
        now: Timestamp,
    ) -> Self {
        let volumes = signals.volumes;
        let discovery = discover(volumes, scope);

        let mut hints = NotFoundHints::from_snapshots(&snapshots);
        hints
            .names
            .extend(volumes.iter().filter_map(volume_etcd_cluster));
        hints.ignored.retain(|etcd_cluster, ignored| {
            // Drop an etcd cluster that has no recent snapshot while its kops cluster still has
            // etcd volumes. It counts as removed long ago, not as missing.
            let has_recent = ignored.newest.is_some_and(|newest| is_recent(newest, now));
            scope.contains(etcd_cluster)
                && (has_recent || !discovery.has_volumes(&etcd_cluster.cluster))
        });

        let copies = CopiedPoints::by_etcd_cluster(&snapshots.copies);
        let ClassifiedSnapshots {
            mut trusted,
            untrusted: all_untrusted,
            recoveries: records,
            ..
        } = snapshots;
        // Classify the untrusted snapshots before limiting `trusted` to the scope. The trusted
        // snapshots of out-of-scope etcd clusters are needed to recognize the untrusted snapshots
        // of those etcd clusters.
        let untrusted = UntrustedSnapshots::classify(all_untrusted, &trusted, scope);
        trusted.retain(|snapshot| {
            scope
                .clusters
                .contains(&snapshot.member_ref.etcd_cluster.cluster)
        });
        let siblings = trusted
            .extract_if(.., |snapshot| {
                !scope.contains(&snapshot.member_ref.etcd_cluster)
            })
            .collect();

        let mut recoveries = unfinished_recoveries(&records, volumes);
        recoveries.retain(|etcd_cluster, _| scope.contains(etcd_cluster));
        let mut restores = restores_in_progress(volumes);
        restores.retain(|restore| scope.contains(&restore.etcd_cluster));

        Self {
            volumes,
            discovery,
            trusted,
            untrusted,
            hints,
            recoveries,
            restores,
            records,
            copies,
            siblings,
            signals,
            scope,
            now,
        }
    }

    /// Returns the state at `slot` of each etcd cluster that has volumes or snapshots, sorted by
    /// name. Consumes the inventory to avoid copying snapshots.
    pub(crate) fn into_states(mut self, slot: Slot) -> Vec<EtcdClusterState<'a>> {
        let mut points: BTreeMap<EtcdClusterId, PointViews> = group_raw_points(self.trusted)
            .into_iter()
            .map(|(etcd_cluster, raw_points)| (etcd_cluster, PointViews::new(raw_points)))
            .collect();
        let siblings = group_points(self.siblings);
        let in_scope = points
            .iter()
            .map(|(id, points)| (id, &points.without_leftovers));
        let all_points = in_scope
            .chain(&siblings)
            .map(|(id, points)| (id, &points[..]));
        let remains = ClusterRemains::new(all_points, self.volumes, &self.records, self.now);
        let mut restores: BTreeMap<EtcdClusterId, Vec<InProgressRestore>> = BTreeMap::new();
        for restore in self.restores {
            let etcd_cluster = restore.etcd_cluster.clone();
            restores.entry(etcd_cluster).or_default().push(restore);
        }
        let etcd_clusters: BTreeSet<EtcdClusterId> = self
            .discovery
            .etcd_clusters
            .keys()
            .chain(points.keys())
            .chain(self.hints.ignored.keys())
            .cloned()
            .collect();
        let context = InventoryContext {
            signals: self.signals,
            records: &self.records,
            remains,
            names_clusters: self.scope.clusters.names().is_some(),
            slot,
        };

        let mut states = Vec::new();
        for etcd_cluster in etcd_clusters {
            let listing = EtcdClusterListing {
                discovered: self.discovery.etcd_clusters.remove(&etcd_cluster),
                points: points.remove(&etcd_cluster).unwrap_or_default(),
                copies: self.copies.remove(&etcd_cluster).unwrap_or_default(),
                ignored: self.hints.ignored.remove(&etcd_cluster),
                restores: restores.remove(&etcd_cluster).unwrap_or_default(),
                recovery: self.recoveries.remove(&etcd_cluster),
                has_trust_issues: self.untrusted.has_trust_issues(&etcd_cluster),
            };
            states.push(EtcdClusterState::new(etcd_cluster, listing, &context));
        }
        states
    }
}
