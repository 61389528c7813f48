//! Withholds the `apply` of data that the operator has not chosen, and that is not recommended.

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{field, text};

use super::advise::Suggestion;
use super::offer::Keep;
use super::suggestion::{
    better_data, is_discarded, is_refused, restores_as_recommended, use_copies,
};
use crate::model::catalog::DataRequest;
use crate::model::catalog::{DataEntry, Recommendation};
use crate::restore::selection::latest::find_damaged_predecessor;
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::situation::Situation;

/// Returns why the plan gets no `apply`, given its suggestion. An operator who has named the data
/// has chosen it, but not that a volume's newer data may go.
pub(super) fn data_refusal(
    suggestion: &Suggestion,
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
    refusals: &[Refusal],
) -> Option<Refusal> {
    situation.diagnosis.as_ref()?;
    let is_open = situation.is_open();
    let is_claimed = is_refused(refusals, RefusalKind::MemberClaimed);
    let has_question = match suggestion {
        Suggestion::Question(_) => is_open || situation.wanted.is_limit_given,
        Suggestion::WhichPoint(_) => true,
        Suggestion::Plan(offer) => offer
            .loss
            .as_ref()
            .is_some_and(|loss| is_open || is_claimed || matches!(loss.keep, Keep::Repair(_))),
        Suggestion::NoRestore(_) | Suggestion::Other(_) => false,
    };
    if has_question {
        let message = "the data to restore has not been chosen";
        return Some(Refusal::new(RefusalKind::ChoiceRequired, message));
    }
    if !is_open {
        return None;
    }
    let message = if matches!(suggestion, Suggestion::NoRestore(_)) && !situation.request.replace {
        text!["etcd can keep its data without a restore"]
    } else if use_copies(situation).is_some() {
        text!["another region's data is recommended"]
    } else if is_discarded(situation, selection) {
        text![
            "this data was discarded. To restore it anyway, ",
            Remedy::send(situation.resolved.plan())
        ]
    } else if better_data(refusals, situation, selection)
        .is_some_and(|best| !is_merely_unverified(&best, situation, selection, refusals))
    {
        text![
            "this data is not recommended as it is. To restore it anyway, put its time in ",
            field!(restore.recovery_point)
        ]
    } else {
        return None;
    };
    Some(Refusal::new(RefusalKind::NotRecommended, message))
}

/// Returns whether the plan has the recommended data, which would also be chosen without verifying
/// anything.
fn is_merely_unverified(
    best: &Recommendation<'_>,
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
    refusals: &[Refusal],
) -> bool {
    let catalog = situation.catalog();
    let without_verification = catalog.recommend(&DataRequest {
        declines_verification: true,
        ..situation.wanted.clone()
    });
    let is_best = |entry: &DataEntry| std::ptr::eq(entry, best.entry);
    let points = situation.points();
    let point = points.iter().find(|it| Some(it.slot) == best.entry.point);
    !best.is_searching
        && point.is_none_or(|point| find_damaged_predecessor(point, points).is_none())
        && selection.entry(catalog).is_some_and(is_best)
        && without_verification.is_some_and(|it| is_best(it.entry))
        && restores_as_recommended(best, refusals, situation, selection)
}
