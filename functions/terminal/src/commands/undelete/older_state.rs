//! Offers the newest existing state when `undelete` cannot get the last one.

use etcd_backup_contract::advice::{Fields, Remedy, Text, field_value};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{field, text};
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::time;
use jiff::Timestamp;

use super::flags::UndeleteCommand;
use super::pinning::pinning_flags;
use super::questions;
use crate::command_line::CommandLine;
use crate::incidents::{RevisionRange, undelete_command};
use crate::screen::time_with_age;
use crate::workflows::undelete::{PlannedRange, UndeleteProposal};

/// Says why the last state is unknown, and how to restore `older`, which was planned from the
/// existing points. Each offer ends at a fixed point in time, so it creates no recovery point.
pub(super) fn refuse_older_state(
    older: &UndeleteProposal,
    cause: &OperationError,
    command: &UndeleteCommand,
    current: &mut CommandLine,
) -> Refusal {
    let mut offers = Vec::new();
    if let Some(question) = questions::about_proposal(older, command, false) {
        offers.push(text!["In the existing recovery points, ", question]);
    } else if older.plan.write_count() > 0 || older.plan.has_missing_objects() {
        offers = offer_state(older, current);
    }
    if offers.is_empty() {
        offers.push("The existing recovery points have nothing to restore".into());
    } else {
        // The offers' flags take the place of the time range.
        *current = undelete_command(current);
    }
    let reason = text![
        "the latest changes cannot be read, because ",
        &cause.message,
        ". ",
        Text::join(offers, ". ")
    ];
    Refusal::new(RefusalKind::ChoiceRequired, reason)
}

fn offer_state(older: &UndeleteProposal, current: &CommandLine) -> Vec<Text> {
    match (older.period, older.moment, &older.source) {
        (Some(range), ..) if range.revisions.last.is_none() => offer_open_range(range, current),
        (_, Some(moment), _) => vec![offer(moment.as_of, pinning_flags(older, moment))],
        (_, None, Some(source)) => {
            let point = source.recovery_point;
            let flags = field_value(field!(objects.recovery_point), point);
            vec![offer(Some(point), flags)]
        }
        (_, None, None) => Vec::new(),
    }
}

/// Splits a range without an end into the part that the history has, and what has happened since.
fn offer_open_range(range: PlannedRange, current: &CommandLine) -> Vec<Text> {
    let (first, end) = (range.revisions.first, range.history_end);
    let mut offers = Vec::new();
    if first <= end.revision {
        let known = RevisionRange {
            revisions: first..=end.revision,
            since: range.since,
            until: end.as_of,
            is_before_restore: false,
        };
        offers.push(text![
            "To revert the part of the time range that the history has, ",
            Remedy::Again(known.flags())
        ]);
    }
    // A point in time cannot be limited to one field manager's changes.
    if !current.has_flag(field!(objects.changed_by)) {
        let flags = field_value(field!(objects.revision), end.revision);
        offers.push(offer(end.as_of, flags));
    }
    offers
}

fn offer(as_of: Option<Timestamp>, flags: Fields) -> Text {
    let when = match as_of {
        Some(as_of) => text!["at ", time_with_age(as_of, time::now())],
        None => "in the existing recovery points".into(),
    };
    text![
        "To restore the objects as they were ",
        when,
        ", without later changes, ",
        Remedy::Again(flags)
    ]
}
