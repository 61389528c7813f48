//! Parses time flags, and tells the user which time zone was assumed.

use std::env;

use etcd_backup_contract::advice::field_error;
use etcd_backup_contract::field;
use etcd_backup_contract::fields::FieldName;
use etcd_backup_core::model::time_input::parse_rollback_time;
use etcd_backup_core::model::time_input::{ParseTimeError, parse_start_time, parse_time};
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::time;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::command_line::flag_name;
use super::screen::time_string;
use super::session::CliSession;

/// Parses a time flag's value, defaulting to the local time zone.
pub(super) fn parse_time_flag(
    flag: FieldName,
    input: &str,
    now: Timestamp,
) -> Result<Timestamp, OperationError> {
    parse_in_zone(local_zone().as_ref(), flag, input, now)
        .map_err(|reason| flag_error(flag, input, &reason))
}

/// Refuses the `--at` of a new restore or recovery if it was probably not meant.
pub(super) fn check_rollback_flag(input: &str, now: Timestamp) -> Result<(), OperationError> {
    match parse_rollback_time(input, now, local_zone().as_ref()) {
        Ok(_) => Ok(()),
        Err(reason) => Err(flag_error(field!(restore.at), input, &reason)),
    }
}

fn flag_error(flag: FieldName, input: &str, reason: &ParseTimeError) -> OperationError {
    OperationError::invalid(field_error(flag, format!("`{input}` {reason}")))
}

fn parse_in_zone(
    zone: Option<&TimeZone>,
    flag: FieldName,
    input: &str,
    now: Timestamp,
) -> Result<Timestamp, ParseTimeError> {
    if flag == field!(objects.since) {
        parse_start_time(input, now, zone)
    } else {
        parse_time(input, now, zone)
    }
}

fn local_zone() -> Option<TimeZone> {
    match TimeZone::try_system() {
        Ok(zone) => Some(zone),
        // Containers often have no time zone. Default to UTC, as the C library does.
        Err(_) if env::var_os("TZ").is_none() => Some(TimeZone::UTC),
        Err(_) => None,
    }
}

/// Returns a note that converts a UTC time to local time, or `None` if the local zone is UTC or
/// unknown.
pub(super) fn local_time_note(time: Timestamp) -> Option<String> {
    let local = time.to_zoned(local_zone()?);
    let (utc, local_time) = (time.strftime("%H:%M"), local.strftime("%H:%M %Z"));
    (!local.offset().is_zero())
        .then(|| format!("Times are in UTC. {utc} UTC is {local_time} local time"))
}

impl CliSession {
    /// Parses a time flag. If the value has no time zone, prints how it was interpreted, because
    /// all output is in UTC.
    pub(super) fn parse_time(
        &self,
        flag: FieldName,
        input: &str,
        now: Timestamp,
    ) -> Result<Timestamp, OperationError> {
        let time = parse_time_flag(flag, input, now)?;
        if parse_in_zone(None, flag, input, now) == Err(ParseTimeError::NoZone)
            && self.options.format().is_none()
            && let Some(zone) = local_zone()
        {
            let zone = zone.to_offset_info(time).abbreviation().to_owned();
            let (flag, interpreted) = (flag_name(flag.as_str()), time_string(time, now));
            self.spinner.note(&format!(
                "--{flag} is read in your time zone ({zone}). That is {interpreted}."
            ));
        }
        Ok(time)
    }

    /// Parses an optional time flag into an event field.
    pub(super) fn parse_time_field(
        &self,
        flag: FieldName,
        input: Option<&str>,
    ) -> Result<Option<String>, OperationError> {
        let Some(input) = input else {
            return Ok(None);
        };
        Ok(Some(self.parse_time(flag, input, time::now())?.to_string()))
    }

    /// Prints a note if the flag's value has no time zone, and is therefore read in UTC like an
    /// event field.
    pub(super) fn note_implicit_utc(&self, flag: FieldName, input: &str) {
        let has_no_zone = parse_time(input, time::now(), None) == Err(ParseTimeError::NoZone);
        if has_no_zone && self.options.format().is_none() {
            let flag = flag_name(flag.as_str());
            self.spinner
                .note(&format!("--{flag} has no time zone, so it is read in UTC."));
        }
    }
}
