//! Links a region's data to the scheduled copies from another region.
//!
//! Each region runs its own etcd, and so has its own lineage. A failover joins the two at the copy
//! that it restored. Times alone cannot say which has the wanted data, because a region that returns
//! after a failover goes on taking snapshots of its stale volumes.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::last_writes::LastWrites;
use super::{Branch, Line, Lineage, Origin};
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

/// A restore from another region's copy.
#[derive(Clone, Copy)]
pub(crate) struct Failover {
    pub copy: Slot,
    /// The time of the first restore of that copy, which discarded the later ones.
    began_at: Timestamp,
    /// The time of the last restore here, which may be a later one from this region's own points.
    pub restored_at: Timestamp,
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

/// What etcd has done in this region since the failover.
#[derive(Debug, Clone, Copy)]
enum LocalState {
    /// Nothing shows that a node has ever had the restored volumes.
    NeverRan,
    /// It runs or has run, but no point has more than the restored copy.
    Idle,
    /// A new etcd replaced it before any point had more than the restored copy.
    Wiped,
    /// A point has more than the restored copy, or is unverified and so may have.
    Wrote,
}

/// What the copies show of the source's etcd since the failover.
#[derive(Clone, Copy)]
enum SourceState {
    /// It is down, or only takes snapshots of the same data.
    Idle,
    /// Its newest copy is unverified.
    MayHaveWritten,
    Wrote,
}

impl Lineage {
    /// Compares this region's data with `source`, the lineage of the copies from `region`.
    ///
    /// For example, a failover at 10:30 restores the copy of 09:00, with revision 100. If this
    /// region's point of 11:00 has revision 120, and the source's still has 100, this region is
    /// wanted. If the source's has 110, each has writes that the other lacks.
    pub(crate) fn wanted_region(
        &self,
        region: &Region,
        source: &Self,
        as_of: Option<Timestamp>,
    ) -> WantedRegion {
        let (local, source) = (self.branch(as_of), source.branch(as_of));
        if let Some(writes) = local.last_writes()
            && local.is_deleted_after(writes.slot)
        {
            return wanted_after_deletion(writes, &source);
        }
        let Some(restored_at) = local.last_restore_since_failover(region) else {
            return WantedRegion::Unknown;
        };
        let source_state = source_state(&source, &local, restored_at);
        match (local_state_since_failover(&local), source_state) {
            // The failover may have been called off, and then it has discarded nothing.
            (LocalState::NeverRan, _) => WantedRegion::Source,
            (_, SourceState::Idle) => WantedRegion::This,
            // This region has no write to lose.
            (LocalState::Wiped, _) => WantedRegion::Source,
            (LocalState::Idle | LocalState::Wrote, SourceState::MayHaveWritten) => {
                WantedRegion::ProbablyThis
            }
            (LocalState::Idle | LocalState::Wrote, SourceState::Wrote) => WantedRegion::Unknown,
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
    pub(crate) fn add_failover(&mut self, Failover { copy, began_at, .. }: Failover) {
        let Some(point) = self.points.get(&copy) else {
            return;
        };
        self.lines.push(Line::new(Origin::Fork {
            parent: point.line,
            until: copy.time(),
            replaced: self.current_line(),
        }));
        self.moves.retain(|(moved, _)| *moved <= began_at);
        self.moves.push((began_at, self.lines.len() - 1));
    }
}

/// A failback and a failover that was called off both end with the cluster's deletion here. Only
/// after a failback does the source continue from this region's last writes.
fn wanted_after_deletion(local: LastWrites, source: &Branch<'_>) -> WantedRegion {
    let Some(source) = source.last_proven_writes() else {
        return WantedRegion::Unknown;
    };
    // A lower revision in the source may be a wipe that the copies do not show.
    if source.after > local.until && source.revision >= local.revision {
        WantedRegion::Source
    } else {
        WantedRegion::Unknown
    }
}

fn local_state_since_failover(local: &Branch<'_>) -> LocalState {
    if local.last_writes().is_some() {
        return LocalState::Wrote;
    }
    if local.ends_in_new_etcd() {
        return LocalState::Wiped;
    }
    // As of an earlier time, later points also show that etcd ran, if today's data continues that
    // time's.
    let lineage = local.lineage;
    let leads_to_today = local.as_of.is_none_or(|time| lineage.has_writes_from(time));
    let ran_later = leads_to_today && lineage.branch(None).goes_beyond_failover();
    if lineage.is_attached || ran_later {
        LocalState::Idle
    } else {
        LocalState::NeverRan
    }
}

/// `restored_at` is the time of this region's last restore, when the operator last chose its data.
fn source_state(source: &Branch<'_>, local: &Branch<'_>, restored_at: Timestamp) -> SourceState {
    let has_written = local.last_writes().is_some_and(|it| it.until > restored_at);
    let is_in_use = local.lineage.is_attached || has_written;
    let is_new = |writes: LastWrites| {
        // Until etcd runs on them, restored volumes show only a choice among the copies that had
        // arrived.
        let arrived_late = source.lineage.is_copied_after(writes.slot, restored_at);
        writes.until > restored_at || (arrived_late && !is_in_use)
    };
    if source.last_proven_writes().is_some_and(is_new) {
        SourceState::Wrote
    } else if source.last_writes().is_some_and(is_new) {
        SourceState::MayHaveWritten
    } else {
        SourceState::Idle
    }
}

impl<'a> Branch<'a> {
    /// Returns the failover that the branch descends from, if it came from `region`.
    pub(crate) fn failover_from(&self, region: &Region) -> Option<Failover> {
        let copy = self.restored_copy()?.slot;
        let (began_at, _) = self.lineage.moves.iter().find(|(_, line)| {
            let restored = Branch::new(self.lineage, *line, None).restored_copy();
            restored.is_some_and(|it| it.slot == copy && it.region == *region)
        })?;
        Some(Failover {
            copy,
            began_at: *began_at,
            restored_at: self.last_restore_since_failover(region)?,
        })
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

    /// Returns whether etcd has written since the failover, or one of its points was restored.
    fn goes_beyond_failover(&self) -> bool {
        let mut slots = self.lineage.points.keys();
        self.last_writes().is_some() || slots.any(|slot| self.is_before_restore(*slot))
    }

    /// Returns whether an operator has confirmed the cluster's deletion at this point or later, and
    /// has not restored its data since.
    fn is_deleted_after(&self, slot: Slot) -> bool {
        let points = self.lineage.points.range(slot..);
        let mut ends = points.filter(|(slot, it)| it.ends_cluster && self.is_by_then(**slot));
        let Some((_, last)) = ends.next_back() else {
            return false;
        };
        !self.is_before_restore(slot) || last.line >= self.wanted_line()
    }

    pub(crate) fn restored_copy(&self) -> Option<&'a RestoredCopy> {
        self.lineage.lines[self.root()].copy.as_ref()
    }
}
