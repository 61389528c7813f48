//! What the source region has of each etcd cluster, as its own stack would judge it.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::inventory::account::AccountInventory;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::lineage::usable::{DataNeed, UsablePoint};
use crate::model::lineage::{Continuity, Lineage};
use crate::model::members::HealthSignals;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};
use crate::model::trial::is_trial_cluster;

pub(super) type Source = BTreeMap<EtcdClusterId, SourceEtcdCluster>;

#[derive(Default)]
pub(super) struct SourceEtcdCluster {
    /// Newest first.
    pub points: Vec<RecoveryPoint>,
    /// Newest first, without the data that has been discarded.
    usable: Vec<UsablePoint>,
    /// `None` if the source could not be listed, or lacks the etcd cluster.
    lineage: Option<Lineage>,
    pub is_deleted: bool,
    /// The first point of the last new etcd that counts as accepted.
    pub accepted_data: Option<Slot>,
}

/// Returns the source's etcd clusters that have volumes or trusted points, except those of trials.
pub(super) fn etcd_clusters(listing: Ec2Listing, scope: &Scope, now: Timestamp) -> Source {
    let signals = HealthSignals::from_volumes(&listing.volumes);
    let inventory = AccountInventory::new(signals, listing.snapshots, scope, now);
    let mut source = Source::new();
    for state in inventory.into_states(Slot::at(now)) {
        let is_deleted = state.is_deleted();
        let is_trial = is_trial_cluster(state.etcd_cluster.cluster.as_str());
        if is_trial || (is_deleted && state.points.is_empty()) {
            continue;
        }
        let mut usable = state
            .lineage()
            .usable_points(&state.points, &listing.volumes, now);
        usable.retain(|point| point.continuity != Continuity::Discarded);
        let tagged = state
            .points
            .iter()
            .find(|point| point.all_snapshots().any(|it| it.data_accepted));
        let tagged = tagged.map(|point| point.slot);
        let etcd_cluster = SourceEtcdCluster {
            accepted_data: tagged.max(state.lineage().branch(None).first_of_new_etcd()),
            lineage: Some(state.lineage().clone()),
            points: state.points,
            usable,
            is_deleted,
        };
        source.insert(state.etcd_cluster, etcd_cluster);
    }
    source
}

impl SourceEtcdCluster {
    pub(super) fn newest(&self) -> Option<&UsablePoint> {
        self.usable.first()
    }

    /// Returns the newest recommendable point that nothing casts doubt on. A later one may be an
    /// empty etcd, or one that `verify` cannot read.
    pub(super) fn recommended(&self) -> Option<&UsablePoint> {
        self.usable.iter().find(|point| {
            let is_in_doubt = !point.continuity.is_wanted() || point.need == DataNeed::Override;
            point.is_recommendable() && !is_in_doubt
        })
    }

    /// Returns whether any point holds an empty etcd, or would not start.
    pub(super) fn has_unwanted_points(&self) -> bool {
        !self.usable.iter().all(UsablePoint::is_recommendable)
    }

    /// Returns whether the source's data has this point's writes. The point may be pruned there.
    pub(super) fn has_writes_from(&self, slot: Slot) -> bool {
        let lineage = self.lineage.as_ref();
        lineage.is_some_and(|lineage| lineage.has_writes_from(slot.time()))
    }

    pub(super) fn usable(&self, slot: Slot) -> Option<&UsablePoint> {
        self.usable.iter().find(|point| point.slot == slot)
    }

    pub(super) fn point(&self, slot: Slot) -> Option<&RecoveryPoint> {
        self.points.iter().find(|point| point.slot == slot)
    }

    /// Returns the snapshots to copy. They include those of leftover volumes, because only
    /// verification shows that they are leftovers.
    pub(super) fn originals(&self, usable: &UsablePoint) -> Vec<&ManagedSnapshot> {
        let Some(point) = self.point(usable.slot) else {
            return Vec::new();
        };
        let mut members = point.selected_snapshots();
        members.retain(|member, _| usable.members.contains(member));
        let leftovers = point.leftover.iter();
        let leftovers = leftovers.filter(|it| it.state == SnapshotState::Completed && !it.archived);
        leftovers.chain(members.into_values()).collect()
    }
}
