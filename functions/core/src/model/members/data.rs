//! Whether a member's volume has its data, or is a blank one that kops has made in its place.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::OurSnapshot;

/// If `verify` has read nothing for so long, it does not tell whether a volume has data.
const READ_WITHIN: SignedDuration = SignedDuration::from_hours(7 * 24);

/// The newest point that shows which volumes had data: the newest one in which `verify` found the
/// same etcd on each volume. A backup of blank volumes counts too until it is read, and must not hide
/// the loss. `points` are sorted newest first.
pub(crate) fn with_data(points: &[RecoveryPoint]) -> Option<&RecoveryPoint> {
    let newest = points.iter().find(|point| point.counts())?;
    for point in points {
        if newest.slot.since(point.slot) >= READ_WITHIN {
            break;
        }
        if point.counts() && has_one_etcd_on_each_volume(point) {
            return Some(point);
        }
    }
    Some(newest)
}

fn has_one_etcd_on_each_volume(point: &RecoveryPoint) -> bool {
    let cluster_ids: Option<BTreeSet<Option<u64>>> = point
        .chosen()
        .values()
        .map(|snapshot| Some(snapshot.position()?.cluster))
        .collect();
    cluster_ids.is_some_and(|ids| ids.iter().flatten().count() <= 1)
}

/// Whether a member's volume can have its data. `before` are the snapshots of the point
/// [`with_data`].
pub(super) fn has_data(
    member: &Member,
    volume: &Volume,
    before: &BTreeMap<&Member, &OurSnapshot>,
    points: &[RecoveryPoint],
) -> bool {
    if volume.is_leaving() || volume.state == VolumeState::Error {
        return false;
    }
    let is_blank_replacement = before
        .get(member)
        .is_some_and(|before| before.volume.id != volume.id && is_blank(volume, before.started));
    if !is_blank_replacement {
        return true;
    }
    // It has joined if it shares its etcd with one of the earlier volumes.
    let own = etcds_on(&volume.id, points);
    before
        .values()
        .any(|earlier| !etcds_on(&earlier.volume.id, points).is_disjoint(&own))
}

/// The cluster ids that `verify` has found on this volume. Their points need not count, because
/// another member may be lost or damaged.
pub(super) fn etcds_on(volume: &VolumeId, points: &[RecoveryPoint]) -> BTreeSet<Option<u64>> {
    points
        .iter()
        .flat_map(|point| &point.snapshots)
        .filter(|snapshot| snapshot.volume.id == *volume)
        .filter_map(OurSnapshot::position)
        .map(|position| position.cluster)
        .collect()
}

/// Whether the volume was made blank after this moment. kops does that when it finds no volume for
/// a member.
pub(crate) fn is_blank(volume: &Volume, after: Timestamp) -> bool {
    volume.snapshot.is_none() && volume.created > after
}
