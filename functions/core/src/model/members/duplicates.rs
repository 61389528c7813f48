//! Decides which of a member's several volumes has etcd's latest writes.
//!
//! A copy or a clone is newer than its source, but its data is not. So a later creation time alone
//! never decides.

use etcd_backup_contract::recover::Way;

use super::member_list::MemberList;
use crate::model::ec2::ids::Member;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::lineage::switches::undone_at;
use crate::model::lineage::{Lineage, LineageSources, MAX_IGNORED_RUN};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::snapshot::ManagedSnapshot;

/// What the evidence shows about the volumes that claim one member.
#[derive(Debug, Clone, Copy)]
pub(crate) enum DuplicateChoice<'a> {
    /// This is the one to keep.
    Keep(&'a Volume),
    /// etcd has moved from one to another, and has run there for more than a day.
    Diverged {
        earlier: &'a Volume,
        attached: &'a Volume,
        since: Slot,
    },
    /// Only the operator can tell on which one etcd ran last.
    Unknown,
}

impl<'a> MemberList<'a> {
    /// Chooses among these volumes of the member. `points` must be sorted newest first.
    pub(crate) fn choose_duplicate(
        &self,
        member: &Member,
        volumes: &[&'a Volume],
        points: &[RecoveryPoint],
        records: &[RecoveryRecord],
    ) -> DuplicateChoice<'a> {
        if let [only] = volumes {
            return DuplicateChoice::Keep(only);
        }
        // The last backup rules out the volumes that the member had left by then, and blank ones.
        let last = last_sole_backup(member, self.own_points(points));
        let is_backed_up = |volume: &Volume| last.is_some_and(|last| last.volume.id == volume.id);
        if let Some(put_back) = find_put_back(volumes, last) {
            return find_divergence(put_back, volumes, points)
                .unwrap_or(DuplicateChoice::Keep(put_back));
        }
        let mut candidates = volumes.to_vec();
        if let Some(last) = last {
            let backed_up = volumes.iter().find(|volume| is_backed_up(volume));
            if let Some(restored) = backed_up
                && volumes
                    .iter()
                    .any(|old| may_be_put_back(old, restored, last, points))
            {
                let divergence = find_divergence(restored, volumes, points);
                return divergence.unwrap_or(DuplicateChoice::Unknown);
            }
            candidates.retain(|volume| {
                let has_come_with_data =
                    !volume.was_created_blank() && volume.created > last.started;
                is_backed_up(volume) || has_come_with_data
            });
        }

        let restored_since = candidates
            .iter()
            .filter(|volume| !is_backed_up(volume) && self.is_from_our_restore(volume, records));
        let last_restored = restored_since.max_by_key(|volume| volume.created);
        let in_use = || {
            let mut all = candidates.iter();
            all.find(|volume| has_stayed_in_use(volume, &candidates))
        };
        match last_restored.or_else(in_use) {
            Some(kept) => {
                find_divergence(kept, volumes, points).unwrap_or(DuplicateChoice::Keep(kept))
            }
            None => DuplicateChoice::Unknown,
        }
    }

    fn is_from_our_restore(&self, volume: &Volume, records: &[RecoveryRecord]) -> bool {
        let mut forward = records.iter().filter(|it| it.direction() == Way::Forward);
        let mut listed = self.all_volumes.iter();
        forward.any(|record| record.is_new_volume(&volume.id))
            || listed.any(|old| old.is_replaced_by(&volume.id))
    }
}

/// Returns the member's last snapshot of the wanted data from a time when it had only one volume.
fn last_sole_backup<'p>(
    member: &Member,
    points: &'p [RecoveryPoint],
) -> Option<&'p ManagedSnapshot> {
    // With the volumes, the lineage would follow whichever duplicate is attached.
    let lineage = Lineage::without_volumes(points, LineageSources::default());
    let branch = lineage.branch(None);
    points
        .iter()
        .filter(|point| branch.continuity(point.slot).is_wanted())
        .filter(|point| !point.ambiguous_members().contains(member))
        .find_map(|point| point.started_snapshots().get(member).copied())
}

/// Returns the older of two volumes, if the newer one's tags show an undo since the `last` backup.
fn find_put_back<'a>(volumes: &[&'a Volume], last: Option<&ManagedSnapshot>) -> Option<&'a Volume> {
    let mut pair: [&Volume; 2] = volumes.try_into().ok()?;
    pair.sort_by_key(|volume| volume.created);
    let [older, newer] = pair;
    let undone = undone_at(newer)?;
    let is_since_backup = last.is_none_or(|last| Slot::at(last.started) <= undone);
    (is_since_backup && !older.is_retired()).then_some(older)
}

/// Returns whether an undo may have put `old` back since the `last` backup, which is of `restored`.
/// Terraform removes the tags that would tell, but an undo needs detached volumes.
fn may_be_put_back(
    old: &Volume,
    restored: &Volume,
    last: &ManagedSnapshot,
    points: &[RecoveryPoint],
) -> bool {
    let mut snapshots = points.iter().flat_map(|point| &point.snapshots);
    let had_data = snapshots.any(|it| it.volume.id == old.id && !it.is_corrupt());
    let has_stayed_attached = restored
        .attached_since
        .is_some_and(|since| since <= last.started);
    restored.snapshot.is_some()
        && old.created < restored.created
        && had_data
        && !old.is_retired()
        && !has_stayed_attached
}

/// Returns whether the volume has been attached for as long as any other candidate has existed.
fn has_stayed_in_use(volume: &Volume, candidates: &[&Volume]) -> bool {
    let mut others = candidates.iter().filter(|other| other.id != volume.id);
    others.all(|other| {
        volume
            .attached_since
            .is_some_and(|since| since <= other.created)
    })
}

/// Looks for a volume that a node has had for more than a day in place of `earlier`.
fn find_divergence<'a>(
    earlier: &'a Volume,
    volumes: &[&'a Volume],
    points: &[RecoveryPoint],
) -> Option<DuplicateChoice<'a>> {
    let newest = points.first()?.slot;
    let mut others = volumes.iter().filter(|other| other.id != earlier.id);
    others.find_map(|&attached| {
        let time = attached.attached_since?;
        let has_taken_its_place =
            time >= earlier.created && earlier.attached_since.is_none_or(|own| own > time);
        let since = Slot::at(time);
        let has_diverged = has_taken_its_place && newest.since(since) > MAX_IGNORED_RUN;
        has_diverged.then_some(DuplicateChoice::Diverged {
            earlier,
            attached,
            since,
        })
    })
}
