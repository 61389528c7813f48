//! Times that were typed without seconds, and so may mean any moment in their minute.

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::{normalize_input, parse_relative_time, split_zone};

/// The digits of `1907`. A time with seconds has more, and so has a Unix time.
const HOUR_AND_MINUTE_DIGITS: usize = 4;

/// The minute that the operator typed. A suggested event gives it seconds only as an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TypedMinute(Timestamp);

impl TypedMinute {
    /// Returns the minute if `input`, which was parsed as `time`, has a time of day without seconds.
    #[must_use]
    pub fn of(input: &str, time: Timestamp) -> Option<Self> {
        let text = normalize_input(input);
        if parse_relative_time(&text, time, None).is_some() {
            return None;
        }
        // In every other format, only the name of a zone can follow the time of day.
        let (text, _) = split_zone(&text);
        let digits = |word: &str| word.bytes().filter(u8::is_ascii_digit).count();
        let time_of_day = text.rsplit([' ', 'T']).find(|word| digits(word) > 0)?;
        let has_seconds =
            time_of_day.matches(':').count() > 1 || digits(time_of_day) > HOUR_AND_MINUTE_DIGITS;
        (!has_seconds).then_some(Self(time))
    }

    pub(crate) fn start(self) -> Timestamp {
        self.0
    }

    pub(crate) fn contains(self, time: Timestamp) -> bool {
        (SignedDuration::ZERO..SignedDuration::from_mins(1)).contains(&time.duration_since(self.0))
    }
}

/// Writes `time`, which was parsed from `input`, so that it means the same whenever and wherever it
/// is read. It gets no seconds that were not typed.
#[must_use]
pub fn format_as_typed(input: &str, time: Timestamp) -> String {
    format_limit(time, TypedMinute::of(input, time))
}

/// Writes a request's time, without seconds if it was typed as a `minute`.
pub(crate) fn format_limit(time: Timestamp, minute: Option<TypedMinute>) -> String {
    match minute {
        Some(_) => format_as_minute(time),
        None => time.to_string(),
    }
}

/// Omits seconds of zero, with which a time would choose a scheduled point whatever it holds.
pub(crate) fn format_as_minute(time: Timestamp) -> String {
    if TimeZone::UTC.to_datetime(time).second() == 0 {
        time.strftime("%FT%RZ").to_string()
    } else {
        time.to_string()
    }
}
