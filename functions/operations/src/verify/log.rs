//! Writes the warnings of a run to the log, each in a line of its own.

use etcd_backup_core::verify::Response;
use tracing::warn;

/// Logs the warnings of a sweep itself, and then those of each point.
pub(crate) fn warnings(response: &Response) {
    if let Response::Sweep(sweep) = response {
        for warning in &sweep.warnings {
            warn!("{warning}");
        }
    }
    for point in response.points() {
        for warning in &point.warnings {
            warn!("{warning}");
        }
    }
}
