//! Makes the plan from what was observed, the request and `now`, with all reasons against it.

use jiff::Timestamp;

use super::as_shown::{changed, pins, retired};
use super::events::{apply_event, pin, then_event};
use super::paths::{Path, half_done, unpinned};
use super::progress::{Progress, progress};
use super::restore_plan::{EmptiedPlan, MemberPlan, MemberState, RestorePlan};
use super::stages::{self, Stages};
use super::warnings::{forecast, not_found};
use super::{hazards, membership};
use crate::contract::advice::Remedy;
use crate::contract::error::{Refusal, RefusalKind};
use crate::model::ec2::ids::{Lineage, Member, VolumeId};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::kops::discovery::{claimants, claims};
use crate::model::kops::generation::Generation;
use crate::model::restoration::blueprint::{Blueprint, Drawing};
use crate::model::restoration::new_volume;
use crate::model::restore_marks::parking::{
    self, discovery, is_retired_for, originals, placeholder,
};
use crate::model::restores::under_way::rivals;
use crate::model::settings::RestoreSettings;
use crate::restore::observed::{self, Observed};
use crate::restore::request::accepted::{Allow, Apply, RestoreRequest, WhichSnapshots};
use crate::restore::selection::snapshots::sources;
use crate::restore::selection::source::{Source, Sources};
use crate::restore::steps::next_steps;
use crate::text;

/// Decides a restore. The error is a refusal that leaves nothing to plan: the request is invalid,
/// the recovery point does not exist, or the snapshot does not say what it belongs to.
pub fn plan(
    observed: &Observed,
    request: &RestoreRequest,
    settings: &RestoreSettings,
    now: Timestamp,
) -> Result<RestorePlan, Refusal> {
    let unpinned = unpinned(request, &observed.volumes)?;
    let mut sources = sources(request, &observed.snapshots, settings).map_err(|refusal| {
        match &request.which {
            WhichSnapshots::Point { etcd_cluster, .. } => {
                half_done(refusal, &observed.volumes, request, etcd_cluster)
            }
            WhichSnapshots::Set(set) => {
                half_done(refusal, &observed.volumes, request, &set.etcd_cluster)
            }
            WhichSnapshots::Snapshot(..) => refusal,
        }
    })?;
    sources.lost = hazards::lost(&observed.volumes, request, &sources);
    let stages::Decided {
        stages,
        refusals: of_stages,
        warnings: of_order,
    } = stages::decide(request, &sources)?;
    let (request, larger) = new_volume::propose(request, &sources, &observed.volumes);
    let request = &*request;
    let generation = Generation::known(
        &observed.volumes,
        &observed.snapshots,
        &sources.etcd_cluster.cluster,
    );
    let planner = Planner {
        observed,
        request,
        settings,
        sources: &sources,
        stages: &stages,
        generation,
        now,
    };
    let (mut members, mut refusals) = (Vec::new(), Vec::new());
    for source in &sources.members {
        let (member, in_the_way) = planner.member(source)?;
        refusals.extend(in_the_way);
        members.push(member);
    }
    let path = Path::of(request, &members);
    planner.must_go_on(path, &members, unpinned)?;
    if let Some(error) = refusals
        .iter()
        .find(|refusal| refusal.kind == RefusalKind::NotOurs)
    {
        return Err(error.clone());
    }
    let (emptied, in_the_way) = planner.emptied(&members);
    refusals.extend(in_the_way);
    let mut warnings = [
        observed.warnings.clone(),
        sources.warnings.clone(),
        Vec::from_iter(larger),
        of_order,
    ]
    .concat();
    let (against, about) = match path {
        Path::First => planner.first(&members, &emptied, of_stages),
        Path::Resumed => planner.resumed(&members, &emptied),
        Path::SecondStage => (planner.second_stage(&members), Vec::new()),
    };
    refusals.extend(against);
    warnings.extend(about);
    let forecast = forecast(
        &observed.volumes,
        if request.cut_over { &members } else { &[] },
        &emptied,
        now,
    );
    warnings.extend(not_found(&sources.etcd_cluster, &forecast).filter(|_| request.cut_over));
    let (steps_before, steps_after) =
        next_steps::of_restore(observed, request, &sources, (&members, &emptied), &stages.0);
    let stage = request.apply.as_ref().map_or(1, |apply| apply.stage);
    let mut plan = RestorePlan {
        id: request.id.clone(),
        etcd_cluster: sources.etcd_cluster.clone(),
        slot: sources.slot,
        skew: sources.skew,
        cut_over: request.cut_over,
        allow_attached: request.allows(Allow::Attached),
        apply: apply_event(request, &sources, &stages.0),
        then: None,
        retire: if let Some(apply) = request.apply.as_ref().filter(|apply| apply.is_later()) {
            apply.pins.retire.clone()
        } else {
            retired(&members, &emptied)
        },
        members,
        known: sources.expected,
        emptied,
        stages: stages.0,
        stage,
        set: sources.set,
        lost: sources.lost,
        refusals,
        warnings,
        forecast,
        steps_before,
        steps_after,
    };
    hold_to_what_was_shown(
        &mut plan,
        request,
        sources.supplanted.as_ref(),
        &observed.volumes,
    );
    let shown = pins(&plan);
    plan.apply = pin(plan.apply, &shown);
    plan.then = then_event(&plan, &shown);
    Ok(plan)
}

/// Refuses an apply that would do something else than its plan showed.
fn hold_to_what_was_shown(
    plan: &mut RestorePlan,
    request: &RestoreRequest,
    supplanted: Option<&String>,
    volumes: &[Volume],
) {
    let changed = request
        .apply
        .as_ref()
        .filter(|_| plan.refusals.is_empty())
        .and_then(|apply| {
            let why = changed(plan, supplanted, &apply.pins);
            if why.is_none() && apply.pins.digest.is_some() {
                // An undo gives back what the plan showed, not what is listed now.
                plan.retire.clone_from(&apply.pins.retire);
            }
            why
        });
    plan.refusals.extend(changed.map(|why| {
        let message = text![
            "something has changed since the plan: {why}; ",
            Remedy::plan_again()
        ];
        half_done(
            Refusal::new(RefusalKind::PlanChanged, message),
            volumes,
            request,
            &plan.etcd_cluster,
        )
    }));
}

pub(crate) struct Planner<'a> {
    pub(crate) observed: &'a Observed,
    pub(crate) request: &'a RestoreRequest,
    pub(crate) settings: &'a RestoreSettings,
    pub(crate) sources: &'a Sources<'a>,
    pub(crate) stages: &'a Stages,
    pub(crate) generation: Generation,
    pub(crate) now: Timestamp,
}

impl<'a> Planner<'a> {
    pub(crate) fn volumes(&self) -> &'a [Volume] {
        &self.observed.volumes
    }

    fn member(&self, source: &Source<'_>) -> Result<(MemberPlan, Vec<Refusal>), Refusal> {
        let etcd_cluster = &self.sources.etcd_cluster;
        let lineage = Lineage {
            etcd_cluster: etcd_cluster.clone(),
            member: source.membership.member.clone(),
        };
        let Self {
            observed,
            request,
            settings,
            stages,
            generation,
            now,
            ..
        } = *self;
        let drawing = Drawing {
            observed,
            request,
            settings,
            stages,
            generation,
            now,
        };
        let Blueprint {
            new,
            full,
            left_out,
        } = drawing.of(source, &lineage)?;
        let is_later = self.request.is_later_stage();
        let shown = self.request.apply.as_ref().map(|apply| &apply.pins.retire);
        let (made, state) = match progress(
            self.volumes(),
            &self.request.id,
            &lineage,
            (&new, !is_later),
            shown,
        ) {
            Progress::None => (None, MemberState::New),
            Progress::Created(volume) if volume.state == VolumeState::Creating => {
                (Some(volume), MemberState::Creating)
            }
            Progress::Created(volume) => (Some(volume), MemberState::Available),
            Progress::Live(volume) => (Some(volume), MemberState::Live),
            Progress::Over(why) => return Err(self.over(&lineage, &why)),
            Progress::Unclear(one, other) => return Err(self.unclear(&lineage, one, other)),
        };
        let made = made.map(|volume| volume.id.clone());
        let mut refusals = Vec::new();
        let (mut old, mut retired) = (Vec::new(), Vec::new());
        if self.request.cut_over {
            (old, retired) = self.old_volumes(&lineage, made.as_ref());
            refusals.extend(self.in_progress(&lineage));
            refusals.extend(
                old.iter()
                    .flat_map(|volume| self.claimed(volume, &lineage, made.as_ref())),
            );
            refusals.extend(
                old.iter()
                    .filter_map(|volume| self.cannot_be_retired(volume, made.as_ref())),
            );
        }
        if state != MemberState::Live {
            refusals.extend(new.cannot_be_tagged(
                &lineage,
                (&full, self.request.cut_over),
                self.now,
            ));
        }
        let replaced = old.iter().chain(&retired).copied();
        let encryption = observed::of_old_volume(
            replaced,
            self.volumes(),
            self.sources,
            source.recorded.as_ref(),
        );
        let (old, retired) = (ids(old), ids(retired));
        let owner = source.snapshot.owner.clone();
        let plan = MemberPlan {
            stage: self.stages.of(&lineage.member),
            lineage,
            owner,
            new,
            full,
            left_out,
            made,
            state,
            encryption,
            old,
            retired,
        };
        Ok((plan, refusals))
    }

    /// The members that are to join empty, and those that the restored etcd does not know: their
    /// volumes are retired. After the restore has begun, a blank volume that was made since the
    /// plan is the one that kops made for the member.
    fn emptied(&self, members: &[MemberPlan]) -> (Vec<EmptiedPlan>, Vec<Refusal>) {
        let heir = members.first().and_then(|member| member.made.as_ref());
        let mut refusals = Vec::new();
        let plan = |member: &Member| {
            let lineage = Lineage {
                etcd_cluster: self.sources.etcd_cluster.clone(),
                member: member.clone(),
            };
            let (mut old, retired) = self.old_volumes(&lineage, heir);
            let is_of_kops = |one: &Volume| one.snapshot.is_none() && self.is_younger(one);
            old.retain(|volume| heir.is_none() || !is_of_kops(volume));
            refusals.extend(self.in_progress(&lineage));
            refusals.extend(
                old.iter()
                    .flat_map(|volume| self.claimed(volume, &lineage, heir)),
            );
            let placeholder = placeholder();
            let unfit = |volume: &&Volume| {
                let heir = heir.or(placeholder.as_ref());
                parking::retire_emptied(volume, &self.request.id, heir, self.now)
                    .err()
                    .map(|unfit| (volume.id.clone(), unfit))
            };
            let unfit = old.iter().filter_map(unfit);
            refusals.extend(unfit.map(|(id, unfit)| unfit.refusal(format!("the old volume {id}"))));
            EmptiedPlan {
                joins: self.sources.emptied.contains(member),
                lineage,
                old: ids(old),
                retired: ids(retired),
            }
        };
        let retires_all =
            self.request.cut_over && (self.sources.is_whole() || self.request.is_later_stage());
        let unknown = retires_all
            .then(|| membership::unknown(self.volumes(), &self.request.id, self.sources));
        (
            self.sources
                .emptied
                .iter()
                .chain(unknown.iter().flatten())
                .map(plan)
                .collect(),
            refusals,
        )
    }

    /// The volumes to retire, and those that an earlier try has retired.
    fn old_volumes(
        &self,
        lineage: &Lineage,
        made: Option<&VolumeId>,
    ) -> (Vec<&Volume>, Vec<&Volume>) {
        let is_rival =
            |volume: &&Volume| self.rivals(lineage).any(|(_, rival)| rival.id == volume.id);
        let claimants = claimants(self.volumes(), lineage)
            .filter(|one| made != Some(&one.id) && !is_rival(one));
        let mut old: Vec<&Volume> = claimants.collect();
        let was_of =
            |volume: &&Volume| originals(&volume.tags).is_none_or(|tags| claims(&tags, lineage));
        let retired = self
            .volumes()
            .iter()
            .filter(|one| self.has_begun(one, made))
            .filter(was_of);
        // A volume that has lost some of its tags claims no member any more, but it is not retired
        // yet.
        let (whole, half): (Vec<&Volume>, Vec<&Volume>) =
            retired.partition(|one| discovery(&one.tags).is_empty());
        let more: Vec<&Volume> = half
            .into_iter()
            .filter(|one| old.iter().all(|other| other.id != one.id))
            .collect();
        old.extend(more);
        (old, whole)
    }

    /// Whether the volume was made after the plan. EC2's clock may be behind, so a slightly older
    /// volume counts too if the plan did not show it.
    fn is_younger(&self, volume: &Volume) -> bool {
        let id = &self.request.id;
        let is_shown = |apply: &Apply| apply.pins.retire.contains(&volume.id);
        let was_not_shown = self
            .request
            .apply
            .as_ref()
            .is_some_and(|apply| !is_shown(apply));
        volume.created >= id.planned() || (volume.created >= id.earliest() && was_not_shown)
    }

    /// Whether an earlier try has begun to retire this volume in favour of its own new one.
    pub(crate) fn has_begun(&self, volume: &Volume, made: Option<&VolumeId>) -> bool {
        made.is_some() && is_retired_for(&volume.tags, Some(&self.request.id), made)
    }

    pub(crate) fn rivals(&self, lineage: &Lineage) -> impl Iterator<Item = (&str, &Volume)> {
        rivals(self.volumes(), lineage, Some(&self.request.id))
    }
}

fn ids(volumes: Vec<&Volume>) -> Vec<VolumeId> {
    volumes
        .into_iter()
        .map(|volume| volume.id.clone())
        .collect()
}
