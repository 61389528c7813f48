//! A volume's role in a restore. This is the only module that parses restore tags.

use super::id::RestoreId;
use crate::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId, Member, MemberRef, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::{Volume, VolumeState};

/// Stands in for the ID of a blank replacement, which is created only after the retirement.
pub(super) const BLANK_REPLACEMENT: &str = "vol-blank";

/// A volume's role according to its restore tags. The values are untrusted, because anyone who can
/// tag volumes may have written them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum VolumeRole<'a> {
    /// The volume has no restore tags. Its other tags determine whether it belongs to a member.
    Live,
    /// A restore has created the volume, but has not finished the cutover.
    New(NewVolumeTags<'a>),
    /// A restore has retired the volume, or started to, in favor of another one.
    Replaced(ReplacedVolumeTags<'a>),
    /// The volume is retired without a replacement, because the restore that created it was undone
    /// or withdrawn. If the cutover had already finished, no tag identifies that restore.
    Withdrawn(Option<NewVolumeTags<'a>>),
}

/// The restore tags on a volume that a restore has created.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NewVolumeTags<'a> {
    pub restore: &'a str,
    pub etcd_cluster: &'a str,
    pub member: &'a str,
    /// Whether the volume belongs to the last stage of a multi-stage restore.
    pub is_last_stage: bool,
    /// Comma-separated IDs of all volumes created by the restore.
    restored_volumes: Option<&'a str>,
}

/// The restore tags on a volume that a restore has replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ReplacedVolumeTags<'a> {
    pub restore: Option<&'a str>,
    /// The retirement time, or `None` if it cannot be parsed.
    pub retired_at: Option<Slot>,
    /// The ID of the new volume. For a member that rejoins empty, this is another member's new
    /// volume.
    pub replacement: &'a str,
    /// Whether the member rejoins on a blank volume instead of a restored one.
    pub joins_empty: bool,
}

impl<'a> VolumeRole<'a> {
    /// Determines a volume's role from its tags.
    pub(crate) fn from_tags(tags: &'a Tags) -> Self {
        let Some(retired_at) = tag_value(tags, tags::RETIRED_AT) else {
            return match NewVolumeTags::from_tags(tags) {
                Some(created) => Self::New(created),
                None => Self::Live,
            };
        };
        let Some(replacement) = tag_value(tags, tags::REPLACED_BY) else {
            return Self::Withdrawn(NewVolumeTags::from_tags(tags));
        };
        Self::Replaced(ReplacedVolumeTags {
            restore: tag_value(tags, tags::RESTORE),
            retired_at: Slot::parse(retired_at),
            replacement,
            joins_empty: tags.contains_key(tags::JOINS_EMPTY),
        })
    }

    pub(crate) fn is_retired(self) -> bool {
        matches!(self, Self::Replaced(_) | Self::Withdrawn(_))
    }

    /// Returns the tags written by the restore that created the volume, even if it was withdrawn.
    pub(crate) fn new_volume_tags(self) -> Option<NewVolumeTags<'a>> {
        match self {
            Self::New(created) | Self::Withdrawn(Some(created)) => Some(created),
            Self::Live | Self::Replaced(_) | Self::Withdrawn(None) => None,
        }
    }

    /// Returns the restore tags if any restore has replaced the volume.
    pub(crate) fn as_replaced(self) -> Option<ReplacedVolumeTags<'a>> {
        if let Self::Replaced(replaced) = self {
            Some(replaced)
        } else {
            None
        }
    }

    /// Returns the restore tags if the given restore has replaced the volume.
    pub(crate) fn replaced_by_restore(self, restore: &str) -> Option<ReplacedVolumeTags<'a>> {
        self.as_replaced()
            .filter(|replaced| replaced.restore == Some(restore))
    }
}

fn tag_value<'a>(tags: &'a Tags, key: &str) -> Option<&'a str> {
    tags.get(key).map(String::as_str)
}

impl<'a> NewVolumeTags<'a> {
    /// Parses the restore tags. Returns `None` unless they identify both a member and a restore.
    fn from_tags(tags: &'a Tags) -> Option<Self> {
        let (etcd_cluster, member) = tag_value(tags, tags::LINEAGE)?.split_once('/')?;
        // The tag value is `<stage>/<number of stages>`.
        let stage = tag_value(tags, tags::STAGE).and_then(|value| value.split_once('/'));
        Some(Self {
            restore: tag_value(tags, tags::RESTORE)?,
            etcd_cluster,
            member,
            is_last_stage: stage.is_some_and(|(stage, stages)| stage == stages),
            restored_volumes: tag_value(tags, tags::RESTORED_VOLUMES),
        })
    }

    /// Returns whether the tags match this member and etcd cluster name. The kops cluster is not
    /// compared, because restore tags do not record it.
    pub(crate) fn matches_member(self, member_ref: &MemberRef) -> bool {
        self.etcd_cluster == member_ref.etcd_cluster.name.as_str()
            && self.member == member_ref.member.as_str()
    }

    /// Returns the IDs of all volumes created by the restore. The list is recorded when the first
    /// member is cut over.
    pub(crate) fn restored_volumes(self) -> impl Iterator<Item = &'a str> {
        self.restored_volumes
            .into_iter()
            .flat_map(|ids| ids.split(','))
    }
}

impl Volume {
    pub(crate) fn role(&self) -> VolumeRole<'_> {
        VolumeRole::from_tags(&self.tags)
    }

    pub(crate) fn is_retired(&self) -> bool {
        self.role().is_retired()
    }

    /// Returns whether `replace_member` has retired the volume, rather than a restore.
    pub(crate) fn is_retired_for_blank(&self) -> bool {
        let replaced = self.role().as_replaced();
        replaced.is_some_and(|replaced| replaced.replacement == BLANK_REPLACEMENT)
    }

    pub(crate) fn retired_at(&self) -> Option<Slot> {
        Slot::parse(tag_value(&self.tags, tags::RETIRED_AT)?)
    }

    /// Returns the ID of this volume's replacement. Returns `None` if this volume was not replaced
    /// or is being deleted.
    pub(crate) fn replacement(&self) -> Option<&str> {
        if self.is_deleting_or_deleted() {
            return None;
        }
        Some(self.role().as_replaced()?.replacement)
    }

    pub(crate) fn is_replaced_by(&self, new: &VolumeId) -> bool {
        self.replacement() == Some(new.as_str())
    }

    /// Returns whether this restore has created the volume for the member, and not yet cut over.
    pub(crate) fn awaits_cutover(&self, member_ref: &MemberRef, restore: &RestoreId) -> bool {
        self.target_member().is_some_and(|(member, restore_tags)| {
            member == *member_ref && restore_tags.restore == restore.as_str()
        })
    }

    /// Returns the member that an unfinished restore created this volume for. Returns `None` for
    /// inspection volumes, which have no cluster tag.
    pub(crate) fn target_member(&self) -> Option<(MemberRef, NewVolumeTags<'_>)> {
        let VolumeRole::New(created) = self.role() else {
            return None;
        };
        if self.is_deleting_or_deleted() || self.state == VolumeState::Error {
            return None;
        }
        let etcd_cluster = EtcdClusterId {
            cluster: Cluster::parse(self.tags.get(tags::CLUSTER)?).ok()?,
            name: EtcdCluster::parse(created.etcd_cluster).ok()?,
        };
        let member_ref = MemberRef {
            etcd_cluster,
            member: Member::parse(created.member).ok()?,
        };
        Some((member_ref, created))
    }
}
