//! Classifies untrusted snapshots by whether they are in scope, and finds the etcd clusters for
//! which pruning must pause because of them.

use std::collections::{BTreeMap, BTreeSet};

use crate::model::ec2::ids::{Cluster, EtcdClusterId, Member};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::snapshot::ManagedSnapshot;
use crate::model::snapshot::backup_tags::etcd_cluster_digest;
use crate::model::snapshot::provenance::{TrustIssue, UntrustedSnapshot};

/// The untrusted snapshots in a listing.
#[derive(Debug, Default)]
pub(crate) struct UntrustedSnapshots {
    /// Version 0.1 snapshots that still have their tags and await migration, across all etcd
    /// clusters.
    pub unmigrated: Vec<UntrustedSnapshot>,
    /// The other untrusted snapshots that may belong to an etcd cluster in scope.
    pub in_scope: Vec<UntrustedSnapshot>,
    /// The clusters of those snapshots, where that is known.
    pub clusters: BTreeSet<Cluster>,
    /// The [digests](etcd_cluster_digest) of the etcd clusters with possibly tampered snapshots or
    /// a partly migrated point.
    pruning_paused: BTreeSet<String>,
}

impl UntrustedSnapshots {
    /// Classifies the untrusted snapshots. `trusted` must cover all etcd clusters, including those
    /// out of scope.
    pub(super) fn classify(
        untrusted: Vec<UntrustedSnapshot>,
        trusted: &[ManagedSnapshot],
        scope: &Scope,
    ) -> Self {
        let by_digest = etcd_clusters_by_digest(trusted);
        let mut classified = Self::default();
        for snapshot in untrusted {
            if snapshot.issue == TrustIssue::Unmigrated {
                classified.unmigrated.push(snapshot);
                continue;
            }
            // A snapshot without this tool's digest in its description was created elsewhere, so it
            // does not pause pruning.
            if let Some(digest) = &snapshot.etcd_cluster_digest {
                classified.pruning_paused.insert(digest.clone());
            }
            let named = named_etcd_clusters(&snapshot, &by_digest);
            let owner = named.iter().find(|id| scope.contains(id));
            classified
                .clusters
                .extend(owner.map(|id| id.cluster.clone()));
            if owner.is_some() || named.is_empty() {
                classified.in_scope.push(snapshot);
            }
        }
        for etcd_cluster in find_partly_migrated(&classified.unmigrated, trusted) {
            classified
                .pruning_paused
                .insert(etcd_cluster_digest(etcd_cluster));
        }
        classified
    }

    /// Returns whether pruning is paused for this etcd cluster, because its snapshots may have been
    /// tampered with or a point is partly migrated.
    pub(super) fn has_trust_issues(&self, etcd_cluster: &EtcdClusterId) -> bool {
        self.pruning_paused
            .contains(&etcd_cluster_digest(etcd_cluster))
    }
}

fn etcd_clusters_by_digest(trusted: &[ManagedSnapshot]) -> BTreeMap<String, &EtcdClusterId> {
    let etcd_clusters: BTreeSet<&EtcdClusterId> = trusted
        .iter()
        .map(|snapshot| &snapshot.member_ref.etcd_cluster)
        .collect();
    etcd_clusters
        .into_iter()
        .map(|etcd_cluster| (etcd_cluster_digest(etcd_cluster), etcd_cluster))
        .collect()
}

/// Returns the etcd clusters that the snapshot's description and its tags name, in that order. They
/// differ if the tags were changed.
fn named_etcd_clusters<'a>(
    snapshot: &'a UntrustedSnapshot,
    by_digest: &BTreeMap<String, &'a EtcdClusterId>,
) -> Vec<&'a EtcdClusterId> {
    let digest = snapshot.etcd_cluster_digest.as_ref();
    let by_description = digest.and_then(|digest| by_digest.get(digest).copied());
    by_description
        .into_iter()
        .chain(&snapshot.etcd_cluster)
        .collect()
}

/// Returns the etcd clusters with a recovery point in which only some version 0.1 snapshots have
/// been migrated. These etcd clusters are not pruned, because such a point lacks members and so
/// looks like a failed backup. If a point already has all its members, a version 0.1 snapshot in
/// the same slot is ignored, since anyone could have created it.
fn find_partly_migrated<'a>(
    unmigrated: &[UntrustedSnapshot],
    trusted: &'a [ManagedSnapshot],
) -> BTreeSet<&'a EtcdClusterId> {
    let missing = members_without_snapshot(trusted);
    let mut partly_migrated = BTreeSet::new();
    for snapshot in unmigrated {
        let Some(points) = snapshot.slot.and_then(|slot| missing.get(&slot)) else {
            continue;
        };
        for (&etcd_cluster, missing_members) in points {
            let named = snapshot.etcd_cluster.as_ref();
            let may_belong_to_point = named.is_none_or(|named| named == etcd_cluster);
            if may_belong_to_point && !missing_members.is_empty() {
                partly_migrated.insert(etcd_cluster);
            }
        }
    }
    partly_migrated
}

/// Returns the members that have no snapshot in each recovery point. The expected members come from
/// the member list of the point's first snapshot.
fn members_without_snapshot(
    trusted: &[ManagedSnapshot],
) -> BTreeMap<Slot, BTreeMap<&EtcdClusterId, BTreeSet<&Member>>> {
    let mut missing: BTreeMap<Slot, BTreeMap<&EtcdClusterId, BTreeSet<&Member>>> = BTreeMap::new();
    for snapshot in trusted {
        let members = missing
            .entry(snapshot.slot)
            .or_default()
            .entry(&snapshot.member_ref.etcd_cluster)
            .or_insert_with(|| snapshot.members.iter().collect());
        members.remove(&snapshot.member_ref.member);
    }
    missing
}
