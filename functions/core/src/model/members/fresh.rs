//! Evidence from a member replacement's temporary snapshots, which beats the stored verdicts.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use etcd_backup_contract::findings::Findings;
use jiff::SignedDuration;

use super::data::volume_cluster_ids;
use super::member_list::MemberList;
use super::sample::Sample;
use crate::model::ec2::ids::{Member, SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::{Volume, is_blank};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::symptom::{JOIN_TIMEOUT, MemberSymptom, latest_inspected_snapshot};
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::{ManagedSnapshot, Snapshot, SnapshotState};

/// The start of the description of each temporary snapshot that a replacement takes.
pub(crate) const DESCRIPTION_PREFIX: &str = "etcd-volume-backup probe=replace-member ";
/// The shortest time in which a working `main` is sure to write.
const MIN_SAMPLE_INTERVAL: SignedDuration = SignedDuration::from_secs(10);

/// A cluster's snapshots, and the findings for those that this run has read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FreshReads<'a> {
    pub snapshots: &'a [Snapshot],
    pub findings: &'a BTreeMap<SnapshotId, Findings>,
}

impl<'a> FreshReads<'a> {
    /// Returns the volume's temporary snapshots that were read or have failed, newest first.
    fn attempts(self, volume: &VolumeId) -> Vec<&'a Snapshot> {
        let mut attempts: Vec<&Snapshot> = self
            .snapshots
            .iter()
            .filter(|snapshot| {
                snapshot.volume == *volume && snapshot.description.starts_with(DESCRIPTION_PREFIX)
            })
            .filter(|snapshot| {
                self.findings.contains_key(&snapshot.id) || snapshot.state == SnapshotState::Error
            })
            .collect();
        attempts.sort_by_key(|snapshot| Reverse(snapshot.started));
        attempts
    }

    pub(crate) fn latest(self, volume: &VolumeId) -> Option<(&'a Snapshot, &'a Findings)> {
        let snapshot = *self.attempts(volume).first()?;
        Some((snapshot, self.findings.get(&snapshot.id)?))
    }

    /// Returns the volume's last two reads, unless one of those snapshots failed.
    pub(super) fn sample(self, volume: &VolumeId) -> Option<Sample<'a>> {
        let mut attempts = self.attempts(volume).into_iter();
        let later = attempts.next()?;
        let earlier = attempts
            .find(|earlier| later.started.duration_since(earlier.started) >= MIN_SAMPLE_INTERVAL)?;
        Sample::new(earlier, later, self.findings)
    }

    /// Like [`Self::latest`], unless a verified backup is more recent. Damage still counts if the
    /// member has applied nothing since, because that backup's read may have been shallow.
    fn current(
        self,
        member: &Member,
        volume: &Volume,
        points: &[RecoveryPoint],
    ) -> Option<(&'a Snapshot, &'a Findings)> {
        let (snapshot, findings) = self.latest(&volume.id)?;
        let may_hide_damage = |backup: &ManagedSnapshot| {
            findings.verdict == Verdict::Corrupt
                && backup
                    .position()
                    .is_some_and(|position| position.index == findings.consistent_index)
        };
        let is_superseded = latest_inspected_snapshot(points, member, &volume.id)
            .is_some_and(|backup| backup.started > snapshot.started && !may_hide_damage(backup));
        (!is_superseded).then_some((snapshot, findings))
    }

    /// Returns whether the member has joined on a volume that was created blank, if a read shows it.
    pub(super) fn has_joined(
        self,
        member: &Member,
        volume: &Volume,
        members: &MemberList<'_>,
        points: &[RecoveryPoint],
    ) -> Option<bool> {
        let (_, findings) = self.current(member, volume, points)?;
        if !is_replacement(volume, points)
            || !volume.state.can_be_snapshotted()
            || !volume_cluster_ids(&volume.id, points).is_empty()
        {
            return None;
        }
        if findings.layout.is_none() && findings.verdict == Verdict::Corrupt {
            return Some(false);
        }
        // Two blank members can form a new etcd, so only an older volume proves the cluster ID.
        let cluster_id = findings.cluster_id?;
        let has_same_etcd = |other: &Volume| {
            other.created < volume.created
                && (!is_replacement(other, points)
                    || volume_cluster_ids(&other.id, points).contains(&Some(cluster_id.0)))
                && self
                    .latest(&other.id)
                    .is_some_and(|(_, read)| read.cluster_id == Some(cluster_id))
        };
        let has_joined = findings.verdict.is_restorable()
            && members
                .volumes
                .iter()
                .any(|(_, other)| has_same_etcd(other));
        has_joined.then_some(true)
    }

    /// Corrects the symptom that the stored verdicts show. A snapshot that follows a `corrupt`
    /// verdict is [read deeply](crate::model::snapshot::CorruptVolumes), so it can clear damage too.
    pub(super) fn update_symptom(
        self,
        stored: Option<MemberSymptom>,
        member: &Member,
        volume: &Volume,
        points: &[RecoveryPoint],
    ) -> Option<MemberSymptom> {
        use MemberSymptom::{Damaged, Stalled, Unstartable};

        let Some((snapshot, findings)) = self.current(member, volume, points) else {
            return stored;
        };
        let point = Slot::at(snapshot.started);
        if findings.full || findings.verdict == Verdict::Unsupported {
            return stored;
        }
        if findings.verdict == Verdict::Corrupt {
            return Some(Damaged { point });
        }
        if findings.unstartable {
            // A new member's files reach the disk minutes after it has joined.
            let is_new = is_replacement(volume, points)
                && snapshot.started.duration_since(volume.created) < JOIN_TIMEOUT;
            return if is_new {
                stored
            } else {
                Some(Unstartable { point })
            };
        }
        match stored {
            Some(Damaged { .. } | Unstartable { .. }) => None,
            Some(Stalled { .. }) if self.sample(&volume.id).is_some_and(Sample::is_advancing) => {
                None
            }
            other => other,
        }
    }
}

/// Returns whether the volume was created blank after the oldest recovery point.
fn is_replacement(volume: &Volume, points: &[RecoveryPoint]) -> bool {
    points
        .last()
        .is_some_and(|oldest| is_blank(volume, oldest.started()))
}
