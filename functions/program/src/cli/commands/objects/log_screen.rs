//! The screen of `objects log`.

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::fields::flag;
use etcd_backup_core::contract::objects::{Gap, Log, What};
use etcd_backup_core::{field, text};

use crate::aws::time;
use crate::cli::deletions::{by_kind, in_words, say_deletion, undelete_at};
use crate::cli::line::{Line, Stack};
use crate::cli::screen::{Screen, Tone, count, moment, moment_text};

/// `is_fresh` says whether this run has just taken a recovery point.
pub(super) fn of(log: &Log, asked: &Line, is_fresh: bool) -> Screen {
    let is_of_changes = asked.has(field!(objects.name));
    let found = match (is_of_changes, log.changes.len(), log.deletions.len()) {
        (true, 0, _) => "No change".to_owned(),
        (true, changes, _) => count(changes, "change"),
        (false, _, 0) => "No deletion".to_owned(),
        (false, _, deletions) => count(deletions, "deletion"),
    };
    let until = match log.until {
        Some(until) => text![
            " up to ",
            moment_text(until, time::now()),
            ", where the history ends"
        ],
        None => Text::default(),
    };
    let gaps = match log.gaps.len() {
        0 => String::new(),
        gaps => format!(". It has {}", count(gaps, "gap")),
    };
    let is_quiet = log.deletions.is_empty() && log.gaps.is_empty();
    let tone = if is_quiet {
        Tone::Good
    } else {
        Tone::Attention
    };
    let mut screen = Screen::new(tone, text![found, until, gaps]);
    screen.warn(&log.warnings);
    if is_of_changes {
        say_changes(&mut screen, log, asked);
    } else {
        say_deletions(&mut screen, log, asked);
    }
    if !asked.has(flag::DB) && !is_fresh {
        let fresh = Line {
            stack: Stack::Never,
            ..asked.clone().switch(flag::FRESH)
        };
        screen.otherwise(
            "To take a recovery point, so that the history reaches up to now",
            fresh,
        );
    }
    screen
}

/// Each gap stands between the deletions before it and after it.
fn say_deletions(screen: &mut Screen, log: &Log, asked: &Line) {
    let mut gaps = log.gaps.iter().peekable();
    for deletion in &log.deletions {
        let is_newer = |gap: &&Gap| match (gap.to, deletion.time) {
            (Some(to), Some(time)) => to > time,
            _ => gap.revision > deletion.revision,
        };
        while let Some(gap) = gaps.next_if(is_newer) {
            say_gap(screen, gap);
        }
        say_deletion(screen, deletion, asked);
    }
    for gap in gaps {
        say_gap(screen, gap);
    }
}

fn say_gap(screen: &mut Screen, gap: &Gap) {
    screen.say(format!("Gap: {gap}"));
}

fn say_changes(screen: &mut Screen, log: &Log, asked: &Line) {
    let rows = log.changes.iter().map(|change| {
        [
            change
                .time
                .map(|time| moment(time, time::now()))
                .unwrap_or_default(),
            change.revision.to_string(),
            change.what.name().replace('_', " "),
            in_words(&change.object),
        ]
    });
    screen.table(None, ["TIME", "REVISION", "CHANGE", "OBJECT"], rows);
    for gap in &log.gaps {
        say_gap(screen, gap);
    }
    // A creation has taken nothing away.
    let mut losses = log
        .changes
        .iter()
        .filter(|change| change.what != What::Created);
    if let Some(change) = losses.next() {
        let restored_since = if change.before_restore {
            change.time
        } else {
            None
        };
        let line = undelete_at(asked, change.revision_before, restored_since);
        let line = by_kind(&[&change.object], &line).switch(flag::OVERWRITE);
        let (object, revision) = (in_words(&change.object), change.revision);
        screen.command(
            format!("To get {object} back as it was before the revision {revision}"),
            line,
        );
    }
}
