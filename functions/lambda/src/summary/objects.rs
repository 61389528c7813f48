//! Summarizes `objects` responses.

use etcd_backup_contract::advice::Request;
use etcd_backup_contract::humanize::count;
use etcd_backup_contract::objects::{FoundAt, Response};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::warning::WarningType;

pub(crate) fn summarize(response: &Response) -> Summary {
    let result = describe(response);
    let mut warnings = response.warnings().iter();
    match warnings.find(|warning| warning.kind == WarningType::DataReplaced) {
        Some(replaced) => {
            let replaced = replaced.message.as_str();
            Summary::new(result).with_sentence(&format!("However, {replaced}."))
        }
        None => Summary::new(result),
    }
}

fn describe(response: &Response) -> String {
    match response {
        Response::Get(result) if result.list.items.is_empty() => {
            "`list` has 0 objects. The `find` mode searches for a deleted one.".to_owned()
        }
        Response::Get(result) => {
            format!("`list` has {}.", count(result.list.items.len(), "object"))
        }
        Response::Diff(differences) => format!(
            "Found {}, {} removed and {} changed.",
            count(differences.added.len(), "added object"),
            differences.removed.len(),
            differences.changed.len()
        ),
        Response::Find(found) => describe_found(found),
        Response::List(inventory) => {
            let objects: u64 = inventory.objects.iter().map(|kind| kind.count).sum();
            format!("Counted the objects by kind and namespace: {objects} in total.")
        }
        Response::Log(log) => format!(
            "The history has {}, {} and {}.",
            count(log.deletions.len(), "deletion"),
            count(log.changes.len(), "change"),
            count(log.gaps.len(), "gap")
        ),
    }
}

fn describe_found(found: &FoundAt) -> String {
    let mut requests = found.next_steps.iter().flat_map(|it| it.what.requests());
    let state = match requests.next() {
        Some(Request::Objects(get)) if get.recovery_point.is_none() => "the last state",
        _ => "that point, which lacks any later changes",
    };
    format!(
        "Found {} in recovery point {}. `next_steps` has the event for {state}.",
        count(found.objects.len(), "object"),
        found.source.recovery_point
    )
}
