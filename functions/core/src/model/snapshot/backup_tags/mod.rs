//! The tags that `backup` sets on a new snapshot so that it can be found, validated and restored.
//! None of them is a kops tag, because kops lets a cluster's control-plane nodes modify and delete
//! any resource with those tags.
//!
//! The snapshot's immutable description contains a [digest] of the backup tags.

mod description;
mod encoding;
mod identity;

use std::collections::BTreeSet;

pub use self::description::SnapshotDescription;
pub use self::encoding::{decode_volume_tags, encode_volume_tags};
pub(crate) use self::identity::ResourceIdentity;
use crate::model::ec2::digest::DigestBuilder;
use crate::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId, Member, MemberRef};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Membership, Tags};

/// The backup metadata parsed from a snapshot's tags.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupTags {
    /// The member that was backed up.
    pub member_ref: MemberRef,
    /// The etcd cluster's members at backup time.
    pub members: BTreeSet<Member>,
    /// The slot of the snapshot's recovery point.
    pub slot: Slot,
    /// The source volume and its settings at backup time.
    pub volume: RecordedVolume,
    /// Whether the backup was manual rather than scheduled.
    pub manual: bool,
}

/// The tags covered by the [digest], in addition to the encoded volume tags.
const BACKUP_TAG_KEYS: [&str; 6] = [
    tags::SNAPSHOT_CLUSTER,
    tags::SNAPSHOT_ETCD_CLUSTER,
    tags::SNAPSHOT_MEMBER,
    tags::RECOVERY_POINT,
    tags::VOLUME,
    tags::TRIGGER,
];

impl BackupTags {
    /// Parses a snapshot's tags. The error identifies the missing or invalid tag.
    pub fn parse(tags: &Tags) -> Result<Self, InvalidBackupTag> {
        let membership = parse_tag(tags, tags::SNAPSHOT_MEMBER, |value| {
            Membership::parse(value).ok()
        })?;
        let cluster = parse_tag(tags, tags::SNAPSHOT_CLUSTER, |value| {
            Cluster::parse(value).ok()
        })?;
        let name = parse_tag(tags, tags::SNAPSHOT_ETCD_CLUSTER, |value| {
            EtcdCluster::parse(value).ok()
        })?;
        let slot = parse_tag(tags, tags::RECOVERY_POINT, Slot::parse)?;
        let volume = parse_tag(tags, tags::VOLUME, RecordedVolume::parse)?;
        let manual = parse_tag(tags, tags::TRIGGER, |value| match value {
            "manual" => Some(true),
            "schedule" => Some(false),
            _ => None,
        })?;
        Ok(Self {
            member_ref: MemberRef {
                etcd_cluster: EtcdClusterId { cluster, name },
                member: membership.member,
            },
            members: membership.members,
            slot,
            volume,
            manual,
        })
    }
}

/// Parses the value of the tag with this key.
fn parse_tag<T>(
    tags: &Tags,
    key: &'static str,
    parse: impl FnOnce(&str) -> Option<T>,
) -> Result<T, InvalidBackupTag> {
    let value = tags.get(key).ok_or(InvalidBackupTag(key))?;
    parse(value).ok_or(InvalidBackupTag(key))
}

/// Error holding the key of a missing or invalid backup tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("its `{0}` tag is missing or cannot be read")]
pub struct InvalidBackupTag(pub &'static str);

/// Returns a digest of an etcd cluster's full name, which may itself be too long for a snapshot
/// description.
#[must_use]
pub fn etcd_cluster_digest(etcd_cluster: &EtcdClusterId) -> String {
    let mut digest = DigestBuilder::new();
    digest.write_text(&etcd_cluster.cluster);
    digest.write_text(&etcd_cluster.name);
    digest.finish()
}

/// Returns whether the [digest] covers this tag.
pub(crate) fn is_backup_tag(key: &str) -> bool {
    BACKUP_TAG_KEYS.contains(&key) || key.starts_with(tags::ORIGINAL_TAGS_PREFIX)
}

/// Returns a digest of the backup tags. Tags that an operator or `verify` adds later are not
/// covered.
#[must_use]
pub fn digest(tags: &Tags) -> String {
    let mut digest = DigestBuilder::new();
    for (key, value) in tags.iter().filter(|(key, _)| is_backup_tag(key)) {
        digest.write_text(key);
        digest.write_text(value);
    }
    digest.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn valid_tags() -> Tags {
        [
            (tags::SNAPSHOT_CLUSTER, "k8s.example.com"),
            (tags::SNAPSHOT_ETCD_CLUSTER, "main"),
            (tags::SNAPSHOT_MEMBER, "a/a,b,c"),
            (tags::RECOVERY_POINT, "2026-11-23T02:00:00Z"),
            (
                tags::VOLUME,
                "id=vol-a type=gp3 size=20 iops=3000 throughput=125 zone=eu-central-1a \
                 encrypted=false",
            ),
            (tags::TRIGGER, "schedule"),
            ("etcd-backup/tags/1", "team=x"),
        ]
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
    }

    #[test]
    fn parse_error_names_missing_or_invalid_tag() {
        assert_eq!(
            BackupTags::parse(&valid_tags())
                .expect("valid backup tags")
                .member_ref
                .to_string(),
            "member a of main of k8s.example.com"
        );
        for key in BACKUP_TAG_KEYS {
            for value in [None, Some("?")] {
                let mut tags = valid_tags();
                tags.remove(key);
                tags.extend(value.map(|value| (key.to_owned(), value.to_owned())));
                assert_eq!(
                    BackupTags::parse(&tags),
                    Err(InvalidBackupTag(key)),
                    "{value:?}"
                );
            }
        }
    }

    #[test]
    fn digest_covers_exactly_backup_tags() {
        let before = digest(&valid_tags());
        assert_eq!(before.len(), 32);
        for key in valid_tags().keys() {
            let mut tags = valid_tags();
            tags.get_mut(key).expect("the tag").push('x');
            assert_ne!(digest(&tags), before, "{key} changed");
            tags.remove(key);
            assert_ne!(digest(&tags), before, "{key} removed");
        }
        let mut tags = valid_tags();
        tags.extend(
            [tags::KEEP, tags::VERIFIED, "team"].map(|key| (key.to_owned(), "true".to_owned())),
        );
        assert_eq!(digest(&tags), before);
        tags.insert("etcd-backup/tags/2".to_owned(), String::new());
        assert_ne!(digest(&tags), before, "a new tag should change the digest");
    }
}
