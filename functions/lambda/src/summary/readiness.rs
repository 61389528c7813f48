//! The summary of a readiness check.

use etcd_backup_contract::readiness::Response;
use etcd_backup_contract::summary::Summary;

pub(crate) fn summarize(response: &Response) -> Summary {
    let mut summary = Summary::new(response.headline()).with_left_out(&response.report.left_out);
    if !response.report.problems.is_empty() {
        summary = summary.with_sentence(
            "Fix what is listed under `problems`, then check again. A problem is no reason to \
             restore.",
        );
    }
    if !response.report.missed.is_empty() {
        summary = summary
            .with_sentence("Check the clusters under `missed` one at a time, with `cluster`.");
    }
    if response.report.unverified().next().is_some() {
        summary =
            summary.with_sentence("Send the `verify` events that are listed under `warnings`.");
    }
    summary.with_sentence("Nothing was changed. `unchecked` lists what a dry run cannot prove.")
}
