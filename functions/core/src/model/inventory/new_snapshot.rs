//! A snapshot that is to be taken: its marks, its other tags and its description.

use std::collections::BTreeSet;

use jiff::Timestamp;

use super::discovery::MemberVolume;
use super::problem::MemberProblem;
use super::snapshot_tags::snapshot_tags;
use crate::model::ec2::ids::{EtcdClusterId, MemberRef, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::marks::{Description, digest, etcd_cluster_digest};
use crate::model::snapshot::provenance::{asked_until, fits};

/// What started a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trigger {
    /// The schedule, with the scheduled time. It can be long ago, because a retry comes late.
    Schedule(Timestamp),
    /// A person, now.
    Manual,
}

impl Trigger {
    /// The value of the tag `etcd-backup/trigger`.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Schedule(_) => "schedule",
            Self::Manual => "manual",
        }
    }
}

/// A snapshot to take.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewSnapshot {
    /// The volume to snapshot.
    pub volume: VolumeId,
    /// Its slot.
    pub slot: Slot,
    /// The latest moment, by EC2's clock, to ask for it. A later snapshot might not belong to the
    /// slot.
    pub until: Timestamp,
    /// The member that it is a snapshot of.
    pub member_ref: MemberRef,
    /// It names the invocation, and contains the marks' digest.
    pub description: Description,
    /// All tags of the create call.
    pub tags: Tags,
    /// The keys of the volume's custom tags among them.
    pub custom_tags: BTreeSet<String>,
}

impl NewSnapshot {
    /// The volume's custom tags among its tags.
    #[must_use]
    pub fn custom_tags(&self) -> Tags {
        let mut custom_tags = self.tags.clone();
        custom_tags.retain(|key, _| self.custom_tags.contains(key));
        custom_tags
    }

    /// Its tags without the volume's custom tags: the marks, and the tags that policies require.
    /// The marks contain the packed custom tags, so that a restore gives them back.
    #[must_use]
    pub fn needed_tags(&self) -> Tags {
        let mut needed = self.tags.clone();
        needed.retain(|key, _| !self.custom_tags.contains(key));
        needed
    }
}

/// Who takes snapshots, and for which slot. All snapshots of one run share it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BackupRun<'a> {
    /// The id of the invocation or of the recovery. The descriptions contain it.
    pub id: &'a str,
    pub slot: Slot,
    pub trigger: Trigger,
    /// Whether the snapshots are pinned.
    pub keep: bool,
    /// Whether the etcd cluster has fewer members than before on purpose.
    pub accepts_members: bool,
}

/// A snapshot to take, and the custom tags of its volume that do not fit on it.
#[derive(Debug)]
pub(crate) struct Prepared {
    pub snapshot: NewSnapshot,
    /// Custom tags that are only packed in the marks. A restore gives them back too.
    pub left_out: Vec<String>,
    /// Custom tags that a restore cannot give back.
    pub lost: Vec<String>,
}

impl BackupRun<'_> {
    /// Prepares the snapshot of a member's volume. The error says why it cannot be taken.
    pub(crate) fn prepare(
        &self,
        etcd_cluster: &EtcdClusterId,
        source: &MemberVolume<'_>,
        settings: &BackupSettings,
        now: Timestamp,
    ) -> Result<Prepared, MemberProblem> {
        let by_hand = self.trigger == Trigger::Manual;
        let until = asked_until(self.slot, by_hand);
        if !fits(self.slot, by_hand, now) || now > until {
            return Err(MemberProblem::OtherTime);
        }
        let marks = self.marks(etcd_cluster, source.volume);
        let fitted = snapshot_tags(marks, source.volume, settings)?;
        let snapshot = NewSnapshot {
            volume: source.volume.id.clone(),
            slot: self.slot,
            until,
            member_ref: MemberRef {
                etcd_cluster: etcd_cluster.clone(),
                member: source.member.clone(),
            },
            description: Description {
                request: self.id.to_owned(),
                etcd_cluster: etcd_cluster_digest(etcd_cluster),
                marks: digest(&fitted.tags),
                accepts_members: self.accepts_members,
            },
            tags: fitted.tags,
            custom_tags: fitted.custom_tags,
        };
        Ok(Prepared {
            snapshot,
            left_out: fitted.left_out,
            lost: fitted.lost,
        })
    }

    /// The tags that identify the snapshot. [`snapshot_tags`] reserves a place for each of them.
    fn marks(&self, etcd_cluster: &EtcdClusterId, volume: &Volume) -> Tags {
        let membership = volume.tags.get(&etcd_cluster.etcd_key());
        let marks = [
            (tags::SNAPSHOT_CLUSTER, etcd_cluster.cluster.to_string()),
            (tags::SNAPSHOT_ETCD_CLUSTER, etcd_cluster.name.to_string()),
            (
                tags::SNAPSHOT_MEMBER,
                membership.cloned().unwrap_or_default(),
            ),
            (tags::RECOVERY_POINT, self.slot.to_string()),
            (tags::VOLUME, volume.recorded().to_string()),
            (tags::TRIGGER, self.trigger.word().to_owned()),
        ];
        let mut marks = Tags::from(marks.map(|(key, value)| (key.to_owned(), value)));
        if let Some(name) = volume.tags.get(tags::NAME) {
            marks.insert(tags::NAME.to_owned(), name.clone());
        }
        if self.keep {
            marks.insert(tags::KEEP.to_owned(), "true".to_owned());
        }
        marks
    }
}
