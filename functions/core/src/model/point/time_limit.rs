//! The `at` field, which limits a request to the recovery points up to a time.

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, printable, text};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::recovery_point::RecoveryPoint;
use super::usable::is_at_or_before;
use crate::model::ec2::fields::PointSelector;
use crate::model::ec2::slot::{MAX_CLOCK_SKEW, Slot};
use crate::model::time_input::{
    ParseTimeError, TypedMinute, format_as_typed, parse_rollback_time, parse_time,
};

/// Parses an event's `at` field. A time without an offset is in UTC.
pub fn parse_at(input: Option<&str>, now: Timestamp) -> Result<Option<Timestamp>, Text> {
    parse_time_field(field!(recover.at), input, now)
}

/// Parses a field that has the format of `at`.
pub(crate) fn parse_time_field(
    field: FieldName,
    input: Option<&str>,
    now: Timestamp,
) -> Result<Option<Timestamp>, Text> {
    let Some(input) = input else { return Ok(None) };
    match parse_time(input, now, Some(&TimeZone::UTC)) {
        Ok(at) => Ok(Some(at)),
        Err(reason) => Err(time_error(field, input, &reason)),
    }
}

/// Refuses the `at` of a new restore or recovery if it was [probably not meant](parse_rollback_time).
pub fn check_rollback_time(input: Option<&str>, now: Timestamp) -> Result<(), Text> {
    let Some(input) = input else { return Ok(()) };
    match parse_rollback_time(input, now, Some(&TimeZone::UTC)) {
        Ok(_) => Ok(()),
        Err(reason) => Err(time_error(field!(recover.at), input, &reason)),
    }
}

/// Returns the minute that an event's `at` names, if it has no seconds.
pub(crate) fn typed_minute(input: Option<&str>, now: Timestamp) -> Option<TypedMinute> {
    TypedMinute::of(input?, parse_at(input, now).ok()??)
}

fn time_error(field: FieldName, input: &str, reason: &ParseTimeError) -> Text {
    field_error(field, format!("`{}` {reason}", printable::value(input)))
}

/// Resolves a valid event's relative times, which would otherwise be later in each suggested event.
pub(crate) fn with_absolute_times(mut event: Event, now: Timestamp) -> Event {
    for field in [&mut event.at, &mut event.next_at].into_iter().flatten() {
        if let Ok(Some(time)) = parse_at(Some(field), now) {
            *field = format_as_typed(field, time);
        }
    }
    for part in event.also.iter_mut().flatten() {
        *part = with_absolute_times(part.clone(), now);
    }
    event
}

/// Parses `at` for an event that can also name its recovery point.
pub(crate) fn parse_time_limit(
    input: Option<&str>,
    point: PointSelector,
    now: Timestamp,
) -> Result<Option<Timestamp>, Text> {
    if input.is_some() && point != PointSelector::Latest {
        let reason = text![
            "cannot be combined with ",
            field!(restore.recovery_point),
            "; omit one of them"
        ];
        return Err(field_error(field!(restore.at), reason));
    }
    parse_at(input, now)
}

/// Returns whether `at` names the recovery point, or the point has no data from after it.
pub(crate) fn is_within_time_limit(point: &RecoveryPoint, at: Option<Timestamp>) -> bool {
    at.is_none_or(|at| is_at_or_before(at, point.slot.time(), point.last_start()))
}

/// Returns " up to" and the time for use in a sentence, or an empty string if there is no limit.
pub(crate) fn describe_time_limit(at: Option<Timestamp>) -> String {
    match at {
        Some(at) => format!(" up to {}", Slot::at(at).readable()),
        None => String::new(),
    }
}

/// Warns if the requested time is in the future, as happens when an operator east of UTC enters a
/// local time. A future time selects the newest point, which may already contain the damage.
pub(crate) fn future_time_warning(at: Option<Timestamp>, now: Timestamp) -> Option<Warning> {
    let at = at?;
    if at.duration_since(now) <= MAX_CLOCK_SKEW {
        return None;
    }
    let (at, now) = (Slot::at(at), Slot::at(now));
    let message = text![
        field!(recover.at),
        " is {at}, which is in the future, so it selects the newest recovery point. It is now \
         {now}. Both times are UTC: check the time zone"
    ];
    Some(Warning::new(WarningType::TimeInFuture, message))
}

/// Returns a caution if `at` is a time of day that has not come yet today, and so means yesterday.
/// That happens when an operator east of UTC enters a local time.
#[must_use]
pub fn yesterday_caution(at: Option<&str>, now: Timestamp) -> Option<String> {
    let at = at?;
    let meant = parse_time(at, now, Some(&TimeZone::UTC)).ok()?;
    let today = parse_time(&format!("today {at}"), now, Some(&TimeZone::UTC)).ok()?;
    let meant = meant.to_zoned(TimeZone::UTC);
    let is_yesterday = today > now && meant.date() < now.to_zoned(TimeZone::UTC).date();
    is_yesterday.then(|| {
        let time = meant.strftime("%H:%M");
        format!("`at` was taken as yesterday at {time} UTC: check the time zone.")
    })
}
