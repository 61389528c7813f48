//! Collects the advice for one etcd cluster's plan.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::warning::Warning;

use super::diagnosis::{self, PlanDiagnosis};
use super::other_clusters::OtherEtcdClusters;
use super::steps::sequence::{OperatorSteps, operator_steps};
use super::suggestion::{suggest, suggest_without_plan};
use super::{other_history, skipped};
use crate::model::volume_plan::member_plan::MemberRestorePlans;
use crate::model::volume_plan::stages::Stages;
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::situation::Situation;

/// What a plan tells the operator, besides its refusals and warnings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct PlanAdvice {
    /// The etcd cluster's current state.
    pub diagnosis: PlanDiagnosis,
    /// The steps that would repair the etcd cluster without a restore, if any.
    pub repair_steps: Vec<Text>,
    pub steps: OperatorSteps,
    /// What the operator should do before or instead of following the steps.
    pub suggestion: Option<Text>,
}

impl PlanAdvice {
    /// Explains a plan that has these members, stages and refusals.
    pub(crate) fn new(
        situation: &Situation<'_>,
        selection: &RestoreSelection<'_>,
        plans: &MemberRestorePlans,
        stages: &Stages,
        refusals: &[Refusal],
    ) -> Self {
        let others = OtherEtcdClusters::find(situation, Some(selection));
        Self {
            diagnosis: diagnosis::describe(situation, selection),
            repair_steps: situation.repair_steps(),
            steps: operator_steps(situation, selection, plans, stages, &others),
            suggestion: suggest(situation, selection, stages, refusals, &others),
        }
    }
}

/// Returns the warnings about the members' current state and the selected snapshots.
pub(crate) fn selection_warnings(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Vec<Warning> {
    let mut warnings = diagnosis::warnings(situation, selection);
    warnings.extend(other_history::warning(situation));
    warnings.extend_from_slice(&situation.observed.warnings);
    warnings.extend(skipped::warnings(situation, selection));
    warnings.extend_from_slice(&selection.warnings);
    warnings
}

/// Adds the next step to a failed selection.
pub(crate) fn with_advice(mut refusal: Refusal, situation: &Situation<'_>) -> Refusal {
    refusal.message = situation.resolved.carry_into(&refusal.message);
    if refusal.kind == RefusalKind::NoSuchRecoveryPoint
        && situation.request.selector.snapshot_ids().is_empty()
    {
        return refusal.and(suggest_without_plan(situation));
    }
    refusal
}
