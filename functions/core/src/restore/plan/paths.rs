//! The three ways through a restore, and what each of them checks.

use jiff::SignedDuration;

use super::membership::{self, Changed};
use super::planner::Planner;
use super::restore_plan::{EmptiedPlan, MemberPlan, MemberState};
use super::{hazards, warnings};
use crate::contract::advice::{Remedy, about};
use crate::contract::error::Refusal;
use crate::contract::warning::Warning;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::volume::Volume;
use crate::model::restores::made::{undo_event, volumes_of_restore};
use crate::restore::request::accept::PLAN_FIRST;
use crate::restore::request::accepted::{RestoreRequest, WhichSnapshots};
use crate::{field, text};

/// How long a plan can be applied. An event that stayed in a console must not retire live volumes
/// months later.
const PLAN_HOLDS: SignedDuration = SignedDuration::from_hours(24);

/// Where a run takes up its restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Path {
    /// A volume has to be made.
    First,
    /// An earlier try has made all volumes.
    Resumed,
    /// The first stage is done. This one makes and retires nothing.
    SecondStage,
}

impl Path {
    pub(crate) fn of(request: &RestoreRequest, members: &[MemberPlan]) -> Self {
        if request.is_later_stage() {
            Self::SecondStage
        } else if members.is_empty() || lacks_a_volume(members) {
            Self::First
        } else {
            Self::Resumed
        }
    }
}

fn lacks_a_volume(members: &[MemberPlan]) -> bool {
    members
        .iter()
        .any(|member| member.state == MemberState::New)
}

impl Planner<'_> {
    /// An error if the event would have to make a volume, and may not.
    pub(crate) fn must_go_on(
        &self,
        path: Path,
        members: &[MemberPlan],
        unpinned: Option<Refusal>,
    ) -> Result<(), Refusal> {
        let request = self.request;
        if !lacks_a_volume(members) {
            return Ok(());
        }
        if let Some(refusal) =
            Self::gone(members).filter(|_| request.apply.is_some() && path == Path::First)
        {
            return Err(refusal);
        }
        if let Some(unpinned) = unpinned {
            return Err(half_done(
                unpinned,
                self.volumes(),
                request,
                &self.sources.etcd_cluster,
            ));
        }
        if path == Path::First && self.now.duration_since(request.id.planned()) > PLAN_HOLDS {
            let old = text![
                format!("the plan {} is more than a day old; ", request.id),
                Remedy::plan_again()
            ];
            return Err(Refusal::invalid(about(field!(restore.id), old)));
        }
        Ok(())
    }

    /// The snapshots and their order must be fit, and so must the cut-over.
    pub(crate) fn first(
        &self,
        members: &[MemberPlan],
        emptied: &[EmptiedPlan],
        of_stages: Vec<Refusal>,
    ) -> (Vec<Refusal>, Vec<Warning>) {
        let (of_cut_over, warnings) = self.resumed(members, emptied);
        (
            [self.sources.refusals.clone(), of_stages, of_cut_over].concat(),
            warnings,
        )
    }

    /// What an earlier try has taken from the snapshots is not checked again.
    pub(crate) fn resumed(
        &self,
        members: &[MemberPlan],
        emptied: &[EmptiedPlan],
    ) -> (Vec<Refusal>, Vec<Warning>) {
        let mut warnings: Vec<Warning> = members.iter().filter_map(warnings::left_out).collect();
        if !self.request.cut_over {
            return (Vec::new(), warnings);
        }
        warnings.extend(self.about_cut_over(members, emptied));
        (self.against_cut_over().collect(), warnings)
    }

    /// The members of the first stage must run.
    pub(crate) fn second_stage(&self, members: &[MemberPlan]) -> Vec<Refusal> {
        let is_planned =
            |name: &Member| members.iter().any(|member| member.lineage.member == *name);
        let lacks_a_snapshot =
            members.is_empty() || !self.stages.0.iter().flatten().all(is_planned);
        let of_snapshots = self
            .sources
            .refusals
            .iter()
            .filter(|_| lacks_a_snapshot)
            .cloned();
        of_snapshots
            .chain(hazards::not_yet(
                self.request,
                members,
                self.volumes(),
                self.now,
            ))
            .collect()
    }

    /// Why the restored members must not meet the volumes that stay.
    fn against_cut_over(&self) -> impl Iterator<Item = Refusal> + use<> {
        let rollback = hazards::rollback(self.volumes(), self.request, self.sources);
        rollback
            .into_iter()
            .chain(membership::left_live(self.volumes(), self.sources))
    }

    /// What the operator should know before the members get the new volumes.
    fn about_cut_over(&self, members: &[MemberPlan], emptied: &[EmptiedPlan]) -> Vec<Warning> {
        let (volumes, request, sources) = (self.volumes(), self.request, self.sources);
        [
            Vec::from_iter(
                Changed::of(volumes, &request.id, sources).map(|changed| changed.warning()),
            ),
            warnings::of_encryption(members, sources, request),
            hazards::warnings(volumes, request, sources),
            warnings::of_differences(request, sources),
            warnings::since_the_backup(members, volumes, request),
            hazards::attached(volumes, request, (members, emptied)),
        ]
        .concat()
    }
}

/// Version 0.1 did not show what an apply would do. Such an apply may only continue a restore that
/// has all its volumes: it gets this refusal if a volume would have to be made. If its restore
/// never began, that is an error.
pub(crate) fn unpinned(
    request: &RestoreRequest,
    volumes: &[Volume],
) -> Result<Option<Refusal>, Refusal> {
    if request
        .apply
        .as_ref()
        .is_none_or(|apply| !apply.pins.are_missing)
    {
        return Ok(None);
    }
    let refusal = Refusal::invalid(about(
        field!(restore.snapshots),
        format!("is missing; {PLAN_FIRST}"),
    ));
    match &request.which {
        WhichSnapshots::Point { etcd_cluster, .. }
            if volumes_of_restore(volumes, etcd_cluster, request.id.as_str()).is_empty() =>
        {
            Err(refusal)
        }
        _ => Ok(Some(refusal)),
    }
}

/// A recovery point may have been pruned after its restore began. Then only the volumes matter.
pub(crate) fn half_done(
    refusal: Refusal,
    volumes: &[Volume],
    request: &RestoreRequest,
    etcd_cluster: &EtcdClusterId,
) -> Refusal {
    let made = volumes_of_restore(volumes, etcd_cluster, request.id.as_str());
    if made.is_empty() {
        return refusal;
    }
    // Others can write marks too. So an apply only believes the volumes that its plan showed.
    let is_shown = |volume: &&Volume| {
        request
            .apply
            .as_ref()
            .is_none_or(|apply| apply.pins.retire.contains(&volume.id))
    };
    let shown: Vec<Volume> = volumes.iter().filter(is_shown).cloned().collect();
    let mut undo = undo_event(etcd_cluster, &made, &shown);
    if request
        .apply
        .as_ref()
        .is_some_and(|apply| apply.pins.are_missing)
    {
        // Version 0.1 did not show them. An undo without them finds those that EC2 confirms.
        undo.old_volumes = None;
    }
    let message = text![
        refusal.message,
        format!(
            ". But the restore {} has already begun. To undo it, ",
            request.id
        ),
        Remedy::send(undo),
    ];
    Refusal::new(refusal.kind, message)
}
