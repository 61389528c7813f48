//! Reads a time that somebody has typed.

use jiff::Timestamp;
use jiff::ToSpan;
use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::friendly::SpanParser;
use jiff::tz::{AmbiguousOffset, TimeZone};

/// Why a text names no single moment.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotATime {
    /// It has none of the known forms.
    #[error(
        "is no time such as `2026-12-25 19:00`, `2026-12-25T19:00Z`, `19:00`, `yesterday 14:00` \
         or `2h ago`"
    )]
    Unknown,
    /// Its day and month could be swapped.
    #[error("could mean two days. Write the year first, as in `2026-12-25 19:00`")]
    DayOrMonth,
    /// It has no time of day.
    #[error("is a whole day. Add a time, as in `2026-12-25 19:00` or `yesterday 23:59`")]
    WholeDay,
    /// The clocks were put forward over it.
    #[error(
        "did not exist in your time zone, because the clocks were put forward. Add an offset, \
         such as `Z` for UTC"
    )]
    Skipped,
    /// The clocks were put back over it.
    #[error("came twice in your time zone, because the clocks were put back. Write `{0}` or `{1}`")]
    Twice(Timestamp, Timestamp),
    /// It has no offset, and the caller's zone is not known.
    #[error(
        "has no offset, and your time zone is not known. Correct TZ, or add an offset, such as \
         `Z` for UTC"
    )]
    NoZone,
}

/// The moment that the text means to somebody in this time zone.
pub fn read_time(
    text: &str,
    now: Timestamp,
    zone: Option<&TimeZone>,
) -> Result<Timestamp, NotATime> {
    let text = text
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .to_ascii_uppercase();
    if text == "NOW" {
        return Ok(now);
    }
    if text.ends_with(" AGO") {
        let span = SpanParser::new()
            .parse_span(text.to_ascii_lowercase())
            .map_err(|_| NotATime::Unknown)?;
        let then = now
            .to_zoned(zone.cloned().unwrap_or(TimeZone::UTC))
            .checked_add(span);
        return then
            .map(|then| then.timestamp())
            .map_err(|_| NotATime::Unknown);
    }
    let first_word = text.split(' ').next().unwrap_or_default();
    let numbers: Vec<&str> = first_word.split(['/', '.', '-']).collect();
    // `19.00` is how many write a time.
    if (1..=2).contains(&numbers[0].len()) && (numbers.len() > 2 || first_word.contains('/')) {
        return Err(NotATime::DayOrMonth);
    }
    let (text, own_zone) = without_zone(&text);
    let zone = own_zone.as_ref().or(zone).ok_or(NotATime::NoZone)?;
    let today = now.to_zoned(zone.clone()).date();
    if let Some(time) = time_of_day(text) {
        // A day on which the clocks skip that time does not count.
        let days = today.series(-1.day()).take(3);
        return days
            .flat_map(|day| moments(day.to_datetime(time), zone))
            .filter(|it| *it <= now)
            .max()
            .ok_or(NotATime::Unknown);
    }
    let (day, time) = text.split_once(' ').unwrap_or((text, ""));
    let day = match day {
        "TODAY" => Some(today),
        "YESTERDAY" => today.yesterday().ok(),
        day => Date::strptime("%Y-%m-%d", day.replace('/', "-")).ok(),
    };
    if day.is_some() && time.is_empty() {
        return Err(NotATime::WholeDay);
    }
    let on_day = day
        .zip(time_of_day(time))
        .map(|(day, time)| day.to_datetime(time));
    // jiff would also read a time with an offset or a zone that it then ignores.
    let is_civil = !text.contains(['+', '[']) && text.matches('-').count() == 2;
    let civil = on_day.or_else(|| text.parse::<DateTime>().ok().filter(|_| is_civil));
    match moments(civil.ok_or(NotATime::Unknown)?, zone)[..] {
        [only] => Ok(only),
        [first, second] => Err(NotATime::Twice(first, second)),
        _ => Err(NotATime::Skipped),
    }
}

/// The text without the `Z`, `UTC` or offset at its end, and the zone which that names.
fn without_zone(text: &str) -> (&str, Option<TimeZone>) {
    if let Some(rest) = ["Z", "UTC", "GMT"]
        .iter()
        .find_map(|utc| text.strip_suffix(utc))
    {
        return (rest.trim_end(), Some(TimeZone::UTC));
    }
    let after_time = text
        .rfind(['+', '-'])
        .map(|at| text.split_at(at))
        .filter(|(before, _)| before.contains(':'));
    let zone = |offset| {
        jiff::fmt::temporal::DateTimeParser::new()
            .parse_time_zone(offset)
            .ok()
    };
    after_time
        .and_then(|(before, offset)| Some((before.trim_end(), Some(zone(offset)?))))
        .unwrap_or((text, None))
}

/// `9:05`, `19:00` or `19:00:30`.
fn time_of_day(text: &str) -> Option<Time> {
    ["%H:%M", "%H:%M:%S", "%H:%M:%S%.f"]
        .iter()
        .find_map(|form| Time::strptime(form, text).ok())
}

/// When the clocks of a zone showed this time: never, once or twice.
fn moments(civil: DateTime, zone: &TimeZone) -> Vec<Timestamp> {
    let offsets = match zone.to_ambiguous_timestamp(civil).offset() {
        AmbiguousOffset::Unambiguous { offset } => vec![offset],
        AmbiguousOffset::Fold { before, after } => vec![before, after],
        AmbiguousOffset::Gap { .. } => Vec::new(),
    };
    offsets
        .into_iter()
        .filter_map(|offset| offset.to_timestamp(civil).ok())
        .collect()
}
