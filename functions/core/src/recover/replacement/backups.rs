//! What a member's backups and retired volumes show about its past.

use etcd_backup_contract::findings::EtcdId;
use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::ids::{MemberRef, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{claiming_volumes, claims_member};
use crate::model::raft::verdict::Verdict;
use crate::model::restore_tags::retirement::decode_saved_tags;
use crate::model::snapshot::{ManagedSnapshot, Snapshot};
use crate::recover::observed::ObservedCluster;

/// How long after its blank volume was created a request still refers to that replacement.
const RECENT_REPLACEMENT: SignedDuration = SignedDuration::from_hours(24);

/// A member of one etcd cluster, with its backups.
pub(super) struct MemberBackups<'a> {
    pub observed: &'a ObservedCluster,
    pub member_ref: MemberRef,
    newest_first: Vec<&'a ManagedSnapshot>,
}

impl<'a> MemberBackups<'a> {
    pub(super) fn new(observed: &'a ObservedCluster, member_ref: MemberRef) -> Self {
        let managed = observed.snapshots.trusted().iter();
        let mut newest_first: Vec<_> = managed
            .filter(|snapshot| *snapshot.member_ref == member_ref)
            .collect();
        newest_first.sort_by_key(|snapshot| std::cmp::Reverse(snapshot.started));
        Self {
            observed,
            member_ref,
            newest_first,
        }
    }

    /// Returns the member's only volume, if it was recently created blank in place of another.
    pub(super) fn recent_blank_volume(&self, now: Timestamp) -> Option<&'a Volume> {
        let volumes: Vec<_> = claiming_volumes(&self.observed.volumes, &self.member_ref).collect();
        let [volume] = volumes[..] else {
            return None;
        };
        let is_recent_blank = volume.was_created_blank()
            && now.duration_since(volume.created) < RECENT_REPLACEMENT
            && self.previous_volume(Some(&volume.id)).is_some();
        is_recent_blank.then_some(volume)
    }

    /// Returns the volume that the member had last, apart from its `current` one. A volume gives
    /// the same answer before and after it is retired, so concurrent runs agree on a client token.
    pub(super) fn previous_volume(&self, current: Option<&VolumeId>) -> Option<&VolumeId> {
        let backed_up = self
            .newest_first
            .iter()
            .map(|snapshot| (Slot::at(snapshot.started), &snapshot.volume.id));
        let retired = self.observed.volumes.iter().filter_map(|volume| {
            let retired_at = Slot::parse(volume.tags.get(tags::RETIRED_AT)?)?;

            let was_last = volume.is_retired_for_blank()
                && claims_member(&decode_saved_tags(&volume.tags)?, &self.member_ref);
            was_last.then_some((retired_at, &volume.id))
        });
        let candidates = backed_up
            .chain(retired)
            .filter(|(_, id)| Some(*id) != current);
        candidates
            .max_by_key(|(last_seen, _)| *last_seen)
            .map(|(_, id)| id)
    }

    pub(super) fn snapshots_of(&self, volume: &VolumeId) -> impl Iterator<Item = &ManagedSnapshot> {
        self.newest_first
            .iter()
            .copied()
            .filter(move |snapshot| snapshot.volume.id == *volume)
    }

    /// Returns the member's ID in the latest backup of this volume that is known to show one.
    pub(super) fn member_id_on(&self, volume: &VolumeId) -> Option<EtcdId> {
        self.snapshots_of(volume).find_map(|snapshot| {
            let position = snapshot
                .position()
                .or_else(|| self.observed.position(&snapshot.id))?;
            position.member.map(EtcdId)
        })
    }

    /// Returns whether any backup is known to show the member in the etcd with this cluster ID.
    pub(super) fn was_part_of(&self, etcd: EtcdId) -> bool {
        self.newest_first.iter().any(|snapshot| {
            let position = snapshot
                .position()
                .or_else(|| self.observed.position(&snapshot.id));
            position.is_some_and(|position| position.cluster == Some(etcd.0))
        })
    }

    /// Returns the next backup that may show a volume's IDs, until one does. Any backup of the
    /// current volume can, because later ones may be of a destroyed file system. Of the volume
    /// before, the latest is enough.
    pub(super) fn next_backup_to_read(&self) -> Option<&'a Snapshot> {
        let observed = self.observed;
        let current = claiming_volumes(&observed.volumes, &self.member_ref)
            .next()
            .map(|volume| &volume.id);
        for (volume, limit) in [(current, usize::MAX), (self.previous_volume(current), 1)] {
            let Some(volume) = volume else { continue };
            if self.member_id_on(volume).is_some() {
                continue;
            }
            let unread = self
                .snapshots_of(volume)
                .filter(|managed| managed.verdict() != Some(Verdict::Corrupt))
                .filter_map(|managed| observed.snapshot(&managed.id))
                .filter(|snapshot| snapshot.check_readable().is_none())
                .take(limit)
                .find(|snapshot| !observed.findings.contains_key(&snapshot.id));
            if unread.is_some() {
                return unread;
            }
        }
        None
    }
}
