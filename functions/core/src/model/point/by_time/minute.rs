//! The recovery points that a time without seconds may mean. An operator who pinned a point at
//! 07:49:21 types `07:49`, but so does one whose incident began in that minute.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::humanize::format_utc;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::PointTiming;
use crate::model::point::usable::is_at_or_before;
use crate::model::time_input::TypedMinute;

/// The points that a typed minute excludes only because it has no seconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LaterInMinute {
    minute: TypedMinute,
    /// Never empty.
    slots: BTreeSet<Timestamp>,
}

impl LaterInMinute {
    /// Returns `None` if no point was taken later in the minute.
    pub fn find(
        minute: TypedMinute,
        points: impl IntoIterator<Item = impl Into<PointTiming>>,
    ) -> Option<Self> {
        let mut slots = BTreeSet::new();
        for point in points {
            let point: PointTiming = point.into();
            let is_excluded = !is_at_or_before(minute.start(), point.slot, point.last_start);
            // Lists show the point's slot, and EC2 shows when its snapshots started.
            let is_in_minute = minute.contains(point.slot)
                || point.last_start.is_some_and(|start| minute.contains(start));
            if point.may_be_usable && is_excluded && is_in_minute {
                slots.insert(point.slot);
            }
        }
        (!slots.is_empty()).then_some(Self { minute, slots })
    }

    /// Returns the times that name the points, newest first.
    pub fn points(&self) -> impl Iterator<Item = Timestamp> {
        self.slots.iter().rev().copied()
    }

    /// Names the points, for a command that only reads and so does not ask.
    #[must_use]
    pub fn describe(&self) -> Text {
        let (typed, later) = (format_utc(self.minute.start()), self.list());
        text!["{typed} may also mean the point {later}, which was taken later in that minute"]
    }

    /// Asks which point is meant. `earlier` is the point that the start of the minute selects, if
    /// any. `answer` builds the request for an exact time.
    pub fn question<Answer: Into<Text>>(
        &self,
        earlier: Option<Timestamp>,
        answer: impl Fn(Timestamp) -> Answer,
    ) -> Text {
        let (typed, later) = (format_utc(self.minute.start()), self.list());
        let mut question = text![
            "Decide whether {typed} means the point {later}, which was taken later in that minute"
        ];
        let option = |point, at| text!["For ", format_utc(point), ", ", answer(at).into()];
        let mut options: Vec<Text> = self.points().map(|at| option(at, at)).collect();
        if let Some(earlier) = earlier {
            question.push(text![", or the point ", format_utc(earlier)]);
            options.push(option(earlier, self.minute.start()));
        }
        Text::question(question, Text::join(options, ". "))
    }

    fn list(&self) -> String {
        let times: Vec<String> = self.points().map(format_utc).collect();
        times.join(" or ")
    }
}
