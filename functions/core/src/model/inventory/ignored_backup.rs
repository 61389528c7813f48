//! Groups the snapshots that are not used as backups into sets that could be restored together.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use super::classified::{ClassifiedSnapshots, ForeignSnapshot};
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::raft::quorum;
use crate::model::snapshot::provenance::{TrustIssue, UntrustedSnapshot};
use crate::model::snapshot::source_details::SourceDetails;

/// The time window within which another tool's snapshots can be one backup.
const FOREIGN_BACKUP_WINDOW: SignedDuration = SignedDuration::from_hours(1);

/// The reason why a snapshot is ignored. Messages list the reasons in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum IgnoreReason {
    /// The snapshot was created by version 0.1.
    Unmigrated,
    /// The snapshot would be trusted if it did not have kops tags.
    KopsTags,
    /// The snapshot fails another trust check.
    Untrusted,
    /// The snapshot is a copy of one created by this tool.
    Copy,
    /// The snapshot was created by another tool.
    Foreign,
}

/// A snapshot that is not used as a backup.
#[derive(Debug, Clone, Copy)]
pub(crate) struct IgnoredSnapshot<'a> {
    pub reason: IgnoreReason,
    pub snapshot: &'a SnapshotId,
    pub started: Timestamp,
    pub etcd_cluster: Option<&'a EtcdClusterId>,
    pub member: Option<&'a Member>,
    pub slot: Option<Slot>,
    pub source: &'a SourceDetails,
    pub untrusted: Option<&'a UntrustedSnapshot>,
    pub foreign: Option<&'a ForeignSnapshot>,
}

impl IgnoredSnapshot<'_> {
    /// Returns when the data was captured. A copy starts when it is copied, so only its tag tells.
    pub(crate) fn captured(&self) -> Timestamp {
        self.slot.map_or(self.started, Slot::time)
    }
}

impl<'a> From<&'a UntrustedSnapshot> for IgnoredSnapshot<'a> {
    fn from(untrusted: &'a UntrustedSnapshot) -> Self {
        // The keys are untrusted input, so only shell-safe ones may appear in a command.
        let is_shell_safe = |key: &String| {
            key.chars()
                .all(|c| c.is_ascii_alphanumeric() || "./_-".contains(c))
        };
        let is_fixable = untrusted
            .disqualifying_tags
            .as_ref()
            .is_some_and(|keys| keys.iter().all(is_shell_safe));
        let reason = match untrusted.issue {
            TrustIssue::Unmigrated => IgnoreReason::Unmigrated,
            _ if is_fixable => IgnoreReason::KopsTags,
            _ => IgnoreReason::Untrusted,
        };
        Self {
            reason,
            snapshot: &untrusted.snapshot,
            started: untrusted.started,
            etcd_cluster: untrusted.etcd_cluster.as_ref(),
            member: untrusted.member.as_ref(),
            slot: untrusted.slot,
            source: &untrusted.source,
            untrusted: Some(untrusted),
            foreign: None,
        }
    }
}

impl<'a> From<&'a ForeignSnapshot> for IgnoredSnapshot<'a> {
    fn from(foreign: &'a ForeignSnapshot) -> Self {
        let reason = if foreign.has_backup_tags {
            IgnoreReason::Copy
        } else {
            IgnoreReason::Foreign
        };
        Self {
            reason,
            snapshot: &foreign.snapshot,
            started: foreign.started,
            etcd_cluster: Some(&foreign.etcd_cluster),
            member: foreign.member.as_ref(),
            slot: foreign.slot,
            source: &foreign.source,
            untrusted: None,
            foreign: Some(foreign),
        }
    }
}

/// Ignored snapshots of one etcd cluster from the same recovery point or, if another tool took
/// them, from about the same time. Never empty.
pub(crate) struct IgnoredBackup<'a>(pub Vec<IgnoredSnapshot<'a>>);

impl<'a> IgnoredBackup<'a> {
    /// Returns an etcd cluster's ignored backups, newest first.
    pub(crate) fn find(snapshots: &'a ClassifiedSnapshots, id: &EtcdClusterId) -> Vec<Self> {
        let untrusted = snapshots.untrusted.iter().map(IgnoredSnapshot::from);
        let foreign = snapshots.foreign.iter().map(IgnoredSnapshot::from);
        let all = untrusted.chain(foreign);
        Self::group(all.filter(|entry| entry.etcd_cluster == Some(id)).collect())
    }

    /// Groups one etcd cluster's snapshots, newest first.
    pub(super) fn group(mut snapshots: Vec<IgnoredSnapshot<'a>>) -> Vec<Self> {
        snapshots.sort_by_key(|entry| (entry.reason, Reverse((entry.captured(), entry.snapshot))));
        let mut backups = Vec::new();
        for mut rest in snapshots.chunk_by(|a, b| (a.reason, a.slot) == (b.reason, b.slot)) {
            while !rest.is_empty() {
                let (backup, older) = rest.split_at(first_backup_len(rest));
                backups.push(Self(backup.to_vec()));
                rest = older;
            }
        }
        backups.sort_by_key(|backup| Reverse(backup.captured()));
        backups
    }

    /// Returns when the first snapshot's data was captured.
    pub(crate) fn captured(&self) -> Timestamp {
        self.0[self.0.len() - 1].captured()
    }

    /// Returns one snapshot for each member that has a usable one.
    pub(crate) fn usable(&self) -> BTreeMap<&'a Member, &IgnoredSnapshot<'a>> {
        let usable = self.0.iter().filter(|entry| entry.source.is_usable);
        usable
            .filter_map(|entry| Some((entry.member?, entry)))
            .collect()
    }

    /// Returns how many members the etcd cluster had.
    pub(crate) fn member_count(&self) -> usize {
        let listed = self.0.iter().map(|entry| entry.source.member_count);
        listed.fold(self.usable().len(), usize::max)
    }

    pub(crate) fn has_quorum(&self) -> bool {
        self.usable().len() >= quorum(self.member_count())
    }
}

/// Returns how many of these snapshots, sorted newest first, form the newest backup.
fn first_backup_len(snapshots: &[IgnoredSnapshot<'_>]) -> usize {
    let newest = &snapshots[0];
    if newest.slot.is_some() {
        return snapshots.len();
    }
    let gap_before = |index: &usize| {
        snapshots[index - 1]
            .started
            .duration_since(snapshots[*index].started)
    };
    for (index, entry) in snapshots.iter().enumerate() {
        if newest.started.duration_since(entry.started) >= FOREIGN_BACKUP_WINDOW
            || snapshots[..index]
                .iter()
                .any(|newer| newer.member == entry.member)
        {
            // This snapshot is from an earlier backup, which ended at the longest pause.
            return (1..=index).max_by_key(gap_before).unwrap_or(index);
        }
    }
    snapshots.len()
}
