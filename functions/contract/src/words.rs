//! Numbers and ages, as the terminal and the dashboard write them.

use std::fmt::Display;

use jiff::{SignedDuration, Timestamp};

use crate::advice::{Text, join};
use crate::text;

/// `1 volume`, `2 volumes`.
#[must_use]
pub fn count(number: usize, singular: &str) -> String {
    let ending = if number == 1 { "" } else { "s" };
    format!("{number} {singular}{ending}")
}

/// `member a`, `members a, b`.
pub fn members<T: Display>(names: impl IntoIterator<Item = T>) -> String {
    let names = Vec::from_iter(names);
    let ending = if names.len() == 1 { "" } else { "s" };
    format!("member{ending} {}", join(&names))
}

/// A unit in which an age is told.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unit {
    /// Such as `days`.
    pub plural: &'static str,
    /// Such as `d`.
    pub letter: char,
    length: SignedDuration,
}

/// The longest first.
const UNITS: [Unit; 3] = [
    Unit {
        plural: "days",
        letter: 'd',
        length: SignedDuration::from_hours(24),
    },
    Unit {
        plural: "hours",
        letter: 'h',
        length: SignedDuration::from_hours(1),
    },
    Unit {
        plural: "minutes",
        letter: 'm',
        length: SignedDuration::from_mins(1),
    },
];

/// How long ago it was, in the largest unit that gives at least 2. `None` for less than two
/// minutes.
#[must_use]
pub fn age(time: Timestamp, now: Timestamp) -> Option<(i64, Unit)> {
    let seconds = now.duration_since(time).as_secs();
    UNITS
        .into_iter()
        .map(|unit| (seconds / unit.length.as_secs(), unit))
        .find(|(number, _)| *number >= 2)
}

const MINUTE: i64 = 60;

/// `2026-11-23 02:00 UTC`. It has its seconds unless they are 0, because a rounded time would select
/// an earlier recovery point.
#[must_use]
pub fn utc(time: Timestamp) -> String {
    let form = if time.as_second() % MINUTE == 0 {
        "%Y-%m-%d %H:%M"
    } else {
        "%Y-%m-%d %H:%M:%S"
    };
    format!("{} UTC", time.strftime(form))
}

/// `2026-11-23 02:00 UTC (30m ago)`, for a paragraph.
#[must_use]
pub fn moment_text(time: Timestamp, now: Timestamp) -> Text {
    text![utc(time), " (", age_text(time, now), ")"]
}

/// How long ago it was, in the largest unit that gives at least 2, for a paragraph.
#[must_use]
pub fn age_text(time: Timestamp, now: Timestamp) -> Text {
    match age(time, now) {
        Some((number, unit)) => Text::age(&format!("{number}{} ago", unit.letter)),
        None if now.duration_since(time).as_secs() < -MINUTE => "in the future".into(),
        None => Text::age("just now"),
    }
}
