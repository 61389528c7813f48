//! Finds the volumes that etcd might be rebuilt from, and that therefore need a temporary snapshot.

use std::collections::BTreeMap;

use etcd_backup_contract::recover::Way;

use super::target::RecoveryTarget;
use super::unassessed::{MissingEvidence, UnassessedSurvivor};
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::members::DuplicateChoice;
use crate::model::members::replacement::TaggedVolume;
use crate::model::raft::quorum;
use crate::model::recovery::record::{Milestone, RecoveryRecord};

/// The members of an etcd cluster that may have survived.
pub(super) struct SurvivorCandidates<'a> {
    pub volumes: BTreeMap<Member, &'a Volume>,
    /// Messages explaining why volumes with data were not selected as candidates.
    pub skipped: Vec<String>,
    /// The members that are no candidates because they have several such volumes.
    pub ambiguous: Vec<UnassessedSurvivor>,
}

impl<'a> SurvivorCandidates<'a> {
    pub(super) fn find(target: &RecoveryTarget<'a>, records: &[RecoveryRecord]) -> Self {
        let observed = target.points.observed;
        let mut by_member: BTreeMap<Member, Vec<&Volume>> = BTreeMap::new();
        let mut skipped = Vec::new();
        for live in observed.live_member_volumes(target.points.name()) {
            let (Ok(member), volume) = (Member::parse(live.member), live.volume) else {
                continue;
            };
            if target.members.member_list.is_leftover(&volume.id) {
                continue;
            }
            if !target.members.volumes_with_data.contains(&volume.id)
                && !target.members.may_have_joined_on(volume)
            {
                continue;
            }
            if is_discarded(volume, target, records)
                || is_superseded(volume, &member, target, records)
            {
                let id = &volume.id;
                skipped.push(format!(
                    "{id} of member {member} has data that a restore has discarded"
                ));
                continue;
            }
            by_member.entry(member).or_default().push(volume);
        }

        let mut volumes = BTreeMap::new();
        let mut ambiguous = Vec::new();
        for (member, member_volumes) in by_member {
            if let [only] = member_volumes[..] {
                volumes.insert(member, only);
            } else {
                skipped.push(format!("member {member} has several volumes"));
                let cause = several_volumes(&member, &member_volumes, target, records);
                ambiguous.push(UnassessedSurvivor { member, cause });
            }
        }
        Self {
            volumes,
            skipped,
            ambiguous,
        }
    }
}

fn several_volumes(
    member: &Member,
    volumes: &[&Volume],
    target: &RecoveryTarget<'_>,
    records: &[RecoveryRecord],
) -> MissingEvidence {
    let members = &target.members.member_list;
    let mut untag = Vec::new();
    let choice = members.choose_duplicate(member, volumes, &target.points.all, records);
    if let DuplicateChoice::Keep(kept) = choice {
        let others = volumes.iter().filter(|volume| volume.id != kept.id);
        untag.extend(others.map(|volume| TaggedVolume::new(volume).untag_command()));
    }
    let volumes = volumes.iter().map(|volume| volume.id.clone()).collect();
    MissingEvidence::SeveralVolumes { volumes, untag }
}

/// Returns whether the last recovery involving this volume left it retired. The volume can still
/// look live, because Terraform restores its tags.
fn is_discarded(volume: &Volume, target: &RecoveryTarget<'_>, records: &[RecoveryRecord]) -> bool {
    let last = records
        .iter()
        .filter(|record| record.has_reached_forward(Milestone::Started))
        .filter(|record| record.volumes().any(|id| *id == volume.id))
        .max_by_key(|record| &record.id);
    let Some(record) = last else {
        return false;
    };
    let is_retired = |id: &VolumeId| match record.direction() {
        Way::Forward => record.is_old_volume(id),
        Way::Back => record.is_new_volume(id),
    };
    // A manual undo does not update the record. Detect it by looking for a later recovery point in
    // which a quorum of members is back on the retired volumes.
    let started = record.reached_at(record.direction(), Milestone::Started);
    let is_back_in_use = target.points.up_to(None).any(|point| {
        let selected = point.selected_snapshots();
        let retired = selected
            .values()
            .filter(|snapshot| is_retired(&snapshot.volume.id));
        started.is_some_and(|started| point.slot.time() > started)
            && retired.count() >= quorum(selected.len())
    });
    is_retired(&volume.id) && !is_back_in_use
}

/// Returns whether the member has used another volume since this one was created, as after a manual
/// restore.
fn is_superseded(
    volume: &Volume,
    member: &Member,
    target: &RecoveryTarget<'_>,
    records: &[RecoveryRecord],
) -> bool {
    // A point with several volumes of the member does not show which one it used.
    let mut snapshots = target
        .points
        .undiscarded()
        .filter(|point| !point.ambiguous_members().contains(member))
        .flat_map(|point| &point.snapshots);
    let Some(newest) = snapshots.find(|snapshot| snapshot.member_ref.member == *member) else {
        return false;
    };
    // A recovery creates its new volumes some time before the members switch to them. A snapshot of
    // the old volume from that period does not mean that the new volume was superseded.
    let is_replacement = records
        .iter()
        .any(|record| record.is_new_volume(&volume.id) && record.is_old_volume(&newest.volume.id));
    newest.volume.id != volume.id && newest.started > volume.created && !is_replacement
}
