//! What verified snapshots show about the past of members that need a repair.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::findings::{EtcdId, Layout};
use jiff::SignedDuration;

use super::data::latest_point_with_data;
use super::member_list::MemberList;
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::volume::{Volume, is_blank};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::symptom::{latest_inspected_snapshot, may_be_joining};
use crate::model::snapshot::ManagedSnapshot;

/// How long a new member's `state` and key files can take to reach the disk.
const FILE_SYNC_TIME: SignedDuration = SignedDuration::from_mins(2);

/// The members to remove from etcd, each with its ID if that is known.
pub(super) type OldIds = BTreeMap<Member, Option<EtcdId>>;

/// The IDs of an etcd cluster's members, and how far they have come on blank volumes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct MembershipHistory {
    /// The program that ran etcd in the latest verified snapshot.
    pub layout: Option<Layout>,
    /// The members on whose attached blank volumes `verify` has found no etcd.
    pub not_joined: BTreeSet<Member>,
    /// The members that `verify` has seen only once since they joined.
    pub just_joined: BTreeSet<Member>,
    /// The members whose volumes had only just been attached at the latest recovery point.
    pub recently_attached: BTreeSet<Member>,
    /// Each member's ID on the last volume that had its data.
    ids: BTreeMap<Member, EtcdId>,
    /// The members that the tags have gained since the latest point with data.
    added: BTreeSet<Member>,
    /// The members of that point that the tags no longer list.
    dropped: BTreeSet<Member>,
}

impl MembershipHistory {
    /// `points` must be sorted newest first.
    pub(super) fn from_points(
        member_list: &MemberList<'_>,
        volumes_with_data: &[VolumeId],
        points: &[RecoveryPoint],
    ) -> Self {
        let mut history = Self {
            layout: snapshots(points)
                .find(|snapshot| snapshot.position().is_some())
                .and_then(|snapshot| snapshot.verification_for_display()?.layout),
            ..Self::default()
        };
        if let Some(point) = latest_point_with_data(points) {
            let before: BTreeSet<Member> = point.expected_members().into_iter().cloned().collect();
            history.added = &member_list.members - &before;
            history.dropped = &before - &member_list.members;
        }
        let mut blank_volumes = BTreeSet::new();
        for (member, volume) in &member_list.volumes {
            if volume.state.can_be_snapshotted() && !volumes_with_data.contains(&volume.id) {
                blank_volumes.insert(&volume.id);
            }
            if points
                .first()
                .is_some_and(|newest| may_be_joining(volume, newest.started()))
            {
                history.recently_attached.insert(member.clone());
            }
            history.record_join(member, volume, points);
        }
        for member in member_list.members.union(&history.dropped) {
            let last_volume = snapshots(points)
                .filter(|snapshot| snapshot.member_ref.member == *member)
                .map(|snapshot| &snapshot.volume.id)
                .find(|volume| !blank_volumes.contains(volume));
            let id = snapshots(points)
                .filter(|snapshot| Some(&snapshot.volume.id) == last_volume)
                .find_map(|snapshot| snapshot.position()?.member);
            history
                .ids
                .extend(id.map(|id| (member.clone(), EtcdId(id))));
        }
        history
    }

    fn record_join(&mut self, member: &Member, volume: &Volume, points: &[RecoveryPoint]) {
        let is_new = points
            .last()
            .is_some_and(|oldest| is_blank(volume, oldest.started()));
        if !is_new || !volume.is_attached() {
            return;
        }
        let Some(latest) = latest_inspected_snapshot(points, member, &volume.id) else {
            return;
        };
        let first_with_etcd = snapshots(points)
            .filter(|snapshot| snapshot.volume.id == volume.id && snapshot.position().is_some())
            .map(|snapshot| snapshot.started)
            .min();
        let Some(first) = first_with_etcd else {
            self.not_joined.insert(member.clone());
            return;
        };
        if latest.started.duration_since(first) < FILE_SYNC_TIME {
            self.just_joined.insert(member.clone());
        }
    }

    /// Returns the IDs that keep `members` from joining. If members were replaced under new names,
    /// etcd still lists the previous ones, and has never heard of the new ones (kops#8817).
    pub(super) fn old_ids(&self, members: &BTreeSet<Member>) -> OldIds {
        let mut listed = members.clone();
        if !self.dropped.is_empty() {
            listed.retain(|member| !self.added.contains(member) || self.ids.contains_key(member));
        }
        if listed.len() < members.len() {
            listed.extend(self.dropped.iter().cloned());
        }
        listed
            .iter()
            .map(|member| (member.clone(), self.unique_id(member)))
            .collect()
    }

    /// Returns the member's ID unless another member has it too. A forged verdict must not get a
    /// working member removed.
    fn unique_id(&self, member: &Member) -> Option<EtcdId> {
        let id = self.ids.get(member)?;
        let owners = self.ids.values().filter(|other| *other == id).count();
        (owners == 1).then_some(*id)
    }

    pub(super) fn is_added(&self, member: &Member) -> bool {
        self.added.contains(member)
    }
}

fn snapshots(points: &[RecoveryPoint]) -> impl Iterator<Item = &ManagedSnapshot> {
    points.iter().flat_map(RecoveryPoint::all_snapshots)
}
