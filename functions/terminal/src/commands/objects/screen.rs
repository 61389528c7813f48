//! Renders `objects find` and `objects list`, and dispatches the other modes to their renderers.

use etcd_backup_contract::advice::Request;
use etcd_backup_contract::objects::{Counted, FoundAt, Inventory, Response};
use etcd_backup_contract::warning::WarningType;
use etcd_backup_contract::{field, text};
use etcd_backup_operations::aws::time;
use etcd_backup_operations::objects::DEFAULT_LOOKBACK;
use indicatif::HumanBytes;

use super::sections::{object_row, suggest_get, suggest_undelete};
use super::{diff_screen, log_screen};
use crate::command_line::CommandLine;
use crate::screen::{HeadlineTone, Screen, count, describe_revision, time_with_age};
use crate::session::CliSession;

pub(super) fn render(response: &Response, session: &CliSession, is_fresh: bool) -> Screen {
    let current = &session.related.current;
    match response {
        Response::Find(result) => render_find(result, current),
        Response::List(result) => render_list(result, current),
        Response::Diff(result) => diff_screen::render(result, current),
        Response::Log(log) => log_screen::render(log, session, is_fresh),
        // `get` prints manifests for kubectl instead of a screen.
        Response::Get(_) => Screen::default(),
    }
}

/// Whether `--exit-code` makes the command fail.
pub(super) fn has_problem(response: &Response, current: &CommandLine) -> bool {
    match response {
        Response::List(result) => result.objects.is_empty(),
        Response::Diff(result) => diff_screen::has_differences(result),
        Response::Log(log) if current.has_flag(field!(objects.name)) => log.changes.is_empty(),
        Response::Log(log) => log.deletions.is_empty(),
        Response::Find(_) | Response::Get(_) => false,
    }
}

fn render_find(result: &FoundAt, current: &CommandLine) -> Screen {
    let point = result.source.recovery_point;
    let when = time_with_age(point, time::now());
    let mut screen = Screen::new(
        HeadlineTone::Good,
        text!["Found: the newest recovery point that has it is ", when],
    );
    screen.table(
        None,
        ["KIND", "NAMESPACE", "NAME"],
        result.objects.iter().map(object_row),
    );
    screen.warn(&result.warnings);
    let undelete = undelete_flags(result, current);
    suggest_undelete(&mut screen, "To restore the missing objects", &undelete);
    for step in result.next_steps.iter() {
        screen.paragraph(step.full_text());
    }
    screen
}

/// Returns the flags with which `undelete` restores what was found. Without a point in time it gets
/// the last state, even one that no backup has yet, but only of a deletion in the last day.
fn undelete_flags(result: &FoundAt, current: &CommandLine) -> CommandLine {
    let age = time::now().duration_since(result.source.recovery_point);
    let needs_time = current.has_flag(field!(objects.before)) || age > DEFAULT_LOOKBACK;
    let line = current.clone().without(field!(objects.before));
    let mut requests = result.next_steps.iter().flat_map(|it| it.what.requests());
    match requests.next() {
        Some(Request::Objects(get)) if needs_time => line
            .flag(field!(objects.recovery_point), get.recovery_point.as_ref())
            .flag(field!(objects.revision), get.revision)
            .flag(field!(objects.as_of), get.as_of.as_ref()),
        _ => line,
    }
}

fn render_list(result: &Inventory, current: &CommandLine) -> Screen {
    let total: u64 = result.objects.iter().map(|row| row.count).sum();
    let total = usize::try_from(total).unwrap_or(usize::MAX);
    let point = result.source.as_ref().map(|source| source.recovery_point);
    let subject = match (result.moment, point) {
        (Some(moment), _) => text!["At ", describe_revision(moment, time::now()), ", etcd"],
        (None, Some(point)) => text!["Recovery point ", time_with_age(point, time::now())],
        (None, None) => "The database".into(),
    };
    let mut headline = text![subject, " has ", count(total, "object")];
    let mut warnings = result.warnings.iter();
    let is_replaced = warnings.any(|warning| warning.kind == WarningType::DataReplaced);
    if is_replaced {
        headline.push(", but etcd's data was replaced before that");
    }
    let tone = if total == 0 || is_replaced {
        HeadlineTone::Attention
    } else {
        HeadlineTone::Good
    };
    let mut screen = Screen::new(tone, headline);
    screen.table(
        None,
        ["NAMESPACE", "KIND", "COUNT", "SIZE"],
        result.objects.iter().map(count_row),
    );
    screen.warn(&result.warnings);
    if total > 0 && !is_replaced {
        // Name the exact point, because `latest` may have changed when the suggested command runs.
        let names_snapshot = current.value(field!(objects.snapshot)).is_some();
        let point = if names_snapshot || result.moment.is_some() {
            None
        } else {
            point
        };
        let line = current.clone().flag(field!(objects.recovery_point), point);
        suggest_get(&mut screen, "To write them for `kubectl apply`", line);
    }
    screen
}

fn count_row(counted: &Counted) -> [String; 4] {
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
