//! What a plan says about the requested time: which recovery point it means if it has no seconds,
//! and whether that point has later writes.

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::restore::Event;
use jiff::Timestamp;

use super::advise::Suggestion;
use crate::model::catalog::{DataCatalog, HistoryChoice, late_start, minute_question};
use crate::model::evidence::EtcdClusterEvidence;
use crate::restore::request::validated::RestoreRequest;
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::situation::Situation;

/// The question comes before any other advice, whose events have exact times and would answer it.
/// One answer covers all etcd clusters to which the time applies, or would apply once they join.
pub(super) fn ask_about_minute(situation: &Situation<'_>) -> Option<Suggestion> {
    situation.diagnosis.as_ref()?;
    let (request, evidence) = (situation.request, situation.evidence);
    request.selector.time_limit()?;
    let minute = request.typed_minute?;

    let history = situation.history();
    let others = evidence.others.iter().filter(|other| {
        situation.parts.contains(&other.health.etcd_cluster)
            || other.needs_restore(history.copies())
    });
    let catalogs = others
        .chain([&evidence.own])
        .flat_map(|it| catalogs_in(history, it));
    let answer = |at: Timestamp| {
        let with_time = |request: &RestoreRequest| Event {
            at: Some(at.to_string()),
            next_at: None,
            ..request.plan_event()
        };
        let parts = situation.other_requests.iter().copied();
        let parts = parts.filter(|other| other.typed_minute == Some(minute));
        let mut event = with_time(request).with_parts(parts.map(with_time));
        // Naming `main` would turn `replace` into a request to roll it back.
        if request.is_main_implied {
            event.etcd_cluster = None;
        }
        Remedy::send(event)
    };
    minute_question(minute, catalogs, answer).map(Suggestion::WhichPoint)
}

/// Each part of a joint restore gets the same sentences, so that they are shown once.
pub(super) fn describe_late_start(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Option<String> {
    let at = situation.wanted.limit?;
    if selection.slot?.time() != at {
        return None;
    }
    let history = situation
        .copies
        .map_or(HistoryChoice::Local, HistoryChoice::Copies);
    let others = situation.evidence.others.iter();
    let catalogs = others
        .filter(|other| situation.parts.contains(&other.health.etcd_cluster))
        .chain([&situation.evidence.own])
        .flat_map(|it| catalogs_in(history, it));
    let note = late_start(&situation.wanted, catalogs)?.describe();
    Some(format!("Warning: {}.", note.as_str()))
}

/// Returns the etcd cluster's data in the regions that the restore may use.
fn catalogs_in<'a>(
    history: HistoryChoice<'_>,
    evidence: &'a EtcdClusterEvidence<'_>,
) -> Vec<&'a DataCatalog> {
    let local = &evidence.catalog;
    let in_region = |region| local.copies_from(region).map(|copies| &copies.catalog);
    match history {
        HistoryChoice::Local => vec![local],
        HistoryChoice::Copies(copies) => Vec::from_iter(in_region(&copies.region)),
        HistoryChoice::Both(copies) => in_region(&copies.region)
            .into_iter()
            .chain([local])
            .collect(),
    }
}
