//! What is kept of a snapshot that is not a trusted backup, in case a restore has nothing better.

use etcd_backup_contract::point::Verdict;

use super::backup_tags::ResourceIdentity;
use super::listed::Snapshot;
use crate::model::ec2::ids::{VolumeId, Zone};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::tags::{self, Membership};
use crate::model::raft::verdict::VerdictTag;

/// A snapshot's fitness as the source of a restore. Most snapshots of a volume share one value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourceDetails {
    /// The volume that the snapshot was taken of. A copy's is arbitrary.
    pub(crate) volume: VolumeId,
    /// The original volume's zone, if the tags record it.
    pub(crate) zone: Option<Zone>,
    /// How many members the tags list.
    pub(crate) member_count: usize,
    /// Whether EC2 can create a volume from the snapshot now, and it is not corrupt.
    pub(crate) is_usable: bool,
    /// Whether the snapshot has a `corrupt` verdict.
    pub(crate) is_corrupt: bool,
}

impl SourceDetails {
    pub(crate) fn from_snapshot(snapshot: &Snapshot) -> Self {
        let tag = |key| snapshot.tags.get(key);
        let membership = ResourceIdentity::from_tags(&snapshot.tags)
            .and_then(|names| Membership::parse(names.member?).ok());
        let recorded = tag(tags::VOLUME).and_then(|value| RecordedVolume::parse(value));
        let is_corrupt = tag(tags::VERIFIED)
            .and_then(|value| VerdictTag::parse(value))
            .is_some_and(|verification| verification.verdict == Verdict::Corrupt);
        Self {
            volume: snapshot.volume.clone(),
            zone: recorded.map(|recorded| recorded.zone),
            member_count: membership.map_or(0, |membership| membership.members.len()),
            is_usable: !is_corrupt && snapshot.check_readable().is_none(),
            is_corrupt,
        }
    }
}
