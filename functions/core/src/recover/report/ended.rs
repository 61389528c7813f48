//! The result of a recovery or an undo that has ended.

use etcd_backup_contract::recover::{Outcome, Response, Way};
use etcd_backup_contract::warning::{Warning, WarningType};

use super::response::of_record;
use super::{follow_up, undo_limits};
use crate::model::recovery::record::{Milestone, Record};
use crate::recover::observed::Observed;

/// The result of a recovery or an undo that has ended.
#[must_use]
pub fn ended(observed: &Observed, record: &Record) -> Response {
    let outcome = outcome(record);
    let mut response = of_record(outcome, observed, record);
    let steps = if outcome == Outcome::Withdrawn {
        follow_up::after_withdrawal(observed, record)
    } else {
        follow_up::after_restart(observed, record)
    };
    response.next_steps = steps.into_iter().collect();
    if outcome == Outcome::Undone {
        response
            .warnings
            .extend(undo_limits::earlier_recovery(observed, record));
    }
    response
}

/// The same for a run that came after the end.
#[must_use]
pub fn repeated(observed: &Observed, record: &Record) -> Response {
    let mut response = ended(observed, record);
    let message = "the operation had already finished, so this run changed nothing";
    response
        .warnings
        .insert(0, Warning::new(WarningType::AlreadyEnded, message));
    response
}

fn outcome(record: &Record) -> Outcome {
    if record.way() == Way::Forward {
        return Outcome::Recovered;
    }
    // An undo before the cut does not reach `Started`: it gives no member another volume, and
    // proves nothing.
    if record.is_only_withdrawn() || !record.has(Milestone::Started) {
        return Outcome::Withdrawn;
    }
    Outcome::Undone
}
