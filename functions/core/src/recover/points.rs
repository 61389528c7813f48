//! The recovery points of one etcd cluster.

use std::cell::OnceCell;

use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use super::observed::ObservedCluster;
use crate::model::catalog::{DataCatalog, DataRequest};
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId};
use crate::model::inventory::snapshot_listing::SnapshotListing;
use crate::model::lineage::regions::CopiedPoints;
use crate::model::lineage::{Continuity, Lineage, LineageSources};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::time_limit::is_within_time_limit;

/// The etcd cluster without which Kubernetes cannot work.
pub(super) const MAIN: &str = "main";

/// The recovery points of one etcd cluster.
pub(super) struct PointCatalog<'a> {
    pub observed: &'a ObservedCluster,
    pub etcd_cluster: EtcdClusterId,
    /// All recovery points, newest first, including unusable ones.
    pub all: Vec<RecoveryPoint>,
    lineage: OnceCell<Lineage>,
}

impl<'a> PointCatalog<'a> {
    /// `snapshots` may include this run's verdicts.
    pub(super) fn new(
        observed: &'a ObservedCluster,
        snapshots: &SnapshotListing,
        name: &EtcdCluster,
    ) -> Self {
        let etcd_cluster = observed.etcd_cluster_id(name);
        let all = snapshots.points(&etcd_cluster).to_vec();
        Self {
            observed,
            etcd_cluster,
            all,
            lineage: OnceCell::new(),
        }
    }

    pub(super) fn name(&self) -> &EtcdCluster {
        &self.etcd_cluster.name
    }

    pub(super) fn copies(&self) -> Vec<CopiedPoints> {
        let snapshots = self.observed.snapshots.classified();
        CopiedPoints::of(&self.etcd_cluster, &snapshots.copies)
    }

    pub(super) fn lineage(&self) -> &Lineage {
        self.lineage.get_or_init(|| {
            let observed = self.observed;
            let members = observed.member_list(self.name());
            let records = observed.records();
            let copies = self.copies();
            members.lineage(
                &self.all,
                LineageSources::new(&observed.volumes, &records, &copies),
            )
        })
    }

    /// Returns the points whose data nobody has discarded, newest first, including unusable ones.
    pub(super) fn undiscarded(&self) -> impl Iterator<Item = &RecoveryPoint> {
        self.lineage().branch(None).undiscarded(&self.all)
    }

    /// Like [`Self::up_to`], but without the data that had been discarded by then. A deleted
    /// cluster's points remain, because `--replace` restores them into its successor.
    pub(super) fn live_at(&self, at: Option<Timestamp>) -> impl Iterator<Item = &RecoveryPoint> {
        let branch = self.lineage().branch(at);
        let own = self.observed.member_list(self.name()).own_points(&self.all);
        self.up_to(at).filter(move |point| {
            let is_own = own.last().is_some_and(|oldest| point.slot >= oldest.slot);
            !is_own || branch.continuity(point.slot) != Continuity::Discarded
        })
    }

    /// Lists the data as a manual restore would see it, given this run's verdicts.
    pub(super) fn data(&self, now: Timestamp) -> DataCatalog {
        DataCatalog::new(
            &self.etcd_cluster,
            &self.all,
            self.observed.snapshots.classified(),
            &self.observed.volumes,
            now,
        )
    }

    /// Warns if a manual restore would consider scheduled copies, which a recovery never uses.
    pub(super) fn copies_warning(
        &self,
        limit: Option<Timestamp>,
        now: Timestamp,
    ) -> Option<Warning> {
        let wanted = DataRequest {
            limit,
            ..DataRequest::default()
        };
        let data = self.data(now);
        let copies = data.skipped_copies(&wanted)?;
        Some(copies.skipped_warning(&self.etcd_cluster, limit))
    }

    /// Returns the usable recovery points with no data from after `at`, newest first.
    pub(super) fn up_to(&self, at: Option<Timestamp>) -> impl Iterator<Item = &RecoveryPoint> {
        self.all
            .iter()
            .filter(move |point| is_within_time_limit(point, at) && point.is_valid())
    }

    /// Returns the newest usable recovery point with no data from after `at`.
    pub(super) fn newest_up_to(&self, at: Option<Timestamp>) -> Option<&RecoveryPoint> {
        self.up_to(at).next()
    }
}
