//! What a volume is to a restore. No other module reads the marks of restores.

use crate::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId, Member, MemberRef, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::{Volume, VolumeState};

/// What a volume's marks say. Everybody who may tag volumes can have written their texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role<'a> {
    /// It has no marks. Its other tags say whether it is a member's.
    Live,
    /// A restore has made it, and has not finished giving it to its member.
    New(Made<'a>),
    /// A restore has retired it in favour of another volume, or has begun to.
    Replaced(Replaced<'a>),
    /// It is retired without a replacement, because the restore that made it was undone or
    /// withdrew. If its member had it by then, nothing says which restore that was.
    Withdrawn(Option<Made<'a>>),
}

/// The marks of a volume that a restore makes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Made<'a> {
    pub restore: &'a str,
    pub etcd_cluster: &'a str,
    pub member: &'a str,
    /// Whether the restore has several stages, and this volume is of the last one.
    pub is_of_last_stage: bool,
    /// All volumes of the restore, with commas between them.
    all: Option<&'a str>,
}

/// The marks of a volume that a restore has replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Replaced<'a> {
    pub restore: Option<&'a str>,
    /// When it was retired; `None` if that cannot be read.
    pub at: Option<Slot>,
    /// The new volume. If the member is to join empty, it is that of another member.
    pub by: &'a str,
    /// Whether its member gets no restored volume.
    pub joins_empty: bool,
}

impl<'a> Role<'a> {
    /// Reads the marks among a volume's tags.
    pub(crate) fn of(tags: &'a Tags) -> Self {
        let Some(retired_at) = mark(tags, tags::RETIRED_AT) else {
            return match Made::of(tags) {
                Some(made) => Self::New(made),
                None => Self::Live,
            };
        };
        let Some(by) = mark(tags, tags::REPLACED_BY) else {
            return Self::Withdrawn(Made::of(tags));
        };
        Self::Replaced(Replaced {
            restore: mark(tags, tags::RESTORE),
            at: Slot::parse(retired_at),
            by,
            joins_empty: tags.contains_key(tags::JOINS_EMPTY),
        })
    }

    pub(crate) fn is_retired(self) -> bool {
        matches!(self, Self::Replaced(_) | Self::Withdrawn(_))
    }

    /// The marks of the restore that made it, also if that has withdrawn.
    pub(crate) fn made(self) -> Option<Made<'a>> {
        match self {
            Self::New(made) | Self::Withdrawn(Some(made)) => Some(made),
            Self::Live | Self::Replaced(_) | Self::Withdrawn(None) => None,
        }
    }

    /// Its marks, if a restore has replaced it.
    pub(crate) fn replaced(self) -> Option<Replaced<'a>> {
        if let Self::Replaced(replaced) = self {
            Some(replaced)
        } else {
            None
        }
    }

    /// Its marks, if this restore has replaced it.
    pub(crate) fn replaced_in(self, restore: &str) -> Option<Replaced<'a>> {
        self.replaced()
            .filter(|replaced| replaced.restore == Some(restore))
    }
}

fn mark<'a>(tags: &'a Tags, key: &str) -> Option<&'a str> {
    tags.get(key).map(String::as_str)
}

impl<'a> Made<'a> {
    /// `None` unless the tags name both a member and a restore.
    fn of(tags: &'a Tags) -> Option<Self> {
        let (etcd_cluster, member) = mark(tags, tags::LINEAGE)?.split_once('/')?;
        // The mark is `<stage>/<number of stages>`.
        let stage = mark(tags, tags::STAGE).and_then(|value| value.split_once('/'));
        Some(Self {
            restore: mark(tags, tags::RESTORE)?,
            etcd_cluster,
            member,
            is_of_last_stage: stage.is_some_and(|(stage, stages)| stage == stages),
            all: mark(tags, tags::RESTORED_VOLUMES),
        })
    }

    /// Whether the marks name this member and its etcd cluster. They do not name the kops cluster.
    pub(crate) fn is_for(self, member_ref: &MemberRef) -> bool {
        self.etcd_cluster == member_ref.etcd_cluster.name.as_str()
            && self.member == member_ref.member.as_str()
    }

    /// All volumes of its restore. They are named from the time when the first member gets its
    /// volume.
    pub(crate) fn all(self) -> impl Iterator<Item = &'a str> {
        self.all.into_iter().flat_map(|all| all.split(','))
    }
}

impl Volume {
    pub(crate) fn role(&self) -> Role<'_> {
        Role::of(&self.tags)
    }

    pub(crate) fn is_retired(&self) -> bool {
        self.role().is_retired()
    }

    pub(crate) fn retired_at(&self) -> Option<Slot> {
        Slot::parse(mark(&self.tags, tags::RETIRED_AT)?)
    }

    /// The volume in whose favour this one was retired, unless this one is being deleted.
    pub(crate) fn replacement(&self) -> Option<&str> {
        if self.is_leaving() {
            return None;
        }
        Some(self.role().replaced()?.by)
    }

    pub(crate) fn is_replaced_by(&self, new: &VolumeId) -> bool {
        self.replacement() == Some(new.as_str())
    }

    /// The member for which it waits, if a restore is making it. A volume for inspection names no
    /// cluster, and waits for nobody.
    pub(crate) fn waits_for(&self) -> Option<(MemberRef, Made<'_>)> {
        let Role::New(made) = self.role() else {
            return None;
        };
        if self.is_leaving() || self.state == VolumeState::Error {
            return None;
        }
        let etcd_cluster = EtcdClusterId {
            cluster: Cluster::parse(self.tags.get(tags::CLUSTER)?).ok()?,
            name: EtcdCluster::parse(made.etcd_cluster).ok()?,
        };
        let member_ref = MemberRef {
            etcd_cluster,
            member: Member::parse(made.member).ok()?,
        };
        Some((member_ref, made))
    }
}
