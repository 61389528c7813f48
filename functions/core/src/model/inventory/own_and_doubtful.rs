//! Sorts the snapshots of a listing while they are read: ours, doubtful ones, and others of an etcd
//! cluster.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::sync::Arc;

use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use crate::model::ec2::ids::{EtcdClusterId, Member, MemberRef, SnapshotId};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Membership};
use crate::model::inventory::former::migration_warnings;
use crate::model::recovery::record::Record;
use crate::model::snapshot::marks::NamesInTags;
use crate::model::snapshot::provenance::{Doubt, Doubtful, Provenance, provenance};
use crate::model::snapshot::{OurSnapshot, Snapshot};

/// Our snapshots of a listing, and the doubtful ones. An account may have a hundred thousand
/// snapshots. To save memory, this does not keep their tags, and stores values that are equal only
/// once.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OwnAndDoubtful {
    /// The snapshots that count.
    pub ours: Vec<OurSnapshot>,
    /// Snapshots that have our mark, but are not ours.
    pub doubtful: Vec<Doubtful>,
    /// Snapshots that others took or copied, if their tags name an etcd cluster.
    pub others: Vec<ForeignSnapshot>,
    /// The records of recoveries, which are in the tags of our snapshots.
    pub recoveries: Vec<Record>,
    common: Common,
}

/// A snapshot of an etcd cluster that this tool did not take.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ForeignSnapshot {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// When it was taken or copied, according to EC2.
    pub started: Timestamp,
    /// The etcd cluster that its tags name.
    pub etcd_cluster: Arc<EtcdClusterId>,
    /// The member that its tags name.
    pub member: Option<Member>,
    /// For a copy of one of ours: the slot of the original.
    pub slot: Option<Slot>,
    /// Whether it is a copy, so that its volume may have been in another region.
    pub is_copy: bool,
    /// Whether it has our marks: it is a copy of one of ours.
    pub is_marked: bool,
}

impl OwnAndDoubtful {
    /// Adds the result of another listing. A snapshot that is in both counts once. If somebody
    /// changed its marks between the two listings, it is ours in one and doubtful in the other.
    /// Then nothing of its etcd cluster is pruned.
    pub fn join(&mut self, other: Self) {
        self.ours.extend(other.ours);
        self.ours.sort_unstable_by(|a, b| a.id.cmp(&b.id));
        self.ours.dedup_by(|a, b| a.id == b.id);
        self.doubtful.extend(other.doubtful);
        self.doubtful
            .sort_unstable_by(|a, b| a.snapshot.cmp(&b.snapshot));
        self.doubtful.dedup_by(|a, b| a.snapshot == b.snapshot);
        self.others.extend(other.others);
        self.others
            .sort_unstable_by(|a, b| a.snapshot.cmp(&b.snapshot));
        self.others.dedup_by(|a, b| a.snapshot == b.snapshot);
        self.recoveries.extend(other.recoveries);
        self.common.member_refs.extend(other.common.member_refs);
    }

    /// All etcd clusters of which there is a snapshot, whether it counts or not.
    #[must_use]
    pub fn etcd_clusters(&self) -> BTreeSet<&EtcdClusterId> {
        let ours = self
            .common
            .member_refs
            .iter()
            .map(|member_ref| &member_ref.etcd_cluster);
        let doubtful = self
            .doubtful
            .iter()
            .filter_map(|snapshot| snapshot.etcd_cluster.as_ref());
        ours.chain(doubtful)
            .chain(self.others.iter().map(|other| &*other.etcd_cluster))
            .collect()
    }

    /// Our snapshots of these etcd clusters, and [warnings](Self::doubtful_warnings) about the
    /// doubtful ones.
    pub(crate) fn within(
        self,
        is_meant: impl Fn(&EtcdClusterId) -> bool,
    ) -> (Vec<OurSnapshot>, Vec<Warning>) {
        let warnings = self.doubtful_warnings(&is_meant);
        let mut ours = self.ours;
        ours.retain(|snapshot| is_meant(&snapshot.member_ref.etcd_cluster));
        (ours, warnings)
    }

    /// Warnings about the doubtful snapshots that may be of these etcd clusters. Those of version
    /// 0.1 come first, with one warning for each etcd cluster.
    pub(crate) fn doubtful_warnings(
        &self,
        is_meant: impl Fn(&EtcdClusterId) -> bool,
    ) -> Vec<Warning> {
        let mut warnings = migration_warnings(&self.doubtful, &is_meant);
        for snapshot in &self.doubtful {
            let may_be_meant = snapshot.etcd_cluster.as_ref().is_none_or(&is_meant);
            if snapshot.doubt != Doubt::Former && may_be_meant {
                warnings.push(snapshot.warning());
            }
        }
        warnings
    }

    fn add(&mut self, snapshot: &Snapshot) {
        match provenance(snapshot) {
            Provenance::Ours(mut ours) => {
                self.common.share(&mut ours);
                self.ours.push(*ours);
                self.recoveries.extend(Record::on(snapshot));
            }
            Provenance::Doubtful(mut doubtful) => {
                if let Some(keys) = &mut doubtful.only_kops_tags {
                    share(&mut self.common.kops_tags, keys);
                }
                self.doubtful.push(doubtful);
            }
            provenance @ (Provenance::Copy | Provenance::Foreign) => {
                if let Some(mut other) = ForeignSnapshot::read(snapshot, &provenance) {
                    share(&mut self.common.etcd_clusters, &mut other.etcd_cluster);
                    self.others.push(other);
                }
            }
        }
    }
}

impl ForeignSnapshot {
    /// `None` if the snapshot's tags name no etcd cluster.
    fn read(snapshot: &Snapshot, provenance: &Provenance) -> Option<Self> {
        let named = NamesInTags::by(&snapshot.tags)?;
        let membership = named.member.and_then(|value| Membership::parse(value).ok());
        let slot = snapshot.tags.get(tags::RECOVERY_POINT);
        Some(Self {
            snapshot: snapshot.id.clone(),
            started: snapshot.started,
            etcd_cluster: Arc::new(named.etcd_cluster()?),
            member: membership.map(|membership| membership.member),
            slot: slot.and_then(|slot| Slot::parse(slot)),
            is_copy: snapshot.is_copy(),
            is_marked: matches!(provenance, Provenance::Copy),
        })
    }
}

impl<S: Borrow<Snapshot>> Extend<S> for OwnAndDoubtful {
    fn extend<T: IntoIterator<Item = S>>(&mut self, snapshots: T) {
        for snapshot in snapshots {
            self.add(snapshot.borrow());
        }
    }
}

impl<S: Borrow<Snapshot>> FromIterator<S> for OwnAndDoubtful {
    fn from_iter<T: IntoIterator<Item = S>>(snapshots: T) -> Self {
        let mut sorted = Self::default();
        sorted.extend(snapshots);
        sorted
    }
}

/// The values that several snapshots share.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct Common {
    member_refs: BTreeSet<Arc<MemberRef>>,
    members: BTreeSet<Arc<BTreeSet<Member>>>,
    volumes: BTreeSet<Arc<RecordedVolume>>,
    etcd_clusters: BTreeSet<Arc<EtcdClusterId>>,
    kops_tags: BTreeSet<Arc<BTreeSet<String>>>,
}

impl Common {
    fn share(&mut self, snapshot: &mut OurSnapshot) {
        share(&mut self.member_refs, &mut snapshot.member_ref);
        share(&mut self.members, &mut snapshot.members);
        share(&mut self.volumes, &mut snapshot.volume);
    }
}

/// Replaces the value by an equal one that is already stored, or else stores it.
fn share<T: Ord>(stored: &mut BTreeSet<Arc<T>>, value: &mut Arc<T>) {
    if let Some(equal) = stored.get(value) {
        *value = Arc::clone(equal);
    } else {
        stored.insert(Arc::clone(value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::fixtures::our_snapshot;
    use crate::model::snapshot::SnapshotState::Completed;

    fn at(hour: u8) -> Snapshot {
        our_snapshot(&format!("2026-11-23T0{hour}:00:00Z"), "a", Completed).observed()
    }

    #[test]
    fn what_snapshots_have_in_common_is_kept_once() {
        let sorted: OwnAndDoubtful = [at(1), at(2)].into_iter().collect();
        let [one, other] = &sorted.ours[..] else {
            panic!("{sorted:?}")
        };
        assert_eq!(Some(one), at(1).ours().as_ref());
        assert!(Arc::ptr_eq(&one.member_ref, &other.member_ref));
        assert!(Arc::ptr_eq(&one.members, &other.members));
        assert!(Arc::ptr_eq(&one.volume, &other.volume));
    }

    #[test]
    fn a_snapshot_that_is_on_two_listings_counts_once() {
        let doubtful = at(3).tagged("etcd-backup/volume", "?");
        let mut sorted: OwnAndDoubtful = [&at(2), &doubtful, &at(1).copied()].into_iter().collect();
        sorted.join([at(1), at(2), doubtful, at(1).copied()].iter().collect());
        assert_eq!(
            sorted.ours,
            [at(1), at(2)].map(|one| one.ours().expect("ours"))
        );
        assert_eq!((sorted.doubtful.len(), sorted.others.len()), (1, 1));
    }
}
