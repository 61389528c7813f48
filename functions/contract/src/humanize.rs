//! Formatting of counts, times and ages for the CLI and dashboard.

use std::fmt::Display;

use jiff::{SignedDuration, Timestamp};

use crate::advice::{Text, join};
use crate::defaults::ETCD_CLUSTER as MAIN;
use crate::text;

/// Formats a count with its noun, as in `1 volume` or `2 volumes`.
#[must_use]
pub fn count(number: usize, singular: &str) -> String {
    let suffix = if number == 1 { "" } else { "s" };
    format!("{number} {singular}{suffix}")
}

/// Formats a list, as in `a, b and c`.
pub fn format_list<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    let mut items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    match items.pop() {
        Some(last) if items.is_empty() => last,
        Some(last) => format!("{} and {last}", items.join(", ")),
        None => String::new(),
    }
}

/// Formats a list of members, as in `member a` or `members a, b`.
pub fn members<T: Display>(names: impl IntoIterator<Item = T>) -> String {
    let names = Vec::from_iter(names);
    let suffix = if names.len() == 1 { "" } else { "s" };
    format!("member{suffix} {}", join(&names))
}

/// Names etcd clusters, as in `the etcd cluster events`. Only `main` is clear by itself, whereas
/// `events` could be taken for a function's events.
pub fn etcd_clusters<T: Display>(names: impl IntoIterator<Item = T>) -> String {
    name_etcd_clusters(names, MAIN, "the")
}

/// Like [`etcd_clusters`], for the start of a sentence.
pub fn etcd_clusters_at_start<T: Display>(names: impl IntoIterator<Item = T>) -> String {
    name_etcd_clusters(names, "etcd main", "The")
}

fn name_etcd_clusters<T: Display>(
    names: impl IntoIterator<Item = T>,
    only_main: &str,
    article: &str,
) -> String {
    let names: Vec<String> = names.into_iter().map(|name| name.to_string()).collect();
    match names.as_slice() {
        [name] if name == MAIN => only_main.to_owned(),
        [name] => format!("{article} etcd cluster {name}"),
        _ => format!("{article} etcd clusters {}", format_list(names)),
    }
}

/// Returns the form of a word that agrees with `number` things, as in `has` or `have`.
#[must_use]
pub fn agree<'w>(number: usize, singular: &'w str, plural: &'w str) -> &'w str {
    if number == 1 { singular } else { plural }
}

/// A time unit for displaying ages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AgeUnit {
    /// The plural name, such as `days`.
    pub plural: &'static str,
    /// The abbreviation, such as `d`.
    pub letter: char,
    length: SignedDuration,
}

/// The age units, longest first.
const UNITS: [AgeUnit; 3] = [
    AgeUnit {
        plural: "days",
        letter: 'd',
        length: SignedDuration::from_hours(24),
    },
    AgeUnit {
        plural: "hours",
        letter: 'h',
        length: SignedDuration::from_hours(1),
    },
    AgeUnit {
        plural: "minutes",
        letter: 'm',
        length: SignedDuration::from_mins(1),
    },
];

/// Returns the age of `time` as a count and a unit, using the largest unit for which the count is
/// at least 2. Returns `None` if the age is under two minutes.
#[must_use]
pub fn age(time: Timestamp, now: Timestamp) -> Option<(i64, AgeUnit)> {
    let seconds = now.duration_since(time).as_secs();
    UNITS
        .into_iter()
        .map(|unit| (seconds / unit.length.as_secs(), unit))
        .find(|(number, _)| *number >= 2)
}

const SECONDS_PER_MINUTE: i64 = 60;

/// Formats a time as `2026-11-23 02:00 UTC`. Nonzero seconds are included, because a truncated time
/// would select an earlier recovery point.
#[must_use]
pub fn format_utc(time: Timestamp) -> String {
    let pattern = if time.as_second() % SECONDS_PER_MINUTE == 0 {
        "%Y-%m-%d %H:%M"
    } else {
        "%Y-%m-%d %H:%M:%S"
    };
    format!("{} UTC", time.strftime(pattern))
}

/// Formats a time with its age, as in `2026-11-23 02:00 UTC (30m ago)`.
#[must_use]
pub fn time_with_age(time: Timestamp, now: Timestamp) -> Text {
    text![format_utc(time), " (", age_text(time, now), ")"]
}

/// Formats the age of `time`, such as `30m ago`, using the largest unit for which the count is at
/// least 2.
#[must_use]
pub fn age_text(time: Timestamp, now: Timestamp) -> Text {
    match age(time, now) {
        Some((number, unit)) => Text::age(&format!("{number}{} ago", unit.letter)),
        None if now.duration_since(time).as_secs() < -SECONDS_PER_MINUTE => "in the future".into(),
        None => Text::age("just now"),
    }
}
