//! Between two steps of an apply: compares what EC2 now lists with the plan.

use super::lookup::find;
use crate::contract::advice::join;
use crate::model::ec2::ids::{Lineage, Member, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::ec2::{printable, tags};
use crate::model::kops::discovery::{claimants, claims, is_among, live};
use crate::model::restoration::member_plan::{EmptiedPlan, MemberPlan, MemberState, NewVolumes};
use crate::model::restore_marks::parking::discovery;
use crate::model::restores::under_way::{rivals, under_way};
use crate::restore::plan::restore_plan::RestorePlan;

/// Whether the restore may take its next step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Clearance {
    /// Yes.
    Clear,
    /// Not yet: EC2 does not show the last change.
    Wait(String),
    /// Not yet: another restore has to withdraw first. If it does not, this one must.
    WaitForRival(String),
    /// No, this restore must withdraw: another volume belongs to the member, another restore has
    /// priority, or a volume has failed.
    Withdraw(String),
    /// No, somebody else has ended this restore.
    Over(String),
}

impl Clearance {
    /// The worse of two findings, because one problem is a problem of the whole restore. Of two
    /// that are equally bad, it is the later one.
    pub(super) fn or_worse(self, later: Self) -> Self {
        if later.severity() >= self.severity() {
            later
        } else {
            self
        }
    }

    fn severity(&self) -> u8 {
        match self {
            Self::Clear => 0,
            Self::Wait(_) => 1,
            Self::WaitForRival(_) => 2,
            Self::Withdraw(_) => 3,
            Self::Over(_) => 4,
        }
    }

    /// The member's new volume is retired.
    pub(super) fn undone(member: &Member, id: &VolumeId) -> Self {
        Self::Over(format!(
            "member {member}: somebody undid this restore while it ran (volume {id}): undo it \
             once more"
        ))
    }
}

/// How far an apply has come, for [`RestorePlan::clearance`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ApplyPhase {
    /// The new volumes are made.
    Created,
    /// The old ones are retired.
    Retired,
    /// The new ones have kops' tags.
    Tagged,
}

impl RestorePlan {
    /// Whether no other restore or volume is in the way of these members, and EC2 shows the last
    /// change.
    #[must_use]
    pub fn clearance(&self, made: &NewVolumes, volumes: &[Volume], phase: ApplyPhase) -> Clearance {
        let check = Check {
            restore: self,
            volumes,
            phase,
        };
        let mut clearance = Clearance::Clear;
        for member in &self.members {
            clearance = clearance.or_worse(check.restored_member(member, made));
        }
        for member in &self.emptied {
            clearance = clearance.or_worse(check.emptied_member(member));
        }
        clearance.or_worse(check.unknown_members())
    }
}

/// One comparison of a plan with the volumes that EC2 lists.
struct Check<'a> {
    restore: &'a RestorePlan,
    volumes: &'a [Volume],
    phase: ApplyPhase,
}

impl Check<'_> {
    /// Checks a member that gets a new volume.
    fn restored_member(&self, plan: &MemberPlan, made: &NewVolumes) -> Clearance {
        let lineage = &plan.lineage;
        let Some(new) = made.get(&lineage.member) else {
            return Clearance::Wait(format!("{lineage} has no volume yet"));
        };
        let so_far = self
            .new_volume(plan, new)
            .or_worse(self.retired_are_detached(&plan.old, &plan.retired))
            .or_worse(self.rival_restores(lineage, new));
        if matches!(so_far, Clearance::Withdraw(_) | Clearance::Over(_)) {
            return so_far;
        }
        so_far
            .or_worse(self.other_claimants(plan, new))
            .or_worse(self.removed_tags_are_gone(lineage, &plan.old, Some(new)))
    }

    /// Checks that EC2 lists the member's new volume, and shows the tags that it has got.
    fn new_volume(&self, plan: &MemberPlan, new: &VolumeId) -> Clearance {
        let Some(volume) = find(self.volumes, new) else {
            return Clearance::Wait(format!("EC2 does not list {new} yet"));
        };
        if volume.is_retired() {
            return Clearance::undone(&plan.lineage.member, new);
        }
        let was_just_tagged = self.phase == ApplyPhase::Tagged
            && plan.stage <= self.restore.stage
            && plan.state < MemberState::Live;
        if was_just_tagged && !tags::has(&volume.tags, &plan.kops_tags()) {
            return Clearance::Wait(format!("EC2 does not show the tags of {new} yet"));
        }
        Clearance::Clear
    }

    /// Decides who withdraws if another restore makes a volume for the same member.
    ///
    /// Both restores mark their volumes before they look for others, so at least one of them sees
    /// the other. The one whose volume cannot be discovered yet withdraws; in a tie, the later plan
    /// does. The other one waits until that has happened.
    fn rival_restores(&self, lineage: &Lineage, new: &VolumeId) -> Clearance {
        let is_tagged = |volume: &Volume| claims(&volume.tags, lineage);
        let own_is_tagged = self
            .volumes
            .iter()
            .any(|volume| volume.id == *new && is_tagged(volume));

        let mut clearance = Clearance::Clear;
        for (rival, volume) in rivals(self.volumes, lineage, Some(&self.restore.id)) {
            let why = format!("restore {rival} is making {} for {lineage}", volume.id);
            let is_tie = own_is_tagged == is_tagged(volume);
            // Ids sort by the time of planning.
            let rival_wins = if is_tie {
                rival < self.restore.id.as_str()
            } else {
                is_tagged(volume)
            };
            if rival_wins {
                return Clearance::Withdraw(why);
            }
            let why = format!("{why} and has not withdrawn yet");
            clearance = clearance.or_worse(if is_tie {
                Clearance::WaitForRival(why)
            } else {
                Clearance::Wait(why)
            });
        }
        clearance
    }

    /// Checks that no volume claims the member that the plan does not know. Those of rivals are
    /// left to [`Self::rival_restores`].
    fn other_claimants(&self, plan: &MemberPlan, new: &VolumeId) -> Clearance {
        let lineage = &plan.lineage;
        for volume in claimants(self.volumes, lineage) {
            if volume.id == *new || plan.old.contains(&volume.id) {
                continue;
            }
            let is_of_rival = rivals(self.volumes, lineage, Some(&self.restore.id))
                .any(|(_, rival)| rival.id == volume.id);
            if !is_of_rival {
                return Clearance::Withdraw(format!("{} now has the tags of {lineage}", volume.id));
            }
        }
        Clearance::Clear
    }

    /// Checks a member that only has to lose its old volumes.
    fn emptied_member(&self, plan: &EmptiedPlan) -> Clearance {
        self.stays_empty(plan)
            .or_worse(self.retired_are_detached(&plan.old, &plan.retired))
            .or_worse(self.removed_tags_are_gone(&plan.lineage, &plan.old, None))
    }

    /// Checks that nobody gives old data to a member that is to join empty. A blank volume that
    /// kops makes for it is right. But if another restore gives it old data before the others are
    /// tagged, this restore withdraws. The other one cannot do so: no mark tells it who joins
    /// empty.
    fn stays_empty(&self, plan: &EmptiedPlan) -> Clearance {
        if !plan.joins || self.phase == ApplyPhase::Tagged {
            return Clearance::Clear;
        }
        let lineage = &plan.lineage;
        if let Some((rival, volume)) = rivals(self.volumes, lineage, Some(&self.restore.id)).next()
        {
            return Clearance::Withdraw(format!(
                "restore {rival} is making {} for {lineage}",
                volume.id
            ));
        }
        for volume in claimants(self.volumes, lineage) {
            let is_old = plan.old.contains(&volume.id) || plan.retired.contains(&volume.id);
            if volume.snapshot.is_some() && !is_old {
                return Clearance::Withdraw(format!(
                    "{lineage} must be replaced by a blank member, but {} now has its tags, and \
                     old data",
                    volume.id
                ));
            }
        }
        Clearance::Clear
    }

    /// Checks that nobody has attached a retired volume. An etcd that runs on it keeps running
    /// although its tags were removed, and must not meet the restored members.
    ///
    /// `old`: the volumes that this run retires. `retired`: those that an earlier try has retired.
    fn retired_are_detached(&self, old: &[VolumeId], retired: &[VolumeId]) -> Clearance {
        if self.restore.allow_attached || self.phase == ApplyPhase::Tagged {
            return Clearance::Clear;
        }
        for volume in self.volumes {
            let was_just_retired = self.phase == ApplyPhase::Retired && old.contains(&volume.id);
            if volume.is_attached() && (was_just_retired || retired.contains(&volume.id)) {
                return Clearance::Wait(format!(
                    "{}, which is retired, is attached ({}): detach it, or take its control-plane \
                     node down",
                    volume.id,
                    join(&volume.attached_to)
                ));
            }
        }
        Clearance::Clear
    }

    /// Checks that EC2 no longer shows a tag by which kops' programs find a retired volume. After
    /// an interrupted undo, that can be its `Name` alone.
    fn removed_tags_are_gone(
        &self,
        lineage: &Lineage,
        old: &[VolumeId],
        new: Option<&VolumeId>,
    ) -> Clearance {
        if self.phase == ApplyPhase::Created {
            return Clearance::Clear;
        }
        for volume in self.volumes {
            // The client token may have led to a volume that is already live. Then the new volume
            // is among the old ones.
            if !old.contains(&volume.id) || new == Some(&volume.id) || volume.is_leaving() {
                continue;
            }
            let had_tags_removed = claims(&volume.tags, lineage) || volume.is_retired();
            if had_tags_removed && !discovery(&volume.tags).is_empty() {
                return Clearance::Wait(format!(
                    "EC2 still shows tags of {} that were removed",
                    volume.id
                ));
            }
        }
        Clearance::Clear
    }

    /// Checks that nobody makes, or has made since the plan, a volume with old data for a member
    /// that the restored etcd does not know.
    fn unknown_members(&self) -> Clearance {
        if self.phase == ApplyPhase::Tagged {
            return Clearance::Clear;
        }
        let restore = self.restore;
        let withdraw = |volume: &VolumeId, member: &str| {
            Clearance::Withdraw(format!(
                "{volume} has old data of member {}, which the restored etcd does not know",
                printable::value(member)
            ))
        };
        for (volume, member) in live(self.volumes, &restore.etcd_cluster) {
            let stays_with_old_data =
                volume.snapshot.is_some() && !restore.retire.contains(&volume.id);
            if stays_with_old_data && !is_among(&restore.known, member) {
                return withdraw(&volume.id, member);
            }
        }
        for unfinished in under_way(self.volumes) {
            if unfinished.etcd_cluster != restore.etcd_cluster {
                continue;
            }
            for (member, (volume, _)) in &unfinished.waiting {
                if !restore.known.contains(member) {
                    return withdraw(volume, member.as_str());
                }
            }
        }
        Clearance::Clear
    }
}
