//! Links a region's data to the scheduled copies from another region.
//!
//! Each region runs its own etcd, and so has its own lineage. A failover joins the two at the copy
//! that it restored. Times alone cannot say which has the wanted data, because a region that returns
//! after a failover goes on taking snapshots of its stale volumes.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::{Branch, Continuity, Line, Lineage, Origin};
use crate::model::ec2::ids::{EtcdClusterId, Region};
use crate::model::ec2::slot::Slot;
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::raft::RaftPosition;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::scheduled_copy::copies_by_region;

/// An etcd cluster's trusted copies from one region, in their originals' place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CopiedPoints {
    pub region: Region,
    /// Newest first.
    pub points: Vec<RecoveryPoint>,
}

impl CopiedPoints {
    /// Groups the scheduled copies among these snapshots.
    pub(crate) fn by_etcd_cluster(snapshots: &[Snapshot]) -> BTreeMap<EtcdClusterId, Vec<Self>> {
        let mut grouped: BTreeMap<EtcdClusterId, Vec<Self>> = BTreeMap::new();
        for (region, copies) in copies_by_region(snapshots) {
            let trusted = copies.iter().filter_map(Snapshot::to_managed).collect();
            for (id, points) in group_points(trusted) {
                let region = region.clone();
                grouped.entry(id).or_default().push(Self { region, points });
            }
        }
        grouped
    }

    pub(crate) fn of(id: &EtcdClusterId, snapshots: &[Snapshot]) -> Vec<Self> {
        let mut all = Self::by_etcd_cluster(snapshots);
        all.remove(id).unwrap_or_default()
    }
}

/// The copy from which a failover created this region's volumes.
#[derive(Debug, Clone)]
pub(crate) struct RestoredCopy {
    pub region: Region,
    pub slot: Slot,
    /// The most advanced member's position, if the copy is verified.
    pub(super) position: Option<RaftPosition>,
}

/// Which region has the wanted data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WantedRegion {
    This,
    Source,
    /// Both may have written since a failover, or nothing links them.
    Unknown,
}

/// The last point that may have writes which the point before it lacks.
#[derive(Clone, Copy)]
pub(crate) struct LastWrites {
    pub slot: Slot,
    /// The last verified revision, with the first point that has it.
    pub revision: Option<(i64, Slot)>,
    /// The time after which etcd made these writes.
    after: Timestamp,
    until: Timestamp,
}

impl Lineage {
    /// Compares this region's data with the lineage of the copies from `region`.
    pub(crate) fn wanted_region(
        &self,
        region: &Region,
        copies: &Self,
        as_of: Option<Timestamp>,
    ) -> WantedRegion {
        let local = self.branch(as_of);
        let (own, source) = (local.last_writes(), copies.branch(as_of).last_writes());
        if let Some((_, restored_at)) = local.failover_from(region) {
            let is_wiped = local.ends_in_new_etcd();
            if own.is_none() && !self.is_attached && !is_wiped {
                // No etcd has run here, so the failover has discarded nothing.
                return WantedRegion::Source;
            }
            if source.is_none_or(|source| source.until <= restored_at) {
                return WantedRegion::This;
            }
            if own.is_none() && is_wiped {
                return WantedRegion::Source;
            }
        }
        let has_moved_on = own.zip(source).is_some_and(|(own, source)| {
            let mut later = self.points.range(own.slot..);
            source.after > own.until && later.any(|(_, point)| point.ends_cluster)
        });
        if has_moved_on {
            WantedRegion::Source
        } else {
            WantedRegion::Unknown
        }
    }

    /// Records a failover in the lineage of its copies. Like any restore, it discards the writes
    /// that its point lacks.
    pub(crate) fn add_failover(&mut self, restored: Slot, time: Timestamp) {
        let Some(point) = self.points.get(&restored) else {
            return;
        };
        self.lines.push(Line::new(Origin::Fork {
            parent: point.line,
            until: restored.time(),
            replaced: self.current_line(),
        }));
        self.moves.retain(|(moved, _)| *moved <= time);
        self.moves.push((time, self.lines.len() - 1));
    }
}

impl<'a> Branch<'a> {
    /// Returns the copy that the branch descends from, if it is from `region`, and the time of the
    /// last restore. That restore is the operator's latest choice between the regions.
    pub(crate) fn failover_from(&self, region: &Region) -> Option<(Slot, Timestamp)> {
        let copy = self.restored_copy().filter(|copy| copy.region == *region)?;
        let wanted = self.wanted_line();
        let (time, _) = self.lineage.moves.iter().find(|(_, to)| *to == wanted)?;
        Some((copy.slot, *time))
    }

    /// Returns `None` if no point has more than the copy that the branch descends from. The writes of
    /// a new etcd that nobody has accepted do not count.
    pub(crate) fn last_writes(&self) -> Option<LastWrites> {
        let progress = |position: &RaftPosition| (position.revision, position.commit);
        let restored = self.restored_copy().and_then(|copy| copy.position.as_ref());
        let mut known = restored.map(progress);
        let mut previous = None;
        let (mut verified, mut unverified) = (None, None);
        for (&slot, point) in &self.lineage.points {
            let is_unwanted = matches!(
                self.continuity(slot),
                Continuity::Replaced | Continuity::Discarded
            );
            let is_later = self.as_of.is_some_and(|as_of| slot.time() > as_of);
            if !point.has_quorum || is_unwanted || is_later {
                continue;
            }
            let mut writes = LastWrites {
                slot,
                revision: verified.and_then(|earlier: LastWrites| earlier.revision),
                after: point.started,
                until: point.started,
            };
            let Some(position) = point.position.as_deref() else {
                unverified = Some(writes);
                continue;
            };
            writes.revision = position.revision.map(|revision| (revision, slot));
            match previous.replace((point.line, point.started)) {
                // A restore has come between the two points, and may have gone back.
                Some((line, _)) if line != point.line => {
                    known = known.filter(|known| *known == progress(position));
                }
                Some((_, started)) => writes.after = started,
                None => {}
            }
            if Some(progress(position)) > known {
                (known, verified) = (Some(progress(position)), Some(writes));
            }
            unverified = None;
        }
        unverified.or(verified)
    }

    pub(crate) fn restored_copy(&self) -> Option<&'a RestoredCopy> {
        self.lineage.lines[self.root()].copy.as_ref()
    }
}
