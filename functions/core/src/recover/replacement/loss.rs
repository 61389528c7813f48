//! Decides whether a member is lost in one etcd cluster.

use etcd_backup_contract::advice::{Remedy, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::findings::EtcdId;
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::backups::MemberBackups;
use super::evidence::Evidence;
use super::plan::{LostMember, MemberVolume};
use super::refusal::not_replaceable;
use crate::model::ec2::commands;
use crate::model::ec2::tags;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::kops::discovery::{claiming_volumes, claims_member};
use crate::model::members::sample::other_voters;
use crate::model::point::symptom::{JOIN_TIMEOUT, may_be_joining};
use crate::recover::proposal::untagged::untagged_volume_refusal;

/// Returns whether the member is not part of its peers' etcd on this volume, and never will be.
fn is_dead(volume: &Volume, peers: &[&Volume], evidence: &Evidence<'_>) -> bool {
    evidence.sample(volume).is_some_and(|sample| {
        let peers = evidence.intact(peers);
        sample.is_dead() || sample.is_removed(&peers) || sample.other_etcd(&peers).is_some()
    })
}

/// Returns whether a volume that has held etcd's data may be retired.
pub(super) fn is_broken(
    volume: &Volume,
    peers: &[&Volume],
    evidence: &Evidence<'_>,
    now: Timestamp,
) -> bool {
    volume.state == VolumeState::Error
        || (is_dead(volume, peers, evidence) && !may_be_joining(volume, now))
}

impl MemberBackups<'_> {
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
            && let Some(untagged) = self.observed.volume(&last.volume.id)
            && let Some(refusal) = untagged_volume_refusal(self.observed, untagged, last)
        {
            return Err(refusal);
        }
        if claiming.is_empty() {
            self.check_name_is_unused()?;
        }
        // Once there is a blank volume, the listed ID may be the new one.
        let listed_id = evidence
            .filter(|_| volume.old().is_some())
            .and_then(|evidence| self.listed_id(evidence));
        let old_id = listed_id.or_else(|| self.member_id_on(lost_volume?));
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
        let has_held_data = !volume.was_created_blank() || self.member_id_on(&id).is_some();
        let is_replacement = !has_held_data && self.previous_volume(Some(&id)).is_some();

        let is_dead = if let Some(evidence) = evidence {
            match evidence.sample(volume) {
                Some(_) if self.is_working(evidence, now) => return Ok(None),
                Some(sample)
                    if sample.later.layout.is_none()
                        && !has_held_data
                        && !self.has_new_id(volume, evidence, now) =>
                {
                    return Ok(Some(MemberVolume::Blank(id)));
                }
                Some(sample) => {
                    self.check_peers_continue(
                        sample.other_etcd(&evidence.intact(&self.peers())),
                        volume,
                    )?;
                    is_dead(volume, &self.peers(), evidence)
                }
                None if volume.state == VolumeState::Creating => false,
                None => {
                    let message =
                        text!["the temporary snapshots of {id} failed; ", Remedy::again()];
                    return Err(Refusal::new(RefusalKind::SnapshotNotCompleted, message));
                }
            }
        } else {
            let health = self.observed.assess_members(name);
            let member = &self.member_ref.member;
            !is_replacement
                && (health.unable_to_start().contains(member)
                    || !health.volumes_with_data.contains(&id))
        };
        if is_dead && !may_be_joining(volume, now) {
            return Ok(Some(MemberVolume::Broken(id)));
        }
        if is_dead && !is_replacement {
            let minutes = JOIN_TIMEOUT.as_mins();
            let member = &self.member_ref.member;
            let message = text![
                "member {member} of {name} cannot run on {id}, but may still be joining. Try again \
                 once that volume has been attached for {minutes} minutes"
            ];
            return Err(Refusal::new(RefusalKind::NothingLost, message));
        }
        Ok(is_replacement.then_some(MemberVolume::Blank(id)))
    }

    /// Refuses to give up a volume for an etcd that the member was never part of. The peers may be
    /// the empty ones.
    fn check_peers_continue(
        &self,
        peers_etcd: Option<EtcdId>,
        volume: &Volume,
    ) -> Result<(), Refusal> {
        if peers_etcd.is_none_or(|id| self.was_part_of(id)) {
            return Ok(());
        }
        let (member_ref, id) = (&self.member_ref, &volume.id);
        let cluster = &member_ref.etcd_cluster.cluster;
        Err(not_replaceable(text![
            "{member_ref} runs another etcd than its peers, and no verified backup shows it in \
             theirs, so {id} may have the only copy of the data. To see the options, ",
            commands::recover(cluster)
        ]))
    }

    fn peers(&self) -> Vec<&Volume> {
        let mut volumes = self
            .observed
            .member_volumes(&self.member_ref.etcd_cluster.name);
        volumes.retain(|volume| !claims_member(&volume.tags, &self.member_ref));
        volumes
    }

    /// Returns the only voter that is none of the peers. Unlike a backup, this also finds an ID
    /// that the member got in the last hour.
    fn listed_id(&self, evidence: &Evidence<'_>) -> Option<EtcdId> {
        match other_voters(&evidence.intact(&self.peers()))[..] {
            [id] => Some(id),
            _ => None,
        }
    }

    /// Returns whether etcd has given the member another ID, although its volume reads as blank long
    /// after it was attached. The member then joined, and lost its files before any backup.
    fn has_new_id(&self, volume: &Volume, evidence: &Evidence<'_>, now: Timestamp) -> bool {
        let previous = self
            .previous_volume(Some(&volume.id))
            .and_then(|id| self.member_id_on(id));
        volume.is_attached()
            && !may_be_joining(volume, now)
            && previous
                .zip(self.listed_id(evidence))
                .is_some_and(|(previous, listed)| previous != listed)
    }

    /// Returns whether the member keeps up with the others, and would also start again.
    pub(super) fn is_working(&self, evidence: &Evidence<'_>, now: Timestamp) -> bool {
        let peers = evidence.intact(&self.peers());
        claiming_volumes(&self.observed.volumes, &self.member_ref).any(|volume| {
            evidence.sample(volume).is_some_and(|sample| {
                sample.has_caught_up(&peers)
                    && (!sample.cannot_start() || may_be_joining(volume, now))
            })
        })
    }
}
