//! The rules that the summary of every generated case must follow.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::restore::{Event, Outcome, Response, RestoreResult};
use etcd_backup_contract::summary::Summary;
use jiff::Timestamp;

/// A shorter clause, such as a list of names, may come twice.
const MIN_CLAUSE_WORDS: usize = 4;

/// Summarizes a response, and panics if the summary breaks a rule.
pub(crate) fn summarize_and_check(response: &Response, event: &Event, now: Timestamp) -> Summary {
    let summary = super::restore::summarize(response, event, now);
    let prose = without_events(&summary.sentences);
    assert_eq!(
        repeated_clause(&prose),
        None,
        "a clause is repeated: {prose}"
    );
    assert!(!has_rfc_3339_time(&prose), "times have two forms: {prose}");
    if let Response::Restore(plan) = response
        && plan.outcome == Outcome::Planned
    {
        assert!(
            begins_with_next_action(&summary, plan),
            "the first words disagree with the next action: {prose}"
        );
    }
    summary
}

/// Judges by the event that the summary names, as an operator would.
fn begins_with_next_action(summary: &Summary, plan: &RestoreResult) -> bool {
    let names = |key: &str| {
        summary
            .sentences
            .contains(&format!("the event under `{key}` to"))
    };
    let stops_nodes = summary
        .sentences
        .contains("to stop the control-plane nodes");
    let next_plan = summary
        .plan
        .as_ref()
        .filter(|_| names("plan") || names("verify"));
    let keeps_data = next_plan.map(|event| keeps_data(event, plan));
    let (first_words, _) = summary.sentences.split_once(':').unwrap_or_default();
    match first_words {
        "Ready" => names("apply") && plan.apply.is_some(),
        "Not ready yet" => keeps_data == Some(true) && !names("apply"),
        _ if stops_nodes || names("apply") => false,
        "Not recommended" => keeps_data != Some(true) || plan.discouraged,
        "Refused" => {
            let mut kinds = plan.refusals.iter().map(|refusal| refusal.kind);
            keeps_data.is_none()
                || plan.suggestion.iter().any(Text::requires_setting)
                || kinds.any(|it| matches!(it, RefusalKind::ZoneImpaired | RefusalKind::ZonesSplit))
        }
        _ => false,
    }
}

/// Returns whether the event covers each of the plan's etcd clusters, and names no other point.
fn keeps_data(event: &Event, plan: &RestoreResult) -> bool {
    let events = event.parts();
    plan.parts().all(|part| {
        let time = part
            .recovery_point
            .or(part.data_time)
            .map(|it| it.to_string());
        events.iter().any(|event| {
            event
                .etcd_cluster
                .as_ref()
                .is_none_or(|name| *name == part.etcd_cluster)
                && (event.recovery_point.is_none() || event.recovery_point == time)
        })
    })
}

fn without_events(sentences: &str) -> String {
    let mut depth = 0;
    let is_prose = |character: &char| {
        depth += usize::from(*character == '{');
        let is_prose = depth == 0;
        depth -= usize::from(*character == '}');
        is_prose
    };
    sentences.chars().filter(is_prose).collect()
}

fn repeated_clause(prose: &str) -> Option<String> {
    let mut seen = BTreeSet::new();
    let mut clause = Vec::new();
    for word in prose.split_whitespace() {
        let bare = word.trim_end_matches(['.', ',', ':', ';']);
        clause.push(bare.to_lowercase());
        if bare != word {
            let words = std::mem::take(&mut clause);
            let is_label = words[0] == "for" && word.ends_with(':');
            if words.len() >= MIN_CLAUSE_WORDS && !is_label && !seen.insert(words.clone()) {
                return Some(words.join(" "));
            }
        }
    }
    None
}

fn has_rfc_3339_time(prose: &str) -> bool {
    let mut words = prose.split([' ', ',', '(', ')']);
    words.any(|word| {
        word.trim_end_matches(['.', ':'])
            .parse::<Timestamp>()
            .is_ok()
    })
}

/// Counts the words of a plan's summary, without those that name the data that would be lost.
pub(crate) fn limited_words(summary: &str, plan: &RestoreResult) -> usize {
    let words = |text: &str| text.split_whitespace().count();
    words(summary) - words(&super::restore::lost_data(plan).join(" "))
}
