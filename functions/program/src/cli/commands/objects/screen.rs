//! The screens of `objects find`, `list` and `diff`.

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::fields::{FieldName, flag};
use etcd_backup_core::contract::objects::{
    Answer, Counted, Differences, FoundAt, Inventory, Moment, Named,
};
use etcd_backup_core::{field, text};
use indicatif::HumanBytes;
use jiff::Timestamp;

use super::log_screen;
use crate::aws::time;
use crate::cli::filter::CHOICE;
use crate::cli::line::{Line, Stack};
use crate::cli::screen::{Screen, Tone, count};
use crate::cli::screen::{moment_of_history, moment_text};

pub(super) fn of(answer: &Answer, asked: &Line, is_fresh: bool) -> Screen {
    match answer {
        Answer::Find(result) => found(result, asked),
        Answer::List(result) => listed(result, asked),
        Answer::Diff(result) => compared(result, asked),
        Answer::Log(log) => log_screen::of(log, asked, is_fresh),
        // Objects are written for kubectl.
        Answer::Get(_) => Screen::default(),
    }
}

/// Whether `--exit-code` makes the command fail.
pub(super) fn is_trouble(answer: &Answer) -> bool {
    match answer {
        Answer::List(result) => result.objects.is_empty(),
        Answer::Diff(result) => has_differences(result),
        Answer::Log(log) => log.deletions.is_empty() && log.changes.is_empty(),
        Answer::Find(_) | Answer::Get(_) => false,
    }
}

fn has_differences(result: &Differences) -> bool {
    !(result.added.is_empty() && result.removed.is_empty() && result.changed.is_empty())
}

fn found(result: &FoundAt, asked: &Line) -> Screen {
    let point = result.source.recovery_point;
    let when = moment_text(point, time::now());
    let mut screen = Screen::new(
        Tone::Good,
        text!["Found: the newest recovery point that has it is ", when],
    );
    screen.table(
        None,
        ["KIND", "NAMESPACE", "NAME"],
        result.objects.iter().map(row_of_object),
    );
    screen.warn(&result.warnings);
    let at_point = asked
        .clone()
        .without(field!(objects.before))
        .flag(field!(objects.recovery_point), Some(point));
    suggest_undelete(&mut screen, &at_point);
    for step in result.next_steps.iter() {
        screen.say(step.whole());
    }
    screen
}

fn row_of_object(object: &Named) -> [String; 3] {
    [
        object.kind.clone(),
        object.namespace.clone().unwrap_or_default(),
        object.name.clone(),
    ]
}

fn listed(result: &Inventory, asked: &Line) -> Screen {
    let total: u64 = result.objects.iter().map(|row| row.count).sum();
    let total = usize::try_from(total).unwrap_or(usize::MAX);
    let point = result.source.as_ref().map(|source| source.recovery_point);
    let place = match (result.moment, point) {
        (Some(moment), _) => text!["At ", moment_of_history(moment, time::now()), ", etcd"],
        (None, Some(point)) => text!["The recovery point ", moment_text(point, time::now())],
        (None, None) => "The database".into(),
    };
    let tone = if total == 0 {
        Tone::Attention
    } else {
        Tone::Good
    };
    let mut screen = Screen::new(tone, text![place, " has ", count(total, "object")]);
    screen.table(
        None,
        ["NAMESPACE", "KIND", "COUNT", "SIZE"],
        result.objects.iter().map(row_of_count),
    );
    screen.warn(&result.warnings);
    if total > 0 {
        // `latest` may be another point by then.
        let names_snapshot = asked.value(field!(objects.snapshot)).is_some();
        let point = if names_snapshot || result.moment.is_some() {
            None
        } else {
            point
        };
        let line = asked.clone().flag(field!(objects.recovery_point), point);
        suggest_get(&mut screen, "To write them for `kubectl apply`", line);
    }
    screen
}

fn row_of_count(counted: &Counted) -> [String; 4] {
    let kind = match counted.api_version.split_once('/') {
        Some((group, _)) => format!("{}.{group}", counted.kind),
        None => counted.kind.clone(),
    };
    [
        counted.namespace.clone().unwrap_or_default(),
        kind,
        counted.count.to_string(),
        HumanBytes(counted.bytes).to_string(),
    ]
}

fn compared(result: &Differences, asked: &Line) -> Screen {
    let Differences {
        added,
        removed,
        changed,
        from,
        to,
        warnings,
    } = result;
    let from = point_in_words("from", *from, asked, field!(objects.recovery_point));
    let to = point_in_words("to", *to, asked, field!(objects.to));
    let mut screen = if has_differences(result) {
        let numbers = format!(
            "{} removed, {} added and {} changed",
            count(removed.len(), "object"),
            added.len(),
            changed.len()
        );
        Screen::new(Tone::Attention, text![numbers, from, to])
    } else {
        Screen::new(Tone::Good, text!["No object differs", from, to])
    };
    let rows = rows_of_change("removed", removed)
        .chain(rows_of_change("added", added))
        .chain(rows_of_change("changed", changed));
    screen.table(None, ["CHANGE", "KIND", "NAMESPACE", "NAME"], rows);
    screen.warn(warnings);
    if removed.is_empty() && changed.is_empty() {
        return screen;
    }
    let mut before = asked
        .clone()
        .without(field!(objects.to_as_of))
        .without(field!(objects.to_revision))
        .without(field!(objects.to))
        .without(field!(objects.to_snapshot))
        .without(flag::TO_DB);
    if result.from.is_none() {
        before = before.without(flag::EARLIER_DB);
    }
    if !removed.is_empty() {
        suggest_undelete(&mut screen, &before);
    }
    suggest_get(
        &mut screen,
        "To write all objects as they were before, for `kubectl apply`",
        before,
    );
    screen
}

/// Such as ` from 2026-11-23 12:00 UTC (2h ago)`. It is empty unless there is a moment, or the
/// field has a time.
fn point_in_words(word: &str, moment: Option<Moment>, asked: &Line, field: FieldName) -> Text {
    if let Some(moment) = moment {
        return text![" {word} ", moment_of_history(moment, time::now())];
    }
    match asked.value(field).map(str::parse::<Timestamp>) {
        Some(Ok(point)) => text![" {word} ", moment_text(point, time::now())],
        _ => Text::default(),
    }
}

fn rows_of_change(change: &str, objects: &[Named]) -> impl Iterator<Item = [String; 4]> {
    objects.iter().map(move |object| {
        let [kind, namespace, name] = row_of_object(object);
        [change.to_owned(), kind, namespace, name]
    })
}

/// `undelete` must be told which objects are meant.
fn suggest_undelete(screen: &mut Screen, line: &Line) {
    let is_chosen = CHOICE.iter().any(|field| line.has(*field));
    if is_chosen && can_be_read_again(line) {
        let line = Line {
            command: "undelete".to_owned(),
            stack: Stack::Never,
            ..line.clone()
        };
        screen.command("To bring back what the cluster lacks", line);
    }
}

fn suggest_get(screen: &mut Screen, purpose: &str, line: Line) {
    if can_be_read_again(&line) {
        screen.command(
            purpose,
            Line {
                command: "objects get".to_owned(),
                ..line
            },
        );
    }
}

/// Standard input cannot be read twice.
fn can_be_read_again(line: &Line) -> bool {
    line.value(flag::DB) != Some("-")
}
