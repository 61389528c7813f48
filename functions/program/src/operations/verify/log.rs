//! Writes the warnings of a run to the log, each in a line of its own.

use etcd_backup_core::contract::warning::Warning;
use etcd_backup_core::verify::{Answer, VerifyResult};
use tracing::warn;

pub(crate) fn warnings(answer: &Answer) {
    let own: &[Warning] = match answer {
        Answer::Point(_) | Answer::Nothing(_) => &[],
        Answer::Sweep(sweep) => &sweep.warnings,
    };
    let of_points = answer
        .points()
        .iter()
        .flat_map(|point: &VerifyResult| &point.warnings);
    for warning in own.iter().chain(of_points) {
        warn!("{warning}");
    }
}
