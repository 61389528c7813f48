//! Pins suggested commands to a proposal's point in time or time range, and refuses search results
//! that the user must select explicitly.

use etcd_backup_contract::advice::{Fields, Remedy, Text, field_value};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::{Moment, Named, What};
use etcd_backup_contract::{field, printable, text};
use etcd_backup_operations::aws::time;
use etcd_backup_operations::objects::DEFAULT_LOOKBACK;
use jiff::Timestamp;

use crate::command_line::CommandLine;
use crate::incidents::{RevisionRange, describe_object, find_bursts, undelete_command};
use crate::screen::time_with_age;
use crate::workflows::undelete::{PointInTimeReason, UndeleteProposal};

/// The maximum number of later incidents suggested in a refusal.
const MAX_SUGGESTIONS: usize = 5;

/// Pins the command to the proposal's point in time or time range, because a newer recovery point
/// may exist by the next run.
pub(super) fn pin_command(current: &CommandLine, proposal: &UndeleteProposal) -> CommandLine {
    // If the search found no point in time and nothing to write, leave the command unpinned. It
    // then searches again when the user reruns it with other flags, such as the encryption keys or
    // `--overwrite`.
    if matches!(proposal.reason, PointInTimeReason::NoDeletion) && proposal.plan.write_count() == 0
    {
        return current.clone();
    }
    if proposal
        .period
        .is_some_and(|period| !period.is_reproducible)
    {
        return current.clone();
    }
    // The fresh point set the end of this range. The next run would create a later one, so it needs
    // an explicit end.
    let has_explicit_end =
        current.has_flag(field!(objects.until)) || current.has_flag(flag::UNTIL_REVISION);
    if let (PointInTimeReason::ExplicitRange, Some(period), Some(moment)) =
        (&proposal.reason, proposal.period, proposal.moment)
        && period.revisions.last >= Some(period.revisions.first)
        && !has_explicit_end
    {
        return undelete_command(current).with_fields(&pinning_flags(proposal, moment));
    }
    let is_explicit = matches!(
        proposal.reason,
        PointInTimeReason::Explicit | PointInTimeReason::ExplicitRange
    );
    match (proposal.moment, &proposal.source) {
        (Some(moment), _) if !is_explicit => current
            .clone()
            .with_fields(&pinning_flags(proposal, moment)),
        (None, Some(source)) if !current.has_flag(field!(objects.snapshot)) => current
            .clone()
            .flag(field!(objects.recovery_point), Some(source.recovery_point)),
        _ => current.clone(),
    }
}

/// Returns the flags that select the search result explicitly.
pub(super) fn pinning_flags(proposal: &UndeleteProposal, moment: Moment) -> Fields {
    if let Some(period) = proposal.period {
        let Some(last) = period.revisions.last else {
            return field_value(flag::SINCE_REVISION, period.revisions.first);
        };
        let period = RevisionRange {
            revisions: period.revisions.first..=last,
            since: period.since,
            until: period.until,
            is_before_restore: proposal.is_before_restore,
        };
        return period.flags();
    }
    moment_flags(moment, proposal.is_before_restore)
}

/// Returns the flag for a point in time. That is a time if etcd has since been restored, because
/// revisions are then ambiguous.
pub(super) fn moment_flags(moment: Moment, is_before_restore: bool) -> Fields {
    match moment.as_of {
        Some(time) if is_before_restore => field_value(field!(objects.as_of), time),
        _ => field_value(field!(objects.revision), moment.revision),
    }
}

/// Returns the time of a proposal's data and the flags that select it, unless it is from a file.
fn flags_for_state(proposal: &UndeleteProposal) -> Option<(Timestamp, Fields)> {
    let point = proposal.source.as_ref()?.recovery_point;
    Some(match proposal.moment {
        Some(moment) => (moment.as_of?, pinning_flags(proposal, moment)),
        None => (point, field_value(flag::AT, point)),
    })
}

/// Refuses a search result that is more than a day old, so that the user must select it explicitly.
/// Files given with `--db` may be of any age.
pub(super) fn refuse_unless_recent(proposal: &UndeleteProposal) -> Result<(), Refusal> {
    let Some((time, remedy)) = flags_for_state(proposal) else {
        return Ok(());
    };
    let subject = match proposal.moment {
        Some(_) => "the newest matching deletion or change was at",
        None => "the newest recovery point with an object that the cluster lacks is",
    };
    if !proposal.plan.has_missing_objects() || time::now().duration_since(time) <= DEFAULT_LOOKBACK
    {
        return Ok(());
    }
    let reason = text![
        "{subject} ",
        time_with_age(time, time::now()),
        ". That may have been deleted on purpose. If it was not, ",
        Remedy::Again(remedy)
    ];
    Err(Refusal::new(RefusalKind::ChoiceRequired, reason))
}

/// Refuses if other objects changed after the latest deletion, because `--overwrite` could then
/// refer to either incident. `question` is what must be asked about the deletion itself.
pub(super) fn refuse_if_ambiguous(
    proposal: &UndeleteProposal,
    question: Option<&Text>,
) -> Result<(), Refusal> {
    let (PointInTimeReason::Incident { changed_later }, Some(moment)) =
        (&proposal.reason, proposal.moment)
    else {
        return Ok(());
    };
    if changed_later.is_empty() {
        return Ok(());
    }
    let names: Vec<String> = changed_later.iter().map(describe_object).collect();
    let mut sentences = vec![text![
        "other objects were changed after the newest deletion, so it is unclear what --overwrite \
         should revert: ",
        printable::list(&names)
    ]];

    let is_in_history = |object: &Named| {
        let mut changes = proposal.log.changes.iter();
        changes.any(|change| change.object == *object && change.revision > moment.revision)
    };
    if !changed_later.iter().all(is_in_history)
        && let Some(until) = proposal.log.until
    {
        let since = field_value(field!(objects.since), until);
        sentences.push(text![
            "For everything after the history ends, ",
            Remedy::Again(since)
        ]);
    }
    let bursts = find_bursts(&proposal.log);
    let later = bursts.iter().filter(|burst| {
        let is_later = if burst.range.is_before_restore == proposal.is_before_restore {
            *burst.range.revisions.start() > moment.revision
        } else {
            proposal.is_before_restore
        };
        burst.kind == What::Changed && !burst.is_exempt() && is_later
    });
    for burst in later.take(MAX_SUGGESTIONS) {
        let again = Remedy::Again(burst.range.flags());
        sentences.push(text![burst.describe(), ". For that, ", again]);
    }
    let mut deletion = Text::from("For the deletion");
    if let Some(time) = moment.as_of {
        deletion.push(text![" at ", time_with_age(time, time::now())]);
    }
    if let Some(question) = question {
        deletion.push(text![", note that ", question]);
    } else {
        deletion.push(text![", ", Remedy::Again(pinning_flags(proposal, moment))]);
    }
    sentences.push(deletion);
    Err(Refusal::new(
        RefusalKind::ChoiceRequired,
        Text::join(sentences, ". "),
    ))
}
