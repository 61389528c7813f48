//! Parses user-supplied times.

mod minute;
mod normalize;
#[cfg(test)]
mod tests;

use etcd_backup_contract::humanize::format_utc;
use jiff::SignedDuration;
use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::friendly::SpanParser;
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::{AmbiguousOffset, TimeZone};
use jiff::{Timestamp, ToSpan};

pub use self::minute::{TypedMinute, format_as_typed};
pub(crate) use self::minute::{format_as_minute, format_limit};
use self::normalize::normalize_date;

/// How far the operator's clock may be ahead.
const MAX_TIME_AHEAD: SignedDuration = SignedDuration::from_mins(5);

/// No time zone is more than 14 hours ahead of UTC, so a local time that is mistaken for UTC seems
/// to be at least this long ago, if it seems to be yesterday's.
const MAX_HOURS_WITHOUT_DATE: i64 = 10;

const CORRECT_THE_ZONE: &str = "Check the time zone, and write a date and an offset, as in `2026-12-25 19:00 +01:00`, or \
     `2h ago`";

/// An error for input that does not identify a single point in time.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParseTimeError {
    /// The input matches no supported format.
    #[error(
        "is not a time such as `2026-12-25 19:00`, `2026-12-25T19:00Z`, `19:00`, `yesterday \
         14:00` or `2h ago`"
    )]
    UnknownFormat,
    /// The time is followed by a word other than the abbreviation of the caller's time zone.
    #[error("ends in an ambiguous or unknown time zone. Write its offset, as in `11:30 +01:00`")]
    AmbiguousZone,
    /// The order of day and month is ambiguous.
    #[error("is an ambiguous date. Write the year first, as in `2026-12-25 19:00`")]
    AmbiguousDate,
    /// The input has a date but no time of day.
    #[error("is a whole day. Add a time, as in `2026-12-25 19:00` or `yesterday 23:59`")]
    DateOnly,
    /// The time was skipped when the clocks moved forward.
    #[error(
        "did not exist in your time zone, because the clocks were put forward. Add an offset, \
         such as `Z` for UTC"
    )]
    DstGap,
    /// The time occurred twice because the clocks moved back.
    #[error(
        "occurred twice in your time zone, because the clocks were put back. Write `{0}` or `{1}`"
    )]
    DstOverlap(Timestamp, Timestamp),
    /// The input has no offset, and the caller's time zone is unknown.
    #[error(
        "has no offset, and your time zone is not known. Correct TZ, or add an offset, such as \
         `Z` for UTC"
    )]
    NoZone,
    /// A restore's time is in the future. Holds the current time.
    #[error("is in the future. It is now {now}. {CORRECT_THE_ZONE}", now = format_utc(*.0))]
    InFuture(Timestamp),
    /// A restore's time has no date, and was long ago. Holds the current time.
    #[error(
        "has no date, and would mean over {MAX_HOURS_WITHOUT_DATE} hours ago. It is now {now}. \
         {CORRECT_THE_ZONE}",
        now = format_utc(*.0)
    )]
    NeedsDate(Timestamp),
}

/// Parses an absolute or relative time, using `zone` if the input has no offset.
pub fn parse_time(
    text: &str,
    now: Timestamp,
    zone: Option<&TimeZone>,
) -> Result<Timestamp, ParseTimeError> {
    let text = normalize_input(text);
    if text == "NOW" {
        return Ok(now);
    }
    if let Some(time) = parse_unix_time(&text).or_else(|| parse_relative_time(&text, now, zone)) {
        return Ok(time);
    }
    if is_ambiguous_date(&text) {
        return Err(ParseTimeError::AmbiguousDate);
    }

    let (text, explicit_zone) = split_zone(&text);
    // `date` prints a zone abbreviation. These are ambiguous, so accept only the caller's own.
    if let (Some((rest, name)), None, Some(zone)) = (text.rsplit_once(' '), &explicit_zone, zone)
        && name.chars().all(|letter| letter.is_ascii_alphabetic())
        && ends_with_time(rest)
    {
        let time = parse_time(rest, now, Some(zone))?;
        let is_local_zone = zone
            .to_offset_info(time)
            .abbreviation()
            .eq_ignore_ascii_case(name);
        return if is_local_zone {
            Ok(time)
        } else {
            Err(ParseTimeError::AmbiguousZone)
        };
    }
    let zone = explicit_zone
        .as_ref()
        .or(zone)
        .ok_or(ParseTimeError::NoZone)?;
    let today = now.to_zoned(zone.clone()).date();
    if let Some(time) = parse_time_of_day(text) {
        return last_occurrence(time, today, now, zone).ok_or(ParseTimeError::UnknownFormat);
    }
    match resolve_civil_time(parse_datetime(text, today)?, zone)[..] {
        [only] => Ok(only),
        [first, second] => Err(ParseTimeError::DstOverlap(first, second)),
        _ => Err(ParseTimeError::DstGap),
    }
}

fn normalize_input(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    normalize_date(&words.join(" ").to_ascii_uppercase())
}

/// Parses the time to which etcd goes back, and refuses one that was probably not meant. A local
/// time east of UTC would otherwise select the newest data, or roll back by a day.
pub fn parse_rollback_time(
    text: &str,
    now: Timestamp,
    zone: Option<&TimeZone>,
) -> Result<Timestamp, ParseTimeError> {
    let time = parse_time(text, now, zone)?;
    if time.duration_since(now) > MAX_TIME_AHEAD {
        return Err(ParseTimeError::InFuture(now));
    }
    if now.duration_since(time) > SignedDuration::from_hours(MAX_HOURS_WITHOUT_DATE)
        && is_time_of_day(text, now, zone)
    {
        return Err(ParseTimeError::NeedsDate(now));
    }
    Ok(time)
}

/// Returns whether the input names no day, so that one can be put before it.
fn is_time_of_day(text: &str, now: Timestamp, zone: Option<&TimeZone>) -> bool {
    matches!(
        parse_time(&format!("today {text}"), now, zone),
        Ok(_) | Err(ParseTimeError::DstGap | ParseTimeError::DstOverlap(..))
    )
}

/// Like [`parse_time`], but only for input with a date, which means the same whenever it is sent.
#[must_use]
pub fn parse_absolute_time(text: &str, zone: Option<&TimeZone>) -> Option<Timestamp> {
    // With the epoch as the current time, all other input is at most two days after it.
    let time = parse_time(text, Timestamp::UNIX_EPOCH, zone).ok()?;
    (time > Timestamp::UNIX_EPOCH + 48.hours()).then_some(time)
}

/// Parses the start of a time range. A date without a time means the start of that day.
pub fn parse_start_time(
    text: &str,
    now: Timestamp,
    zone: Option<&TimeZone>,
) -> Result<Timestamp, ParseTimeError> {
    match parse_time(text, now, zone) {
        Err(ParseTimeError::DateOnly) => {
            parse_time(&format!("{text} 00:00"), now, zone).or(Err(ParseTimeError::DateOnly))
        }
        result => result,
    }
}

/// Parses a Unix time in seconds or milliseconds, which have 10 and 13 digits between 2001
/// and 2286.
fn parse_unix_time(text: &str) -> Option<Timestamp> {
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

/// Parses a relative time: `2H AGO`, `2H` as in `kubectl logs --since`, or Grafana's `NOW-2H`.
fn parse_relative_time(text: &str, now: Timestamp, zone: Option<&TimeZone>) -> Option<Timestamp> {
    let duration = text.strip_prefix("NOW-").unwrap_or(text);
    // jiff would otherwise parse a time of day as a duration.
    if duration.starts_with('+') || (duration.contains(':') && !duration.ends_with(" AGO")) {
        return None;
    }
    let span = SpanParser::new()
        .parse_span(duration.to_ascii_lowercase())
        .ok()?;
    let zone = zone.cloned().unwrap_or(TimeZone::UTC);
    let then = now.to_zoned(zone).checked_sub(span.abs()).ok()?;
    Some(then.timestamp())
}

/// Returns whether the text starts with a date that is not year-first, such as `12/11` or
/// `12.11.2026`.
fn is_ambiguous_date(text: &str) -> bool {
    let first_word = text.split(' ').next().unwrap_or_default();
    let numbers: Vec<&str> = first_word.split(['/', '.', '-']).collect();
    // Two numbers count as a date only with a slash, because `19.00` is a common way to write a
    // time.
    let is_date = numbers.len() > 2 || first_word.contains('/');
    is_date && (1..=2).contains(&numbers[0].len())
}

fn ends_with_time(text: &str) -> bool {
    let time = text.strip_suffix("AM").or(text.strip_suffix("PM"));
    time.unwrap_or(text)
        .ends_with(|last: char| last.is_ascii_digit())
}

/// Returns the most recent occurrence of this time of day, up to `now`.
fn last_occurrence(time: Time, today: Date, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    // Search three days: today's occurrence may be in the future, and yesterday's may have been
    // skipped by a daylight saving change.
    const LOOKBACK_DAYS: usize = 3;
    let days = today.series(-1.day()).take(LOOKBACK_DAYS);
    days.flat_map(|day| resolve_civil_time(day.to_datetime(time), zone))
        .filter(|timestamp| *timestamp <= now)
        .max()
}

/// Parses a date and time without a zone: `YESTERDAY 14:00`, `2026-12-25 19:00` or ISO 8601.
fn parse_datetime(text: &str, today: Date) -> Result<DateTime, ParseTimeError> {
    let (day, time) = text.split_once(' ').unwrap_or((text, ""));
    let day = match day {
        "TODAY" => Some(today),
        "YESTERDAY" => today.yesterday().ok(),
        day => Date::strptime("%Y-%m-%d", day.replace('/', "-")).ok(),
    };
    if let Some(day) = day {
        if time.is_empty() {
            return Err(ParseTimeError::DateOnly);
        }
        if let Some(time) = parse_time_of_day(time) {
            return Ok(day.to_datetime(time));
        }
    }
    // jiff would accept an offset or zone here and silently ignore it.
    let is_civil = !text.contains(['+', '[']) && text.matches('-').count() == 2;
    if !is_civil {
        return Err(ParseTimeError::UnknownFormat);
    }
    text.parse().map_err(|_| ParseTimeError::UnknownFormat)
}

/// Splits off a trailing `Z`, `UTC` or offset, and returns the remaining text and the zone.
fn split_zone(text: &str) -> (&str, Option<TimeZone>) {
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

/// Parses a time of day such as `9:05`, `19:00`, `19:00:30` or `7:00PM`.
fn parse_time_of_day(text: &str) -> Option<Time> {
    [
        "%H:%M",
        "%H:%M:%S",
        "%H:%M:%S%.f",
        "%I%p",
        "%I:%M%p",
        "%I:%M:%S%p",
    ]
    .iter()
    .find_map(|pattern| Time::strptime(pattern, text).ok())
}

/// Returns the zero, one or two timestamps that a civil time maps to in `zone`.
fn resolve_civil_time(civil: DateTime, zone: &TimeZone) -> Vec<Timestamp> {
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
