//! The plan of an undo, and the tag changes of its steps.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Remedy, Steps, Text, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use crate::model::ec2::ids::{EtcdClusterId, Member, MemberRef, SnapshotId, VolumeId, Zone};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::acceptance::Expected;
use crate::model::kops::discovery::{claimants, claims};
use crate::model::restore_marks::retirement::{self, TagChange, originals};
use crate::model::restores::under_way::rivals;

/// Everything that an undo does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UndoPlan {
    /// The etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// What is done for each member.
    pub members: Vec<UndoMember>,
    /// All volumes that its event names, by member. An earlier try may have finished some of them.
    pub named: BTreeMap<Member, VolumeId>,
    /// The old volumes that its event names.
    pub named_old: BTreeSet<VolumeId>,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
    /// What the operator does, in order, once it is undone.
    pub steps_after: Steps,
}

/// The undo of one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UndoMember {
    /// The member.
    pub member_ref: MemberRef,
    /// The volume that the restore made; `None` for a member that was to join empty.
    pub new: Option<VolumeId>,
    /// What that volume was made from, and where, if it still exists.
    pub made_from: Option<MadeFrom>,
    /// Whether that volume still has tags to remove.
    pub retire: bool,
    /// The volumes that it had replaced, each with its zone.
    pub old: Vec<(VolumeId, Zone)>,
}

/// The origin of a restored volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MadeFrom {
    /// The snapshot that it was made from.
    pub snapshot: SnapshotId,
    /// The zone in which it was made.
    pub zone: Zone,
}

impl UndoMember {
    /// The refusal if a master has attached the restored volume. That volume must not lose its
    /// tags, and the old one must not get its own back.
    pub(super) fn attached(&self, volumes: &[Volume]) -> Option<Refusal> {
        let volume = volumes
            .iter()
            .find(|volume| self.is_new(&volume.id) && volume.is_attached())?;
        let instances = join(&volume.attached_to);
        let message = text![
            format!(
                "{} is `{}` ({instances}): set its control-plane node's Auto Scaling group to 0, \
                 wait until it is `available`, and ",
                volume.id, volume.state
            ),
            Remedy::again(),
        ];
        Some(Refusal::new(RefusalKind::VolumeAttached, message))
    }

    /// The refusal if another volume or restore is in the way of giving the old volume back.
    pub(super) fn rival(&self, volumes: &[Volume]) -> Option<Refusal> {
        let member_ref = &self.member_ref;
        // If the restore stopped before it removed the old volume's tags, there is nothing to give
        // back and no conflict.
        let gives_tags_back = volumes
            .iter()
            .any(|volume| self.is_old(&volume.id) && !claims(&volume.tags, member_ref));
        if !gives_tags_back {
            return None;
        }

        let is_another = |volume: &Volume| !self.is_new(&volume.id) && !self.is_old(&volume.id);
        if let Some(volume) = claimants(volumes, member_ref).find(|volume| is_another(volume)) {
            let message = format!(
                "{} now has the tags of {member_ref}: undo the restore that created it, or remove \
                 its tags",
                volume.id
            );
            return Some(Refusal::new(RefusalKind::MemberClaimed, message));
        }
        let (restore, volume) =
            rivals(volumes, member_ref, None).find(|(_, volume)| is_another(volume))?;
        let message = format!(
            "restore {restore} is creating {} for {member_ref}: finish or undo that one first",
            volume.id
        );
        Some(Refusal::new(RefusalKind::RestoreInProgress, message))
    }

    /// Whether this is the volume that the restore made for the member.
    pub(super) fn is_new(&self, volume: &VolumeId) -> bool {
        self.new.as_ref() == Some(volume)
    }

    /// Whether this is a volume that the member gets back.
    fn is_old(&self, volume: &VolumeId) -> bool {
        self.old_ids().any(|old| old == volume)
    }

    /// The restored volume, if EC2 lists it.
    pub(super) fn new_volume<'v>(&self, volumes: &'v [Volume]) -> Option<&'v Volume> {
        volumes.iter().find(|volume| self.is_new(&volume.id))
    }

    /// Whether another volume than the restored one claims the member.
    pub(super) fn has_other_than_new(&self, volumes: &[Volume]) -> bool {
        claimants(volumes, &self.member_ref).any(|volume| !self.is_new(&volume.id))
    }

    pub(crate) fn old_ids(&self) -> impl Iterator<Item = &VolumeId> {
        self.old.iter().map(|(id, _)| id)
    }

    /// The zones of the old volumes, and then that of the restored one.
    pub(crate) fn zones(&self) -> impl Iterator<Item = &Zone> {
        let old = self.old.iter().map(|(_, zone)| zone);
        old.chain(self.made_from.iter().map(|origin| &origin.zone))
    }
}

/// The volumes that these members get back, in the order in which EC2 lists them.
pub(super) fn old_volumes_of<'v>(
    members: &[UndoMember],
    volumes: &'v [Volume],
) -> impl Iterator<Item = &'v Volume> {
    volumes
        .iter()
        .filter(move |volume| members.iter().any(|member| member.is_old(&volume.id)))
}

/// The steps, in the order in which an undo takes them.
impl UndoPlan {
    /// The tags that the old volumes get back first. With them, kops sees two volumes and stops,
    /// instead of making a blank one while there is none. protokube and etcd-manager do not find a
    /// volume by these tags.
    #[must_use]
    pub fn announcements(&self, volumes: &[Volume]) -> Vec<TagChange> {
        let mut announcements = Vec::new();
        for old in old_volumes_of(&self.members, volumes) {
            let Some(saved) = originals(&old.tags) else {
                continue;
            };
            let mut write = Tags::new();
            for key in [tags::NAME, tags::CLUSTER] {
                if let Some(value) = saved.get(key)
                    && !old.tags.contains_key(key)
                {
                    write.insert(key.to_owned(), value.clone());
                }
            }
            announcements.push(TagChange {
                volume: old.id.clone(),
                write,
                take: Tags::new(),
            });
        }
        announcements
    }

    /// What the undo will do to one of the old volumes. EC2 is asked about it before a restored
    /// volume is retired. One is enough, because policies treat the members alike.
    #[must_use]
    pub fn would_give_back(&self, volumes: &[Volume]) -> Option<TagChange> {
        old_volumes_of(&self.members, volumes)
            .filter(|old| old.is_retired())
            .find_map(retirement::give_back)
    }

    /// The tag changes that retire the restored volumes, each with its member. All of them are
    /// retired before any old volume gets its tags back. An error if one cannot be retired now.
    pub fn retirements(
        &self,
        volumes: &[Volume],
        now: Timestamp,
    ) -> Result<Vec<(Member, TagChange)>, Text> {
        let mut retirements = Vec::new();
        for member in &self.members {
            if member.retire
                && let Some(new) = member.new_volume(volumes)
            {
                let change = retirement::retire(new, None, None, now)
                    .map_err(|error| format!("{}: {error}", new.id))?;
                retirements.push((member.member_ref.member.clone(), change));
            }
        }
        Ok(retirements)
    }

    /// Why the restored volumes must keep their tags: a master has attached one since the undo was
    /// planned.
    #[must_use]
    pub fn attached_meanwhile(&self, volumes: &[Volume]) -> Option<Text> {
        let refusal = self
            .members
            .iter()
            .find_map(|member| member.attached(volumes))?;
        Some(refusal.message)
    }

    /// The tag changes that give the old volumes their tags back, each with its member. An error if
    /// the restored volume still claims the member, or another one does by now.
    pub fn give_backs(&self, volumes: &[Volume]) -> Result<Vec<(Member, TagChange)>, Text> {
        let mut give_backs = Vec::new();
        for member in &self.members {
            let member_ref = &member.member_ref;
            if let Some(new) =
                claimants(volumes, member_ref).find(|volume| member.is_new(&volume.id))
            {
                return Err(
                    format!("EC2 still shows tags that were removed from {}", new.id).into(),
                );
            }
            if let Some(rival) = member.rival(volumes) {
                return Err(rival.message);
            }
            for old in volumes {
                if !member.is_old(&old.id) || !old.is_retired() {
                    continue;
                }
                let Some(change) = retirement::give_back(old) else {
                    let why = format!("the old tags that were saved on {} cannot be read", old.id);
                    return Err(why.into());
                };
                give_backs.push((member_ref.member.clone(), change));
            }
        }
        Ok(give_backs)
    }

    /// What the programs should find. Members that had no volume or several are left out.
    #[must_use]
    pub fn expected(&self) -> Vec<Expected> {
        let mut expected = Vec::new();
        for member in &self.members {
            if let [(volume, zone)] = member.old.as_slice() {
                expected.push(Expected {
                    member_ref: member.member_ref.clone(),
                    volume: volume.clone(),
                    zone: zone.clone(),
                    encrypted: None,
                    generation: None,
                });
            }
        }
        expected
    }
}
