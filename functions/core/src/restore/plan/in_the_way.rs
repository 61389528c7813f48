//! Reasons against a member's restore: restores that are over or under way, and volumes that must
//! not be retired.

use super::planner::Planner;
use super::restore_plan::{MemberPlan, MemberState};
use crate::contract::advice::{Remedy, about, switch};
use crate::contract::error::{Refusal, RefusalKind};
use crate::model::ec2::ids::{Lineage, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::ec2::{printable, tags};
use crate::model::inventory::own_and_doubtful::OwnAndDoubtful;
use crate::model::restore_marks::parking::{self, placeholder};
use crate::model::restores::under_way::under_way;
use crate::restore::request::accepted::Allow;
use crate::{field, text};

impl Planner<'_> {
    pub(crate) fn over(&self, lineage: &Lineage, why: &str) -> Refusal {
        Refusal::invalid(about(
            field!(restore.id),
            text![
                format!(
                    "the restore {} is over for {lineage}: {why}; ",
                    self.request.id
                ),
                Remedy::plan_again()
            ],
        ))
    }

    /// A restore makes all volumes before the first member gets one. So if a member has its volume
    /// and another one's does not exist, that volume is gone. Its member must not go back in time
    /// while the others keep running.
    ///
    /// Or a later plan from the same recovery point was applied: the new volume of a member that
    /// had no old one does not show which restore made it.
    pub(crate) fn gone(members: &[MemberPlan]) -> Option<Refusal> {
        let live = members
            .iter()
            .find(|member| member.state == MemberState::Live)?;
        let gone = members
            .iter()
            .find(|member| member.state == MemberState::New && member.old.is_empty())?;
        Some(Refusal::invalid(about(
            field!(restore.id),
            text![
                format!(
                    "member {} has a volume from its snapshot, but {} has none. If another \
                     restore from this recovery point was applied after this plan, ",
                    live.lineage.member, gone.lineage
                ),
                Remedy::plan_again(),
                format!(
                    ". If the volume of {} was lost, do not restore that member alone, because it \
                     would go back in time: replace the member \
                     (docs/restore.md#one-of-three-members-is-lost), or undo the whole restore",
                    gone.lineage.member
                ),
            ],
        )))
    }

    pub(crate) fn unclear(&self, lineage: &Lineage, one: &Volume, other: &Volume) -> Refusal {
        Refusal::invalid(about(
            field!(restore.id),
            text![
                format!(
                    "{} and {} both have the marks of the restore {}, which makes only one volume \
                     for {lineage}. Find in CloudTrail which of them its CreateVolume call made, \
                     delete the other, and ",
                    one.id, other.id, self.request.id
                ),
                Remedy::again(),
            ],
        ))
    }

    pub(crate) fn in_progress(&self, lineage: &Lineage) -> Vec<Refusal> {
        let under_way = under_way(self.volumes());
        let of_rival = |(id, volume): (&str, &Volume)| {
            let whole = under_way
                .iter()
                .find(|one| one.id == id && one.etcd_cluster == lineage.etcd_cluster)?;
            let sorted: OwnAndDoubtful = self.observed.snapshots.iter().collect();
            let told = whole.how_to_finish(self.volumes(), &sorted.ours);
            let message = text![
                format!(
                    "restore {} is making {} for {lineage}: ",
                    printable::value(id),
                    volume.id
                ),
                told
            ];
            Some(Refusal::new(RefusalKind::RestoreInProgress, message))
        };
        self.rivals(lineage).filter_map(of_rival).collect()
    }

    /// Refusals because of a volume that claims the member.
    pub(crate) fn claimed(
        &self,
        volume: &Volume,
        lineage: &Lineage,
        made: Option<&VolumeId>,
    ) -> Vec<Refusal> {
        let attached = volume
            .attached_to
            .iter()
            .map(|instance| format!(", attached to {instance}"));
        let state = format!("`{}`{}", volume.state, attached.collect::<String>());
        let mut refusals = Vec::new();
        // If the retirement of a volume has begun, it is not checked again.
        let begun = self.has_begun(volume, made);
        if !self.request.replace && !begun {
            let what_then = if self.request.is_later_stage() {
                text![
                    "This stage retires no volume. Remove its etcd tag and its `Name`, and ",
                    Remedy::again(),
                    "; or ",
                    Remedy::Undo,
                    ", and ",
                    Remedy::plan_again(),
                ]
            } else if self
                .sources
                .lost
                .as_ref()
                .is_some_and(|lost| !lost.leaves_quorum())
            {
                text![
                    "Too few members for a quorum have their data. To restore them all, ",
                    Remedy::PlanAgain(switch(field!(restore.replace))),
                    ", which retires this volume",
                ]
            } else {
                text![
                    "Restore nothing, unless etcd must go back in time, or too few members for a \
                     quorum have their data. Then ",
                    Remedy::PlanAgain(switch(field!(restore.replace))),
                    ", which retires this volume",
                ]
            };
            let message = text![
                format!("{lineage} already has a volume, {} ({state}). ", volume.id),
                what_then
            ];
            refusals.push(Refusal::new(RefusalKind::MemberClaimed, message));
        }
        if volume
            .tags
            .get(tags::CLUSTER)
            .is_none_or(|cluster| cluster != lineage.etcd_cluster.cluster.as_str())
            && !begun
        {
            let message = format!(
                "etcd-manager would use {} for {lineage}, but the volume lacks the tag `{}`, \
                 without which the stack's role may not change it. Add that tag, or remove the \
                 volume's etcd tag",
                volume.id,
                tags::CLUSTER
            );
            refusals.push(Refusal::new(RefusalKind::MemberClaimed, message));
        }
        if volume.is_attached() && !self.request.allows(Allow::Attached) {
            let message = text![
                format!(
                    "{} has the tags of {lineage} and is {state}: etcd may be running on it. Set \
                     its control-plane node's Auto Scaling group to 0 and wait until the volume \
                     is `available`, or set ",
                    volume.id
                ),
                field!(restore.allow_attached),
            ];
            refusals.push(Refusal::new(RefusalKind::VolumeAttached, message));
        }
        refusals
    }

    pub(crate) fn cannot_be_retired(
        &self,
        volume: &Volume,
        made: Option<&VolumeId>,
    ) -> Option<Refusal> {
        let placeholder = placeholder();
        let unfit = parking::retire(
            volume,
            Some(&self.request.id),
            made.or(placeholder.as_ref()),
            self.now,
        )
        .err()?;
        Some(unfit.refusal(format!("the old volume {}", volume.id)))
    }
}
