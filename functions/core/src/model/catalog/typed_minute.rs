//! Applies the rules about a typed time to the data that a restore can use.

use etcd_backup_contract::advice::Text;
use jiff::Timestamp;

use super::{DataCatalog, DataEntry, DataRequest};
use crate::model::ec2::slot::Slot;
use crate::model::point::by_time::{LateStart, LaterInMinute, PointTiming};
use crate::model::time_input::TypedMinute;

/// Returns the question if any of these catalogs has a point later in the minute, unless the minute is
/// within a new etcd. `answer` builds the request for an exact time.
pub(crate) fn minute_question<'a, Answer: Into<Text>>(
    minute: TypedMinute,
    catalogs: impl IntoIterator<Item = &'a DataCatalog>,
    answer: impl Fn(Timestamp) -> Answer,
) -> Option<Text> {
    let up_to_start = DataRequest::up_to(Some(minute.start()), Some(minute));
    let mut points = Vec::new();
    let mut earlier = None;
    for catalog in catalogs {
        let best = catalog.recommend(&up_to_start);
        // An exact time would also answer the question about that etcd.
        if best
            .as_ref()
            .is_some_and(|best| catalog.asks_between_etcds(best, &up_to_start))
        {
            return None;
        }
        let own: Vec<PointTiming> = catalog.entries.iter().filter_map(timing).collect();
        if LaterInMinute::find(minute, own.iter().copied()).is_some() {
            points.extend(own);
            earlier = earlier.max(best.map(|best| best.entry.time));
        }
    }
    Some(LaterInMinute::find(minute, points)?.question(earlier, answer))
}

/// Returns one note for all these catalogs, if the point that the limit names started later. The point
/// before is the one that a restore would recommend.
pub(crate) fn late_start<'a>(
    wanted: &DataRequest,
    catalogs: impl IntoIterator<Item = &'a DataCatalog>,
) -> Option<LateStart> {
    let at = wanted.limit?;
    let up_to_time = DataRequest::up_to(wanted.limit, wanted.minute);
    let mut entries = Vec::new();
    for catalog in catalogs {
        // Whoever asks for the data before a new etcd wants its latest writes.
        let later = catalog.newer_than(at).filter_map(timing);
        let next = later.filter(|it| it.may_be_usable).last();
        let has_new_etcd = |time| catalog.lineage.has_new_etcd_in(Slot::at(time));
        if wanted.chooses(at) && !has_new_etcd(at) && next.is_some_and(|it| has_new_etcd(it.slot)) {
            continue;
        }
        let before = catalog.recommend_among(|entry| entry.time < at, &up_to_time);
        entries.extend(before.as_ref().map(|best| best.entry));
        // If `at` is in a new etcd, the point before is that etcd's.
        let answers = before
            .iter()
            .flat_map(|best| &best.rival)
            .flat_map(|it| &it.answers);
        entries.extend(answers.filter_map(|answer| catalog.point(Slot::at(answer.time))));
        entries.extend(catalog.entries.iter().filter(|entry| entry.time == at));
    }
    LateStart::find(at, entries.into_iter().filter_map(timing))
}

/// Returns `None` for an entry that is no recovery point.
fn timing(entry: &DataEntry) -> Option<PointTiming> {
    Some(PointTiming {
        slot: entry.point?.time(),
        last_start: Some(entry.last_start),
        may_be_usable: entry.need.may_be_usable(),
    })
}
