//! Collects the advice for one etcd cluster's plan.

use std::slice;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::links;
use etcd_backup_contract::restore::{Event, Highlights};
use etcd_backup_contract::warning::Warning;
use jiff::SignedDuration;

use super::advise::Suggestion;
use super::data_refusal::data_refusal;
use super::joint_offer::{Joining, describe_offers};
use super::offer::{Keep, Offer};
use super::other_clusters::{OtherEtcdClusters, RestoreChoice};
use super::steps::facts::CutoverFacts;
use super::suggestion::{suggest, suggest_without_plan};
use super::{diagnosis, other_history, skipped, split_zones};
use crate::model::volume_plan::member_plan::MemberRestorePlans;
use crate::model::volume_plan::stages::Stages;
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::situation::Situation;

/// Hourly backups leave a point that is at most this old.
const RECENT_DATA: SignedDuration = SignedDuration::from_hours(2);

/// What a plan tells the operator, besides its refusals and warnings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct PlanAdvice {
    /// The etcd cluster's current state.
    pub highlights: Highlights,
    /// The steps that would repair the etcd cluster without a restore, if any.
    pub repair_steps: Vec<Text>,
    /// `None` if the volumes are only for inspection.
    pub cutover: Option<CutoverFacts>,
    /// Whether the operator has yet to ask EC2 whether a policy would deny the restore.
    pub lacks_permission_check: bool,
    /// What the operator should do before or instead of following the steps.
    pub suggestion: Option<Text>,
    /// Why the plan's data gets no `apply`, if `suggestion` gives a reason.
    pub data_refusal: Option<Refusal>,
    /// Whether `suggestion` advises a repair, no restore, or another region's data.
    pub is_discouraged: bool,
    /// Whether the etcd cluster needs a restore, or the operator has asked for a rollback.
    pub(super) is_wanted: bool,
    /// The plan that `suggestion` offers, if it offers one.
    pub(super) offer: Option<(Offer, Joining)>,
    /// The event that plans this restore again. It keeps the point, unless that is in doubt.
    pub plan_again: Event,
    /// The advice to plan this part in the same zones as the others, if it is not.
    pub zone_correction: Option<Text>,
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
        let choice = RestoreChoice::new(situation, Some(selection));
        let others = OtherEtcdClusters::find(&choice);
        let suggested = suggest(situation, selection, stages, refusals, &others);
        let data_refusal = suggested
            .as_ref()
            .and_then(|it| data_refusal(it, situation, selection, refusals));
        let is_discouraged = suggested
            .as_ref()
            .is_some_and(|it| discourages_plan(it, situation));
        let (suggestion, offer) = match suggested {
            Some(Suggestion::Plan(offer)) => {
                let joining = choice.joining(&offer);
                let advice = describe_offers(slice::from_ref(&offer), &joining);
                (Some(advice), Some((*offer, joining)))
            }
            Some(other) => (Some(other.describe(choice)), None),
            None => (None, None),
        };
        let is_in_doubt = suggestion.is_some() || other_history::refusal(situation).is_some();
        let cutover = situation
            .request
            .cut_over
            .then(|| CutoverFacts::new(situation, selection, plans, stages, &others));
        let mut highlights = diagnosis::describe(situation, selection);
        highlights.newer_in_store = cutover
            .as_ref()
            .filter(|_| suggestion.is_none())
            .and_then(|cutover| newer_in_store(situation, selection, cutover));
        highlights.split_zones = split_zones::gist(situation, &plans.restored);

        if situation.diagnosis.is_some() {
            highlights.others = others.describe(highlights.state);
            // The operator plans again after stopping the nodes, and the others join that plan.
            // Suggesting it any earlier would loop with "plan only this one".
            if only_waits_for_nodes(refusals) && suggestion.is_none() {
                highlights.joining = others.routine_plans();
            }
        }
        let loss = offer.as_ref().and_then(|(offer, _)| offer.loss.as_ref());
        // The repair advises against a restore, and so would answer that question.
        let repair_steps = match loss.map(|loss| &loss.keep) {
            Some(Keep::Start) => Vec::new(),
            _ => situation.repair_steps(),
        };
        Self {
            highlights,
            is_discouraged,
            repair_steps,
            cutover,
            data_refusal,
            lacks_permission_check: false,
            suggestion,
            is_wanted: situation.request.replace
                || situation.evidence.own.needs_restore(situation.copies),
            offer,
            plan_again: if is_in_doubt {
                situation.plan_event.clone()
            } else {
                situation.resolved.plan()
            },
            zone_correction: None,
        }
    }
}

/// Returns whether the suggestion is a repair, no restore, or another region's data.
fn discourages_plan(suggestion: &Suggestion, situation: &Situation<'_>) -> bool {
    match suggestion {
        Suggestion::NoRestore(_) => true,
        Suggestion::Plan(offer) => {
            let region = &offer.event.source_region;
            region.is_some() && *region != situation.plan_event.source_region
        }
        _ => false,
    }
}

fn only_waits_for_nodes(refusals: &[Refusal]) -> bool {
    let is_attached = |refusal: &Refusal| refusal.kind == RefusalKind::VolumeAttached;
    !refusals.is_empty() && refusals.iter().all(is_attached)
}

/// Points to etcd-manager's own backups, which it takes every 15 minutes, if the newest data is old.
fn newer_in_store(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
    cutover: &CutoverFacts,
) -> Option<String> {
    situation.diagnosis.as_ref()?;
    let is_old = situation.now.duration_since(selection.data_time()?) > RECENT_DATA;
    let asks_for_time = situation.wanted.limit.is_some() || situation.prefers_older_data();
    (is_old && !asks_for_time && cutover.may_have_local_store()).then(|| {
        let link = links::NEWER_STORE_BACKUP.path();
        format!("etcd-manager may have a newer backup ({link}).")
    })
}

impl Suggestion {
    /// Words the suggestion. A plan also covers the etcd clusters that can join it.
    pub(super) fn describe(self, choice: RestoreChoice<'_>) -> Text {
        match self {
            Self::Plan(offer) => describe_offers(slice::from_ref(&offer), &choice.joining(&offer)),
            Self::Question(question) => question.ask(&choice),
            Self::WhichPoint(advice) | Self::NoRestore(advice) | Self::Other(advice) => advice,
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
        let choice = RestoreChoice::new(situation, None);
        let suggestion = suggest_without_plan(situation, &OtherEtcdClusters::find(&choice));
        return refusal.and(suggestion.map(|suggestion| suggestion.describe(choice)));
    }
    refusal
}
