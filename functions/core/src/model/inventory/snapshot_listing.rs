//! A cluster's snapshots as EC2 listed them, for planners that also need their tags.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::slice;
use std::sync::OnceLock;

use super::classified::ClassifiedSnapshots;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::{ManagedSnapshot, Snapshot};

/// Listed snapshots. They are classified and grouped on first use, and again after a change.
#[derive(Clone, Default)]
pub struct SnapshotListing {
    listed: Vec<Snapshot>,
    classified: OnceLock<ClassifiedSnapshots>,
    points: OnceLock<BTreeMap<EtcdClusterId, Vec<RecoveryPoint>>>,
}

impl SnapshotListing {
    pub(crate) fn classified(&self) -> &ClassifiedSnapshots {
        self.classified.get_or_init(|| self.listed.iter().collect())
    }

    /// Returns this tool's snapshots that pass all trust checks.
    pub(crate) fn trusted(&self) -> &[ManagedSnapshot] {
        &self.classified().trusted
    }

    /// Returns an etcd cluster's recovery points, newest first.
    pub(crate) fn points(&self, id: &EtcdClusterId) -> &[RecoveryPoint] {
        let points = self
            .points
            .get_or_init(|| group_points(self.trusted().to_vec()));
        points.get(id).map_or(&[], Vec::as_slice)
    }
}

impl From<Vec<Snapshot>> for SnapshotListing {
    fn from(listed: Vec<Snapshot>) -> Self {
        Self {
            listed,
            ..Self::default()
        }
    }
}

impl FromIterator<Snapshot> for SnapshotListing {
    fn from_iter<T: IntoIterator<Item = Snapshot>>(snapshots: T) -> Self {
        Vec::from_iter(snapshots).into()
    }
}

impl Deref for SnapshotListing {
    type Target = Vec<Snapshot>;

    fn deref(&self) -> &Self::Target {
        &self.listed
    }
}

impl DerefMut for SnapshotListing {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.classified.take();
        self.points.take();
        &mut self.listed
    }
}

impl<'a> IntoIterator for &'a SnapshotListing {
    type Item = &'a Snapshot;
    type IntoIter = slice::Iter<'a, Snapshot>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'a> IntoIterator for &'a mut SnapshotListing {
    type Item = &'a mut Snapshot;
    type IntoIter = slice::IterMut<'a, Snapshot>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}

impl PartialEq for SnapshotListing {
    fn eq(&self, other: &Self) -> bool {
        self.listed == other.listed
    }
}

impl Eq for SnapshotListing {}

impl fmt::Debug for SnapshotListing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.listed.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::fixtures::managed_snapshot;
    use crate::model::snapshot::SnapshotState::Completed;

    #[test]
    fn changed_listing_is_classified_again() {
        let backup = managed_snapshot("2026-11-23T01:00:00Z", "a", Completed);
        let id = &backup.member_ref.etcd_cluster;
        let mut listing = SnapshotListing::from(vec![backup.to_ec2_snapshot()]);
        assert_eq!((listing.trusted().len(), listing.points(id).len()), (1, 1));

        listing[0].tags.clear();

        assert_eq!((listing.trusted().len(), listing.points(id).len()), (0, 0));
    }
}
