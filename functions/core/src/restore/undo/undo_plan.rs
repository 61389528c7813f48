//! The plan of an undo.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::contract::advice::{Remedy, Steps, Text, join};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::warning::Warning;
use crate::model::ec2::ids::{EtcdClusterId, Lineage, Member, SnapshotId, VolumeId, Zone};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::acceptance::Expected;
use crate::model::kops::discovery::{claimants, claims};
use crate::model::restore_marks::parking::{self, TagChange, originals};
use crate::model::restores::under_way::rivals;
use crate::text;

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
    pub lineage: Lineage,
    /// The volume that the restore made; `None` for a member that was to join empty.
    pub new: Option<VolumeId>,
    /// The snapshot that it was made from, and its zone, if the volume still exists.
    pub made_from: Option<(SnapshotId, Zone)>,
    /// Whether it still has tags to remove.
    pub retire: bool,
    /// The volumes that it had replaced.
    pub old: Vec<(VolumeId, Zone)>,
}

impl UndoMember {
    /// A volume that is attached to a master must not lose its tags, and the old one must not get
    /// its own back.
    pub(crate) fn attached(&self, volumes: &[Volume]) -> Option<Refusal> {
        let is_taken =
            |volume: &&Volume| self.new.as_ref() == Some(&volume.id) && volume.is_attached();
        let volume = volumes.iter().find(is_taken)?;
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

    /// Another volume or restore that is in the way of giving the old volume back. If the old
    /// volume still has its tags, because the restore stopped before it removed them, there is
    /// nothing to give back and no conflict.
    pub(crate) fn rival(&self, volumes: &[Volume]) -> Option<Refusal> {
        let lineage = &self.lineage;
        let lacks_tags =
            |volume: &&Volume| self.is_old(&volume.id) && !claims(&volume.tags, lineage);
        volumes.iter().find(lacks_tags)?;
        if let Some(volume) = claimants(volumes, lineage).find(|volume| !self.is_about(&volume.id))
        {
            let message = format!(
                "{} now has the tags of {lineage}: undo the restore that made it, or remove its \
                 tags",
                volume.id
            );
            return Some(Refusal::new(RefusalKind::MemberClaimed, message));
        }
        let (restore, volume) =
            rivals(volumes, lineage, None).find(|(_, rival)| !self.is_about(&rival.id))?;
        let message = format!(
            "restore {restore} is making {} for {lineage}: finish or undo that one first",
            volume.id
        );
        Some(Refusal::new(RefusalKind::RestoreInProgress, message))
    }

    pub(crate) fn is_old(&self, volume: &VolumeId) -> bool {
        self.old.iter().any(|(old, _)| old == volume)
    }

    /// Whether the undo retires this volume, or gives it its tags back.
    fn is_about(&self, volume: &VolumeId) -> bool {
        self.new.as_ref() == Some(volume) || self.is_old(volume)
    }

    pub(crate) fn zones(&self) -> impl Iterator<Item = &Zone> {
        self.old
            .iter()
            .map(|(_, zone)| zone)
            .chain(self.made_from.iter().map(|(_, zone)| zone))
    }
}

impl UndoPlan {
    /// The tag changes that retire the restored volumes, each with its member. All of them are
    /// retired before any old volume gets its tags back. An error if one cannot be retired now.
    pub fn retirements(
        &self,
        volumes: &[Volume],
        now: Timestamp,
    ) -> Result<Vec<(Member, TagChange)>, Text> {
        let retirement = |member: &UndoMember| {
            let volume = volumes
                .iter()
                .find(|volume| Some(&volume.id) == member.new.as_ref())?;
            let retirement = parking::retire(volume, None, None, now);
            let retirement = retirement.map_err(|unfit| format!("{}: {unfit}", volume.id).into());
            Some(retirement.map(|change| (member.lineage.member.clone(), change)))
        };
        self.members
            .iter()
            .filter(|member| member.retire)
            .filter_map(retirement)
            .collect()
    }

    /// Why the restored volumes must keep their tags: a master has attached one since the undo was
    /// planned.
    #[must_use]
    pub fn attached_meanwhile(&self, volumes: &[Volume]) -> Option<Text> {
        self.members
            .iter()
            .find_map(|member| member.attached(volumes))
            .map(|refusal| refusal.message)
    }

    /// The tags that the old volumes get back first. With them, kops sees two volumes and stops,
    /// instead of making a blank one while there is none. protokube and etcd-manager do not find a
    /// volume by these tags.
    #[must_use]
    pub fn announcements(&self, volumes: &[Volume]) -> Vec<TagChange> {
        let old = volumes
            .iter()
            .filter(|volume| self.members.iter().any(|member| member.is_old(&volume.id)));
        let announcement = |volume: &Volume| {
            let mut write = originals(&volume.tags)?;
            write.retain(|key, _| {
                [tags::NAME, tags::CLUSTER].contains(&key.as_str())
                    && !volume.tags.contains_key(key)
            });
            Some(TagChange {
                volume: volume.id.clone(),
                write,
                take: Tags::new(),
            })
        };
        old.filter_map(announcement).collect()
    }

    /// What the undo will do to one of the old volumes. EC2 is asked about it before a restored
    /// volume is retired. Policies treat the members alike.
    #[must_use]
    pub fn would_give_back(&self, volumes: &[Volume]) -> Option<TagChange> {
        let is_old = |volume: &&Volume| self.members.iter().any(|member| member.is_old(&volume.id));
        volumes
            .iter()
            .filter(is_old)
            .filter(|volume| volume.is_retired())
            .find_map(parking::give_back)
    }

    /// The tag changes that give the old volumes their tags back, each with its member. An error if
    /// another volume belongs to the member by now.
    pub fn give_backs(&self, volumes: &[Volume]) -> Result<Vec<(Member, TagChange)>, Text> {
        let mut give_backs = Vec::new();
        for member in &self.members {
            let lineage = &member.lineage;
            if let Some(new) =
                claimants(volumes, lineage).find(|volume| Some(&volume.id) == member.new.as_ref())
            {
                return Err(Text::from(format!(
                    "EC2 still shows tags of {} that were removed",
                    new.id
                )));
            }
            if let Some(rival) = member.rival(volumes) {
                return Err(rival.message);
            }
            for volume in volumes
                .iter()
                .filter(|volume| member.is_old(&volume.id) && volume.is_retired())
            {
                let give_back = parking::give_back(volume);
                let give_back = give_back.ok_or_else(|| {
                    format!(
                        "the old tags that were saved on {} cannot be read",
                        volume.id
                    )
                })?;
                give_backs.push((lineage.member.clone(), give_back));
            }
        }
        Ok(give_backs)
    }

    /// What the programs should find. Members that had no volume or several are left out.
    #[must_use]
    pub fn expected(&self) -> Vec<Expected> {
        let expected = |member: &UndoMember| match member.old.as_slice() {
            [(volume, zone)] => Some(Expected {
                lineage: member.lineage.clone(),
                volume: volume.clone(),
                zone: zone.clone(),
                encrypted: None,
                generation: None,
            }),
            _ => None,
        };
        self.members.iter().filter_map(expected).collect()
    }
}
