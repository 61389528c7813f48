//! Reads a time that somebody has typed.

use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::friendly::SpanParser;
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::{AmbiguousOffset, TimeZone};
use jiff::{Timestamp, ToSpan};

use super::printed::with_year_first;

/// Why a text names no single moment.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotATime {
    /// It has none of the known forms.
    #[error(
        "is not a time such as `2026-12-25 19:00`, `2026-12-25T19:00Z`, `19:00`, `yesterday \
         14:00` or `2h ago`"
    )]
    Unknown,
    /// Its day and month could be swapped.
    #[error("is an ambiguous date. Write the year first, as in `2026-12-25 19:00`")]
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
    #[error(
        "occurred twice in your time zone, because the clocks were put back. Write `{0}` or `{1}`"
    )]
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
    let words: Vec<&str> = text.split_whitespace().collect();
    let text = with_year_first(&words.join(" ").to_ascii_uppercase());
    if text == "NOW" {
        return Ok(now);
    }
    if let Some(time) = since_1970(&text).or_else(|| time_ago(&text, now, zone)) {
        return Ok(time);
    }
    if begins_with_day_or_month(&text) {
        return Err(NotATime::DayOrMonth);
    }

    let (text, typed_zone) = without_zone(&text);
    // `date` prints an abbreviation. Several zones share some, so it must be that of the caller's.
    if let (Some((rest, name)), None, Some(zone)) = (text.rsplit_once(' '), &typed_zone, zone)
        && name.chars().all(|letter| letter.is_ascii_alphabetic())
        && rest.ends_with(|last: char| last.is_ascii_digit())
    {
        let time = read_time(rest, now, Some(zone))?;
        let is_own = zone
            .to_offset_info(time)
            .abbreviation()
            .eq_ignore_ascii_case(name);
        return if is_own {
            Ok(time)
        } else {
            Err(NotATime::Unknown)
        };
    }
    let zone = typed_zone.as_ref().or(zone).ok_or(NotATime::NoZone)?;
    let today = now.to_zoned(zone.clone()).date();
    if let Some(time) = time_of_day(text) {
        return last_occurrence(time, today, now, zone).ok_or(NotATime::Unknown);
    }
    match moments(date_and_time(text, today)?, zone)[..] {
        [only] => Ok(only),
        [first, second] => Err(NotATime::Twice(first, second)),
        _ => Err(NotATime::Skipped),
    }
}

/// The same for the beginning of a period, which may be a whole day.
pub fn read_beginning(
    text: &str,
    now: Timestamp,
    zone: Option<&TimeZone>,
) -> Result<Timestamp, NotATime> {
    match read_time(text, now, zone) {
        Err(NotATime::WholeDay) => {
            read_time(&format!("{text} 00:00"), now, zone).or(Err(NotATime::WholeDay))
        }
        read => read,
    }
}

/// Reads seconds or milliseconds since 1970. From 2001 to 2286, they have 10 or 13 digits.
fn since_1970(text: &str) -> Option<Timestamp> {
    let digits = text.strip_prefix('@').unwrap_or(text);
    if !digits.chars().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    match digits.len() {
        10 => Timestamp::from_second(digits.parse().ok()?).ok(),
        13 => Timestamp::from_millisecond(digits.parse().ok()?).ok(),
        _ => None,
    }
}

/// Reads `2H AGO`, `2H` as `kubectl logs --since` does, and Grafana's `NOW-2H`.
fn time_ago(text: &str, now: Timestamp, zone: Option<&TimeZone>) -> Option<Timestamp> {
    let length = text.strip_prefix("NOW-").unwrap_or(text);
    // jiff would take a time of day for a length.
    if length.starts_with('+') || (length.contains(':') && !length.ends_with(" AGO")) {
        return None;
    }
    let span = SpanParser::new()
        .parse_span(length.to_ascii_lowercase())
        .ok()?;
    let zone = zone.cloned().unwrap_or(TimeZone::UTC);
    let then = now.to_zoned(zone).checked_sub(span.abs()).ok()?;
    Some(then.timestamp())
}

/// Whether the text begins with a date such as `12/11` or `12.11.2026`, which has no year first.
fn begins_with_day_or_month(text: &str) -> bool {
    let first_word = text.split(' ').next().unwrap_or_default();
    let numbers: Vec<&str> = first_word.split(['/', '.', '-']).collect();
    // Two numbers are a date only with a slash: `19.00` is how many write a time.
    let is_date = numbers.len() > 2 || first_word.contains('/');
    is_date && (1..=2).contains(&numbers[0].len())
}

/// The last moment up to now at which the clocks showed this time of day.
fn last_occurrence(time: Time, today: Date, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    // Today the time may be still to come, and yesterday the clocks may have skipped it.
    const DAYS_SEARCHED: usize = 3;
    let days = today.series(-1.day()).take(DAYS_SEARCHED);
    days.flat_map(|day| moments(day.to_datetime(time), zone))
        .filter(|moment| *moment <= now)
        .max()
}

/// Reads a day and a time without a zone: `YESTERDAY 14:00`, `2026-12-25 19:00`, or ISO 8601.
fn date_and_time(text: &str, today: Date) -> Result<DateTime, NotATime> {
    let (day, time) = text.split_once(' ').unwrap_or((text, ""));
    let day = match day {
        "TODAY" => Some(today),
        "YESTERDAY" => today.yesterday().ok(),
        day => Date::strptime("%Y-%m-%d", day.replace('/', "-")).ok(),
    };
    if let Some(day) = day {
        if time.is_empty() {
            return Err(NotATime::WholeDay);
        }
        if let Some(time) = time_of_day(time) {
            return Ok(day.to_datetime(time));
        }
    }
    // jiff would also read a time with an offset or a zone that it then ignores.
    let is_civil = !text.contains(['+', '[']) && text.matches('-').count() == 2;
    if !is_civil {
        return Err(NotATime::Unknown);
    }
    text.parse().map_err(|_| NotATime::Unknown)
}

/// The text without the `Z`, `UTC` or offset at its end, and the zone which that names.
fn without_zone(text: &str) -> (&str, Option<TimeZone>) {
    for utc in ["Z", "UTC", "GMT"] {
        if let Some(rest) = text.strip_suffix(utc) {
            return (rest.trim_end(), Some(TimeZone::UTC));
        }
    }
    if let Some(sign) = text.rfind(['+', '-']) {
        let (rest, offset) = text.split_at(sign);
        // An offset follows a time of day. Any other `-` belongs to the date.
        if rest.contains(':')
            && let Ok(zone) = DateTimeParser::new().parse_time_zone(offset)
        {
            return (rest.trim_end(), Some(zone));
        }
    }
    (text, None)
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
