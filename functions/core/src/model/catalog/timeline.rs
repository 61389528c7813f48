//! Distinguishes an etcd cluster's current history from the data that restores have abandoned.

use etcd_backup_contract::recover::Way;
use jiff::Timestamp;

use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::live_member_volumes;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::{Milestone, RecoveryRecord};
use crate::model::snapshot::ManagedSnapshot;

/// The history that led to an etcd cluster's current data.
pub(crate) struct DataTimeline<'a> {
    points: &'a [RecoveryPoint],
    volumes: &'a [Volume],
    /// The members' current volumes, each with its member's name.
    live: Vec<(&'a Volume, &'a str)>,
    abandoned: Vec<AbandonedRange>,
}

/// A time range whose writes are not part of etcd's current data.
struct AbandonedRange {
    after: Timestamp,
    until: Timestamp,
}

impl<'a> DataTimeline<'a> {
    /// `points` must be sorted newest first.
    pub(crate) fn new(
        id: &EtcdClusterId,
        points: &'a [RecoveryPoint],
        volumes: &'a [Volume],
        records: &[RecoveryRecord],
    ) -> Self {
        let live: Vec<_> = live_member_volumes(volumes, id).collect();
        let mut abandoned = Vec::new();
        for record in records.iter().filter(|record| record.cluster == id.cluster) {
            abandoned.extend(abandoned_by_recovery(record, &id.name));
        }
        for (volume, _) in &live {
            if !records
                .iter()
                .any(|record| record.is_new_volume(&volume.id))
            {
                abandoned.extend(abandoned_by_manual_restore(volume, points));
            }
        }
        Self {
            points,
            volumes,
            live,
            abandoned,
        }
    }

    pub(crate) fn contains(&self, time: Timestamp) -> bool {
        let is_within = |range: &AbandonedRange| range.after < time && time <= range.until;
        !self.abandoned.iter().any(is_within)
    }

    /// Returns the recovery points on this timeline, newest first, including unusable ones.
    pub(crate) fn points(&self) -> impl Iterator<Item = &'a RecoveryPoint> {
        self.points
            .iter()
            .filter(|point| self.abandoned_at(point).is_none())
    }

    /// Returns when all of the point's volumes were left behind with their data, if they were.
    pub(super) fn discarded_at(&self, point: &RecoveryPoint) -> Option<Timestamp> {
        self.abandoned_at(point)
            .filter(|_| !self.has_live_volume(point))
    }

    fn abandoned_at(&self, point: &RecoveryPoint) -> Option<Timestamp> {
        if point
            .snapshots
            .iter()
            .any(|snapshot| self.is_undone(snapshot))
        {
            // An undo records no time, but it came before the next backup.
            let mut later = self
                .points
                .iter()
                .rev()
                .filter(|later| later.slot > point.slot);
            let next = later.find(|later| self.has_live_volume(later));
            return Some(next.map_or(Timestamp::MAX, |next| next.slot.time()));
        }
        // Compare the range's end with the point's actual start time, because the point's slot can
        // be earlier than the restore that created its volumes.
        let is_within = |range: &&AbandonedRange| {
            range.after < point.slot.time() && point.started() <= range.until
        };
        self.abandoned
            .iter()
            .filter(is_within)
            .map(|range| range.until)
            .min()
    }

    fn has_live_volume(&self, point: &RecoveryPoint) -> bool {
        let mut snapshots = point.snapshots.iter();
        snapshots.any(|snapshot| {
            self.live
                .iter()
                .any(|(live, _)| live.id == snapshot.volume.id)
        })
    }

    /// Returns whether the snapshot's volume was retired in favor of an older one, as in an undo.
    fn is_undone(&self, snapshot: &ManagedSnapshot) -> bool {
        let listed = self
            .volumes
            .iter()
            .find(|volume| volume.id == snapshot.volume.id);
        let existed_at = match listed {
            Some(volume) if volume.is_retired() => volume.created,
            // The restored volume may have been deleted since, and not every listing has it.
            None if !snapshot.volume.created_blank => snapshot.started,
            _ => return false,
        };
        let member = snapshot.member_ref.member.as_str();
        let mut live = self.live.iter();
        live.any(|(volume, name)| *name == member && volume.created < existed_at)
    }
}

fn abandoned_by_recovery(record: &RecoveryRecord, name: &EtcdCluster) -> Option<AbandonedRange> {
    let restored = record.intent.etcd.get(name)?;
    let started = record.reached_at(Way::Forward, Milestone::Started)?;
    if restored.rebuild.is_some() {
        return None;
    }
    Some(match record.direction() {
        Way::Forward => AbandonedRange {
            after: restored.point,
            until: started,
        },
        Way::Back => AbandonedRange {
            after: started,
            until: record
                .reached_at(Way::Back, Milestone::Cutover)
                .unwrap_or(Timestamp::MAX),
        },
    })
}

/// Returns the range abandoned by a manual restore. There is no record, so it is derived from the
/// volume's source snapshot.
fn abandoned_by_manual_restore(
    volume: &Volume,
    points: &[RecoveryPoint],
) -> Option<AbandonedRange> {
    let source = volume.snapshot.as_ref()?;
    let mut snapshots = points.iter().flat_map(RecoveryPoint::all_snapshots);
    Some(AbandonedRange {
        after: snapshots
            .find(|snapshot| snapshot.id == *source)?
            .slot
            .time(),
        until: volume.created,
    })
}
