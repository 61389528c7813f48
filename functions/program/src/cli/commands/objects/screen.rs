//! The screens of `objects find`, `list` and `diff`.

use etcd_backup_core::contract::objects::{
    Answer, Counted, Differences, FoundAt, Inventory, Named,
};
use indicatif::HumanBytes;
use jiff::Timestamp;

use crate::aws::time;
use crate::cli::line::{Line, Stack};
use crate::cli::screen::{Screen, Tone, count, moment};

/// The screen, and whether `--exit-code` makes the command fail.
pub(super) fn of(answer: &Answer, asked: &Line) -> (Screen, bool) {
    match answer {
        Answer::Find(result) => (found(result, asked), false),
        Answer::List(result) => (listed(result, asked), result.objects.is_empty()),
        Answer::Diff(result) => {
            let differ = [&result.added, &result.removed, &result.changed]
                .iter()
                .any(|objects| !objects.is_empty());
            (compared(result, differ, asked), differ)
        }
        // Objects are written for kubectl.
        Answer::Get(_) => (Screen::default(), false),
    }
}

fn found(
    FoundAt {
        source,
        objects,
        next_steps,
        warnings,
    }: &FoundAt,
    asked: &Line,
) -> Screen {
    let at = moment(source.recovery_point, time::now());
    let mut screen = Screen::new(
        Tone::Good,
        format!("Found: the newest recovery point that has it is {at}"),
    );
    let row = |one: &Named| {
        [
            one.kind.clone(),
            one.namespace.clone().unwrap_or_default(),
            one.name.clone(),
        ]
    };
    screen.table(None, ["KIND", "NAMESPACE", "NAME"], objects.iter().map(row));
    screen.warn(warnings);
    undelete(
        &mut screen,
        &asked
            .clone()
            .flag("before", None::<&str>)
            .flag("recovery_point", Some(source.recovery_point)),
    );
    for step in next_steps.iter() {
        screen.say(step.whole());
    }
    screen
}

fn listed(
    Inventory {
        source,
        objects,
        warnings,
    }: &Inventory,
    asked: &Line,
) -> Screen {
    let all =
        usize::try_from(objects.iter().map(|one| one.count).sum::<u64>()).unwrap_or(usize::MAX);
    let point = source.as_ref().map(|source| source.recovery_point);
    let place = point.map_or("The database".to_owned(), |point| {
        format!("The recovery point {}", moment(point, time::now()))
    });
    let mut screen = Screen::new(
        if all == 0 {
            Tone::Attention
        } else {
            Tone::Good
        },
        format!("{place} has {}", count(all, "object")),
    );
    let row = |Counted {
                   api_version,
                   kind,
                   namespace,
                   count,
                   bytes,
               }: &Counted| {
        let kind = api_version
            .split_once('/')
            .map_or_else(|| kind.clone(), |(group, _)| format!("{kind}.{group}"));
        [
            namespace.clone().unwrap_or_default(),
            kind,
            count.to_string(),
            HumanBytes(*bytes).to_string(),
        ]
    };
    screen.table(
        None,
        ["NAMESPACE", "KIND", "COUNT", "SIZE"],
        objects.iter().map(row),
    );
    screen.warn(warnings);
    if all > 0 {
        // `latest` may be another point by then.
        let point = point.filter(|_| asked.value("snapshot").is_none());
        get(
            &mut screen,
            "To write them for `kubectl apply`",
            asked.clone().flag("recovery_point", point),
        );
    }
    screen
}

fn compared(
    Differences {
        added,
        removed,
        changed,
        warnings,
    }: &Differences,
    differ: bool,
    asked: &Line,
) -> Screen {
    let side = |flag| {
        asked
            .value(flag)?
            .parse::<Timestamp>()
            .ok()
            .map(|point| moment(point, time::now()))
    };
    let [from, to] = [("from", side("recovery_point")), ("to", side("to"))].map(|(word, side)| {
        side.map(|side| format!(" {word} {side}"))
            .unwrap_or_default()
    });
    let mut screen = if differ {
        let (removed, added, changed) =
            (count(removed.len(), "object"), added.len(), changed.len());
        Screen::new(
            Tone::Attention,
            format!("{removed} removed, {added} added and {changed} changed{from}{to}"),
        )
    } else {
        Screen::new(Tone::Good, format!("No object differs{from}{to}"))
    };
    let rows = [("removed", removed), ("added", added), ("changed", changed)]
        .into_iter()
        .flat_map(|(what, objects)| {
            objects.iter().map(move |one| {
                [
                    what.to_owned(),
                    one.kind.clone(),
                    one.namespace.clone().unwrap_or_default(),
                    one.name.clone(),
                ]
            })
        });
    screen.table(None, ["CHANGE", "KIND", "NAMESPACE", "NAME"], rows);
    screen.warn(warnings);
    if !removed.is_empty() || !changed.is_empty() {
        let before = ["to", "to_snapshot", "to_db"]
            .iter()
            .fold(asked.clone(), |line, flag| line.flag(flag, None::<&str>));
        if !removed.is_empty() {
            undelete(&mut screen, &before);
        }
        get(
            &mut screen,
            "To write all objects as they were before, for `kubectl apply`",
            before,
        );
    }
    screen
}

/// `undelete` must be told which objects are meant.
fn undelete(screen: &mut Screen, line: &Line) {
    let is_chosen = ["namespace", "kind", "name", "selector"]
        .iter()
        .any(|flag| line.value(flag).is_some());
    if is_chosen && line.value("db") != Some("-") {
        let line = Line {
            command: "undelete".to_owned(),
            stack: Stack::Never,
            ..line.clone()
        };
        screen.command("To bring back what the cluster lacks", line);
    }
}

/// Standard input cannot be read twice.
fn get(screen: &mut Screen, purpose: &str, line: Line) {
    if line.value("db") != Some("-") {
        screen.command(
            purpose,
            Line {
                command: "objects get".to_owned(),
                ..line
            },
        );
    }
}
