//! Which tags each version of kops writes on an etcd volume.

use crate::model::ec2::ids::{Cluster, EtcdClusterId};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::ROLES;
use crate::model::restore_marks::parking::originals;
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
        let owned = tags.contains_key(&format!("{}{cluster}", tags::OWNED_PREFIX));
        let is_of_cluster = owned || tags::is(tags, tags::CLUSTER, cluster.as_str());
        tags::etcd_tags(tags).next().filter(|_| is_of_cluster)?;
        Some(match (tags.contains_key(tags::ROLE_CONTROL_PLANE), owned) {
            (true, _) => Self::From1_26,
            (false, true) => Self::UpTo1_25,
            (false, false) => Self::UpTo1_8,
        })
    }

    /// The newest generation that the cluster's volumes and snapshots show. A snapshot may be older
    /// than the last upgrade of kops, and etcd-manager would not find a volume without the current
    /// tags. If nothing shows a generation, it is the newest one: an extra tag does no harm until
    /// kops removes it.
    pub(crate) fn known(volumes: &[Volume], snapshots: &[Snapshot], cluster: &Cluster) -> Self {
        let of_volumes = volumes
            .iter()
            .map(|volume| Self::of_volume(volume, cluster));
        let is_of_cluster = |tags: &&Tags| tags::is(tags, tags::SNAPSHOT_CLUSTER, cluster.as_str());
        // Other tools may have copied only some of the volume's tags to their snapshots. Ours have
        // all of them.
        let ours = snapshots
            .iter()
            .map(|snapshot| &snapshot.tags)
            .filter(is_of_cluster);
        let of_snapshots = ours.map(|tags| Self::of_tags(&unpack(tags)?, cluster));
        let mut known = None;
        for told in of_volumes.chain(of_snapshots) {
            known = known.max(told);
            if known == Some(Self::From1_26) {
                break;
            }
        }
        known.unwrap_or(Self::From1_26)
    }

    /// The generation by the tags that a volume has, or had before it was retired. A volume that
    /// was made from a snapshot does not count, because kops never makes one: a person did, and may
    /// have left out tags.
    fn of_volume(volume: &Volume, cluster: &Cluster) -> Option<Self> {
        let before = originals(&volume.tags).and_then(|tags| Self::of_tags(&tags, cluster));
        let told = Self::of_tags(&volume.tags, cluster).max(before)?;
        (volume.snapshot.is_none() || told == Self::From1_26).then_some(told)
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
        let owned =
            (self >= Self::UpTo1_25).then(|| (etcd_cluster.owned_key(), tags::OWNED.to_owned()));
        let role = (self >= Self::From1_26)
            .then(|| (tags::ROLE_CONTROL_PLANE.to_owned(), tags::ROLE.to_owned()));
        owned.into_iter().chain(role).collect()
    }
}
