//! Finds each member's Availability Zone and volume settings, which may have changed since the
//! snapshot that is restored.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::model::ec2::ids::{Member, MemberRef, Zone};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claiming_volumes;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::restore_tags::id::RestoreId;

/// The start time of each member's newest snapshot, and the volume that it was taken of.
#[derive(Debug, Default)]
pub(crate) struct LastBackups(BTreeMap<Member, (Timestamp, RecordedVolume)>);

impl LastBackups {
    pub(crate) fn from_points(points: &[RecoveryPoint]) -> Self {
        let mut last = Self::default();
        for snapshot in points.iter().flat_map(RecoveryPoint::all_snapshots) {
            last.add(
                &snapshot.member_ref.member,
                snapshot.started,
                &snapshot.volume,
            );
        }
        last
    }

    pub(super) fn add(&mut self, member: &Member, started: Timestamp, volume: &RecordedVolume) {
        if self
            .0
            .get(member)
            .is_none_or(|(newest, _)| *newest < started)
        {
            self.0.insert(member.clone(), (started, volume.clone()));
        }
    }

    /// Returns the member's volume as its newest snapshot recorded it.
    pub(super) fn volume(&self, member: &Member) -> Option<&RecordedVolume> {
        self.0.get(member).map(|(_, volume)| volume)
    }

    /// Returns the zones in which the member's node may be. Only an attached volume proves one.
    pub(super) fn possible_zones<'a>(
        &'a self,
        member_ref: &MemberRef,
        volumes: &'a [Volume],
    ) -> BTreeSet<&'a Zone> {
        let claiming = || claiming_volumes(volumes, member_ref);
        if let Some(attached) = claiming().find(|volume| volume.is_attached()) {
            return BTreeSet::from([&attached.zone]);
        }
        let mut zones: BTreeSet<&Zone> = claiming().map(|volume| &volume.zone).collect();
        if let Some((backup_time, backed_up)) = self.0.get(&member_ref.member) {
            zones.insert(&backed_up.zone);
            // A volume that was created since the backup may be the only sign of a move.
            let newer = volumes
                .iter()
                .filter(|volume| volume.created > *backup_time);
            let on_same_node = newer.filter(|volume| is_named_after(volume, member_ref));
            zones.extend(on_same_node.map(|volume| &volume.zone));
        }
        zones
    }

    /// Returns the zone of the member's volume, or else of its newest snapshot.
    pub(crate) fn current_zone<'a>(
        &'a self,
        member_ref: &MemberRef,
        volumes: &'a [Volume],
    ) -> Option<&'a Zone> {
        let backup_zone = self.volume(&member_ref.member).map(|volume| &volume.zone);
        // Among duplicates, prefer the attached volume. If the nodes have stopped, prefer the zone
        // of the newest snapshot, and then the newest volume.
        let volume = claiming_volumes(volumes, member_ref).max_by_key(|volume| {
            (
                volume.is_attached(),
                Some(&volume.zone) == backup_zone,
                volume.created,
            )
        });
        volume.map(|volume| &volume.zone).or(backup_zone)
    }

    /// Returns the zone of the member's new volume. Once the restore has created that volume, the
    /// answer no longer depends on the old one, which it retires.
    pub(crate) fn target_zone<'a>(
        &'a self,
        member_ref: &MemberRef,
        volumes: &'a [Volume],
        restore: &RestoreId,
    ) -> Option<&'a Zone> {
        match volumes
            .iter()
            .find(|volume| volume.awaits_cutover(member_ref, restore))
        {
            Some(created) => Some(&created.zone),
            None => self.current_zone(member_ref, volumes),
        }
    }
}

/// Returns whether kops has named the volume after this member, in any etcd cluster. Members of the
/// same name usually run on the same node.
fn is_named_after(volume: &Volume, member_ref: &MemberRef) -> bool {
    let prefix = format!("{}.etcd-", member_ref.member);
    let name = volume.tags.get(tags::NAME);
    tags::has_value(
        &volume.tags,
        tags::CLUSTER,
        member_ref.etcd_cluster.cluster.as_str(),
    ) && name.is_some_and(|name| name.starts_with(&prefix))
}
