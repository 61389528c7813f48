//! The slot: the scheduled time to which a snapshot belongs.

use std::fmt;

use etcd_backup_contract::humanize::format_utc;
use jiff::{SignedDuration, Timestamp};
use serde::{Serialize, Serializer};

const SECONDS_PER_DAY: i64 = 24 * 60 * 60;
/// The maximum amount by which Lambda's clock may be ahead of EC2's.
pub(crate) const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_secs(5);

/// A recovery point's time: the scheduled time rounded down to the backup interval, in whole UTC
/// seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot(Timestamp);

impl Slot {
    /// Creates the slot for a manual backup by truncating `time` to whole seconds.
    #[must_use]
    pub fn at(time: Timestamp) -> Self {
        Self(Timestamp::from_second(time.as_second()).unwrap_or(time))
    }

    /// Parses an RFC 3339 timestamp, as stored in the `etcd-backup/recovery-point` tag.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        text.parse().ok().map(Self::at)
    }

    /// Returns the slot's timestamp.
    #[must_use]
    pub fn time(self) -> Timestamp {
        self.0
    }

    /// Returns the time elapsed from `older` to this slot.
    #[must_use]
    pub fn since(self, older: Self) -> SignedDuration {
        self.0.duration_since(older.0)
    }

    /// Formats the time as a summary writes it. `Display` gives the form of tags and events.
    #[must_use]
    pub fn readable(self) -> String {
        format_utc(self.0)
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Serialize for Slot {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The interval between slots (`SLOT`). It divides 24 hours evenly, so every day has the same
/// slots.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SlotInterval {
    seconds: i64,
}

impl SlotInterval {
    /// A three-hour interval.
    pub const THREE_HOURS: Self = Self {
        seconds: SECONDS_PER_DAY / 8,
    };
    /// A one-day interval, starting at midnight UTC.
    pub const DAY: Self = Self {
        seconds: SECONDS_PER_DAY,
    };

    /// Creates an interval, or returns `None` unless `length` is a whole number of seconds that
    /// divides 24 hours.
    #[must_use]
    pub const fn new(length: SignedDuration) -> Option<Self> {
        let seconds = length.as_secs();
        let divides_day =
            seconds > 0 && length.subsec_nanos() == 0 && SECONDS_PER_DAY % seconds == 0;
        if divides_day {
            Some(Self { seconds })
        } else {
            None
        }
    }

    /// Returns the interval's duration.
    #[must_use]
    pub fn length(self) -> SignedDuration {
        SignedDuration::from_secs(self.seconds)
    }

    /// Returns the age above which the newest recovery point is overdue.
    pub(crate) fn max_point_age(self) -> SignedDuration {
        self.length() * 3
    }

    /// Returns the slot that contains the scheduled time.
    #[must_use]
    pub fn slot(self, scheduled: Timestamp) -> Slot {
        // The epoch is at midnight and timestamps ignore leap seconds, so intervals counted from
        // the epoch align with days.
        let start = scheduled.as_second().div_euclid(self.seconds) * self.seconds;
        match Timestamp::from_second(start) {
            Ok(start) => Slot(start),
            Err(_) => Slot::at(scheduled),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slot(period: SignedDuration, time: &str) -> String {
        SlotInterval::new(period)
            .expect("a period")
            .slot(time.parse().expect("a time"))
            .to_string()
    }

    #[test]
    fn late_delivery_rounds_down_to_slot() {
        let hour = SignedDuration::from_hours(1);
        assert_eq!(slot(hour, "2026-11-23T02:59:59.9Z"), "2026-11-23T02:00:00Z");
        assert_eq!(slot(hour, "2026-11-23T02:00:00Z"), "2026-11-23T02:00:00Z");
        assert_eq!(
            slot(SignedDuration::from_hours(6), "2026-11-23T17:10:00Z"),
            "2026-11-23T12:00:00Z"
        );
        assert_eq!(
            slot(SignedDuration::from_mins(15), "1969-12-31T23:59:00Z"),
            "1969-12-31T23:45:00Z"
        );
    }

    #[test]
    fn daily_slot_starts_at_midnight() {
        let day = |time: &str| {
            SlotInterval::DAY
                .slot(time.parse().expect("a time"))
                .to_string()
        };
        assert_eq!(day("2026-11-23T00:00:00Z"), "2026-11-23T00:00:00Z");
        assert_eq!(day("2026-11-23T23:59:59Z"), "2026-11-23T00:00:00Z");
        assert_eq!(day("1969-12-31T23:59:59Z"), "1969-12-31T00:00:00Z");
    }

    #[test]
    fn interval_must_divide_24_hours() {
        for good in [1, 60, 900, 3600, 86_400] {
            assert!(
                SlotInterval::new(SignedDuration::from_secs(good)).is_some(),
                "{good}"
            );
        }
        for bad in [0, -3600, 7 * 3600, 86_401, 172_800] {
            assert!(
                SlotInterval::new(SignedDuration::from_secs(bad)).is_none(),
                "{bad}"
            );
        }
        assert!(SlotInterval::new(SignedDuration::from_millis(1500)).is_none());
    }
}
