//! Between two steps of an apply: compares what EC2 now lists with the plan.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use jiff::Timestamp;

use super::earlier::under_way;
use super::kops::{claimants, claims};
use super::membership::{is_among, live};
use super::new_volume::PRIVATE;
use super::parking::{self, TagChange, discovery, is_retired, is_retired_for};
use super::plan::{EmptiedPlan, MemberPlan, MemberState, RestorePlan};
use super::progress::{failed, rivals};
use super::source::join;
use crate::contract::restore::{Acceptance, StepName, StepState};
use crate::contract::warning::Warning;
use crate::ec2::ids::{Lineage, Member, VolumeId};
use crate::ec2::printable;
use crate::ec2::tags::{self, Tags};
use crate::ec2::volume::{Volume, VolumeState};

/// The new volumes, by member.
pub type NewVolumes = BTreeMap<Member, VolumeId>;

/// Whether the restore may take its next step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Clearance {
    /// Yes.
    Clear,
    /// Not yet: EC2 does not show the last change.
    Wait(String),
    /// Not yet: another restore has to withdraw first. If it does not, this one must.
    WaitForRival(String),
    /// No, this restore must withdraw: another volume belongs to the member, another restore has priority, or a volume
    /// has failed.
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
    /// Whether every new volume can be used. When `patience` has run out, a volume that is not listed counts as gone;
    /// before that, EC2's listing may just be late.
    #[must_use]
    pub fn available(&self, made: &NewVolumes, volumes: &[Volume], patience: bool) -> Clearance {
        let of_one = |(member, id): (&Member, &VolumeId)| match volumes.iter().find(|volume| volume.id == *id) {
            Some(volume) if is_retired(&volume.tags) => undone(member, id),
            Some(volume) if matches!(volume.state, VolumeState::Available | VolumeState::InUse) => Clearance::Clear,
            Some(volume) if volume.state == VolumeState::Creating => {
                Clearance::Wait(format!("{id} is still `creating`"))
            }
            Some(volume) => Clearance::Withdraw(format!("member {member}: {}", failed(volume))),
            None if patience => Clearance::Wait(format!("{id} is not listed yet")),
            None => {
                Clearance::Withdraw(format!("member {member}: its volume {id} has vanished{}", self.key_of(member)))
            }
        };
        // A volume that is live may be attached, and this run has nothing to do with it any more.
        worst(made.iter().filter(|(member, _)| self.is_about(member)).map(of_one))
    }

    /// Whether the run has work to do for this member: after the first stage, only if its volume still waits for its
    /// tags.
    pub(super) fn is_about(&self, member: &Member) -> bool {
        let waits = |plan: &MemberPlan| plan.stage == self.stage && plan.state != MemberState::Live;
        self.stage == 1 || self.members.iter().any(|plan| plan.lineage.member == *member && waits(plan))
    }

    /// EC2 makes a volume and deletes it again if it may not use the KMS key.
    fn key_of(&self, member: &Member) -> String {
        let plan = self.members.iter().find(|plan| plan.lineage.member == *member);
        let key = plan.and_then(|plan| plan.new.settings.kms_key.as_ref());
        key.map_or(String::new(), |key| format!(": EC2 deletes a new volume if it may not use its KMS key ({key})"))
    }

    /// Whether no other restore or volume is in the way of these members, and EC2 shows the last change.
    #[must_use]
    pub fn clearance(&self, made: &NewVolumes, volumes: &[Volume], phase: ApplyPhase) -> Clearance {
        let members = self.members.iter().map(|member| self.of_member(member, made, volumes, phase));
        let emptied = self.emptied.iter().map(|member| self.of_emptied(member, volumes, phase));
        let unknown = self.unknown(volumes).filter(|_| phase < ApplyPhase::Tagged).map(Clearance::Withdraw);
        worst(members.chain(emptied).chain(unknown))
    }

    /// A volume with old data that somebody makes, or has made since the plan, for a member that the restored etcd does
    /// not know.
    fn unknown(&self, volumes: &[Volume]) -> Option<String> {
        let others = under_way(volumes).into_iter().filter(|one| one.etcd_cluster == self.etcd_cluster);
        let mut waiting = others.flat_map(|one| one.waiting).map(|(member, (volume, _))| (volume, member.to_string()));
        let shares_no_member = |(_, name): &(VolumeId, String)| !is_among(&self.known, name);
        let is_new = |volume: &&Volume| volume.snapshot.is_some() && !self.retire.contains(&volume.id);
        let mut living = live(volumes.iter().filter(is_new), &self.etcd_cluster)
            .map(|(volume, name)| (volume.id.clone(), name.to_owned()));
        let (volume, name) = living.find(shares_no_member).or_else(|| waiting.find(shares_no_member))?;
        Some(format!(
            "{volume} has old data of member {}, which the restored etcd does not know",
            printable::value(&name)
        ))
    }

    /// A retired volume that somebody has attached since. An etcd that runs on it keeps running although its tags were
    /// removed, and must not meet the restored members.
    fn attached(
        &self,
        old: &[VolumeId],
        retired: &[VolumeId],
        volumes: &[Volume],
        phase: ApplyPhase,
    ) -> Option<String> {
        let is_retired = |id: &VolumeId| retired.contains(id) || (phase == ApplyPhase::Retired && old.contains(id));
        let attached = |volume: &&Volume| volume.is_attached() && is_retired(&volume.id);
        let volume = volumes.iter().find(attached).filter(|_| !self.allow_attached && phase < ApplyPhase::Tagged)?;
        Some(format!(
            "{}, which is retired, is attached ({}): detach it, or take its control-plane node down",
            volume.id,
            join(&volume.attached_to)
        ))
    }

    /// A member that is to join empty only has to lose its old volumes. A volume that kops makes for it afterwards is
    /// right. But if another restore gives it old data before the others are tagged, this restore withdraws. The other
    /// one cannot do so: no mark tells it who joins empty.
    fn of_emptied(&self, plan: &EmptiedPlan, volumes: &[Volume], phase: ApplyPhase) -> Clearance {
        if let Some(why) = self.refilled(plan, volumes).filter(|_| plan.joins && phase < ApplyPhase::Tagged) {
            return Clearance::Withdraw(why);
        }
        let shown = still_shown((&plan.lineage, &plan.old), None, volumes, phase);
        shown.or(self.attached(&plan.old, &plan.retired, volumes, phase)).map_or(Clearance::Clear, Clearance::Wait)
    }

    /// The volume with old data that somebody makes, or has made, for a member that is to join empty.
    fn refilled(&self, plan: &EmptiedPlan, volumes: &[Volume]) -> Option<String> {
        let EmptiedPlan { lineage, old, retired, .. } = plan;
        if let Some((restore, volume)) = rivals(volumes, lineage, Some(&self.id)).next() {
            return Some(format!("restore {restore} is making {} for {lineage}", volume.id));
        }
        let is_old = |volume: &Volume| old.contains(&volume.id) || retired.contains(&volume.id);
        let other = claimants(volumes, lineage).find(|volume| volume.snapshot.is_some() && !is_old(volume))?;
        Some(format!("{lineage} must join empty, but {} now has its tags, and old data", other.id))
    }

    fn of_member(&self, plan: &MemberPlan, made: &NewVolumes, volumes: &[Volume], phase: ApplyPhase) -> Clearance {
        let lineage = &plan.lineage;
        let Some(own) = made.get(&lineage.member) else {
            return Clearance::Wait(format!("{lineage} has no volume yet"));
        };
        let (mut wait, mut rival) = (None, None);
        match volumes.iter().find(|volume| volume.id == *own) {
            Some(volume) if is_retired(&volume.tags) => return undone(&lineage.member, own),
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
        // Both restores mark their volumes before they look for others, so at least one of them sees the other. When
        // two restores collide, the one whose volume cannot be discovered yet withdraws; in a tie, the later plan does.
        // The other one waits until that has happened.
        let is_mine = volumes.iter().any(|volume| volume.id == *own && claims(&volume.tags, lineage));
        for (restore, volume) in rivals(volumes, lineage, Some(&self.id)) {
            let why = format!("restore {restore} is making {} for {lineage}", volume.id);
            match (is_mine, claims(&volume.tags, lineage)) {
                (false, true) => return Clearance::Withdraw(why),
                (true, false) => wait = Some(format!("{why} and has not withdrawn yet")),
                _ if restore < self.id.as_str() => return Clearance::Withdraw(why),
                _ => rival = Some(format!("{why} and has not withdrawn yet")),
            }
        }
        let is_rival =
            |volume: &Volume| rivals(volumes, lineage, Some(&self.id)).any(|(_, rival)| rival.id == volume.id);
        for volume in claimants(volumes, lineage).filter(|volume| volume.id != *own && !is_rival(volume)) {
            if !plan.old.contains(&volume.id) {
                return Clearance::Withdraw(format!("{} now has the tags of {lineage}", volume.id));
            }
        }
        if let Some(shown) = still_shown((lineage, &plan.old), Some(own), volumes, phase) {
            wait = Some(shown);
        }
        rival.map(Clearance::WaitForRival).or(wait.map(Clearance::Wait)).unwrap_or(Clearance::Clear)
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

/// A retired old volume for which EC2 still shows a tag by which kops' programs find it. After an interrupted undo,
/// that can be its `Name` alone.
fn still_shown(
    (lineage, old): (&Lineage, &[VolumeId]),
    new: Option<&VolumeId>,
    volumes: &[Volume],
    phase: ApplyPhase,
) -> Option<String> {
    // The client token may have led to a volume that is already live.
    let is_old = |volume: &&Volume| old.contains(&volume.id) && new != Some(&volume.id) && !volume.is_leaving();
    let was_taken = |volume: &&Volume| claims(&volume.tags, lineage) || is_retired(&volume.tags);
    let mut old = volumes.iter().filter(is_old).filter(was_taken);
    let shown = old.find(|volume| !discovery(&volume.tags).is_empty()).filter(|_| phase > ApplyPhase::Created)?;
    Some(format!("EC2 still shows tags of {} that were removed", shown.id))
}

fn undone(member: &Member, id: &VolumeId) -> Clearance {
    Clearance::Over(format!(
        "member {member}: somebody undid this restore while it ran (volume {id}): undo it once more"
    ))
}

/// What a run has done so far.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Done {
    /// All new volumes that exist, from any run.
    pub made: NewVolumes,
    /// The steps for which this run made calls.
    pub steps: BTreeSet<(StepName, Option<Member>)>,
    /// The last step that is finished. All steps before it are finished too.
    pub passed: Option<StepName>,
    /// What protokube, etcd-manager and kops do with the volumes.
    pub acceptance: Option<Acceptance>,
    /// Problems that do not keep a volume from being used.
    pub warnings: Vec<Warning>,
}

impl Done {
    /// Notes that this run has taken a step.
    pub fn step(&mut self, name: StepName, member: &Member) {
        self.steps.insert((name, Some(member.clone())));
    }

    pub(super) fn state(&self, name: StepName, member: Option<&Member>, before: bool) -> StepState {
        if self.steps.contains(&(name, member.cloned())) {
            StepState::Done
        } else if before || self.passed >= Some(name) {
            StepState::Already
        } else {
            StepState::Planned
        }
    }
}

impl RestorePlan {
    /// The tag changes that retire the old volumes, each with its member. An error if one cannot be retired now.
    pub fn retirements(
        &self,
        made: &NewVolumes,
        volumes: &[Volume],
        now: Timestamp,
    ) -> Result<Vec<(Member, TagChange)>, String> {
        // Nothing is retired if the new volume cannot take its place.
        self.taggings(made, volumes)?;
        let replaced =
            self.members.iter().map(|plan| (&plan.lineage, &plan.old, made.get(&plan.lineage.member), false));
        let emptied = self.emptied.iter().map(|plan| (&plan.lineage, &plan.old, self.heir(made), true));
        let mut retirements = Vec::new();
        for (lineage, old, new, joins_empty) in replaced.chain(emptied) {
            // The client token may have led to a volume that is already live.
            let is_old = |volume: &&Volume| old.contains(&volume.id) && new != Some(&volume.id);
            for volume in volumes.iter().filter(is_old) {
                let begun = is_retired_for(&volume.tags, Some(&self.id), new);
                if discovery(&volume.tags).is_empty() || !(begun || claims(&volume.tags, lineage)) {
                    continue;
                }
                retirements.push((lineage.member.clone(), self.retirement(volume, (new, joins_empty), now)?));
            }
        }
        Ok(retirements)
    }

    fn retirement(
        &self,
        volume: &Volume,
        (new, joins_empty): (Option<&VolumeId>, bool),
        now: Timestamp,
    ) -> Result<TagChange, String> {
        if volume.is_attached() && !self.allow_attached {
            return Err(format!(
                "{} has been attached since the plan: detach it, or make a new plan that allows attached volumes",
                volume.id
            ));
        }
        let retirement = if joins_empty {
            parking::retire_emptied(volume, &self.id, new, now)
        } else {
            parking::retire(volume, Some(&self.id), new, now)
        };
        retirement.map_err(|unfit| format!("{}: {unfit}", volume.id))
    }

    /// The tag changes that withdraw this restore's volumes, so that they belong to no member. If a volume has no room
    /// to park its tags, they are removed without parking: the snapshot has them too. Volumes for inspection never
    /// belonged to a member.
    #[must_use]
    pub fn withdrawals(&self, made: &NewVolumes, volumes: &[Volume], now: Timestamp) -> Vec<TagChange> {
        if !self.cut_over {
            return Vec::new();
        }
        let own = made.iter().filter(|(member, _)| self.is_about(member)).map(|(_, id)| id);
        let own = own.filter_map(|id| volumes.iter().find(|volume| volume.id == *id));
        let withdrawal = |volume: &Volume| {
            let without_parking =
                |_| TagChange { volume: volume.id.clone(), write: Tags::new(), take: discovery(&volume.tags) };
            parking::retire(volume, None, None, now).unwrap_or_else(without_parking)
        };
        own.map(withdrawal).filter(|change| !change.take.is_empty()).collect()
    }

    /// The tags that the new volumes get, and those that they lose afterwards. An error if one of them can no longer be
    /// used.
    pub fn taggings(&self, made: &NewVolumes, volumes: &[Volume]) -> Result<Vec<(Member, TagChange)>, String> {
        let mut taggings = Vec::new();
        for plan in self.tagged_by_now().filter(|plan| plan.state != MemberState::Live) {
            let id = made.get(&plan.lineage.member);
            let Some(volume) = volumes.iter().find(|volume| Some(&volume.id) == id) else { continue };
            let kops = plan.kops_tags();
            let write = if tags::has(&volume.tags, &kops) {
                Tags::new()
            } else {
                kops.into_iter().chain(restored_volumes(made)).collect()
            };
            // A volume that is not `available` must not be found, because protokube would try to attach it anyway.
            if !write.is_empty() && (volume.state != VolumeState::Available || volume.is_attached()) {
                return Err(format!("{} is `{}`, not `available`: detach it", volume.id, volume.state));
            }
            let value = |key: &str| write.get(key).or_else(|| volume.tags.get(key)).cloned();
            let take = PRIVATE.into_iter().filter_map(|key| Some((key.to_owned(), value(key)?))).collect();
            taggings.push((plan.lineage.member.clone(), TagChange { volume: volume.id.clone(), write, take }));
        }
        Ok(taggings)
    }

    /// The marks for the volumes that wait for a later stage. They are the last ones to name the restore's other
    /// volumes.
    #[must_use]
    pub fn waiting_marks(&self, made: &NewVolumes) -> Vec<TagChange> {
        let waiting = self.members.iter().filter(|plan| plan.stage > self.stage);
        let waiting = waiting.filter_map(|plan| made.get(&plan.lineage.member));
        let mark = |volume: &VolumeId| TagChange {
            volume: volume.clone(),
            write: restored_volumes(made).collect(),
            take: Tags::new(),
        };
        waiting.map(mark).collect()
    }
}

/// The mark by which `list` finds all volumes of an unfinished restore, also those that members already have. Its value
/// has room for 11 volumes, and no etcd cluster has that many members.
fn restored_volumes(made: &NewVolumes) -> impl Iterator<Item = (String, String)> {
    let volumes: Vec<&str> = made.values().map(VolumeId::as_str).collect();
    iter::once((tags::RESTORED_VOLUMES.to_owned(), volumes.join(",")))
}

impl TagChange {
    /// Whether EC2 shows the written tags. The same apply may run twice at once, and each run writes its own time.
    #[must_use]
    pub fn is_written(&self, volumes: &[Volume]) -> bool {
        let shows = |volume: &Volume, (key, value): (&String, &String)| {
            volume.tags.get(key).is_some_and(|shown| shown == value || key == tags::RETIRED_AT)
        };
        volumes.iter().any(|volume| volume.id == self.volume && self.write.iter().all(|tag| shows(volume, tag)))
    }

    /// Whether EC2 no longer shows the removed tags.
    #[must_use]
    pub fn is_taken(&self, volumes: &[Volume]) -> bool {
        let mut shown = volumes.iter().filter(|volume| volume.id == self.volume);
        shown.all(|volume| self.take.iter().all(|(key, value)| volume.tags.get(key) != Some(value)))
    }
}
