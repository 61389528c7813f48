//! Types shared by `accept_deletion` and `accept_data`, which both record an operator's
//! confirmation in a tag.

use jiff::Timestamp;

use crate::model::ec2::ids::{Cluster, EtcdCluster, SnapshotId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::Tags;

/// The cluster or etcd cluster that an operator's confirmation applies to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcceptanceTarget {
    pub(super) cluster: Cluster,
    /// A single etcd cluster, or `None` for the whole cluster.
    pub(super) etcd_cluster: Option<EtcdCluster>,
}

impl AcceptanceTarget {
    pub(super) fn scope(&self) -> Scope {
        Scope {
            clusters: ClusterSet::ALL.only([self.cluster.clone()]),
            etcd_cluster: self.etcd_cluster.clone(),
        }
    }
}

/// The tag writes that record an operator's confirmation. They are idempotent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcceptancePlan {
    /// The tag to write.
    pub tags: Tags,
    /// The snapshots to tag, grouped by recovery point, in write order. One tagged snapshot per
    /// point is enough to record the confirmation, so a snapshot at the tag limit does not block
    /// the operation.
    pub points: Vec<Vec<SnapshotId>>,
}

impl AcceptancePlan {
    pub(super) fn new(key: &str, points: Vec<Vec<SnapshotId>>, now: Timestamp) -> Self {
        Self {
            tags: Tags::from([(key.to_owned(), Slot::at(now).to_string())]),
            points,
        }
    }
}
