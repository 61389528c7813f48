//! The format of snapshot descriptions. EC2 has no API to change a description after creation.

use std::fmt;

use crate::model::ec2::tags::{self, Tags};

/// The prefix of every description that this tool writes.
const PREFIX: &str = "etcd-volume-backup ";
/// The description suffix that records the operator's confirmation that members were removed
/// intentionally.
const ACCEPTS_MEMBERS_SUFFIX: &str = " accepts-members";

/// A snapshot description of the form `etcd-volume-backup request=<request id>
/// etcd-cluster=<digest> marks=<digest>`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotDescription {
    /// The ID of the invocation that took the snapshot. Lambda reuses the ID when it redelivers an
    /// event.
    pub request: String,
    /// The [digest](super::etcd_cluster_digest) of the etcd cluster's name, which identifies the
    /// cluster even if the tags are modified.
    pub etcd_cluster: String,
    /// The [digest](super::digest) of the backup tags set at creation.
    pub tags_digest: String,
    /// Whether the backup request confirmed that members were removed intentionally.
    pub accepts_members: bool,
}

impl SnapshotDescription {
    /// An EC2 filter that matches all descriptions of this tool.
    pub const FILTER: &str = "etcd-volume-backup request=*";

    /// Parses a snapshot's description, or returns `None` if this tool did not write it. Version
    /// 0.1 wrote only the request ID, and descriptions are immutable, so migrated snapshots keep
    /// the remaining fields in a tag.
    #[must_use]
    pub fn parse_with_tags(description: &str, tags: &Tags) -> Option<Self> {
        if let Some(complete) = Self::parse(description) {
            return Some(complete);
        }
        let rest = tags.get(tags::MIGRATED)?;
        Self::parse(&format!("{description} {rest}"))
    }

    /// Returns the request ID if the description is in the version 0.1 format.
    #[must_use]
    pub fn legacy_request_id(description: &str) -> Option<&str> {
        description
            .strip_prefix(PREFIX)?
            .strip_prefix("request=")
            .filter(|request| !request.contains(' '))
    }

    /// Formats the part of the description after the request ID.
    pub(crate) fn suffix(&self) -> String {
        let Self {
            etcd_cluster,
            tags_digest,
            accepts_members,
            ..
        } = self;
        let end = if *accepts_members {
            ACCEPTS_MEMBERS_SUFFIX
        } else {
            ""
        };
        format!("etcd-cluster={etcd_cluster} marks={tags_digest}{end}")
    }

    /// Parses a description that contains all fields.
    fn parse(text: &str) -> Option<Self> {
        let rest = text.strip_prefix(PREFIX)?;
        let accepts_members = rest.ends_with(ACCEPTS_MEMBERS_SUFFIX);
        let rest = rest.strip_suffix(ACCEPTS_MEMBERS_SUFFIX).unwrap_or(rest);
        let (request, tags_digest) = rest.split_once(" marks=")?;
        let (request, etcd_cluster) = request
            .strip_prefix("request=")?
            .split_once(" etcd-cluster=")?;
        Some(Self {
            request: request.to_owned(),
            etcd_cluster: etcd_cluster.to_owned(),
            tags_digest: tags_digest.to_owned(),
            accepts_members,
        })
    }
}

impl fmt::Display for SnapshotDescription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}request={} {}", self.request, self.suffix())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn description_round_trips_within_length_limit() {
        for accepts_members in [false, true] {
            let request = "c6af9ac6-7b61-11e6-9a41-93e8deadbeef".to_owned();
            let digest = "0123456789abcdef0123456789abcdef".to_owned();
            let description = SnapshotDescription {
                request,
                etcd_cluster: digest.clone(),
                tags_digest: digest,
                accepts_members,
            };
            let text = description.to_string();
            assert!(text.len() <= 255, "the description should fit EC2's limit");
            let (legacy, rest) = text.split_at(text.find(" etcd-cluster").expect("a digest"));
            let migrated = Tags::from([(tags::MIGRATED.to_owned(), rest.trim().to_owned())]);
            assert_eq!(
                SnapshotDescription::legacy_request_id(legacy),
                Some("c6af9ac6-7b61-11e6-9a41-93e8deadbeef")
            );
            assert_eq!(
                SnapshotDescription::parse_with_tags(legacy, &migrated),
                Some(description.clone())
            );
            assert_eq!(SnapshotDescription::legacy_request_id(&text), None);
            assert_eq!(
                SnapshotDescription::parse_with_tags(&text, &Tags::new()),
                Some(description)
            );
        }
        for invalid in [
            "",
            "etcd-volume-backup request=1",
            "etcd-volume-backup request=1 marks=2",
            "Created by CreateImage",
            " etcd-volume-backup request=1 etcd-cluster=2 marks=3",
        ] {
            assert_eq!(
                SnapshotDescription::parse_with_tags(invalid, &Tags::new()),
                None,
                "{invalid:?}"
            );
        }
    }
}
