//! Keeps a plan from silently choosing between this region's data and scheduled copies.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use crate::model::catalog::{CopiedHistory, DataRequest, HistoryChoice};
use crate::restore::situation::Situation;

/// Asks which history to restore, if both are usable and the request names no data.
pub(crate) fn refusal(situation: &Situation<'_>) -> Option<Refusal> {
    let HistoryChoice::Both(copies) = situation.history() else {
        return None;
    };
    let is_open = situation.diagnosis.is_some()
        && situation.wanted.named.is_none()
        && situation.request.selector.snapshot_ids().is_empty();
    is_open.then(|| Refusal::new(RefusalKind::AmbiguousHistory, question(situation, copies)))
}

pub(super) fn question(situation: &Situation<'_>, copies: &CopiedHistory) -> Text {
    let plan = |source_region| {
        Remedy::send(Event {
            source_region,
            ..situation.request.plan_event()
        })
    };
    text![
        "Two regions have usable data: ",
        copies.describe_revisions(),
        ". For this region's data, ",
        plan(situation.observed.region.clone()),
        ". For the copies, ",
        plan(Some(copies.region.to_string()))
    ]
}

/// Compares the two histories in a sentence, if the plan skips one that is usable.
pub(super) fn describe(situation: &Situation<'_>) -> Option<String> {
    Some(format!("{}.", rival(situation)?.describe_revisions()))
}

/// Warns about a usable history that the plan skips, unless it is refused for that.
pub(super) fn warning(situation: &Situation<'_>) -> Option<Warning> {
    let id = &situation.evidence.own.health.etcd_cluster;
    let copies = rival(situation).filter(|_| refusal(situation).is_none())?;
    if situation.copies.is_none() {
        return Some(copies.skipped_warning(id, situation.wanted.as_of()));
    }
    let message = format!(
        "this region also has its own data of {id}, which the restore leaves behind: {}",
        copies.describe_revisions()
    );
    Some(id.warning(WarningType::OtherHistory, message))
}

/// Returns the copies, if they and this region's data are both candidates for this plan.
fn rival<'a>(situation: &Situation<'a>) -> Option<&'a CopiedHistory> {
    if situation.request.apply.is_some() {
        return None;
    }
    let catalog = &situation.evidence.own.catalog;
    let Some(selected) = situation.copies else {
        let has_chosen = situation.request.source_region.is_some();
        return catalog
            .skipped_copies(&situation.wanted)
            .filter(|_| !has_chosen);
    };
    let newest = DataRequest::default();
    let has_local_data =
        catalog.choose_history(&newest).copies().is_none() && catalog.recommend(&newest).is_some();
    has_local_data.then_some(selected)
}
