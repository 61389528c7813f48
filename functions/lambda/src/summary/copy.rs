//! The summary of a `copy` run.

use etcd_backup_contract::copy::{Action, Outcome, Response};
use etcd_backup_contract::humanize::count;
use etcd_backup_contract::summary::Summary;

pub(crate) fn summarize(response: &Response) -> Summary {
    let source = &response.source_region;
    let snapshots = |action| count(response.count_copies(action), "snapshot");
    let pruned = response.pruned.len();
    if response.outcome == Outcome::Planned {
        let planned = snapshots(Action::Planned);
        return Summary::new(format!(
            "This would copy {planned} from {source}, and delete {pruned}. Nothing was changed."
        ));
    }
    let mut summary = Summary::new(if response.copies.is_empty() {
        format!("Nothing new to copy from {source}.")
    } else {
        let started = snapshots(Action::Started);
        format!("Started copying {started} from {source}. The dashboard shows when that is done.")
    });
    let waiting = response.count_copies(Action::Waiting);
    if waiting > 0 {
        summary = summary.with_sentence(&format!("EC2's quota leaves {waiting} for a later run."));
    }
    if pruned > 0 {
        summary = summary.with_sentence(&format!("Pruned {}.", count(pruned, "old snapshot")));
    }
    summary
}
