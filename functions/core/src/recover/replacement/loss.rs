//! Decides whether a member is lost in one etcd cluster.

use etcd_backup_contract::advice::{Remedy, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::findings::EtcdId;
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::checks::not_replaceable;
use super::evidence::{Evidence, Sample};
use super::plan::{LostMember, MemberVolume};
use crate::model::ec2::ids::{MemberRef, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::kops::discovery::{claiming_volumes, claims_member};
use crate::model::point::symptom::JOIN_TIMEOUT;
use crate::model::restore_tags::retirement::decode_saved_tags;
use crate::model::snapshot::{ManagedSnapshot, Snapshot};
use crate::recover::observed::ObservedCluster;
use crate::recover::proposal::untagged::untagged_volume_refusal;

/// A member of one etcd cluster, with its backups.
pub(super) struct MemberHistory<'a> {
    observed: &'a ObservedCluster,
    member_ref: MemberRef,
    newest_first: Vec<ManagedSnapshot>,
}

/// Returns whether a member that reads as corrupt may just be receiving its data.
fn may_be_joining(volume: &Volume, now: Timestamp) -> bool {
    volume.is_attached()
        && volume
            .attached_since
            .is_none_or(|since| now.duration_since(since) < JOIN_TIMEOUT)
}

/// Returns whether a volume that has held etcd's data may be retired.
pub(super) fn is_broken(volume: &Volume, evidence: &Evidence<'_>, now: Timestamp) -> bool {
    volume.state == VolumeState::Error
        || (evidence.sample(volume).is_some_and(Sample::is_dead) && !may_be_joining(volume, now))
}

impl<'a> MemberHistory<'a> {
    pub(super) fn new(observed: &'a ObservedCluster, member_ref: MemberRef) -> Self {
        let managed = observed.snapshots.iter().filter_map(Snapshot::to_managed);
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

    /// Returns the member's loss, or `None` if it is not lost. Without `evidence`, stored verdicts
    /// decide.
    pub(super) fn find_loss(
        &self,
        evidence: Option<&Evidence<'_>>,
        now: Timestamp,
    ) -> Result<Option<LostMember>, Refusal> {
        let member_ref = &self.member_ref;
        let claiming: Vec<&Volume> = claiming_volumes(&self.observed.volumes, member_ref).collect();
        let volume = match claiming[..] {
            [] => MemberVolume::Gone(self.previous_volume(None).cloned().ok_or_else(|| {
                not_replaceable(text![
                    "{member_ref} has no backup that shows its volume's settings"
                ])
            })?),
            [volume] => match self.classify(volume, evidence, now)? {
                Some(volume) => volume,
                None => return Ok(None),
            },
            _ => {
                let ids = join(claiming.iter().map(|volume| &volume.id));
                return Err(not_replaceable(text![
                    "{member_ref} has several volumes: {ids}"
                ]));
            }
        };
        let lost_volume = match &volume {
            MemberVolume::Blank(blank) => self.previous_volume(Some(blank)),
            MemberVolume::Gone(id) | MemberVolume::Broken(id) => Some(id),
        };
        // The manual steps untag a damaged volume on purpose.
        if let Some(last) = lost_volume.and_then(|id| self.snapshots_of(id).next())
            && last.verdict() != Some(Verdict::Corrupt)
            && let Some(refusal) = untagged_volume_refusal(self.observed, last)
        {
            return Err(refusal);
        }
        if claiming.is_empty() {
            self.check_name_is_unused()?;
        }
        let old_id = lost_volume.and_then(|id| self.member_id_on(id));
        Ok(Some(LostMember { volume, old_id }))
    }

    /// Refuses if a volume still has the member's `Name`. That finds a volume which lost its other
    /// tags before its first backup.
    fn check_name_is_unused(&self) -> Result<(), Refusal> {
        let member_ref = &self.member_ref;
        let name = member_ref
            .etcd_cluster
            .volume_name(member_ref.member.as_str());
        let named = self.observed.volumes.iter().find(|volume| {
            volume.state.can_be_snapshotted()
                && !volume.is_retired()
                && tags::has_value(&volume.tags, tags::NAME, &name)
        });
        let Some(Volume { id, .. }) = named else {
            return Ok(());
        };
        let message = text![
            "{id} has the Name tag of {member_ref}, so it may only have lost its other tags. If \
             its data is bad, remove that tag too. Otherwise tag it again"
        ];
        Err(Refusal::new(RefusalKind::NothingLost, message))
    }

    fn classify(
        &self,
        volume: &Volume,
        evidence: Option<&Evidence<'_>>,
        now: Timestamp,
    ) -> Result<Option<MemberVolume>, Refusal> {
        let id = volume.id.clone();
        if volume.state == VolumeState::Error {
            return Ok(Some(MemberVolume::Broken(id)));
        }
        let name = &self.member_ref.etcd_cluster.name;
        let has_held_data = volume.snapshot.is_some() || self.member_id_on(&id).is_some();
        let is_replacement = !has_held_data && self.previous_volume(Some(&id)).is_some();

        let is_dead = if let Some(evidence) = evidence {
            let mut peers = self.observed.member_volumes(name);
            peers.retain(|peer| peer.id != id);
            match evidence.sample(volume) {
                Some(sample) if sample.has_caught_up(&evidence.intact(&peers)) => return Ok(None),
                Some(sample) if sample.later.layout.is_none() && !has_held_data => {
                    return Ok(Some(MemberVolume::Blank(id)));
                }
                Some(sample) => sample.is_dead(),
                None if volume.state == VolumeState::Creating => false,
                None => {
                    let message =
                        text!["the temporary snapshots of {id} failed; ", Remedy::again()];
                    return Err(Refusal::new(RefusalKind::SnapshotNotCompleted, message));
                }
            }
        } else {
            let health = self.observed.assess_members(name);
            !is_replacement && health.unable_to_start().contains(&self.member_ref.member)
        };
        if is_dead && !may_be_joining(volume, now) {
            return Ok(Some(MemberVolume::Broken(id)));
        }
        if is_dead && !is_replacement {
            let minutes = JOIN_TIMEOUT.as_mins();
            let message = text![
                "etcd cannot start from {id}, but it has been attached for less than {minutes} \
                 minutes, and a member that is still joining looks the same. Try again later"
            ];
            return Err(Refusal::new(RefusalKind::NothingLost, message));
        }
        Ok(is_replacement.then_some(MemberVolume::Blank(id)))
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
            .filter(move |snapshot| snapshot.volume.id == *volume)
    }

    /// Returns the member's ID in the latest backup of this volume that is known to show one.
    fn member_id_on(&self, volume: &VolumeId) -> Option<EtcdId> {
        self.snapshots_of(volume).find_map(|snapshot| {
            let position = snapshot
                .position()
                .or_else(|| self.observed.position(&snapshot.id))?;
            position.member.map(EtcdId)
        })
    }

    /// Returns the backups that may show the member's ID, where `verify` has recorded none: the
    /// latest of its current volume, and of the one before.
    pub(super) fn backups_to_read(&self) -> Vec<&'a Snapshot> {
        let current = claiming_volumes(&self.observed.volumes, &self.member_ref)
            .next()
            .map(|volume| &volume.id);
        let mut backups = Vec::new();
        for volume in current.into_iter().chain(self.previous_volume(current)) {
            if self.member_id_on(volume).is_some() {
                break;
            }
            let mut listed = self
                .snapshots_of(volume)
                .filter_map(|managed| self.observed.snapshot(&managed.id));
            backups.extend(listed.find(|snapshot| snapshot.check_readable().is_none()));
        }
        backups
    }
}
