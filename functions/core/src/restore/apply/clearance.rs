//! Between two steps of an apply: compares what EC2 now lists with the plan.

use crate::contract::advice::join;
use crate::model::ec2::ids::{Lineage, Member, VolumeId};
use crate::model::ec2::volume::{Volume, VolumeState, failed};
use crate::model::ec2::{printable, tags};
use crate::model::kops::discovery::{claimants, claims, is_among, live};
use crate::model::restore_marks::parking::discovery;
use crate::model::restores::under_way::{rivals, under_way};
use crate::restore::plan::restore_plan::{
    EmptiedPlan, MemberPlan, MemberState, NewVolumes, RestorePlan,
};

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
    /// Whether every new volume can be used. When `patience` has run out, a volume that is not
    /// listed counts as gone; before that, EC2's listing may just be late.
    #[must_use]
    pub fn available(&self, made: &NewVolumes, volumes: &[Volume], patience: bool) -> Clearance {
        let of_one = |(member, id): (&Member, &VolumeId)| match volumes
            .iter()
            .find(|volume| volume.id == *id)
        {
            Some(volume) if volume.is_retired() => undone(member, id),
            Some(volume) if matches!(volume.state, VolumeState::Available | VolumeState::InUse) => {
                Clearance::Clear
            }
            Some(volume) if volume.state == VolumeState::Creating => {
                Clearance::Wait(format!("{id} is still `creating`"))
            }
            Some(volume) => Clearance::Withdraw(format!("member {member}: {}", failed(volume))),
            None if patience => Clearance::Wait(format!("{id} is not listed yet")),
            None => Clearance::Withdraw(format!(
                "member {member}: its volume {id} has vanished{}",
                self.key_of(member)
            )),
        };
        // A volume that is live may be attached, and this run has nothing to do with it any more.
        worst(
            made.iter()
                .filter(|(member, _)| self.is_about(member))
                .map(of_one),
        )
    }

    /// Whether the run has work to do for this member: after the first stage, only if its volume
    /// still waits for its tags.
    pub(crate) fn is_about(&self, member: &Member) -> bool {
        let waits = |plan: &MemberPlan| plan.stage == self.stage && plan.state != MemberState::Live;
        self.stage == 1
            || self
                .members
                .iter()
                .any(|plan| plan.lineage.member == *member && waits(plan))
    }

    /// EC2 makes a volume and deletes it again if it may not use the KMS key.
    fn key_of(&self, member: &Member) -> String {
        let plan = self
            .members
            .iter()
            .find(|plan| plan.lineage.member == *member);
        let key = plan.and_then(|plan| plan.new.settings.kms_key.as_ref());
        key.map_or(String::new(), |key| {
            format!(": EC2 deletes a new volume if it may not use its KMS key ({key})")
        })
    }

    /// Whether no other restore or volume is in the way of these members, and EC2 shows the last
    /// change.
    #[must_use]
    pub fn clearance(&self, made: &NewVolumes, volumes: &[Volume], phase: ApplyPhase) -> Clearance {
        let members = self
            .members
            .iter()
            .map(|member| self.of_member(member, made, volumes, phase));
        let emptied = self
            .emptied
            .iter()
            .map(|member| self.of_emptied(member, volumes, phase));
        let unknown = self
            .unknown(volumes)
            .filter(|_| phase < ApplyPhase::Tagged)
            .map(Clearance::Withdraw);
        worst(members.chain(emptied).chain(unknown))
    }

    /// A volume with old data that somebody makes, or has made since the plan, for a member that
    /// the restored etcd does not know.
    fn unknown(&self, volumes: &[Volume]) -> Option<String> {
        let others = under_way(volumes)
            .into_iter()
            .filter(|one| one.etcd_cluster == self.etcd_cluster);
        let mut waiting = others
            .flat_map(|one| one.waiting)
            .map(|(member, (volume, _))| (volume, member.to_string()));
        let shares_no_member = |(_, name): &(VolumeId, String)| !is_among(&self.known, name);
        let is_new =
            |volume: &&Volume| volume.snapshot.is_some() && !self.retire.contains(&volume.id);
        let mut living = live(volumes.iter().filter(is_new), &self.etcd_cluster)
            .map(|(volume, name)| (volume.id.clone(), name.to_owned()));
        let (volume, name) = living
            .find(shares_no_member)
            .or_else(|| waiting.find(shares_no_member))?;
        Some(format!(
            "{volume} has old data of member {}, which the restored etcd does not know",
            printable::value(&name)
        ))
    }

    /// A retired volume that somebody has attached since. An etcd that runs on it keeps running
    /// although its tags were removed, and must not meet the restored members.
    fn attached(
        &self,
        old: &[VolumeId],
        retired: &[VolumeId],
        volumes: &[Volume],
        phase: ApplyPhase,
    ) -> Option<String> {
        let is_retired = |id: &VolumeId| {
            retired.contains(id) || (phase == ApplyPhase::Retired && old.contains(id))
        };
        let attached = |volume: &&Volume| volume.is_attached() && is_retired(&volume.id);
        let volume = volumes
            .iter()
            .find(attached)
            .filter(|_| !self.allow_attached && phase < ApplyPhase::Tagged)?;
        Some(format!(
            "{}, which is retired, is attached ({}): detach it, or take its control-plane node \
             down",
            volume.id,
            join(&volume.attached_to)
        ))
    }

    /// A member that is to join empty only has to lose its old volumes. A volume that kops makes
    /// for it afterwards is right. But if another restore gives it old data before the others are
    /// tagged, this restore withdraws. The other one cannot do so: no mark tells it who joins
    /// empty.
    fn of_emptied(&self, plan: &EmptiedPlan, volumes: &[Volume], phase: ApplyPhase) -> Clearance {
        if let Some(why) = self
            .refilled(plan, volumes)
            .filter(|_| plan.joins && phase < ApplyPhase::Tagged)
        {
            return Clearance::Withdraw(why);
        }
        let shown = still_shown((&plan.lineage, &plan.old), None, volumes, phase);
        shown
            .or(self.attached(&plan.old, &plan.retired, volumes, phase))
            .map_or(Clearance::Clear, Clearance::Wait)
    }

    /// The volume with old data that somebody makes, or has made, for a member that is to join
    /// empty.
    fn refilled(&self, plan: &EmptiedPlan, volumes: &[Volume]) -> Option<String> {
        let EmptiedPlan {
            lineage,
            old,
            retired,
            ..
        } = plan;
        if let Some((restore, volume)) = rivals(volumes, lineage, Some(&self.id)).next() {
            return Some(format!(
                "restore {restore} is making {} for {lineage}",
                volume.id
            ));
        }
        let is_old = |volume: &Volume| old.contains(&volume.id) || retired.contains(&volume.id);
        let other = claimants(volumes, lineage)
            .find(|volume| volume.snapshot.is_some() && !is_old(volume))?;
        Some(format!(
            "{lineage} must be replaced by a blank member, but {} now has its tags, and old data",
            other.id
        ))
    }

    fn of_member(
        &self,
        plan: &MemberPlan,
        made: &NewVolumes,
        volumes: &[Volume],
        phase: ApplyPhase,
    ) -> Clearance {
        let lineage = &plan.lineage;
        let Some(own) = made.get(&lineage.member) else {
            return Clearance::Wait(format!("{lineage} has no volume yet"));
        };
        let (mut wait, mut rival) = (None, None);
        match volumes.iter().find(|volume| volume.id == *own) {
            Some(volume) if volume.is_retired() => return undone(&lineage.member, own),
            Some(volume)
                if phase == ApplyPhase::Tagged
                    && plan.stage <= self.stage
                    && plan.state < MemberState::Live
                    && !tags::has(&volume.tags, &plan.kops_tags()) =>
            {
                wait = Some(format!("EC2 does not show the tags of {own} yet"));
            }
            Some(_) => {}
            None => wait = Some(format!("EC2 does not list {own} yet")),
        }
        if let Some(attached) = self.attached(&plan.old, &plan.retired, volumes, phase) {
            wait = Some(attached);
        }
        // Both restores mark their volumes before they look for others, so at least one of them
        // sees the other. When two restores collide, the one whose volume cannot be discovered yet
        // withdraws; in a tie, the later plan does. The other one waits until that has happened.
        let is_mine = volumes
            .iter()
            .any(|volume| volume.id == *own && claims(&volume.tags, lineage));
        for (restore, volume) in rivals(volumes, lineage, Some(&self.id)) {
            let why = format!("restore {restore} is making {} for {lineage}", volume.id);
            match (is_mine, claims(&volume.tags, lineage)) {
                (false, true) => return Clearance::Withdraw(why),
                (true, false) => wait = Some(format!("{why} and has not withdrawn yet")),
                _ if restore < self.id.as_str() => return Clearance::Withdraw(why),
                _ => rival = Some(format!("{why} and has not withdrawn yet")),
            }
        }
        let is_rival = |volume: &Volume| {
            rivals(volumes, lineage, Some(&self.id)).any(|(_, rival)| rival.id == volume.id)
        };
        for volume in
            claimants(volumes, lineage).filter(|volume| volume.id != *own && !is_rival(volume))
        {
            if !plan.old.contains(&volume.id) {
                return Clearance::Withdraw(format!("{} now has the tags of {lineage}", volume.id));
            }
        }
        if let Some(shown) = still_shown((lineage, &plan.old), Some(own), volumes, phase) {
            wait = Some(shown);
        }
        rival
            .map(Clearance::WaitForRival)
            .or(wait.map(Clearance::Wait))
            .unwrap_or(Clearance::Clear)
    }
}

/// A problem with one member is a problem of the whole restore.
fn worst(standings: impl Iterator<Item = Clearance>) -> Clearance {
    let badness = |clearance: &Clearance| match clearance {
        Clearance::Clear => 0,
        Clearance::Wait(_) => 1,
        Clearance::WaitForRival(_) => 2,
        Clearance::Withdraw(_) => 3,
        Clearance::Over(_) => 4,
    };
    standings.max_by_key(badness).unwrap_or(Clearance::Clear)
}

/// A retired old volume for which EC2 still shows a tag by which kops' programs find it. After an
/// interrupted undo, that can be its `Name` alone.
fn still_shown(
    (lineage, old): (&Lineage, &[VolumeId]),
    new: Option<&VolumeId>,
    volumes: &[Volume],
    phase: ApplyPhase,
) -> Option<String> {
    // The client token may have led to a volume that is already live.
    let is_old = |volume: &&Volume| {
        old.contains(&volume.id) && new != Some(&volume.id) && !volume.is_leaving()
    };
    let was_taken = |volume: &&Volume| claims(&volume.tags, lineage) || volume.is_retired();
    let mut old = volumes.iter().filter(is_old).filter(was_taken);
    let shown = old
        .find(|volume| !discovery(&volume.tags).is_empty())
        .filter(|_| phase > ApplyPhase::Created)?;
    Some(format!(
        "EC2 still shows tags of {} that were removed",
        shown.id
    ))
}

fn undone(member: &Member, id: &VolumeId) -> Clearance {
    Clearance::Over(format!(
        "member {member}: somebody undid this restore while it ran (volume {id}): undo it once \
         more"
    ))
}
