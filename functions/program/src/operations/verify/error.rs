//! The error of a run that has examined nothing.

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::error::FailureKind;
use etcd_backup_core::verify::{Outcome, Response, SweepResult};

use crate::operations::{Done, Stopped};

/// The error if nothing was examined.
pub(crate) fn failed(why: impl Into<Text>) -> Stopped {
    let nothing = SweepResult {
        outcome: Outcome::Incomplete,
        recovery_points: Vec::new(),
        left: 0,
        warnings: Vec::new(),
    };
    Stopped::failed(FailureKind::VerifyIncomplete, why)
        .after(Done::Verify(Response::Sweep(nothing)))
}
