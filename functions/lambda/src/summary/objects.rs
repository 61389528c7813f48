//! Summarizes `objects` responses.

use etcd_backup_contract::humanize::count;
use etcd_backup_contract::objects::Response;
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
        Response::Find(found) => format!(
            "Found {} in recovery point {}. `next_steps` has the event for the last state.",
            count(found.objects.len(), "object"),
            found.source.recovery_point
        ),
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
