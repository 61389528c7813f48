//! Sorts the doubtful snapshots: which of them concern a scope, and whose pruning they pause.

use std::collections::{BTreeMap, BTreeSet};

use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::snapshot::OurSnapshot;
use crate::model::snapshot::marks::etcd_cluster_digest;
use crate::model::snapshot::provenance::{Doubt, Doubtful};

/// The doubtful snapshots of a listing.
#[derive(Debug, Default)]
pub(crate) struct Doubts {
    /// Those of version 0.1 that still have their tags, of all etcd clusters. They wait for their migration.
    pub former: Vec<Doubtful>,
    /// The others, if they may be of an etcd cluster of the scope.
    pub in_scope: Vec<Doubtful>,
    /// The [digests](etcd_cluster_digest) of the etcd clusters whose snapshots somebody may have changed, or that have a half-migrated point.
    touched: BTreeSet<String>,
}

impl Doubts {
    /// `ours` are the snapshots of all etcd clusters, also of those outside the scope.
    pub(super) fn sort(doubtful: Vec<Doubtful>, ours: &[OurSnapshot], scope: &Scope) -> Self {
        let by_digest = etcd_clusters_by_digest(ours);
        let mut doubts = Self::default();
        for snapshot in doubtful {
            if snapshot.doubt == Doubt::Former {
                doubts.former.push(snapshot);
                continue;
            }
            // Without our digest in its description, somebody else made it, so it pauses nothing.
            if let Some(digest) = &snapshot.etcd_cluster_digest {
                doubts.touched.insert(digest.clone());
            }
            if may_be_in_scope(&snapshot, &by_digest, scope) {
                doubts.in_scope.push(snapshot);
            }
        }
        for etcd_cluster in half_migrated(&doubts.former, ours) {
            doubts.touched.insert(etcd_cluster_digest(etcd_cluster));
        }
        doubts
    }

    /// Whether somebody may have changed snapshots of this etcd cluster, or one of its points is half migrated. If so, nothing of it is
    /// pruned.
    pub(super) fn is_touched(&self, etcd_cluster: &EtcdClusterId) -> bool {
        self.touched.contains(&etcd_cluster_digest(etcd_cluster))
    }
}

fn etcd_clusters_by_digest(ours: &[OurSnapshot]) -> BTreeMap<String, &EtcdClusterId> {
    let etcd_clusters: BTreeSet<&EtcdClusterId> = ours
        .iter()
        .map(|snapshot| &snapshot.member_ref.etcd_cluster)
        .collect();
    etcd_clusters
        .into_iter()
        .map(|etcd_cluster| (etcd_cluster_digest(etcd_cluster), etcd_cluster))
        .collect()
}

/// Whether the snapshot names an etcd cluster of the scope, or none at all. Somebody may have
/// changed the tags, so the description counts too.
fn may_be_in_scope(
    snapshot: &Doubtful,
    by_digest: &BTreeMap<String, &EtcdClusterId>,
    scope: &Scope,
) -> bool {
    let digest = snapshot.etcd_cluster_digest.as_ref();
    let by_description = digest.and_then(|digest| by_digest.get(digest).copied());
    match (by_description, &snapshot.etcd_cluster) {
        (None, None) => true,
        (Some(named), None) | (None, Some(named)) => scope.contains(named),
        (Some(by_description), Some(by_tags)) => {
            scope.contains(by_description) || scope.contains(by_tags)
        }
    }
}

/// The etcd clusters of which a migration has taken over only a part of a recovery point. They are
/// not pruned: the part would look like the remains of a failed backup. A snapshot of 0.1 in the slot of a complete point pauses nothing: anybody could have made it.
fn half_migrated<'a>(former: &[Doubtful], ours: &'a [OurSnapshot]) -> BTreeSet<&'a EtcdClusterId> {
    let missing = members_without_snapshot(ours);
    let mut half_migrated = BTreeSet::new();
    for snapshot in former {
        let Some(points) = snapshot.slot.and_then(|slot| missing.get(&slot)) else {
            continue;
        };
        for (&etcd_cluster, missing_members) in points {
            let named = snapshot.etcd_cluster.as_ref();
            let may_be_of_point = named.is_none_or(|named| named == etcd_cluster);
            if may_be_of_point && !missing_members.is_empty() {
                half_migrated.insert(etcd_cluster);
            }
        }
    }
    half_migrated
}

/// For each recovery point: the members that its first snapshot lists, and that have none in it.
fn members_without_snapshot(
    ours: &[OurSnapshot],
) -> BTreeMap<Slot, BTreeMap<&EtcdClusterId, BTreeSet<&Member>>> {
    let mut missing: BTreeMap<Slot, BTreeMap<&EtcdClusterId, BTreeSet<&Member>>> = BTreeMap::new();
    for snapshot in ours {
        let members = missing
            .entry(snapshot.slot)
            .or_default()
            .entry(&snapshot.member_ref.etcd_cluster)
            .or_insert_with(|| snapshot.members.iter().collect());
        members.remove(&snapshot.member_ref.member);
    }
    missing
}
