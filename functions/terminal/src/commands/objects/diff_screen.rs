//! Renders the output of `objects diff`.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::fields::{FieldName, flag};
use etcd_backup_contract::objects::{Differences, Moment, Named};
use etcd_backup_contract::{field, printable, text};
use etcd_backup_operations::aws::time;
use jiff::Timestamp;

use super::sections::{object_row, suggest_get, suggest_undelete};
use crate::command_line::CommandLine;
use crate::field_diff::field_diff_lines;
use crate::incidents::describe_object;
use crate::screen::{HeadlineTone, Screen, count, describe_revision, time_with_age};

/// The maximum number of fields listed in a table row.
const MAX_FIELDS_PER_ROW: usize = 5;

pub(super) fn has_differences(result: &Differences) -> bool {
    !(result.added.is_empty() && result.removed.is_empty() && result.changed.is_empty())
}

pub(super) fn render(result: &Differences, current: &CommandLine) -> Screen {
    let Differences {
        added,
        removed,
        changed,
        from,
        to,
        warnings,
    } = result;
    let from = describe_point("from", *from, current, field!(objects.recovery_point));
    let to = describe_point("to", *to, current, field!(objects.to));
    let mut screen = if has_differences(result) {
        let numbers = format!(
            "{} removed, {} added and {} changed",
            count(removed.len(), "object"),
            added.len(),
            changed.len()
        );
        Screen::new(HeadlineTone::Attention, text![numbers, from, to])
    } else {
        Screen::new(HeadlineTone::Good, text!["No object differs", from, to])
    };
    let rows = removed
        .iter()
        .map(|object| diff_row("removed", object, &[]))
        .chain(added.iter().map(|object| diff_row("added", object, &[])))
        .chain(
            changed
                .iter()
                .map(|change| diff_row("changed", &change.object, &change.fields)),
        );
    screen.table(
        None,
        ["CHANGE", "KIND", "NAMESPACE", "NAME", "FIELDS"],
        rows,
    );
    for object in changed {
        screen.lines(
            describe_object(&object.object),
            object.values.iter().flat_map(field_diff_lines).collect(),
        );
    }
    screen.warn(warnings);
    if removed.is_empty() && changed.is_empty() {
        return screen;
    }
    let mut before = current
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
        let purpose = "To restore the missing objects as they were before";
        suggest_undelete(&mut screen, purpose, &before);
    }
    suggest_get(
        &mut screen,
        "To write all objects as they were before, for `kubectl apply`",
        before,
    );
    screen
}

/// Formats one side of the diff, e.g. ` from 2026-11-23 12:00 UTC (2h ago)`. Returns empty text
/// unless `moment` is set or `field` holds a timestamp.
fn describe_point(
    preposition: &str,
    moment: Option<Moment>,
    current: &CommandLine,
    field: FieldName,
) -> Text {
    if let Some(moment) = moment {
        return text![" {preposition} ", describe_revision(moment, time::now())];
    }
    match current.value(field).map(str::parse::<Timestamp>) {
        Some(Ok(point)) => text![" {preposition} ", time_with_age(point, time::now())],
        _ => Text::default(),
    }
}

fn diff_row(change: &str, object: &Named, fields: &[String]) -> [String; 5] {
    let [kind, namespace, name] = object_row(object);
    let fields = printable::join_truncated(fields, MAX_FIELDS_PER_ROW, ", ");
    [change.to_owned(), kind, namespace, name, fields]
}
