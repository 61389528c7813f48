//! Asks which recovery point a time without seconds means. An operator who pinned a point at
//! 07:49:21 types `07:49`, but so does one whose incident began in that minute.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::humanize::format_utc;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::{DataCatalog, DataEntry, DataNeed, DataRequest};
use crate::model::time_input::TypedMinute;

/// Returns the question if any of these catalogs has a point later in the minute. `answer` builds
/// the request for an exact time.
pub(crate) fn minute_question<'a, Answer: Into<Text>>(
    minute: TypedMinute,
    catalogs: impl IntoIterator<Item = &'a DataCatalog>,
    answer: impl Fn(Timestamp) -> Answer,
) -> Option<Text> {
    let up_to_start = DataRequest {
        limit: Some(minute.start()),
        ..DataRequest::default()
    };
    let mut later = BTreeSet::new();
    let mut earlier = None;
    for catalog in catalogs {
        for entry in catalog.entries.iter().filter(|it| it.is_later_in(minute)) {
            later.insert(entry.time);
            earlier = earlier.max(catalog.recommend(&up_to_start).map(|best| best.entry.time));
        }
    }
    if later.is_empty() {
        return None;
    }

    let times: Vec<String> = later.iter().rev().copied().map(format_utc).collect();
    let (typed, times) = (format_utc(minute.start()), times.join(" or "));
    let mut question = text![
        "Decide whether {typed} means the point {times}, which was taken later in that minute"
    ];
    let option = |point, at| text!["For ", format_utc(point), ", ", answer(at).into()];
    let mut options: Vec<Text> = later.iter().rev().map(|&at| option(at, at)).collect();
    if let Some(earlier) = earlier {
        question.push(text![", or the point ", format_utc(earlier)]);
        options.push(option(earlier, minute.start()));
    }
    Some(Text::question(question, Text::join(options, ". ")))
}

impl DataEntry {
    /// Returns whether this is a point that only the missing seconds exclude. Lists show its time,
    /// and EC2 shows when its snapshots started.
    fn is_later_in(&self, minute: TypedMinute) -> bool {
        let may_be_usable = !matches!(self.need, DataNeed::Corrupt | DataNeed::Quorum);
        self.point.is_some()
            && may_be_usable
            && !self.is_within(Some(minute.start()))
            && (minute.contains(self.time) || minute.contains(self.last_start))
    }
}
