//! Whether the volumes still agree with a record. People, kops and Terraform can change them at any
//! time, and the record does not notice.

use etcd_backup_contract::recover::Way;
use jiff::{SignedDuration, Timestamp};

use super::record::{FIRST_STAGE, Milestone, Record, RecordedMember, RestoredEtcdCluster};
use crate::model::ec2::ids::{EtcdCluster, VolumeId};
use crate::model::ec2::volume::{Volume, VolumeState, failed};
use crate::model::kops::discovery::{claimants, claims};
use crate::model::raft::quorum;

/// How long EC2's listings may lag behind a change.
pub const LAG: SignedDuration = SignedDuration::from_mins(1);

/// Why a record is void.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Contradiction {
    /// Somebody has restored the etcd cluster in another way, or has undone this recovery by hand.
    Overtaken(String),
    /// It lacks a volume.
    Gone(String),
}

impl Contradiction {
    pub(crate) fn into_reason(self) -> String {
        match self {
            Self::Overtaken(why) | Self::Gone(why) => why,
        }
    }
}

impl Record {
    /// The restored etcd clusters that cannot run on their old volumes: they were lost, or too few
    /// of these are left.
    pub(crate) fn without_old_quorum(&self, volumes: &[Volume]) -> Vec<&EtcdCluster> {
        let mut names = Vec::new();
        for (name, restored) in &self.intent.etcd {
            let members = self.members_of(name);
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

    /// Whether each restored etcd cluster could run on its old volumes.
    pub(crate) fn has_old_quorum(&self, volumes: &[Volume]) -> bool {
        self.without_old_quorum(volumes).is_empty()
    }

    /// Without an old quorum, an undo only withdraws the recovery. Once a quorum of the restored
    /// etcd is proven, that etcd may be all that there is, and it is never withdrawn.
    pub(crate) fn can_be_undone(&self, volumes: &[Volume]) -> bool {
        let restored_etcd_runs = self.has(Milestone::Quorum) || self.has(Milestone::Ended);
        self.has_old_quorum(volumes) || !restored_etcd_runs
    }

    /// If this is a roll-back that has stopped the nodes, and only its undo can start them again:
    /// why it cannot go on.
    pub(crate) fn why_stuck(&self, volumes: &[Volume]) -> Option<String> {
        let Contradiction::Gone(why) = self.contradiction(volumes)? else {
            return None;
        };
        let keeps_etcd_down = self.has(Milestone::Down)
            && !self.has(Milestone::Quorum)
            && !self.has(Milestone::Ended);
        let undo_would_help = self.way() == Way::Forward && self.has_old_quorum(volumes);
        if keeps_etcd_down && undo_would_help {
            Some(why)
        } else {
            None
        }
    }

    /// Whether only its undo can start the nodes again.
    pub(crate) fn is_stuck(&self, volumes: &[Volume]) -> bool {
        self.why_stuck(volumes).is_some()
    }

    /// Whether any of the old volumes is retired.
    pub(crate) fn has_retired(&self, volumes: &[Volume]) -> bool {
        self.old_volumes()
            .filter_map(|old| usable(volumes, old))
            .any(Volume::is_retired)
    }

    /// Whether a new volume is not listed, and the listing may only be too old. The new volumes
    /// were made after `since`.
    pub(crate) fn is_ahead_of_listing(
        &self,
        volumes: &[Volume],
        since: Timestamp,
        now: Timestamp,
    ) -> bool {
        let is_listed = |new: &VolumeId| volumes.iter().any(|volume| volume.id == *new);
        if self.made.iter().flatten().all(is_listed) {
            return false;
        }
        // The milestone `Down` is written when all new volumes exist.
        let made = self.when(Way::Forward, Milestone::Down).unwrap_or(since);
        now.duration_since(made) <= LAG
    }

    /// Whether a node has attached the volume since the cut-over. An old listing may still show an
    /// earlier attachment.
    pub(crate) fn is_attached_since_the_cut(&self, volume: &Volume) -> bool {
        match (
            volume.attached_since,
            self.when(Way::Forward, Milestone::Cut),
        ) {
            (Some(attached), Some(cut)) => attached.as_second() > cut.as_second(),
            _ => false,
        }
    }

    /// Why the record is void, if it is.
    pub(crate) fn contradiction(&self, volumes: &[Volume]) -> Option<Contradiction> {
        for name in self.intent.etcd.keys() {
            if let Some(why) = self.why_overtaken(&self.members_of(name), volumes) {
                return Some(Contradiction::Overtaken(why));
            }
        }
        // An undo needs only the old volumes, and a recovery only the new ones.
        if let Some(undo) = &self.undo {
            if undo.etcd_returns && !self.has_old_quorum(volumes) {
                return Some(Contradiction::Gone("its old volumes are gone".to_owned()));
            }
            return None;
        }
        self.intent
            .etcd
            .iter()
            .find_map(|(name, restored)| self.missing_volume(name, restored, volumes))
            .map(Contradiction::Gone)
    }

    /// What shows that somebody else has given these members of one etcd cluster their volumes.
    fn why_overtaken(&self, members: &[RecordedMember<'_>], volumes: &[Volume]) -> Option<String> {
        for member in members {
            for volume in claimants(volumes, &member.member_ref) {
                // kops makes no volume from a snapshot.
                let is_restored = volume.snapshot.is_some();
                if is_restored && !self.volumes().any(|known| *known == volume.id) {
                    return Some(format!(
                        "{} now has {}, which another restore created",
                        member.member_ref, volume.id
                    ));
                }
            }
        }
        if self.is_undone_by_hand(members, volumes) {
            return Some("the members have their old volumes again".to_owned());
        }
        None
    }

    /// Whether a quorum of these members find their old volumes after the cut-over, and no new
    /// volume is left.
    fn is_undone_by_hand(&self, members: &[RecordedMember<'_>], volumes: &[Volume]) -> bool {
        if self.way() == Way::Back || !self.has(Milestone::Cut) {
            return false;
        }
        // A listing from before the recovery would look the same. But it has neither a new volume
        // nor a new attachment.
        let shows_this_recovery = |member: &RecordedMember<'_>| {
            volumes.iter().any(|volume| {
                let is_old = member.old.contains(&volume.id);
                member.new == Some(&volume.id) || (is_old && self.is_attached_since_the_cut(volume))
            })
        };
        if !members.iter().any(shows_this_recovery) {
            return false;
        }
        let finds_old_volume = |member: &&RecordedMember<'_>| {
            claimants(volumes, &member.member_ref).any(|volume| member.old.contains(&volume.id))
        };
        members.iter().filter(finds_old_volume).count() >= quorum(members.len())
            && members
                .iter()
                .all(|member| member.usable_new_volume(volumes).is_none())
    }

    /// Names a volume of this etcd cluster that the recovery needs, and that has failed, is gone or
    /// was retired.
    fn missing_volume(
        &self,
        name: &EtcdCluster,
        restored: &RestoredEtcdCluster,
        volumes: &[Volume],
    ) -> Option<String> {
        let mut kept = 0;
        for (member, survivor) in restored.kept() {
            let member_ref = self.member_ref(name, member);
            let volume = usable(volumes, &survivor.volume);
            if volume.is_some_and(|volume| claims(&volume.tags, &member_ref)) {
                kept += 1;
            } else if !self.has(Milestone::Quorum) {
                // Until then, nobody else is known to have its data.
                let id = &survivor.volume;
                return Some(format!(
                    "{member_ref}: the surviving volume {id} has failed, is gone, or has lost its tags"
                ));
            }
        }
        // No new one can be missing before the record names them.
        self.made.as_ref()?;
        let members = self.members_of(name);
        // From the cut-over until there is a quorum, only the first stage matters.
        let only_first_stage = self.has(Milestone::Cut) && !self.has(Milestone::Quorum);
        let (with_volume, without_volume): (Vec<_>, Vec<_>) = members
            .iter()
            .filter(|member| member.stage == FIRST_STAGE || !only_first_stage)
            .partition(|member| member.usable_new_volume(volumes).is_some());
        // Once the members run, some may be replaced by empty ones.
        let has_quorum = kept + with_volume.len() >= quorum(restored.all_members().len());
        if self.has(Milestone::Started) && has_quorum {
            return None;
        }
        let member = without_volume.first()?;
        let what = match volumes.iter().find(|volume| member.new == Some(&volume.id)) {
            Some(volume) if volume.is_retired() => format!("its volume {} was retired", volume.id),
            Some(volume) => failed(volume),
            None => {
                "its new volume is gone. EC2 deletes a new volume if it is not allowed to use the \
                 volume's KMS key"
                    .to_owned()
            }
        };
        Some(format!("{}: {what}", member.member_ref))
    }
}

impl RecordedMember<'_> {
    /// Its new volume, unless that has failed, is gone or was retired.
    pub(crate) fn usable_new_volume<'v>(&self, volumes: &'v [Volume]) -> Option<&'v Volume> {
        usable(volumes, self.new?).filter(|volume| !volume.is_retired())
    }

    /// A retired old volume counts, because an undo gives it its tags back.
    fn has_usable_old_volume(&self, volumes: &[Volume]) -> bool {
        self.old.iter().any(|old| usable(volumes, old).is_some())
    }
}

/// The volume, unless it has failed or is gone.
fn usable<'v>(volumes: &'v [Volume], id: &VolumeId) -> Option<&'v Volume> {
    volumes.iter().find(|volume| {
        volume.id == *id && !volume.is_leaving() && volume.state != VolumeState::Error
    })
}
