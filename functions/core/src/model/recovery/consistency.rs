//! Checks whether the volumes still match a recovery record. Operators, kops and Terraform can
//! change them at any time without updating the record.

use etcd_backup_contract::recover::Way;
use jiff::{SignedDuration, Timestamp};

use super::record::{FIRST_STAGE, Milestone, RecordedMember, RecoveryRecord, RestoredEtcdCluster};
use crate::model::ec2::ids::{EtcdCluster, VolumeId};
use crate::model::ec2::volume::{Volume, VolumeState, describe_failure};
use crate::model::kops::discovery::{claiming_volumes, claims_member};
use crate::model::raft::quorum;

/// How long EC2's listings may lag behind a change.
pub const MAX_LISTING_LAG: SignedDuration = SignedDuration::from_mins(1);

/// The reason why a recovery record no longer matches the volumes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RecordConflict {
    /// The etcd cluster was restored in another way, or this recovery was undone manually.
    Superseded(String),
    /// A volume that the recovery needs is missing.
    MissingVolume(String),
}

impl RecordConflict {
    pub(crate) fn into_reason(self) -> String {
        match self {
            Self::Superseded(reason) | Self::MissingVolume(reason) => reason,
        }
    }
}

impl RecoveryRecord {
    /// Returns the restored etcd clusters that cannot run on their old volumes, because they had
    /// lost quorum or too few volumes remain.
    pub(crate) fn clusters_without_old_quorum(&self, volumes: &[Volume]) -> Vec<&EtcdCluster> {
        let mut names = Vec::new();
        for (name, restored) in &self.intent.etcd {
            let members = self.etcd_cluster_members(name);
            let with_old_volume = members
                .iter()
                .filter(|member| member.has_usable_old_volume(volumes))
                .count();
            if restored.was_lost() || with_old_volume < quorum(members.len()) {
                names.push(name);
            }
        }
        names
    }

    /// Returns whether every restored etcd cluster could run on its old volumes.
    pub(crate) fn has_old_quorum(&self, volumes: &[Volume]) -> bool {
        self.clusters_without_old_quorum(volumes).is_empty()
    }

    /// Returns whether the recovery can be undone. If the old volumes cannot form a quorum, an undo
    /// only withdraws the recovery and cannot bring the old etcd back. Such an undo is not allowed
    /// once the restored etcd has a confirmed quorum, because the restored etcd may hold the only
    /// copy of the data.
    pub(crate) fn can_be_undone(&self, volumes: &[Volume]) -> bool {
        let restored_etcd_runs =
            self.has_reached(Milestone::Quorum) || self.has_reached(Milestone::Finished);
        self.has_old_quorum(volumes) || !restored_etcd_runs
    }

    /// Returns why a rollback cannot continue, if it has stopped the nodes and only an undo can
    /// restart them.
    pub(crate) fn stuck_reason(&self, volumes: &[Volume]) -> Option<String> {
        let RecordConflict::MissingVolume(reason) = self.find_conflict(volumes)? else {
            return None;
        };
        let keeps_etcd_down = self.has_reached(Milestone::Down)
            && !self.has_reached(Milestone::Quorum)
            && !self.has_reached(Milestone::Finished);
        let undo_would_help = self.direction() == Way::Forward && self.has_old_quorum(volumes);
        if keeps_etcd_down && undo_would_help {
            Some(reason)
        } else {
            None
        }
    }

    /// Returns whether only an undo can restart the nodes.
    pub(crate) fn is_stuck(&self, volumes: &[Volume]) -> bool {
        self.stuck_reason(volumes).is_some()
    }

    /// Returns whether any of the old volumes has been retired.
    pub(crate) fn has_retired_volumes(&self, volumes: &[Volume]) -> bool {
        self.old_volumes()
            .filter_map(|old| find_usable(volumes, old))
            .any(Volume::is_retired)
    }

    /// Returns whether `volumes` lacks one of the recovery's new volumes, which were created so
    /// recently that EC2's listing may just be lagging. The new volumes were created after `since`.
    pub(crate) fn is_ahead_of_listing(
        &self,
        volumes: &[Volume],
        since: Timestamp,
        now: Timestamp,
    ) -> bool {
        let is_listed = |new: &VolumeId| volumes.iter().any(|volume| volume.id == *new);
        if self.created_volumes.iter().flatten().all(is_listed) {
            return false;
        }
        // The `Down` milestone is written once all new volumes exist.
        let created = self
            .reached_at(Way::Forward, Milestone::Down)
            .unwrap_or(since);
        now.duration_since(created) <= MAX_LISTING_LAG
    }

    /// Returns whether the volume was attached after the cutover. A stale listing may still show an
    /// earlier attachment.
    pub(crate) fn is_attached_since_cutover(&self, volume: &Volume) -> bool {
        match (
            volume.attached_since,
            self.reached_at(Way::Forward, Milestone::Cutover),
        ) {
            (Some(attached), Some(cutover)) => attached.as_second() > cutover.as_second(),
            _ => false,
        }
    }

    /// Returns the conflict between this record and `volumes`, if there is one.
    pub(crate) fn find_conflict(&self, volumes: &[Volume]) -> Option<RecordConflict> {
        for name in self.intent.etcd.keys() {
            if let Some(reason) = self.superseded_reason(&self.etcd_cluster_members(name), volumes)
            {
                return Some(RecordConflict::Superseded(reason));
            }
        }
        // An undo needs only the old volumes, and a recovery only the new ones.
        if let Some(undo) = &self.undo {
            if undo.restarts_etcd && !self.has_old_quorum(volumes) {
                return Some(RecordConflict::MissingVolume(
                    "its old volumes are gone".to_owned(),
                ));
            }
            return None;
        }
        self.intent
            .etcd
            .iter()
            .find_map(|(name, restored)| self.describe_missing_volume(name, restored, volumes))
            .map(RecordConflict::MissingVolume)
    }

    /// Describes the evidence, if any, that these members of one etcd cluster got their volumes
    /// outside this recovery.
    fn superseded_reason(
        &self,
        members: &[RecordedMember<'_>],
        volumes: &[Volume],
    ) -> Option<String> {
        for member in members {
            for volume in claiming_volumes(volumes, &member.member_ref) {
                // kops creates only blank volumes, so someone must have restored any other.
                let is_restored = !volume.was_created_blank();
                if is_restored && !self.volumes().any(|known| *known == volume.id) {
                    return Some(format!(
                        "{} now has {}, which another restore created",
                        member.member_ref, volume.id
                    ));
                }
            }
        }
        if self.is_undone_manually(members, volumes) {
            return Some("the members have their old volumes again".to_owned());
        }
        None
    }

    /// Returns whether, after the cutover, a quorum of these members have their old volumes and no
    /// new volume remains.
    fn is_undone_manually(&self, members: &[RecordedMember<'_>], volumes: &[Volume]) -> bool {
        if self.direction() == Way::Back || !self.has_reached(Milestone::Cutover) {
            return false;
        }
        // A stale listing from before the recovery would also show the members on their old
        // volumes. To rule that out, require the listing to show a new volume, or an old volume
        // that was attached after the cutover.
        let shows_this_recovery = |member: &RecordedMember<'_>| {
            volumes.iter().any(|volume| {
                let is_old = member.old.contains(&volume.id);
                member.new == Some(&volume.id) || (is_old && self.is_attached_since_cutover(volume))
            })
        };
        if !members.iter().any(shows_this_recovery) {
            return false;
        }
        let has_old_volume = |member: &&RecordedMember<'_>| {
            claiming_volumes(volumes, &member.member_ref)
                .any(|volume| member.old.contains(&volume.id))
        };
        members.iter().filter(has_old_volume).count() >= quorum(members.len())
            && members
                .iter()
                .all(|member| member.usable_new_volume(volumes).is_none())
    }

    /// Describes a volume that this etcd cluster's recovery needs but that has failed, is gone or
    /// was retired.
    fn describe_missing_volume(
        &self,
        name: &EtcdCluster,
        restored: &RestoredEtcdCluster,
        volumes: &[Volume],
    ) -> Option<String> {
        let mut kept = 0;
        for (member, survivor) in restored.surviving_members() {
            let member_ref = self.member_ref(name, member);
            let volume = find_usable(volumes, &survivor.volume);
            if volume.is_some_and(|volume| claims_member(&volume.tags, &member_ref)) {
                kept += 1;
            } else if !self.has_reached(Milestone::Quorum) {
                // The survivor's volume is required until quorum is confirmed, because until then
                // no other member is known to have its data.
                let id = &survivor.volume;
                return Some(format!(
                    "{member_ref}: the surviving volume {id} has failed, is gone, or has lost its tags"
                ));
            }
        }
        // New volumes cannot be missing before the record lists them.
        self.created_volumes.as_ref()?;
        let members = self.etcd_cluster_members(name);
        // After the cutover and until quorum is confirmed, only the first-stage members need their
        // new volumes.
        let only_first_stage =
            self.has_reached(Milestone::Cutover) && !self.has_reached(Milestone::Quorum);
        let (with_volume, without_volume): (Vec<_>, Vec<_>) = members
            .iter()
            .filter(|member| member.stage == FIRST_STAGE || !only_first_stage)
            .partition(|member| member.usable_new_volume(volumes).is_some());
        // Once the members have started, some of them may be replaced and rejoin on blank volumes,
        // so it is enough that a quorum still has its volumes.
        let has_quorum = kept + with_volume.len() >= quorum(restored.all_members().len());
        if self.has_reached(Milestone::Started) && has_quorum {
            return None;
        }
        let member = without_volume.first()?;
        let problem = match volumes.iter().find(|volume| member.new == Some(&volume.id)) {
            Some(volume) if volume.is_retired() => format!("its volume {} was retired", volume.id),
            Some(volume) => describe_failure(volume),
            None => {
                "its new volume is gone. EC2 deletes a new volume if it is not allowed to use the \
                 volume's KMS key"
                    .to_owned()
            }
        };
        Some(format!("{}: {problem}", member.member_ref))
    }
}

impl RecordedMember<'_> {
    /// Returns the member's new volume, unless it has failed, is gone or was retired.
    pub(crate) fn usable_new_volume<'v>(&self, volumes: &'v [Volume]) -> Option<&'v Volume> {
        find_usable(volumes, self.new?).filter(|volume| !volume.is_retired())
    }

    /// Returns whether the member still has an old volume. A retired one counts, because an undo
    /// restores its tags.
    fn has_usable_old_volume(&self, volumes: &[Volume]) -> bool {
        self.old
            .iter()
            .any(|old| find_usable(volumes, old).is_some())
    }
}

/// Finds the volume with this ID, unless it has failed or is gone.
fn find_usable<'v>(volumes: &'v [Volume], id: &VolumeId) -> Option<&'v Volume> {
    volumes.iter().find(|volume| {
        volume.id == *id && !volume.is_deleting_or_deleted() && volume.state != VolumeState::Error
    })
}
