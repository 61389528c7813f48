//! The plan for a restore. All decisions are made during planning, so that execution makes none.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::{Acceptance, Event, ResolvedRequest};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use jiff::SignedDuration;
use jiff::Timestamp;

use crate::model::ec2::ids::{EtcdClusterId, Member, Region, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::kops::acceptance::ExpectedVolume;
use crate::model::members::lost::MemberLoss;
use crate::model::raft::startup::StartupAssessment;
use crate::model::restore_tags::id::RestoreId;
use crate::model::volume_plan::member_plan::{
    MemberRestorePlan, MemberRestoreState, NewVolumeIds, RetireOnlyPlan,
};
use crate::model::volume_plan::overrides::SNAPSHOT_KEY;
use crate::restore::advice::explanation::PlanAdvice;

/// The complete plan for a manual restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestorePlan {
    /// The restore ID.
    pub id: RestoreId,
    /// The etcd cluster to restore.
    pub etcd_cluster: EtcdClusterId,
    /// The recovery point; `None` for a foreign snapshot.
    pub slot: Option<Slot>,
    /// The region of the originals, if the snapshots are scheduled copies.
    pub copied_from: Option<Region>,
    /// When the restored data was captured, if that is known.
    pub data_time: Option<Timestamp>,
    /// The time between the first and the last of the members' snapshots.
    pub skew: Option<SignedDuration>,
    /// Whether the members are cut over to the new volumes. If not, the volumes are only for
    /// inspection.
    pub cut_over: bool,
    /// Whether an old volume may be retired while it is attached.
    pub allow_attached: bool,
    /// The plan for each restored member.
    pub members: Vec<MemberRestorePlan>,
    /// The members of the restored etcd.
    pub expected_members: BTreeSet<Member>,
    /// The plan for each member whose volumes are retired without a restored replacement.
    pub retire_only: Vec<RetireOnlyPlan>,
    /// All volumes that the restore retires, including those already retired.
    pub retire: BTreeSet<VolumeId>,
    /// The members of each stage. Never empty.
    pub stages: Vec<Vec<Member>>,
    /// The 1-based stage that this run cuts over.
    pub stage: usize,
    /// Whether the members can start together or need a specific order. `None` if that does not
    /// apply.
    pub start_order: Option<StartupAssessment>,
    /// The members that have lost their data, which shows whether the restore is needed at all.
    pub lost: Option<MemberLoss>,
    /// All refusals that block the restore.
    pub refusals: Vec<Refusal>,
    /// Whether the only refusal may be due to a failed lookup, so that a retry could succeed.
    pub is_unconfirmed: bool,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
    /// Whether protokube, etcd-manager and kops would accept the volumes after the restore.
    pub forecast: Acceptance,
    /// The diagnosis, steps and suggestion for the operator.
    pub(crate) advice: PlanAdvice,
    /// The event that applies this plan.
    pub apply: Event,
    /// The event for the next stage, if there is one.
    pub next_stage: Option<Event>,
}

impl RestorePlan {
    /// Adds the operator's options to the events that the refusals and warnings suggest.
    pub(super) fn carry_options(&mut self, request: &ResolvedRequest) {
        let refusals = self.refusals.iter_mut().map(|refusal| &mut refusal.message);
        let warnings = self.warnings.iter_mut().map(|warning| &mut warning.message);
        for message in refusals.chain(warnings) {
            *message = request.carry_into(message);
        }
    }

    /// Adds a first step that has the `restore` function check its permissions.
    pub fn add_permission_check_step(&mut self) {
        self.advice.lacks_permission_check = true;
    }

    /// Records the objections that EC2 has raised in a dry run, if any.
    pub fn add_dry_run(&mut self, objections: Vec<Warning>) {
        self.advice.highlights.is_permitted = objections.is_empty();
        let needs_key = self.members.iter().any(|it| !it.customer_keys().is_empty());
        self.advice.highlights.needs_customer_key = needs_key;
        self.warnings.extend(objections);
    }

    /// Returns the way past a key that does not work, if the plan asks for another than the
    /// snapshots'.
    #[must_use]
    pub fn snapshot_key_advice(&self, apply: &Event) -> Option<Text> {
        self.members.iter().find(|it| it.new.kms_key.is_some())?;
        let parts = apply.to_plan().parts().into_iter().map(|part| Event {
            kms_key: Some(SNAPSHOT_KEY.to_owned()),
            ..part
        });
        Some(text![
            "To keep the snapshots' encryption if the KMS key cannot be used, ",
            Remedy::send(Event::join(parts)?)
        ])
    }

    /// Withholds the `apply` event, unless another refusal already does. A question replaces the
    /// refusals that would answer it in passing, and the one that says to stop the nodes.
    pub(super) fn refuse_data(&mut self, refusal: Refusal) {
        if refusal.kind == RefusalKind::ChoiceRequired {
            self.refusals.retain(|it| {
                it.message.action_count() == 0 && it.kind != RefusalKind::VolumeAttached
            });
        } else if !self.can_apply_once_detached() {
            return;
        }
        self.refusals.insert(0, refusal);
    }

    /// Returns the volumes created by earlier attempts.
    #[must_use]
    pub fn created_volumes(&self) -> NewVolumeIds {
        let mut created = NewVolumeIds::new();
        for member in &self.members {
            if let Some(volume) = &member.created {
                created.insert(member.member_ref.member.clone(), volume.clone());
            }
        }
        created
    }

    /// Returns whether an earlier attempt has retired a volume.
    #[must_use]
    pub fn has_retired(&self) -> bool {
        self.members.iter().any(|member| !member.retired.is_empty())
            || self
                .retire_only
                .iter()
                .any(|member| !member.retired.is_empty())
    }

    /// Returns whether an earlier attempt has finished this stage: its members are live, the
    /// volumes for later stages exist, and nothing is left to retire.
    #[must_use]
    pub fn is_done(&self) -> bool {
        let is_member_done = |member: &MemberRestorePlan| match member.state {
            MemberRestoreState::Live => true,
            MemberRestoreState::Available => !self.cut_over || member.stage > self.stage,
            MemberRestoreState::New | MemberRestoreState::Creating => false,
        };
        self.members
            .iter()
            .all(|member| is_member_done(member) && member.old.is_empty())
            && self.retire_only.iter().all(|member| member.old.is_empty())
    }

    /// Returns whether attached volumes are the only blockers, so that the plan can be applied once
    /// the control-plane nodes are stopped.
    #[must_use]
    pub fn can_apply_once_detached(&self) -> bool {
        self.refusals
            .iter()
            .all(|refusal| refusal.kind == RefusalKind::VolumeAttached)
    }

    /// Returns the members of this stage and all earlier ones.
    pub(crate) fn members_up_to_stage(&self) -> impl Iterator<Item = &MemberRestorePlan> {
        self.members
            .iter()
            .filter(|member| member.stage <= self.stage)
    }

    /// Returns the first restored member's new volume. Members that rejoin empty get no new volume,
    /// so their old volumes record this volume as their replacement. Every retired volume must
    /// record a replacement, because an undo finds the old volumes by their replacement's ID.
    pub(crate) fn fallback_replacement<'m>(
        &self,
        created: &'m NewVolumeIds,
    ) -> Option<&'m VolumeId> {
        created.get(&self.members.first()?.member_ref.member)
    }

    /// Returns the members whose new volumes were not yet available at planning time.
    pub fn pending_members(&self) -> impl Iterator<Item = &Member> {
        self.members
            .iter()
            .filter(|member| member.state < MemberRestoreState::Available)
            .map(|member| &member.member_ref.member)
    }

    /// Returns the volumes that protokube, etcd-manager and kops should discover after this stage.
    #[must_use]
    pub fn expected_discovery(&self, created: &NewVolumeIds) -> Vec<ExpectedVolume> {
        let mut expected = Vec::new();
        for member in self.members_up_to_stage() {
            if let Some(volume) = created.get(&member.member_ref.member) {
                expected.push(member.expected_discovery(volume.clone()));
            }
        }
        expected
    }
}
