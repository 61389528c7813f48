//! One backup of an etcd cluster, and what a restore from it needs.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::restore::NewerData;
use etcd_backup_contract::{humanize, text};
use jiff::Timestamp;

use crate::model::ec2::ids::{Member, SnapshotId, VolumeId, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::ignored_backup::{IgnoreReason, IgnoredBackup};
use crate::model::lineage::usable::DataNeed;
use crate::model::lineage::{Branch, Continuity};
use crate::model::point::usable::is_at_or_before;

/// A member's snapshot in an entry.
#[derive(Clone)]
pub(crate) struct MemberSource {
    pub snapshot: SnapshotId,
    /// The zone of the original volume, if it is known. It may be in another region.
    pub zone: Option<Zone>,
}

/// A recovery point, or a set of copies or of another tool's snapshots.
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the bools are independent")]
pub(crate) struct DataEntry {
    /// When the data was captured: a point's slot, or else the start of the first snapshot.
    pub time: Timestamp,
    pub(super) last_start: Timestamp,
    /// The slot, if this is a trusted recovery point.
    pub point: Option<Slot>,
    pub(super) snapshots: Vec<SnapshotId>,
    /// The members to restore. While the entry needs verification, these are the ones that may be
    /// usable.
    pub members: BTreeMap<Member, MemberSource>,
    /// How many members the etcd cluster had.
    pub member_count: usize,
    pub need: DataNeed,
    /// Why the point cannot be restored as a whole, in more detail than `need`.
    pub flaw: Option<Text>,
    pub(super) is_degraded: bool,
    pub(super) is_shrunk: bool,
    /// Whether `verify` has found intact data on its members, but they are too few for a quorum.
    pub is_intact_minority: bool,
    /// Whether the point is unverified, and too many of its volumes were damaged before.
    pub(super) follows_damage: bool,
    /// The recovery point that has the same data: this one, or the one that it was copied from.
    pub(super) original: Option<Slot>,
    /// Whether another tool took the snapshots of volumes that kops had just created blank.
    pub(super) follows_blank_volumes: bool,
}

impl DataEntry {
    /// `zones` has the zone of each known volume.
    pub(super) fn from_ignored(
        backup: &IgnoredBackup<'_>,
        zones: &BTreeMap<&VolumeId, &Zone>,
    ) -> Self {
        let mut members = BTreeMap::new();
        for (member, entry) in backup.usable() {
            let zone = entry
                .source
                .zone
                .as_ref()
                .or(zones.get(&entry.source.volume).copied());
            let source = MemberSource {
                snapshot: entry.snapshot.clone(),
                zone: zone.cloned(),
            };
            members.insert(member.clone(), source);
        }
        let newest = &backup.0[0];
        let need = match newest.reason {
            IgnoreReason::Unmigrated | IgnoreReason::KopsTags => DataNeed::Retagging,
            reason if backup.has_quorum() => DataNeed::Consent {
                is_foreign: reason == IgnoreReason::Foreign,
            },
            _ if backup.0.iter().any(|entry| entry.source.is_corrupt) => DataNeed::Corrupt,
            _ => DataNeed::Quorum,
        };
        Self {
            time: backup.captured(),
            last_start: newest.captured(),
            point: None,
            snapshots: backup
                .0
                .iter()
                .map(|entry| entry.snapshot.clone())
                .collect(),
            members,
            member_count: backup.member_count(),
            need,
            flaw: None,
            is_degraded: false,
            is_shrunk: false,
            is_intact_minority: false,
            follows_damage: false,
            original: None,
            follows_blank_volumes: false,
        }
    }

    /// Returns whether the entry has no data from after `limit`.
    pub(crate) fn is_within(&self, limit: Option<Timestamp>) -> bool {
        limit.is_none_or(|limit| is_at_or_before(limit, self.time, Some(self.last_start)))
    }

    pub(crate) fn continuity(&self, branch: &Branch<'_>) -> Continuity {
        match self.original {
            Some(slot) => branch.continuity(slot),
            None if self.follows_blank_volumes => Continuity::Replaced,
            None => Continuity::Continues,
        }
    }

    /// Explains in a few words why the entry is not simply restored as a whole.
    pub(crate) fn drawback(&self, branch: &Branch<'_>) -> Option<Text> {
        let reason = match (self.need, self.continuity(branch)) {
            (_, Continuity::Discarded) => "its data was later discarded",
            (DataNeed::Corrupt, _) => "it was found corrupt",
            (DataNeed::Waiting, Continuity::Replaced) => {
                "etcd's data was replaced before it, so wait for it only if you have repaired that"
            }
            (_, Continuity::Replaced) => "it holds a new etcd, which may be empty",
            (_, Continuity::Unproven(_)) => "it may hold an empty etcd",
            (DataNeed::Verification, _) if self.follows_damage => {
                "it is unverified and follows a damaged point"
            }
            (DataNeed::Verification, _) => "it has not been verified",
            (DataNeed::Waiting, _) => "it is pending, so you must wait to use it",
            (DataNeed::Override, _) => "`verify` cannot read it",
            (DataNeed::Repair, _) => "etcd would not start from it",
            (DataNeed::Consent { .. } | DataNeed::Retagging, _) => "it is not trusted",
            (DataNeed::Quorum, _) if self.is_shrunk => "it has fewer members than earlier points",
            (DataNeed::Quorum, _) if self.is_intact_minority => {
                let members = humanize::members(self.members.keys());
                return Some(text![
                    "it is intact only for {members}, so it takes `export` to restore its data"
                ]);
            }
            (DataNeed::Quorum, _) => "it has no usable quorum",
            (DataNeed::Nothing, _) if self.members.len() == self.member_count => return None,
            (DataNeed::Nothing, _) => {
                return Some(text![
                    "it has only ",
                    humanize::members(self.members.keys())
                ]);
            }
        };
        Some(reason.into())
    }

    /// Describes the entry as newer than the data that is restored.
    pub(crate) fn as_newer(&self, branch: &Branch<'_>) -> NewerData {
        let kind = if self.point.is_some() {
            "Recovery point"
        } else {
            "A backup from"
        };
        NewerData {
            name: format!("{kind} {}", humanize::format_utc(self.time)),
            drawback: self.drawback(branch).map(|it| it.as_str().to_owned()),
        }
    }
}
