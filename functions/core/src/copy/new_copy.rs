//! The description, tags and encryption of a new copy.

use super::request::CopySettings;
use crate::model::ec2::cleanup_marks::is_cleanup_mark;
use crate::model::ec2::tags::{self, Tags};
use crate::model::inventory::snapshot_tags::RESERVED_TAG_KEYS;
use crate::model::snapshot::backup_tags::{digest, etcd_cluster_digest, is_backup_tag};
use crate::model::snapshot::scheduled_copy::{Acceptances, CopyDescription};
use crate::model::snapshot::{ManagedSnapshot, Snapshot};

/// A snapshot to copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DueCopy {
    /// The snapshot in the source region.
    pub original: ManagedSnapshot,
    pub(super) acceptances: Acceptances,
}

/// The parameters of a `CopySnapshot` call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewCopy {
    /// The description, which also names the original.
    pub description: CopyDescription,
    /// The tags that the copy needs.
    pub tags: Tags,
    /// The original's other tags, as far as they fit.
    pub custom_tags: Tags,
    /// Whether the original is encrypted. kops rejects a volume that differs from its spec in this.
    pub encrypted: bool,
    /// The key for an encrypted copy. `None` uses the region's default key.
    pub kms_key: Option<String>,
}

impl DueCopy {
    /// Builds the call from a fresh listing of the original, because a listing of all snapshots
    /// keeps no tags. Returns `None` if the original is no longer the trusted snapshot that was
    /// planned.
    #[must_use]
    pub fn prepare(&self, listed: &Snapshot, settings: &CopySettings) -> Option<NewCopy> {
        let original = listed.to_managed()?;
        if original.id != self.original.id {
            return None;
        }
        let mut tags = settings.required_tags.clone();
        tags.extend(tags::filter_by_key(&listed.tags, is_backup_tag));
        tags.insert(tags::COPIED_FROM.to_owned(), settings.source.to_string());
        Some(NewCopy {
            description: CopyDescription {
                account: listed.owner.clone(),
                region: settings.source.clone(),
                original: original.id,
                taken: original.started,
                etcd_cluster: etcd_cluster_digest(&original.member_ref.etcd_cluster),
                tags_digest: digest(&tags),
                interval: settings.interval,
                acceptances: self.acceptances,
            },
            custom_tags: custom_tags(&listed.tags, &tags),
            tags,
            encrypted: listed.encrypted,
            kms_key: settings.kms_key.clone().filter(|_| listed.encrypted),
        })
    }
}

/// Selects the original's tags that fit beside the needed ones, a verdict and a pin. `Name` has
/// priority. This tool's other tags, and cleanup marks, describe the original alone.
fn custom_tags(original: &Tags, needed: &Tags) -> Tags {
    let custom = tags::filter_by_key(original, |key| {
        let is_taken = needed.keys().any(|other| tags::eq_ignore_case(key, other));
        !is_taken && !key.starts_with(tags::AWS_PREFIX) && !tags::resembles_tool_key(key)
    });
    let mut custom = Vec::from_iter(custom);
    custom.retain(|(key, value)| !is_cleanup_mark(key, value));
    custom.sort_by_key(|(key, _)| key != tags::NAME);
    let room = tags::MAX_TAGS.saturating_sub(needed.len() + RESERVED_TAG_KEYS.len());
    custom.into_iter().take(room).collect()
}
