//! Problems with a member's volume or tags.

use etcd_backup_contract::advice::{Shell, Text, Tool, enabled_flag};
use etcd_backup_contract::{field, printable, text};

use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::volume::VolumeState;

/// A problem with a member, or with a volume that claims one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberProblem {
    /// The member's volume is gone or has lost its tags.
    NoVolume,
    /// The member is no longer listed in any volume's tag.
    MembersShrunk,
    /// etcd has removed the member, but leftover volumes still list it.
    ListedByLeftover {
        /// The IDs of the leftover volumes.
        volumes: String,
    },
    /// An unfinished restore is creating the member's volume.
    BeingRestored {
        /// The new volume.
        volume: VolumeId,
        /// The restore ID.
        restore: String,
    },
    /// All of the etcd cluster's volumes are gone.
    VolumesGone,
    /// The volume lacks the kops cluster tag, so the functions' roles can neither snapshot nor
    /// retag it.
    MissingClusterTag {
        /// The volume.
        volume: VolumeId,
        /// The cluster name from the volume's other tags.
        cluster: String,
    },
    /// The volume is in a state that cannot be snapshotted.
    NotReady {
        /// The volume.
        volume: VolumeId,
        /// The volume's current state.
        state: VolumeState,
    },
    /// A snapshot taken now would not belong to the slot.
    OutsideSlotWindow,
    /// The backup tags do not fit within the snapshot's tag limit.
    TooManyTags {
        /// The number of tags over the limit.
        excess: usize,
    },
    /// Several volumes claim the member.
    DuplicateClaim {
        /// The IDs of the conflicting volumes.
        volumes: String,
        /// Where etcd's data is, if the backups show that.
        data: Option<DuplicateData>,
    },
    /// The volume's etcd tag cannot be parsed, so its member is unknown.
    InvalidEtcdTag {
        /// The volume.
        volume: VolumeId,
        /// The tag's key.
        key: String,
        /// The reason why the tag's value is invalid.
        reason: String,
    },
    /// The volume claims members of several etcd clusters.
    MultipleEtcdTags {
        /// The volume.
        volume: VolumeId,
        /// The keys of the volume's etcd tags.
        keys: String,
    },
}

impl MemberProblem {
    /// Describes the problem and its remedy.
    #[must_use]
    pub fn message(&self) -> Text {
        match self {
            Self::NoVolume => text!["no volume has this member's tag"],
            Self::MembersShrunk => text![
                "no volume's tag lists this member any more, but recent recovery points include \
                 it (MembersShrunk). If the tags were changed by mistake, correct them. If the \
                 member was removed on purpose, run a manual backup with ",
                enabled_flag(field!(backup.accept_members)),
                "; otherwise this error clears 7 days after the member's last recovery point",
            ],
            Self::ListedByLeftover { volumes } => text![
                "etcd has removed this member, but the leftover volumes {volumes} still list it. \
                 Delete those too, then run a manual backup with ",
                enabled_flag(field!(backup.accept_members))
            ],
            Self::BeingRestored { volume, restore } => {
                let restore = printable::value(restore);
                text![
                    "restore {restore} is creating volume {volume} for this member and has not \
                     finished. See the warnings for how to continue or undo it"
                ]
            }
            Self::VolumesGone => {
                text![
                    "this etcd cluster has recovery points, but no volumes. Check their tags, and \
                     the region"
                ]
            }
            Self::MissingClusterTag { volume, cluster } => {
                let key = tags::CLUSTER;
                let tag = format!("Key={key},Value={cluster}");
                text![
                    "volume {volume} has this member's kops tags, but is missing `{key}`, which \
                     this tool uses to find volumes. Add it: ",
                    Shell::new(
                        Tool::Aws,
                        [
                            "ec2",
                            "create-tags",
                            "--resources",
                            volume.as_str(),
                            "--tags",
                            &tag
                        ]
                    ),
                ]
            }
            Self::NotReady { volume, state } => {
                text![
                    "volume {volume} is `{state}`. Only volumes that are `available` or `in-use` \
                     can be snapshotted"
                ]
            }
            Self::OutsideSlotWindow => {
                text![
                    "it was too late to take a snapshot for this slot. A scheduled backup can be \
                     up to 6 hours late, and a manual one 15 minutes. Do not retry: the next run \
                     backs up the next slot"
                ]
            }
            Self::TooManyTags { excess } => {
                text![
                    "the snapshot cannot hold all required tags: the volume's kops tags, this \
                     tool's tags and `SNAPSHOT_TAGS` together exceed the limit by {excess}. Remove \
                     some from the SnapshotTags stack parameter, or from the volume. Never remove \
                     the tags that kops has set"
                ]
            }
            Self::DuplicateClaim { volumes, data } => duplicate_message(volumes, data.as_ref()),
            Self::InvalidEtcdTag {
                volume,
                key,
                reason,
            } => {
                text!["volume {volume}: tag `{key}`: {reason}; correct the tag"]
            }
            Self::MultipleEtcdTags { volume, keys } => {
                let prefix = tags::ETCD_PREFIX;
                text![
                    "volume {volume} has several etcd tags ({keys}), so it gets a snapshot for \
                     each. Remove all but one `{prefix}<name>`"
                ]
            }
        }
    }
}

/// Which of a member's volumes have etcd's writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DuplicateData {
    /// Any other has been in use for less than a day.
    Newer(VolumeId),
    /// etcd has moved from one to the other, and has run there for more than a day.
    Diverged {
        /// The volume that etcd has left.
        earlier: VolumeId,
        /// The volume that a node has.
        attached: VolumeId,
        /// When the node attached it.
        since: Slot,
    },
}

fn duplicate_message(volumes: &str, data: Option<&DuplicateData>) -> Text {
    let remedy = match data {
        Some(DuplicateData::Newer(newer)) => text![
            "{newer} has the newer data, even if a node has mounted another since. Remove the etcd \
             tags from the others, and replace any node that has one of those"
        ],
        Some(DuplicateData::Diverged {
            earlier,
            attached,
            since,
        }) => text![
            "{earlier} has the writes up to {since}, and {attached} has the later ones, on top of \
             older data. Decide which you want, and remove the etcd tags from the others"
        ],
        None => {
            text!["Keep the one on which etcd ran last, and remove the etcd tags from the others"]
        }
    };
    text![
        "volumes {volumes} all have this member's tag, so each gets a snapshot. ",
        remedy
    ]
}
