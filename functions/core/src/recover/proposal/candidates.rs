//! Finds the volumes that are worth a probe, because etcd may be able to continue from them.

use std::collections::BTreeMap;

use etcd_backup_contract::recover::Way;
use jiff::SignedDuration;

use super::target::Target;
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::raft::quorum;
use crate::model::recovery::record::{Milestone, Record};
use crate::recover::timeline::Timeline;

/// One run of kops makes all of its blank volumes within this time.
const MADE_TOGETHER: SignedDuration = SignedDuration::from_mins(1);

/// The members of an etcd cluster that may have survived.
pub(super) struct Candidates<'a> {
    pub volumes: BTreeMap<Member, &'a Volume>,
    /// A sentence for each volume that has data, and is no candidate.
    pub passed_over: Vec<String>,
}

impl<'a> Candidates<'a> {
    pub(super) fn of(target: &Target<'a>, timeline: &Timeline<'_>, records: &[Record]) -> Self {
        let observed = target.points.observed;
        let mut by_member: BTreeMap<Member, Vec<&Volume>> = BTreeMap::new();
        let mut passed_over = Vec::new();
        for live in observed.live(target.points.name()) {
            let (Ok(member), volume) = (Member::parse(live.member), live.volume) else {
                continue;
            };
            if target.members.roster.is_left_over(&volume.id) {
                continue;
            }
            if !target.members.with_data.contains(&volume.id) && !may_have_joined(volume, target) {
                continue;
            }
            if is_discarded(volume, target, records)
                || is_superseded(volume, &member, timeline, records)
            {
                let id = &volume.id;
                passed_over.push(format!(
                    "{id} of member {member} has data that a restore has discarded"
                ));
                continue;
            }
            by_member.entry(member).or_default().push(volume);
        }

        let mut volumes = BTreeMap::new();
        for (member, own) in by_member {
            if let [only] = own[..] {
                volumes.insert(member, only);
            } else {
                passed_over.push(format!("member {member} has several volumes"));
            }
        }
        Self {
            volumes,
            passed_over,
        }
    }
}

/// Whether a member may have joined on this blank volume since the last recovery point. That takes
/// a quorum of members whose volumes kops did not replace at the same time.
fn may_have_joined(volume: &Volume, target: &Target<'_>) -> bool {
    let members = &target.members;
    let is_blank = |volume: &Volume| {
        volume.state != VolumeState::Error && !members.with_data.contains(&volume.id)
    };
    let made_together = members
        .roster
        .volumes
        .iter()
        .map(|(_, volume)| volume)
        .filter(|other| is_blank(other))
        .filter(|other| other.created.duration_since(volume.created).abs() < MADE_TOGETHER)
        .count();
    is_blank(volume) && members.can_do_without(made_together)
}

/// Whether the last recovery that had to do with the volume has left it retired. Terraform gives
/// such a volume its tags back.
fn is_discarded(volume: &Volume, target: &Target<'_>, records: &[Record]) -> bool {
    let last = records
        .iter()
        .filter(|record| record.had_going_forward(Milestone::Started))
        .filter(|record| record.volumes().any(|id| *id == volume.id))
        .max_by_key(|record| &record.id);
    let Some(record) = last else {
        return false;
    };
    let is_retired_by_it = |id: &VolumeId| match record.way() {
        Way::Forward => record.is_old_volume(id),
        Way::Back => record.is_new_volume(id),
    };
    // The record does not notice an undo by hand, but a later recovery point shows it.
    let started = record.when(record.way(), Milestone::Started);
    let is_back_in_use = target.points.up_to(None).any(|point| {
        let chosen = point.chosen();
        let retired = chosen
            .values()
            .filter(|one| is_retired_by_it(&one.volume.id));
        started.is_some_and(|started| point.slot.time() > started)
            && retired.count() >= quorum(chosen.len())
    });
    is_retired_by_it(&volume.id) && !is_back_in_use
}

/// The same for a restore by hand: the member has had another volume since it got this one.
fn is_superseded(
    volume: &Volume,
    member: &Member,
    timeline: &Timeline<'_>,
    records: &[Record],
) -> bool {
    let mut snapshots = timeline.points().flat_map(|point| &point.snapshots);
    let Some(newest) = snapshots.find(|snapshot| snapshot.member_ref.member == *member) else {
        return false;
    };
    // A recovery makes its volumes some time before the members get them.
    let has_replaced_that_one = records
        .iter()
        .any(|record| record.is_new_volume(&volume.id) && record.is_old_volume(&newest.volume.id));
    newest.volume.id != volume.id && newest.started > volume.created && !has_replaced_that_one
}
