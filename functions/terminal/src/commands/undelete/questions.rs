//! Asks which objects the user means, where a plan would otherwise choose. Each answer has whole
//! commands with flags that settle the question, so they do not ask again.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Fields, Remedy, Text, enabled_flag, field_value};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::Moment;
use etcd_backup_contract::{field, printable, text};
use etcd_backup_kubernetes::ObjectIdentity;
use etcd_backup_kubernetes::undelete::{OtherVersion, VersionChoice, VersionSource};
use etcd_backup_operations::aws::time;

use super::flags::UndeleteCommand;
use super::pinning::{moment_flags, pinning_flags};
use crate::resolve::PointAtTime;
use crate::screen::{describe_revision, time_with_age};
use crate::workflows::undelete::{PlannedRange, UndeleteProposal};

/// Returns the question that must be answered before the proposal is executed, if any.
pub(super) fn about_proposal(
    proposal: &UndeleteProposal,
    command: &UndeleteCommand,
    has_fresh_point: bool,
) -> Option<Text> {
    if let Some(choice) = &proposal.version_choice {
        return Some(about_versions(proposal, choice, command, has_fresh_point));
    }
    if !proposal.deleted_during_run.is_empty() {
        return Some(about_deletion_during_run(proposal));
    }
    if proposal.lacks_older_history {
        return Some(text![
            "a Secret or claim to restore was created in the last day, and the history before \
             that cannot be read, so it may have replaced the one that you want. `objects log` \
             says why. To restore it anyway, ",
            Remedy::Again(planned_flags(proposal))
        ]);
    }
    None
}

/// Asks whether `--at` means that moment, or a recovery point.
pub(super) fn about_time(at: &PointAtTime) -> Text {
    let now = time::now();
    let for_point = |point| {
        let flags = field_value(field!(objects.recovery_point), point);
        let point = time_with_age(point, now);
        text!["For recovery point ", point, ", ", Remedy::Again(flags)]
    };
    let mut sentences = Vec::new();
    match &at.later {
        Some(later) => {
            sentences.push(later.describe());
            sentences.extend(later.points().map(for_point));
        }
        None => sentences.push(text![
            field!(restore.at),
            " selects the last recovery point before that time, and the objects may have changed \
             in between"
        ]),
    }
    sentences.push(for_point(at.point));
    if !at.names_point() {
        let moment = at.time.min(now);
        let mut flags = field_value(field!(objects.as_of), format!("{moment:.0}"));
        if at.is_after_last_point {
            flags.0.extend(enabled_flag(flag::FRESH).0);
        }
        sentences.push(text![
            "For the objects as they were at ",
            time_with_age(moment, now),
            ", ",
            Remedy::Again(flags)
        ]);
    }
    Text::join(sentences, ". ")
}

fn about_versions(
    proposal: &UndeleteProposal,
    choice: &VersionChoice,
    command: &UndeleteCommand,
    has_fresh_point: bool,
) -> Text {
    // After a restore of etcd, only times are unambiguous, and a range of times would ask again.
    let range = proposal.period.filter(|_| !proposal.is_before_restore);
    let planned = choice.planned.or(proposal.moment);
    let flags = match (range, planned) {
        (Some(range), Some(moment)) => {
            range_flags(range, range.revisions.first, moment, has_fresh_point)
        }
        (None, Some(moment)) => moment_flags(moment, proposal.is_before_restore),
        (_, None) => planned_flags(proposal),
    };
    let planned = planned.unwrap_or(Moment {
        revision: proposal.plan.revision(),
        as_of: proposal.as_of(),
    });
    let mut answers = vec![(
        planned.revision,
        version_answer(planned, &[], [flags.clone()]),
    )];
    for (index, other) in choice.others.iter().enumerate() {
        let is_before_restore = proposal.is_before_restore;
        let mut commands = version_commands(other, range, is_before_restore, has_fresh_point);
        let mut rest = None;
        if other.is_earlier() {
            // Other objects may have lost their originals in a later incident.
            let mut chosen = other.objects.clone();
            for later in choice.others[index..].iter().filter(|it| it.is_earlier()) {
                let time = time_flags(later, is_before_restore);
                let added = later.objects.difference(&chosen);
                commands.extend(added.map(|object| name_flags(object, &time)));
                chosen.extend(later.objects.iter().cloned());
            }
            rest = rest_of_plan(proposal, &chosen, &flags, command);
        } else if other.skips_objects {
            rest = Some(text![
                "That skips objects that were deleted earlier, so repeat your own command \
                 afterward, without ",
                flag::OVERWRITE
            ]);
        }
        let answer = version_answer(other.moment, &other.volumes, commands).and(rest);
        answers.push((other.moment.revision, answer));
    }
    answers.sort_by_key(|(revision, _)| *revision);

    let mut sentences = vec![text![
        "these objects were deleted more than once, with different contents: ",
        list_objects(&choice.objects),
        ". The oldest version comes first"
    ]];
    sentences.extend(answers.into_iter().map(|(_, answer)| answer));
    if !proposal.deleted_during_run.is_empty() {
        sentences.push(text![
            "Afterward, run your own command again for the objects that were deleted while the \
             recovery point was being created: ",
            list_objects(&proposal.deleted_during_run)
        ]);
    }
    Text::join(sentences, ". ")
}

/// Returns the flags of each command that it takes to restore these versions.
fn version_commands(
    other: &OtherVersion,
    range: Option<PlannedRange>,
    is_before_restore: bool,
    has_fresh_point: bool,
) -> Vec<Fields> {
    let time = time_flags(other, is_before_restore);
    // A point in time would also bring back whatever was deleted on purpose since.
    let by_name = other.objects.iter().map(|it| name_flags(it, &time));
    match (&other.source, range) {
        (VersionSource::Point(_), _) => by_name.collect(),
        (VersionSource::EarlierIncident(_), _) if is_before_restore => by_name.collect(),
        (VersionSource::EarlierIncident(revisions), _) => {
            let mut flags = field_value(flag::SINCE_REVISION, revisions.start());
            flags
                .0
                .extend(field_value(flag::UNTIL_REVISION, revisions.end()).0);
            vec![flags]
        }
        (VersionSource::LaterStart(first), Some(range)) => {
            vec![range_flags(range, *first, other.moment, has_fresh_point)]
        }
        (VersionSource::LaterStart(_) | VersionSource::LaterMoment, _) => vec![time.clone()],
    }
}

/// Returns the flags that select a point in time at which these versions were in use.
fn time_flags(other: &OtherVersion, is_before_restore: bool) -> Fields {
    match other.source {
        VersionSource::Point(point) => field_value(field!(objects.recovery_point), point),
        _ => moment_flags(other.moment, is_before_restore),
    }
}

/// Adds the flags that select only this object.
fn name_flags(object: &ObjectIdentity, time: &Fields) -> Fields {
    let mut flags = time.clone();
    for selection in [
        field_value(field!(objects.namespace), &object.namespace),
        field_value(field!(objects.kind), &object.kind.kind),
        field_value(field!(objects.name), &object.name),
    ] {
        flags.0.extend(selection.0);
    }
    flags
}

/// Says how to restore the rest of the plan, whose flags are `planned`, once the chosen objects are back.
fn rest_of_plan(
    proposal: &UndeleteProposal,
    chosen: &BTreeSet<ObjectIdentity>,
    planned: &Fields,
    command: &UndeleteCommand,
) -> Option<Text> {
    let rest = &proposal.plan.written_objects() - chosen;
    if rest.is_empty() {
        return None;
    }
    let mut commands = vec![planned.clone()];
    if command.overwrite {
        let exclusion = |object: &ObjectIdentity| format!("{}/{}", object.kind.kind, object.name);
        let protected: BTreeSet<String> = chosen.iter().map(exclusion).collect();
        // An exclusion applies to every namespace.
        let namesakes = rest.iter().filter(|it| protected.contains(&exclusion(it)));
        commands.extend(namesakes.map(|object| name_flags(object, planned)));

        let mut excluded = command.filter.event(None).exclude.unwrap_or_default();
        excluded.extend(protected);
        commands[0]
            .0
            .extend(field_value(field!(objects.exclude), excluded).0);
    }
    Some(text![
        "Then, for the rest of the latest deletion, ",
        join_commands(commands)
    ])
}

fn join_commands(commands: impl IntoIterator<Item = Fields>) -> Text {
    let commands = commands
        .into_iter()
        .map(|flags| text![Remedy::Again(flags)]);
    Text::join(commands, ". Also ")
}

fn version_answer(
    moment: Moment,
    volumes: &[String],
    commands: impl IntoIterator<Item = Fields>,
) -> Text {
    let mut answer = text![
        "For the version at ",
        describe_revision(moment, time::now())
    ];
    if !volumes.is_empty() {
        answer.push(text![", with volume ", printable::list(volumes)]);
    }
    text![answer, ", ", join_commands(commands)]
}

/// Returns the flags for the planned range with another start. `moment` precedes the deletion that
/// it must contain.
fn range_flags(range: PlannedRange, first: i64, moment: Moment, has_fresh_point: bool) -> Fields {
    // The end of a fresh point spares the user the wait for another one.
    let fresh_end = has_fresh_point.then_some(range.history_end.revision);
    let mut flags = field_value(flag::SINCE_REVISION, first);
    if let Some(last) = range.revisions.last.or(fresh_end)
        && moment.revision < last
    {
        flags.0.extend(field_value(flag::UNTIL_REVISION, last).0);
    }
    flags
}

fn about_deletion_during_run(proposal: &UndeleteProposal) -> Text {
    let later = if let Some(range) = proposal.period.filter(|_| !proposal.is_before_restore) {
        let flags = field_value(flag::SINCE_REVISION, range.revisions.first);
        text!["To revert both, ", Remedy::Again(flags)]
    } else {
        text!["To revert the later one, ", Remedy::again()]
    };
    let mut earlier = Text::from("To revert only the earlier deletion");
    if let Some(time) = proposal.as_of() {
        earlier.push(text![", from ", time_with_age(time, time::now())]);
    }
    text![
        "more objects were deleted while the recovery point was being created: ",
        list_objects(&proposal.deleted_during_run),
        ". ",
        earlier,
        ", ",
        Remedy::Again(planned_flags(proposal)),
        ". ",
        later
    ]
}

/// Returns the flags that select the proposal's own data.
fn planned_flags(proposal: &UndeleteProposal) -> Fields {
    match (proposal.moment, &proposal.source) {
        (Some(moment), _) => pinning_flags(proposal, moment),
        (None, Some(source)) => field_value(field!(objects.recovery_point), source.recovery_point),
        (None, None) => field_value(field!(objects.revision), proposal.plan.revision()),
    }
}

fn list_objects<'o>(objects: impl IntoIterator<Item = &'o ObjectIdentity>) -> String {
    let names: Vec<String> = objects.into_iter().map(ToString::to_string).collect();
    printable::list(&names)
}
