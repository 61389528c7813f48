//! Finds data that is newer than a recovery point, and that the operator can still keep.

use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::ids::Member;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::lineage::Lineage;
use crate::model::lineage::usable::is_awaited;
use crate::model::members::MembershipHealth;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::time_limit::is_within_time_limit;
use crate::model::raft::etcdctl::EtcdctlVersion;

/// The time window in which one kops run creates all of its blank volumes.
const KOPS_CREATION_WINDOW: SignedDuration = SignedDuration::from_mins(1);

impl<'a> MembershipHealth<'a> {
    /// Returns the volumes from which `recover` might rebuild etcd, which it cannot do with etcd 2.
    /// They are the survivors', and the new ones on which a member may have joined.
    pub(crate) fn rebuild_sources(&self) -> Vec<&(Member, &'a Volume)> {
        if !self.needs_recovery() || self.etcdctl == EtcdctlVersion::V2 {
            return Vec::new();
        }
        let survivors = self.survivors();
        let volumes = self.member_list.volumes.iter();
        let sources = volumes.filter(|(member, volume)| {
            let is_unverified = self
                .unverified
                .get(member)
                .is_some_and(|it| it.id == volume.id);
            survivors.contains(member) || (is_unverified && self.may_have_joined_on(volume))
        });
        sources.collect()
    }

    /// Returns whether this volume was created blank, but a member may have joined etcd on it since the
    /// last recovery point. A member can join only if etcd has a quorum without the members whose
    /// volumes kops replaced at the same time.
    pub(crate) fn may_have_joined_on(&self, volume: &Volume) -> bool {
        let is_blank = |volume: &Volume| {
            volume.state != VolumeState::Error && !self.volumes_with_data.contains(&volume.id)
        };
        let created_together = self
            .member_list
            .volumes
            .iter()
            .map(|(_, volume)| volume)
            .filter(|other| is_blank(other))
            .filter(|other| {
                other.created.duration_since(volume.created).abs() < KOPS_CREATION_WINDOW
            })
            .count();
        is_blank(volume) && self.has_quorum_without(created_together)
    }

    /// Returns the volumes that have data, of the members that have several volumes.
    pub(crate) fn duplicates_with_data(&self) -> impl Iterator<Item = &(Member, &'a Volume)> {
        let all = &self.member_list.volumes;
        all.iter().filter(move |(member, volume)| {
            all.iter()
                .any(|(other, it)| other == member && it.id != volume.id)
                && self.volumes_with_data.contains(&volume.id)
        })
    }
}

/// Returns the newest point of the wanted data, after `selected` and within `limit`, that EBS is
/// about to complete.
pub(crate) fn awaited_point(
    newest_first: &[RecoveryPoint],
    lineage: &Lineage,
    selected: Timestamp,
    limit: Option<Timestamp>,
    now: Timestamp,
) -> Option<Slot> {
    let branch = lineage.branch(limit);
    let mut newer = newest_first
        .iter()
        .take_while(|it| it.slot.time() > selected);
    let awaited = newer.find(|point| {
        is_awaited(point, now)
            && is_within_time_limit(point, limit)
            && branch.continuity(point.slot).is_wanted()
    });
    awaited.map(|point| point.slot)
}
