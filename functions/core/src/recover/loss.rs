//! Judges what an etcd cluster has lost.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::point::Points;
use super::propose::Halt;
use crate::contract::advice::{Shell, Tool};
use crate::contract::error::{Refusal, RefusalKind};
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::VolumeState;
use crate::model::kops::discovery::claims;
use crate::model::point::lost::{Lost, has_data, is_blank};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::OurSnapshot;
use crate::model::snapshot::marks::unpack;
use crate::text;

/// What is left of an etcd cluster.
#[derive(Debug, Clone)]
pub(super) struct Loss {
    /// `None` if every member has its data.
    pub lost: Option<Lost>,
    /// The volumes that have their members' data.
    pub with_data: Vec<VolumeId>,
    /// The refusals because of volumes that only look lost.
    pub untagged: Vec<Refusal>,
}

impl Loss {
    pub(super) fn of(points: &Points<'_>) -> Result<Self, Halt> {
        let Points {
            observed,
            etcd_cluster,
            all,
        } = points;
        let live = || observed.live(&etcd_cluster.name);
        let newest = points.up_to(None).next();
        // A backup of blank volumes counts until somebody reads it, and would hide the loss.
        let may_be_blank = all
            .last()
            .is_some_and(|oldest| live().any(|(volume, _)| is_blank(volume, oldest.slot.time())));
        let before = if may_be_blank {
            points.restorable(None)?.or(newest)
        } else {
            newest
        };
        let before = before.map(RecoveryPoint::chosen).unwrap_or_default();
        let had = |member: &str| {
            before
                .iter()
                .find(|(name, _)| name.as_str() == member)
                .map(|(_, snapshot)| *snapshot)
        };
        let with_data: Vec<_> = live()
            .filter(|(volume, member)| has_data(volume, had(member)))
            .collect();
        let mut listed: BTreeSet<Member> = observed.members(&etcd_cluster.name);
        if listed.is_empty() {
            listed.extend(
                newest
                    .or(all.first())
                    .into_iter()
                    .flat_map(RecoveryPoint::expected)
                    .cloned(),
            );
        }
        let lost = Lost::among(&listed, |member| {
            with_data.iter().any(|(_, of)| *of == member.as_str())
        });
        let lost = lost.map(|lost| lost.with_leftovers(&observed.volumes, etcd_cluster));
        let of_lost = lost
            .iter()
            .flat_map(|lost| &lost.members)
            .filter_map(|member| had(member.as_str()));
        let untagged = of_lost
            .filter_map(|snapshot| untagged(points, snapshot))
            .collect();
        Ok(Self {
            with_data: with_data
                .into_iter()
                .map(|(volume, _)| volume.id.clone())
                .collect(),
            lost,
            untagged,
        })
    }

    pub(super) fn has_lost_quorum(&self) -> bool {
        self.lost.as_ref().is_some_and(|lost| !lost.leaves_quorum())
    }
}

/// The refusal, if the volume of this snapshot still exists and no restore has retired it. It has
/// newer data.
fn untagged(
    Points {
        observed,
        etcd_cluster,
        ..
    }: &Points<'_>,
    ours: &OurSnapshot,
) -> Option<Refusal> {
    let OurSnapshot { lineage, .. } = ours;
    let volume = observed.volume(&ours.volume.id)?;
    if volume.is_retired() || volume.state == VolumeState::Error || claims(&volume.tags, lineage) {
        return None;
    }
    let had = tags::those(
        &unpack(&observed.snapshot(&ours.id)?.tags)?,
        tags::is_discovery,
    );
    let had: Value = had
        .iter()
        .map(|(key, value)| json!({"Key": key, "Value": value}))
        .collect();
    let blank = observed
        .live(&etcd_cluster.name)
        .find(|(_, member)| *member == lineage.member.as_str());
    let first = blank
        .map(|(blank, _)| {
            format!(
                ", and delete {}, which kops has made in its place",
                blank.id
            )
        })
        .unwrap_or_default();
    let message = text![
        format!(
            "{} of {lineage} is not lost: it has only lost its tags. If its data are bad, delete \
             it. Otherwise tag it again",
            volume.id
        ),
        "{first}: ",
        Shell::new(
            Tool::Aws,
            [
                "ec2",
                "create-tags",
                "--resources",
                volume.id.as_str(),
                "--tags",
                &had.to_string()
            ]
        ),
    ];
    Some(Refusal::new(RefusalKind::NothingLost, message))
}
