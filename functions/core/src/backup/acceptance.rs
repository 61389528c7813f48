//! What `accept_deletion` and `accept_data` share: both record an operator's word in a tag.

use jiff::Timestamp;

use crate::model::ec2::ids::{Cluster, EtcdCluster, SnapshotId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::Tags;

/// What the operator's confirmation is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    pub(super) cluster: Cluster,
    /// `None` if it is the whole cluster.
    pub(super) only: Option<EtcdCluster>,
}

impl Subject {
    pub(super) fn scope(&self) -> Scope {
        Scope {
            clusters: ClusterSet::Named([self.cluster.clone()].into()),
            etcd_cluster: self.only.clone(),
        }
    }
}

/// What to write. Writing it twice does no harm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acceptance {
    /// The tag.
    pub tags: Tags,
    /// The snapshots of each point, in the order of writing. One of each point is enough, so a
    /// snapshot without room for another tag is no obstacle.
    pub points: Vec<Vec<SnapshotId>>,
}

impl Acceptance {
    pub(super) fn new(key: &str, points: Vec<Vec<SnapshotId>>, now: Timestamp) -> Self {
        Self {
            tags: Tags::from([(key.to_owned(), Slot::at(now).to_string())]),
            points,
        }
    }
}
