//! Writes the warnings of a run to the log, each in a line of its own.

use etcd_backup_core::verify::Answer;
use tracing::warn;

/// Logs the warnings of a sweep itself, and then those of each point.
pub(crate) fn warnings(answer: &Answer) {
    if let Answer::Sweep(sweep) = answer {
        for warning in &sweep.warnings {
            warn!("{warning}");
        }
    }
    for point in answer.points() {
        for warning in &point.warnings {
            warn!("{warning}");
        }
    }
}
