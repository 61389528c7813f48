//! Which tags each version of kops writes on an etcd volume.

use crate::model::ec2::ids::{Cluster, EtcdClusterId};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::ROLES;
use crate::model::restore_marks::retirement::originals;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::marks::unpack;

/// Groups of kops versions that write the same tags (`pkg/model/master_volumes.go` and its
/// predecessors).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Generation {
    /// Up to 1.8. protokube mounts the volumes and starts etcd.
    UpTo1_8,
    /// 1.9 to 1.25, which also write `kubernetes.io/cluster/<cluster>`. etcd-manager starts etcd,
    /// or protokube if the cluster still has a legacy etcd (up to 1.22).
    UpTo1_25,
    /// Since 1.26, which also write `k8s.io/role/control-plane`. etcd-manager starts etcd.
    From1_26,
}

impl Generation {
    /// The generation that wrote a volume's tags. `None` if it is not an etcd volume of this
    /// cluster.
    pub(crate) fn of_tags(tags: &Tags, cluster: &Cluster) -> Option<Self> {
        let has_owned_tag = tags.contains_key(&format!("{}{cluster}", tags::OWNED_PREFIX));
        let is_of_cluster = has_owned_tag || tags::is(tags, tags::CLUSTER, cluster.as_str());
        if !is_of_cluster || tags::etcd_tags(tags).next().is_none() {
            return None;
        }
        if tags.contains_key(tags::ROLE_CONTROL_PLANE) {
            Some(Self::From1_26)
        } else if has_owned_tag {
            Some(Self::UpTo1_25)
        } else {
            Some(Self::UpTo1_8)
        }
    }

    /// The newest generation that the cluster's volumes and snapshots show. A snapshot may be older
    /// than the last upgrade of kops, and etcd-manager would not find a volume without the current
    /// tags. If nothing shows a generation, it is the newest one: an extra tag does no harm until
    /// kops removes it.
    pub(crate) fn known(volumes: &[Volume], snapshots: &[Snapshot], cluster: &Cluster) -> Self {
        let by_volumes = volumes
            .iter()
            .filter_map(|volume| Self::of_volume(volume, cluster));
        let by_snapshots = snapshots
            .iter()
            .filter_map(|snapshot| Self::of_snapshot(snapshot, cluster));
        let mut newest = None;
        for generation in by_volumes.chain(by_snapshots) {
            // None is newer, so the other snapshots need not be unpacked.
            if generation == Self::From1_26 {
                return generation;
            }
            newest = newest.max(Some(generation));
        }
        newest.unwrap_or(Self::From1_26)
    }

    /// The generation by the volume's tags that a snapshot has recorded. Only our snapshots count,
    /// because they have all of them. Other tools may have copied only some.
    fn of_snapshot(snapshot: &Snapshot, cluster: &Cluster) -> Option<Self> {
        if !tags::is(&snapshot.tags, tags::SNAPSHOT_CLUSTER, cluster.as_str()) {
            return None;
        }
        Self::of_tags(&unpack(&snapshot.tags)?, cluster)
    }

    /// The generation by the tags that a volume has, or had before it was retired.
    fn of_volume(volume: &Volume, cluster: &Cluster) -> Option<Self> {
        let before = originals(&volume.tags).and_then(|saved| Self::of_tags(&saved, cluster));
        let generation = Self::of_tags(&volume.tags, cluster).max(before)?;
        // kops never makes a volume from a snapshot: a person did, and may have left out tags. So
        // such a volume counts only if it has those of the newest generation.
        if volume.snapshot.is_some() && generation != Self::From1_26 {
            return None;
        }
        Some(generation)
    }

    /// The role tags with which this generation may have started etcd-manager. None: it starts etcd
    /// without it.
    pub(crate) fn roles(self) -> &'static [&'static str] {
        match self {
            Self::UpTo1_8 => &[],
            Self::UpTo1_25 => &[tags::ROLE_MASTER],
            Self::From1_26 => &ROLES,
        }
    }

    /// The tags that only some generations write.
    pub(crate) fn tags(self, etcd_cluster: &EtcdClusterId) -> Tags {
        let mut written = Tags::new();
        if self >= Self::UpTo1_25 {
            written.insert(etcd_cluster.owned_key(), tags::OWNED.to_owned());
        }
        if self >= Self::From1_26 {
            written.insert(tags::ROLE_CONTROL_PLANE.to_owned(), tags::ROLE.to_owned());
        }
        written
    }
}
