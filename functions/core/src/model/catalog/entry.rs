//! One backup of an etcd cluster, and what a restore from it needs.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::{humanize, text};
use jiff::Timestamp;

use crate::model::ec2::ids::{Member, SnapshotId, VolumeId, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::ignored_backup::{IgnoreReason, IgnoredBackup};
use crate::model::point::continuity::Continuity;
use crate::model::point::usable::is_at_or_before;

/// What stands between an entry and its restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DataNeed {
    Nothing,
    Verification,
    /// EBS is still copying a snapshot.
    Waiting,
    /// `verify` cannot read the data, so the operator must allow an unknown start order.
    Override,
    /// etcd has its data, but would not start without a repair on the nodes.
    Repair,
    /// The operator must trust snapshots that this tool cannot confirm as its own.
    Consent(IgnoreReason),
    /// The snapshots become a recovery point once their tags are corrected.
    Retagging,
    /// Too few members have usable snapshots.
    Quorum,
    Corrupt,
}

/// A member's snapshot in an entry.
#[derive(Clone)]
pub(crate) struct MemberSource {
    pub snapshot: SnapshotId,
    /// The zone of the original volume, if it is known. It may be in another region.
    pub zone: Option<Zone>,
}

/// A recovery point, or a set of copies or of another tool's snapshots.
#[derive(Clone)]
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
    /// Whether the point is unverified, and too many of its volumes were corrupt before.
    pub(super) follows_damage: bool,
    pub continuity: Continuity,
    /// When a restore, an undo or a recreated cluster left this data behind.
    pub(super) discarded_at: Option<Timestamp>,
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
            reason if backup.has_quorum() => DataNeed::Consent(reason),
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
            follows_damage: false,
            continuity: Continuity::Continues,
            discarded_at: None,
        }
    }

    /// Returns whether the entry has no data from after `limit`.
    pub(crate) fn is_within(&self, limit: Option<Timestamp>) -> bool {
        limit.is_none_or(|limit| is_at_or_before(limit, self.time, Some(self.last_start)))
    }

    /// Returns whether the data had been left behind by the time `limit`, or else by now.
    pub(super) fn is_discarded(&self, limit: Option<Timestamp>) -> bool {
        let is_past =
            |discarded| limit.is_none_or(|limit| limit >= discarded && limit != self.time);
        self.discarded_at.is_some_and(is_past)
    }

    /// Explains in a few words why the entry is not simply restored as a whole.
    pub(crate) fn drawback(&self, limit: Option<Timestamp>) -> Option<Text> {
        if self.is_discarded(limit) {
            return Some("its data was later discarded".into());
        }
        let reason = match (self.need, self.continuity) {
            (DataNeed::Corrupt, _) => "it was found corrupt",
            (_, Continuity::Replaced) => "etcd's data was replaced before it",
            (_, Continuity::Unproven(_)) => "it may hold an empty etcd",
            (DataNeed::Verification, _) => "it has not been verified",
            (DataNeed::Waiting, _) => "it is pending",
            (DataNeed::Override, _) => "`verify` cannot read it",
            (DataNeed::Repair, _) => "etcd would not start from it",
            (DataNeed::Consent(_) | DataNeed::Retagging, _) => "it is not trusted",
            (DataNeed::Quorum, _) if self.is_shrunk => "it has fewer members than earlier points",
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

    /// Names the entry as newer than the data that is restored, without a final period.
    pub(crate) fn describe_as_newer(&self, limit: Option<Timestamp>) -> Text {
        let time = Slot::at(self.time);
        let kind = if self.point.is_some() {
            "Recovery point"
        } else {
            "A backup from"
        };
        let subject = text!["{kind} {time} is newer"];
        match self.drawback(limit.filter(|_| self.is_within(limit))) {
            Some(drawback) => text![subject, ", but ", drawback],
            None => subject,
        }
    }
}
