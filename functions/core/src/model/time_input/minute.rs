//! Times that were typed without seconds, and so may mean any moment in their minute.

use jiff::{SignedDuration, Timestamp};

use super::{normalize_input, split_zone};

/// The minute that the operator typed. Every time in a suggested event has seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TypedMinute(Timestamp);

impl TypedMinute {
    /// Returns the minute if `input`, which was parsed as `time`, has a time of day without seconds.
    #[must_use]
    pub fn of(input: &str, time: Timestamp) -> Option<Self> {
        let text = normalize_input(input);
        let (text, _) = split_zone(&text);
        let lacks_seconds = match text.matches(':').count() {
            0 => text.contains("AM") || text.contains("PM") || is_short_basic_format(text),
            colons => colons == 1,
        };
        lacks_seconds.then_some(Self(time))
    }

    pub(crate) fn start(self) -> Timestamp {
        self.0
    }

    pub(crate) fn contains(self, time: Timestamp) -> bool {
        (SignedDuration::ZERO..SignedDuration::from_mins(1)).contains(&time.duration_since(self.0))
    }
}

/// Returns whether the text ends in ISO 8601's `T13` or `T1307`.
fn is_short_basic_format(text: &str) -> bool {
    text.rsplit_once('T').is_some_and(|(_, time)| {
        let digits = time.bytes().take_while(u8::is_ascii_digit).count();
        matches!(digits, 2 | 4)
    })
}

/// Writes `time`, which was parsed from `input`, so that it means the same whenever and wherever it
/// is read. It gets no seconds that were not typed.
#[must_use]
pub fn format_as_typed(input: &str, time: Timestamp) -> String {
    match TypedMinute::of(input, time) {
        Some(_) => time.strftime("%FT%RZ").to_string(),
        None => time.to_string(),
    }
}
