//! Finds data that is newer than a recovery point, and that the operator can still keep.

use jiff::Timestamp;

use crate::model::ec2::ids::Member;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::lineage::Lineage;
use crate::model::lineage::usable::is_awaited;
use crate::model::members::MembershipHealth;
use crate::model::members::diagnosis::Treatment;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::time_limit::is_within_time_limit;
use crate::model::raft::etcdctl::EtcdctlVersion;

impl<'a> MembershipHealth<'a> {
    /// Returns whether `recover` could rebuild etcd from survivors. It cannot with etcd 2.
    pub(crate) fn can_rebuild(&self) -> bool {
        self.treatment() == Some(Treatment::Rebuild) && self.etcdctl != EtcdctlVersion::V2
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
