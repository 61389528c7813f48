//! Tells the data that an etcd cluster had last from those that a restore has abandoned.

use jiff::Timestamp;

use super::observed::Observed;
use super::points::Points;
use crate::contract::recover::Way;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::ec2::volume::Volume;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::{Milestone, Record};
use crate::model::snapshot::OurSnapshot;

/// The life of an etcd cluster's present data.
pub(super) struct Timeline<'a> {
    points: &'a Points<'a>,
    abandoned: Vec<Abandoned>,
}

/// What etcd wrote in this period is not in its present data.
struct Abandoned {
    after: Timestamp,
    until: Timestamp,
}

impl<'a> Timeline<'a> {
    pub(super) fn of(points: &'a Points<'a>, records: &[Record]) -> Self {
        let mut abandoned = Vec::new();
        for record in records {
            abandoned.extend(abandoned_by_recovery(record, points.name()));
        }
        for volume in points.observed.live_volumes(points.name()) {
            if !records
                .iter()
                .any(|record| record.is_new_volume(&volume.id))
            {
                abandoned.extend(abandoned_by_hand(volume, points));
            }
        }
        Self { points, abandoned }
    }

    pub(super) fn has_time(&self, time: Timestamp) -> bool {
        let is_in = |period: &Abandoned| period.after < time && time <= period.until;
        !self.abandoned.iter().any(is_in)
    }

    /// Its points, whether they count or not. The newest is first.
    pub(super) fn points(&self) -> impl Iterator<Item = &'a RecoveryPoint> {
        self.points.all.iter().filter(|point| {
            let is_undone = point.snapshots.iter().any(|one| self.is_undone(one));
            self.has_time(point.slot.time()) && !is_undone
        })
    }

    /// Whether the snapshot's volume was retired in favour of an older one, as by `undo`.
    fn is_undone(&self, snapshot: &OurSnapshot) -> bool {
        let observed = self.points.observed;
        let Some(volume) = observed.volume(&snapshot.volume.id) else {
            return false;
        };
        let member = snapshot.lineage.member.as_str();
        let live = observed.live(self.points.name());
        volume.is_retired()
            && live
                .iter()
                .any(|live| live.member == member && live.volume.created < volume.created)
    }
}

/// The time for `--at` that takes these etcd clusters to the newest points of their timelines.
/// `None` if one has no point that counts.
pub(super) fn time_to_go_back_to<'n>(
    observed: &Observed,
    names: impl IntoIterator<Item = &'n EtcdCluster>,
) -> Option<Timestamp> {
    let records = observed.records();
    let mut times = Vec::new();
    for name in names {
        let points = Points::of(observed, &observed.snapshots, name);
        let timeline = Timeline::of(&points, &records);
        let newest = timeline.points().find(|point| point.counts())?;
        times.push(newest.slot.time());
    }
    times.into_iter().max()
}

fn abandoned_by_recovery(record: &Record, name: &EtcdCluster) -> Option<Abandoned> {
    let restored = record.intent.etcd.get(name)?;
    let started = record.when(Way::Forward, Milestone::Started)?;
    if restored.continued.is_some() {
        return None;
    }
    Some(match record.way() {
        Way::Forward => Abandoned {
            after: restored.point,
            until: started,
        },
        Way::Back => Abandoned {
            after: started,
            until: record
                .when(Way::Back, Milestone::Cut)
                .unwrap_or(Timestamp::MAX),
        },
    })
}

/// A restore by hand leaves no record. But its volumes name the snapshots that they were made from.
fn abandoned_by_hand(volume: &Volume, points: &Points<'_>) -> Option<Abandoned> {
    let source = volume.snapshot.as_ref()?;
    let source = points.observed.snapshot(source)?.ours()?;
    Some(Abandoned {
        after: source.slot.time(),
        until: volume.created,
    })
}
