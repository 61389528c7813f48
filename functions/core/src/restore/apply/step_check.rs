//! The safety check between the steps of an apply, which compares the current EC2 listing with the
//! plan.

use etcd_backup_contract::advice::join;
use etcd_backup_contract::printable;

use super::lookup::find_volume;
use crate::model::ec2::ids::{Member, MemberRef, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{
    claiming_volumes, claims_member, contains_member, live_member_volumes,
};
use crate::model::restore_tags::retirement::discovery_tags;
use crate::model::restores::in_progress::{concurrent_restore_volumes, restores_in_progress};
use crate::model::volume_plan::member_plan::{
    MemberRestorePlan, MemberRestoreState, NewVolumeIds, RetireOnlyPlan,
};
use crate::restore::plan::restore_plan::RestorePlan;

/// Whether the restore may take its next step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepDecision {
    /// The restore may proceed.
    Proceed,
    /// The restore must wait, usually because the last change is not yet visible in EC2.
    Wait(String),
    /// The restore must wait for a concurrent restore to withdraw, and withdraw itself if that does
    /// not happen.
    WaitForOtherRestore(String),
    /// The restore must withdraw, because another volume claims a member, a concurrent restore has
    /// priority, or a volume has failed.
    Withdraw(String),
    /// The restore must stop, because another run has undone it.
    Aborted(String),
}

impl StepDecision {
    /// Returns the more severe of two decisions, preferring `later` in a tie. Any single problem
    /// affects the whole restore.
    pub(super) fn most_severe(self, later: Self) -> Self {
        if later.severity() >= self.severity() {
            later
        } else {
            self
        }
    }

    fn severity(&self) -> u8 {
        match self {
            Self::Proceed => 0,
            Self::Wait(_) => 1,
            Self::WaitForOtherRestore(_) => 2,
            Self::Withdraw(_) => 3,
            Self::Aborted(_) => 4,
        }
    }

    /// Returns the decision for a member whose new volume has been retired by an undo.
    pub(super) fn undone(member: &Member, id: &VolumeId) -> Self {
        Self::Aborted(format!(
            "member {member}: someone undid this restore while it was running (volume {id}): undo \
             it again"
        ))
    }
}

/// The progress of an apply, as input to [`RestorePlan::check_step`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ApplyPhase {
    /// The new volumes have been created.
    Created,
    /// The old volumes have been retired.
    Retired,
    /// The new volumes have their kops tags.
    Tagged,
}

impl RestorePlan {
    /// Checks that no other restore or volume conflicts with this one, and that the last change is
    /// visible in EC2.
    #[must_use]
    pub fn check_step(
        &self,
        created: &NewVolumeIds,
        volumes: &[Volume],
        phase: ApplyPhase,
    ) -> StepDecision {
        let checker = StepChecker {
            restore: self,
            volumes,
            phase,
        };
        let mut decision = StepDecision::Proceed;
        for member in &self.members {
            decision = decision.most_severe(checker.check_restored_member(member, created));
        }
        for member in &self.retire_only {
            decision = decision.most_severe(checker.check_retire_only_member(member));
        }
        decision.most_severe(checker.check_unknown_members())
    }
}

/// Compares a restore plan with one EC2 volume listing.
struct StepChecker<'a> {
    restore: &'a RestorePlan,
    volumes: &'a [Volume],
    phase: ApplyPhase,
}

impl StepChecker<'_> {
    /// Checks a member that gets a new volume.
    fn check_restored_member(
        &self,
        plan: &MemberRestorePlan,
        created: &NewVolumeIds,
    ) -> StepDecision {
        let member_ref = &plan.member_ref;
        let Some(new) = created.get(&member_ref.member) else {
            return StepDecision::Wait(format!("{member_ref} has no volume yet"));
        };
        let decision = self
            .check_new_volume(plan, new)
            .most_severe(self.check_retired_detached(&plan.old, &plan.retired))
            .most_severe(self.check_concurrent_restores(member_ref, new));
        if matches!(
            decision,
            StepDecision::Withdraw(_) | StepDecision::Aborted(_)
        ) {
            return decision;
        }
        decision
            .most_severe(self.check_other_claimants(plan, new))
            .most_severe(self.check_tags_removed(member_ref, &plan.old, Some(new)))
    }

    /// Checks that EC2 lists the member's new volume with the tags written so far.
    fn check_new_volume(&self, plan: &MemberRestorePlan, new: &VolumeId) -> StepDecision {
        let Some(volume) = find_volume(self.volumes, new) else {
            return StepDecision::Wait(format!("EC2 does not list {new} yet"));
        };
        if volume.is_retired() {
            return StepDecision::undone(&plan.member_ref.member, new);
        }
        let was_just_tagged = self.phase == ApplyPhase::Tagged
            && plan.stage <= self.restore.stage
            && plan.state < MemberRestoreState::Live;
        if was_just_tagged && !tags::contains_all(&volume.tags, &plan.kops_tags()) {
            return StepDecision::Wait(format!("EC2 does not show the tags of {new} yet"));
        }
        StepDecision::Proceed
    }

    /// Decides which restore withdraws if two restores create a volume for the same member.
    ///
    /// Each restore tags its volumes before it looks for other restores, so at least one sees the
    /// conflict. If only one of the two volumes has its kops tags, that volume's restore wins.
    /// Otherwise the restore that was planned first wins. The winner waits until the loser has
    /// withdrawn.
    fn check_concurrent_restores(&self, member_ref: &MemberRef, new: &VolumeId) -> StepDecision {
        let is_tagged = |volume: &Volume| claims_member(&volume.tags, member_ref);
        let own_is_tagged = self
            .volumes
            .iter()
            .any(|volume| volume.id == *new && is_tagged(volume));

        let mut decision = StepDecision::Proceed;
        for (other, volume) in
            concurrent_restore_volumes(self.volumes, member_ref, Some(&self.restore.id))
        {
            let reason = format!("restore {other} is creating {} for {member_ref}", volume.id);
            let is_tie = own_is_tagged == is_tagged(volume);
            // IDs sort by planning time.
            let other_wins = if is_tie {
                other < self.restore.id.as_str()
            } else {
                is_tagged(volume)
            };
            if other_wins {
                return StepDecision::Withdraw(reason);
            }
            let reason = format!("{reason} and has not backed out yet");
            decision = decision.most_severe(if is_tie {
                StepDecision::WaitForOtherRestore(reason)
            } else {
                StepDecision::Wait(reason)
            });
        }
        decision
    }

    /// Checks that no unplanned volume claims the member. Volumes of concurrent restores are
    /// handled by [`Self::check_concurrent_restores`].
    fn check_other_claimants(&self, plan: &MemberRestorePlan, new: &VolumeId) -> StepDecision {
        let member_ref = &plan.member_ref;
        for volume in claiming_volumes(self.volumes, member_ref) {
            if volume.id == *new || plan.old.contains(&volume.id) {
                continue;
            }
            let is_concurrent =
                concurrent_restore_volumes(self.volumes, member_ref, Some(&self.restore.id))
                    .any(|(_, other)| other.id == volume.id);
            if !is_concurrent {
                return StepDecision::Withdraw(format!(
                    "{} now has the tags of {member_ref}",
                    volume.id
                ));
            }
        }
        StepDecision::Proceed
    }

    /// Checks a member whose volumes are retired without a restored replacement.
    fn check_retire_only_member(&self, plan: &RetireOnlyPlan) -> StepDecision {
        self.check_stays_empty(plan)
            .most_severe(self.check_retired_detached(&plan.old, &plan.retired))
            .most_severe(self.check_tags_removed(&plan.member_ref, &plan.old, None))
    }

    /// Checks that a member that will rejoin empty has not been given a volume with old data. A
    /// blank volume created by kops is fine. If a concurrent restore gives the member old data
    /// before this restore has tagged its volumes, this restore must withdraw. The concurrent
    /// restore cannot see the conflict, because no tag tells it which members rejoin empty.
    fn check_stays_empty(&self, plan: &RetireOnlyPlan) -> StepDecision {
        if !plan.rejoins || self.phase == ApplyPhase::Tagged {
            return StepDecision::Proceed;
        }
        let member_ref = &plan.member_ref;
        if let Some((other, volume)) =
            concurrent_restore_volumes(self.volumes, member_ref, Some(&self.restore.id)).next()
        {
            return StepDecision::Withdraw(format!(
                "restore {other} is creating {} for {member_ref}",
                volume.id
            ));
        }
        for volume in claiming_volumes(self.volumes, member_ref) {
            let is_old = plan.old.contains(&volume.id) || plan.retired.contains(&volume.id);
            if !volume.was_created_blank() && !is_old {
                return StepDecision::Withdraw(format!(
                    "{member_ref} must be replaced with a blank member, but {} now has its tags \
                     and contains old data",
                    volume.id
                ));
            }
        }
        StepDecision::Proceed
    }

    /// Checks that no retired volume is attached. An etcd on such a volume keeps running after its
    /// tags are removed, and must not connect to the restored members.
    ///
    /// `old` lists the volumes that this run retires, and `retired` those that an earlier attempt
    /// retired.
    fn check_retired_detached(&self, old: &[VolumeId], retired: &[VolumeId]) -> StepDecision {
        if self.restore.allow_attached || self.phase == ApplyPhase::Tagged {
            return StepDecision::Proceed;
        }
        for volume in self.volumes {
            let was_just_retired = self.phase == ApplyPhase::Retired && old.contains(&volume.id);
            if volume.is_attached() && (was_just_retired || retired.contains(&volume.id)) {
                return StepDecision::Wait(format!(
                    "retired volume {} is attached ({}): detach it, or stop its control-plane node",
                    volume.id,
                    join(&volume.attached_to)
                ));
            }
        }
        StepDecision::Proceed
    }

    /// Checks that EC2 no longer lists any discovery tag on a retired volume. This includes `Name`,
    /// which may be the volume's only discovery tag after an interrupted undo.
    fn check_tags_removed(
        &self,
        member_ref: &MemberRef,
        old: &[VolumeId],
        new: Option<&VolumeId>,
    ) -> StepDecision {
        if self.phase == ApplyPhase::Created {
            return StepDecision::Proceed;
        }
        for volume in self.volumes {
            // Skip the new volume. `CreateVolume` is idempotent, so it may have returned a volume
            // that is already live, which the plan therefore lists among the old volumes.
            if !old.contains(&volume.id)
                || new == Some(&volume.id)
                || volume.is_deleting_or_deleted()
            {
                continue;
            }
            let had_tags_removed = claims_member(&volume.tags, member_ref) || volume.is_retired();
            if had_tags_removed && !discovery_tags(&volume.tags).is_empty() {
                return StepDecision::Wait(format!(
                    "EC2 still shows tags that were removed from {}",
                    volume.id
                ));
            }
        }
        StepDecision::Proceed
    }

    /// Checks the members that are not part of the restored etcd cluster. None of them may have
    /// gained a volume with old data since planning, or be about to get one from another restore.
    fn check_unknown_members(&self) -> StepDecision {
        if self.phase == ApplyPhase::Tagged {
            return StepDecision::Proceed;
        }
        let restore = self.restore;
        let withdraw = |volume: &VolumeId, member: &str| {
            StepDecision::Withdraw(format!(
                "{volume} contains old data from member {}, which is not in the restored etcd \
                 cluster",
                printable::value(member)
            ))
        };
        for (volume, member) in live_member_volumes(self.volumes, &restore.etcd_cluster) {
            let stays_with_old_data =
                !volume.was_created_blank() && !restore.retire.contains(&volume.id);
            if stays_with_old_data && !contains_member(&restore.expected_members, member) {
                return withdraw(&volume.id, member);
            }
        }
        for unfinished in restores_in_progress(self.volumes) {
            if unfinished.etcd_cluster != restore.etcd_cluster {
                continue;
            }
            for (member, (volume, _)) in &unfinished.waiting {
                if !restore.expected_members.contains(member) {
                    return withdraw(volume, member.as_str());
                }
            }
        }
        StepDecision::Proceed
    }
}
