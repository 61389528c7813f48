//! The tags that each kops version writes on an etcd volume.

use crate::model::ec2::ids::{Cluster, EtcdClusterId};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::restore_tags::retirement::decode_saved_tags;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::backup_tags::decode_volume_tags;

/// Groups of kops versions that write the same tags (`pkg/model/master_volumes.go` and its
/// predecessors).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum KopsGeneration {
    /// kops up to 1.8, where protokube mounts the volumes and starts etcd.
    UpTo1_8,
    /// kops 1.9 to 1.25, which add `kubernetes.io/cluster/<cluster>`. etcd is started by
    /// etcd-manager or, for legacy etcd (up to 1.22), by protokube.
    UpTo1_25,
    /// kops 1.26 and later, which add `k8s.io/role/control-plane`. etcd-manager starts etcd.
    From1_26,
}

impl KopsGeneration {
    /// The generation to assume if no tags show one.
    pub(crate) const NEWEST: Self = Self::From1_26;

    fn is_newest(self) -> bool {
        // This has no wildcard, so that a new generation compiles only once `NEWEST` is revisited.
        match self {
            Self::UpTo1_8 | Self::UpTo1_25 => false,
            Self::NEWEST => true,
        }
    }

    /// Infers the generation from a volume's tags. Returns `None` if it is not one of this
    /// cluster's etcd volumes.
    pub(crate) fn from_tags(tags: &Tags, cluster: &Cluster) -> Option<Self> {
        let has_owned_tag = tags.contains_key(&format!("{}{cluster}", tags::OWNED_PREFIX));
        let in_cluster = has_owned_tag || tags::has_value(tags, tags::CLUSTER, cluster.as_str());
        if !in_cluster || tags::etcd_tags(tags).next().is_none() {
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

    /// Returns the newest generation seen on the cluster's volumes and snapshots.
    ///
    /// A snapshot may predate the last kops upgrade, and etcd-manager would not find a volume
    /// without the current tags. Defaults to the newest generation, since an extra tag is harmless
    /// until kops removes it.
    pub(crate) fn detect(volumes: &[Volume], snapshots: &[Snapshot], cluster: &Cluster) -> Self {
        let by_volumes = volumes
            .iter()
            .filter_map(|volume| Self::from_volume(volume, cluster));
        let by_snapshots = snapshots
            .iter()
            .filter_map(|snapshot| Self::from_snapshot(snapshot, cluster));
        let mut newest = None;
        for generation in by_volumes.chain(by_snapshots) {
            // No generation is newer, so skip decoding the remaining snapshots.
            if generation.is_newest() {
                return generation;
            }
            newest = newest.max(Some(generation));
        }
        newest.unwrap_or(Self::NEWEST)
    }

    /// Infers the generation from the volume tags saved on a snapshot. Uses only this tool's
    /// snapshots, because other tools may not copy every tag.
    fn from_snapshot(snapshot: &Snapshot, cluster: &Cluster) -> Option<Self> {
        if !tags::has_value(&snapshot.tags, tags::SNAPSHOT_CLUSTER, cluster.as_str()) {
            return None;
        }
        Self::from_tags(&decode_volume_tags(&snapshot.tags)?, cluster)
    }

    /// Infers the generation from a volume's current tags, or those it had before being retired.
    fn from_volume(volume: &Volume, cluster: &Cluster) -> Option<Self> {
        let before =
            decode_saved_tags(&volume.tags).and_then(|saved| Self::from_tags(&saved, cluster));
        let generation = Self::from_tags(&volume.tags, cluster).max(before)?;
        // kops creates only blank volumes, so any other may have been tagged manually and
        // incompletely. Trust its tags only if they show the newest generation.
        if !volume.was_created_blank() && !generation.is_newest() {
            return None;
        }
        Some(generation)
    }

    /// Returns the role tags that this generation may configure etcd-manager with. Empty if it
    /// predates etcd-manager.
    pub(crate) fn roles(self) -> &'static [&'static str] {
        match self {
            Self::UpTo1_8 => &[],
            Self::UpTo1_25 => &[tags::ROLE_MASTER],
            Self::From1_26 => &[tags::ROLE_CONTROL_PLANE, tags::ROLE_MASTER],
        }
    }

    /// Returns the tags that this generation writes in addition to those common to all generations.
    pub(crate) fn tags(self, etcd_cluster: &EtcdClusterId) -> Tags {
        let mut written = Tags::new();
        if self >= Self::UpTo1_25 {
            written.insert(etcd_cluster.owned_key(), tags::OWNED.to_owned());
        }
        if self >= Self::From1_26 {
            written.insert(
                tags::ROLE_CONTROL_PLANE.to_owned(),
                tags::ROLE_VALUE.to_owned(),
            );
        }
        written
    }
}
