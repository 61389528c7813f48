//! Determines an etcd cluster's members and their volumes.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use crate::model::ec2::ids::{EtcdClusterId, Member, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::{Volume, is_blank};
use crate::model::kops::discovery::listed_members;
use crate::model::lineage::{Lineage, LineageSources};
use crate::model::point::deletion::{split_by_cluster, was_deleted};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::removal::removed_volumes;
use crate::model::point::self_listed::SelfListedMembers;

/// What the recovery points show about the membership, where the volumes' tags are misleading.
#[derive(Debug, Default)]
pub(crate) struct TagCorrections {
    /// The volumes of members that have been removed from etcd.
    pub removed: BTreeSet<VolumeId>,
    pub self_listed: SelfListedMembers,
}

impl TagCorrections {
    pub(crate) fn from_points(newest_first: &[RecoveryPoint]) -> Self {
        Self {
            removed: removed_volumes(newest_first),
            self_listed: SelfListedMembers::from_points(newest_first),
        }
    }
}

/// An etcd cluster's members and volumes according to the volume tags, with leftover volumes kept
/// separate.
#[derive(Debug, Clone)]
pub(crate) struct MemberList<'a> {
    /// The members listed in the tag of any of `volumes`.
    pub members: BTreeSet<Member>,
    pub volumes: Vec<(Member, &'a Volume)>,
    /// Detached volumes whose members etcd has removed and no other volume lists.
    pub leftover: Vec<(Member, &'a Volume)>,
    /// The creation time of the oldest volume in the kops cluster's other etcd clusters. That
    /// volume shows that the kops cluster has not been deleted since this time. Set only for
    /// `main`.
    alive_since: Option<Timestamp>,
    /// All listed volumes, including retired ones and those of other etcd clusters.
    pub(super) all_volumes: &'a [Volume],
}

impl<'a> MemberList<'a> {
    /// Builds the member list from the volumes of all etcd clusters.
    pub(crate) fn from_volumes(
        etcd_cluster: &EtcdClusterId,
        all_volumes: &'a [Volume],
        corrections: &TagCorrections,
    ) -> Self {
        let mut volumes = tagged_volumes(etcd_cluster, all_volumes);
        let may_be_leftover =
            |volume: &Volume| !volume.is_attached() && corrections.removed.contains(&volume.id);
        let others = volumes
            .iter()
            .filter(|(_, volume)| !may_be_leftover(volume));
        let members = collect_listed_members(
            others.map(|(_, volume)| *volume).collect(),
            etcd_cluster,
            corrections,
        );
        let leftover = volumes
            .extract_if(.., |(member, volume)| {
                may_be_leftover(volume) && !members.contains(member)
            })
            .collect();
        volumes.retain(|(_, volume)| !volume.is_deleting_or_deleted());
        Self {
            members,
            volumes,
            leftover,
            alive_since: alive_since(etcd_cluster, all_volumes),
            all_volumes,
        }
    }

    /// Returns whether every member has a volume and every volume lists all members.
    pub(crate) fn is_consistent(&self, etcd_cluster: &EtcdClusterId) -> bool {
        let with_volume: BTreeSet<Member> = self
            .volumes
            .iter()
            .map(|(member, _)| member.clone())
            .collect();
        self.volumes.iter().all(|(_, volume)| {
            listed_members(&volume.tags, etcd_cluster).as_ref() == Some(&with_volume)
        })
    }

    pub(crate) fn is_leftover(&self, volume: &VolumeId) -> bool {
        self.leftover
            .iter()
            .any(|(_, leftover)| leftover.id == *volume)
    }

    /// Returns a warning that lists any leftover volumes, followed by `consequence`.
    pub(crate) fn leftover_warning(
        &self,
        etcd_cluster: &EtcdClusterId,
        consequence: impl Into<Text>,
    ) -> Option<Warning> {
        if self.leftover.is_empty() {
            return None;
        }
        let labels: BTreeSet<String> = self
            .leftover
            .iter()
            .map(|(member, volume)| format!("{member} ({})", volume.id))
            .collect();
        let labels = join(&labels);
        let message = text![
            "{etcd_cluster} has removed members whose volumes are left over: {labels}. ",
            consequence.into()
        ];
        Some(etcd_cluster.warning(WarningType::VolumeLeftOver, message))
    }

    /// Returns whether volumes exist and kops created all of them blank after `point`.
    pub(crate) fn is_all_blank_since(&self, point: &RecoveryPoint) -> bool {
        let is_new = |volume: &Volume| {
            let mut snapshots = point.snapshots.iter();
            snapshots.all(|snapshot| {
                snapshot.volume.id != volume.id && is_blank(volume, snapshot.started)
            })
        };
        !self.volumes.is_empty() && self.volumes.iter().all(|(_, volume)| is_new(volume))
    }

    /// Returns whether a restore has replaced all of this point's volumes.
    pub(crate) fn is_restored_since(&self, point: &RecoveryPoint) -> bool {
        let is_in_point = |volume: &Volume| {
            point
                .snapshots
                .iter()
                .any(|snapshot| snapshot.volume.id == volume.id)
        };
        self.volumes
            .iter()
            .any(|(_, volume)| volume.snapshot.is_some())
            && !self.volumes.iter().any(|(_, volume)| is_in_point(volume))
    }

    /// Returns the current cluster's points, newest first, excluding those of a deleted cluster
    /// with the same name.
    pub(crate) fn own_points<'p>(&self, points: &'p [RecoveryPoint]) -> &'p [RecoveryPoint] {
        let first_created = self.volumes.iter().map(|(_, volume)| volume.created).min();
        let is_recreated = |newest| {
            self.is_all_blank_since(newest)
                && first_created.is_some_and(|created| was_deleted(newest, created))
        };
        let mut count = 0;
        for cluster_points in split_by_cluster(points) {
            let newest = &cluster_points[0];
            let still_exists = self
                .alive_since
                .is_some_and(|since| since <= newest.started());
            if !still_exists && (count > 0 || is_recreated(newest)) {
                break;
            }
            count += cluster_points.len();
        }
        &points[..count]
    }

    /// Traces the points, including those of deleted clusters with the same name.
    pub(crate) fn lineage(&self, points: &[RecoveryPoint], sources: LineageSources<'_>) -> Lineage {
        let sources = LineageSources {
            members: &self.volumes,
            deleted_points: points.len() - self.own_points(points).len(),
            ..sources
        };
        Lineage::trace(points, sources)
    }
}

/// Returns the volumes tagged for this etcd cluster, each with the member that it claims.
fn tagged_volumes<'a>(
    etcd_cluster: &EtcdClusterId,
    all_volumes: &'a [Volume],
) -> Vec<(Member, &'a Volume)> {
    let (etcd_key, owned_key) = (etcd_cluster.etcd_key(), etcd_cluster.owned_key());
    let mut tagged = Vec::new();
    for volume in all_volumes {
        let in_cluster =
            tags::has_value(&volume.tags, tags::CLUSTER, etcd_cluster.cluster.as_str())
                || tags::has_value(&volume.tags, &owned_key, tags::OWNED);
        if in_cluster
            && let Some(value) = volume.tags.get(&etcd_key)
            && let Some(Ok(member)) = value.trim().split('/').next().map(Member::parse)
        {
            tagged.push((member, volume));
        }
    }
    tagged
}

/// Returns the members listed in the volumes' tags. Volumes being deleted keep their tags, but
/// count only if there are no others.
fn collect_listed_members(
    mut volumes: Vec<&Volume>,
    etcd_cluster: &EtcdClusterId,
    corrections: &TagCorrections,
) -> BTreeSet<Member> {
    if !volumes.iter().all(|volume| volume.is_deleting_or_deleted()) {
        volumes.retain(|volume| !volume.is_deleting_or_deleted());
    }
    volumes
        .iter()
        .filter_map(|volume| listed_members(&volume.tags, etcd_cluster))
        .flat_map(|listed| corrections.self_listed.complete(listed))
        .collect()
}

fn alive_since(etcd_cluster: &EtcdClusterId, all_volumes: &[Volume]) -> Option<Timestamp> {
    if !etcd_cluster.is_main() {
        return None;
    }
    let is_sibling_volume = |volume: &&Volume| {
        tags::has_value(&volume.tags, tags::CLUSTER, etcd_cluster.cluster.as_str())
            && tags::etcd_tags(&volume.tags).any(|(name, _)| name != etcd_cluster.name.as_str())
    };
    all_volumes
        .iter()
        .filter(is_sibling_volume)
        .filter(|volume| !volume.is_deleting_or_deleted())
        .map(|volume| volume.created)
        .min()
}
