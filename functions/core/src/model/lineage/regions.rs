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
    /// Only unverified copies could show that the source has written since the failover.
    ProbablyThis,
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
        let own = local.last_writes();
        let (proven, unproven) = copies.branch(as_of).proven_and_unproven_writes();
        let is_deleted = own.is_some_and(|own| {
            let mut later = self.points.range(own.slot..);
            later.any(|(slot, point)| point.ends_cluster && local.is_by_then(*slot))
        });
        if is_deleted {
            // A failback and a failover that was called off both end with a deletion here.
            // A lower revision in the source may be a wipe that the copies do not show.
            let has_moved_on = own.zip(proven).is_some_and(|(own, source)| {
                source.after > own.until && source.revision >= own.revision
            });
            return if has_moved_on {
                WantedRegion::Source
            } else {
                WantedRegion::Unknown
            };
        }
        let Some(restored_at) = local.last_restore_since_failover(region) else {
            return WantedRegion::Unknown;
        };
        // Until etcd runs on them, restored volumes only show a choice among the copies of that time.
        let is_in_use = self.is_attached || own.is_some_and(|own| own.until > restored_at);
        let is_later = |writes: Option<LastWrites>| {
            writes.is_some_and(|it| {
                it.until > restored_at
                    || (!is_in_use && copies.is_copied_after(it.slot, restored_at))
            })
        };
        let is_wiped = local.ends_in_new_etcd();
        let is_built_upon = as_of.is_none_or(|time| self.has_writes_from(time))
            && self.branch(None).goes_beyond_failover();
        if own.is_none() && !self.is_attached && !is_built_upon && !is_wiped {
            // Nothing shows that etcd has run here, so the failover may have discarded nothing.
            WantedRegion::Source
        } else if !is_later(proven) && !is_later(unproven) {
            WantedRegion::This
        } else if own.is_none() && is_wiped {
            WantedRegion::Source
        } else if is_later(proven) {
            WantedRegion::Unknown
        } else {
            WantedRegion::ProbablyThis
        }
    }

    /// Records when each point of this lineage was first copied to the standby. `copies` are as EC2
    /// lists them.
    pub(crate) fn add_copy_times(&mut self, copies: &[Snapshot]) {
        for copy in copies {
            if let Some(original) = copy.to_managed_or_copy() {
                let first = self.copy_times.entry(original.slot).or_insert(copy.started);
                *first = copy.started.min(*first);
            }
        }
    }

    pub(crate) fn is_copied_after(&self, slot: Slot, time: Timestamp) -> bool {
        self.copy_times
            .get(&slot)
            .is_some_and(|first| *first > time)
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
    /// last restore.
    pub(crate) fn failover_from(&self, region: &Region) -> Option<(Slot, Timestamp)> {
        let time = self.last_restore_since_failover(region)?;
        Some((self.restored_copy()?.slot, time))
    }

    /// Returns the time of the operator's latest choice between the regions, if etcd came here from
    /// `region`. That choice stands when a new etcd is accepted here.
    fn last_restore_since_failover(&self, region: &Region) -> Option<Timestamp> {
        let Lineage { lines, moves, .. } = self.lineage;
        let (mut line, mut last_fork) = (self.wanted_line(), None);
        loop {
            line = match lines[line].origin {
                Origin::Fork { parent, .. } => {
                    last_fork.get_or_insert(line);
                    parent
                }
                Origin::Cut { parent, .. } => parent,
                Origin::Start => break,
            };
        }
        lines[line]
            .copy
            .as_ref()
            .filter(|it| it.region == *region)?;
        let (time, _) = moves.iter().find(|(_, to)| Some(*to) == last_fork)?;
        Some(*time)
    }

    /// Returns `None` if no point has more than the copy that the branch descends from. The writes of
    /// a new etcd that nobody has accepted do not count.
    pub(crate) fn last_writes(&self) -> Option<LastWrites> {
        let (proven, unproven) = self.proven_and_unproven_writes();
        unproven.or(proven)
    }

    /// Returns the last writes that a verdict or a restore shows, and any unverified point since.
    fn proven_and_unproven_writes(&self) -> (Option<LastWrites>, Option<LastWrites>) {
        let progress = |position: &RaftPosition| (position.revision, position.commit);
        let restored = self.restored_copy().and_then(|copy| copy.position.as_ref());
        let mut known = restored.map(progress);
        let (mut last_line, mut last_verified, mut last_position) = (None, None, restored);
        let (mut proven, mut unproven) = (None::<LastWrites>, None);
        for (&slot, point) in &self.lineage.points {
            let is_unwanted = matches!(
                self.continuity(slot),
                Continuity::Replaced | Continuity::Discarded
            );
            if !point.has_quorum || is_unwanted || !self.is_by_then(slot) {
                continue;
            }
            let position = point.position.as_deref();
            let has_moved = last_line
                .replace(point.line)
                .is_some_and(|line| line != point.line);
            // The points that showed a move may have been pruned.
            let is_restored = match position.zip(last_position) {
                Some((new, old)) => new.has_lost_data_since(old) || (has_moved && new != old),
                None => has_moved,
            };
            if is_restored {
                (known, last_verified) = (None, None);
            }
            let revision = position.and_then(|it| Some((it.revision?, slot)));
            let writes = LastWrites {
                slot,
                revision: revision.or(proven.and_then(|earlier| earlier.revision)),
                after: last_verified.unwrap_or(point.started),
                until: point.started,
            };
            if is_restored || position.map(progress) > known {
                (known, proven) = (position.map(progress), Some(writes));
            }
            last_position = position.or(last_position);
            unproven = position.is_none().then_some(writes);
            last_verified = position.map(|_| point.started).or(last_verified);
        }
        (proven, unproven)
    }

    /// Returns whether etcd has written since the failover, or one of its points was restored.
    fn goes_beyond_failover(&self) -> bool {
        let mut slots = self.lineage.points.keys();
        self.last_writes().is_some() || slots.any(|slot| self.is_before_restore(*slot))
    }

    fn is_by_then(&self, slot: Slot) -> bool {
        self.as_of.is_none_or(|as_of| slot.time() <= as_of)
    }

    pub(crate) fn restored_copy(&self) -> Option<&'a RestoredCopy> {
        self.lineage.lines[self.root()].copy.as_ref()
    }
}
