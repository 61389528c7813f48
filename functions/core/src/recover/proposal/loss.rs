//! Judges what an etcd cluster has lost.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Shell, Tool};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;
use serde_json::{Value, json};

use super::proposed::NoProposal;
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::VolumeState;
use crate::model::kops::discovery::claims;
use crate::model::point::lost::{Lost, has_data, is_blank};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::OurSnapshot;
use crate::model::snapshot::marks::unpack;
use crate::recover::points::Points;

/// What is left of an etcd cluster.
#[derive(Debug, Clone)]
pub(super) struct Loss {
    /// `None` if every member has its data.
    pub lost: Option<Lost>,
    /// The volumes that have their members' data.
    pub with_data: Vec<VolumeId>,
    /// The refusals because of volumes that only look lost.
    pub only_untagged: Vec<Refusal>,
}

impl Loss {
    /// Compares the live volumes with those of the last recovery point that had data.
    pub(super) fn of(points: &Points<'_>) -> Result<Self, NoProposal> {
        let Points {
            observed,
            etcd_cluster,
            ..
        } = points;
        let snapshots_before = last_point_with_data(points)?
            .map(RecoveryPoint::chosen)
            .unwrap_or_default();
        let snapshot_of = |member: &str| {
            snapshots_before
                .values()
                .copied()
                .find(|snapshot| snapshot.member_ref.member.as_str() == member)
        };

        let mut with_data = observed.live(points.name());
        with_data.retain(|live| has_data(live.volume, snapshot_of(live.member)));
        let has_its_data =
            |member: &Member| with_data.iter().any(|live| live.member == member.as_str());
        let lost = Lost::among(&expected_members(points), has_its_data)
            .map(|lost| lost.with_leftovers(&observed.volumes, etcd_cluster));

        let mut only_untagged = Vec::new();
        for member in lost.iter().flat_map(|lost| &lost.members) {
            if let Some(snapshot) = snapshot_of(member.as_str()) {
                only_untagged.extend(refusal_if_only_untagged(points, snapshot));
            }
        }
        Ok(Self {
            lost,
            with_data: with_data
                .iter()
                .map(|live| live.volume.id.clone())
                .collect(),
            only_untagged,
        })
    }

    pub(super) fn has_lost_quorum(&self) -> bool {
        self.lost.as_ref().is_some_and(|lost| !lost.leaves_quorum())
    }
}

/// The point that shows which volumes had the members' data.
fn last_point_with_data<'p>(
    points: &'p Points<'_>,
) -> Result<Option<&'p RecoveryPoint>, NoProposal> {
    let newest = points.newest_up_to(None);
    let Some(oldest) = points.all.last() else {
        return Ok(newest);
    };
    let live = points.observed.live_volumes(points.name());
    if !live
        .iter()
        .any(|volume| is_blank(volume, oldest.slot.time()))
    {
        return Ok(newest);
    }
    // A backup of blank volumes counts until somebody reads it, and would hide the loss.
    Ok(points.newest_restorable(None)?.or(newest))
}

/// The members that the live volumes list. If there are none: those of the newest point.
fn expected_members(points: &Points<'_>) -> BTreeSet<Member> {
    let listed = points.observed.members(points.name());
    if !listed.is_empty() {
        return listed;
    }
    match points.newest_up_to(None).or(points.all.first()) {
        Some(point) => point.expected().into_iter().cloned().collect(),
        None => BTreeSet::new(),
    }
}

/// The refusal, if the volume of this snapshot still exists and no restore has retired it. It has
/// newer data.
fn refusal_if_only_untagged(points: &Points<'_>, snapshot: &OurSnapshot) -> Option<Refusal> {
    let observed = points.observed;
    let member_ref = &snapshot.member_ref;
    let volume = observed.volume(&snapshot.volume.id)?;
    if volume.is_retired() || volume.state == VolumeState::Error || claims(&volume.tags, member_ref)
    {
        return None;
    }
    let former_tags = unpack(&observed.snapshot(&snapshot.id)?.tags)?;
    let to_write: Value = tags::those(&former_tags, tags::is_discovery)
        .iter()
        .map(|(key, value)| json!({"Key": key, "Value": value}))
        .collect();

    let id = &volume.id;
    let mut message = text![
        "{id} of {member_ref} is not lost: it has only lost its tags. If its data are bad, delete \
         it. Otherwise tag it again"
    ];
    let live = observed.live(points.name());
    if let Some(blank) = live
        .iter()
        .find(|live| live.member == member_ref.member.as_str())
    {
        message.push(format!(
            ", and delete {}, which kops has made in its place",
            blank.volume.id
        ));
    }
    let tag_it = [
        "ec2",
        "create-tags",
        "--resources",
        id.as_str(),
        "--tags",
        &to_write.to_string(),
    ];
    message.push(text![": ", Shell::new(Tool::Aws, tag_it)]);
    Some(Refusal::new(RefusalKind::NothingLost, message))
}
