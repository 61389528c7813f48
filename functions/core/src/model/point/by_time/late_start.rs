//! A scheduled point is named after its hour, and `at` on that hour selects it. Its snapshots start
//! later, so they can hold the damage of a job that ran on the hour.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::humanize::format_utc;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::{SignedDuration, Timestamp};

use super::PointTiming;
use crate::model::point::usable::is_at_or_before;

const SECONDS_PER_MINUTE: i64 = 60;

/// The point that `at` names has snapshots that started after that time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LateStart {
    at: Timestamp,
    started: Timestamp,
    /// The newest point that has no data from after `at`.
    before: Option<Timestamp>,
}

impl LateStart {
    /// Returns `None` unless `at` names one of the points, and its snapshots started later. A time
    /// with seconds names a manual backup, which the operator can only have chosen on purpose.
    pub fn find(
        at: Timestamp,
        points: impl IntoIterator<Item = impl Into<PointTiming>>,
    ) -> Option<Self> {
        if at.as_second() % SECONDS_PER_MINUTE != 0 {
            return None;
        }
        let mut started = None;
        let mut before = None;
        for point in points {
            let point: PointTiming = point.into();
            if point.slot == at {
                started = started.max(point.last_start);
            } else if point.may_be_usable && is_at_or_before(at, point.slot, point.last_start) {
                before = before.max(Some(point.slot));
            }
        }
        // Times are shown to the second.
        let started = started.filter(|it| it.duration_since(at) >= SignedDuration::from_secs(1))?;
        Some(Self {
            at,
            started,
            before,
        })
    }

    /// Says when the snapshots started, and names the point before. It has no final period.
    #[must_use]
    pub fn describe(&self) -> Text {
        let (at, started) = (format_utc(self.at), format_utc(self.started));
        let before = match self.before {
            Some(before) => format!("The point before is {}", format_utc(before)),
            None => "There is no usable point before it".to_owned(),
        };
        text![
            "recovery point {at} has writes up to {started}, when its snapshots started. ",
            before
        ]
    }

    /// Returns the same as a warning.
    #[must_use]
    pub fn warning(&self) -> Warning {
        Warning::new(WarningType::PointStartedLater, self.describe())
    }
}
