//! Builds the lineage by replaying the recovery points and the switches between volumes.
//!
//! A point's volumes say which line it is on. Its verdicts then confirm that, or cut the line.

mod doubts;
mod placement;
mod verdicts;

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use super::baseline::Baseline;
use super::sources::LineageSources;
use super::switches::{Switch, VolumeOrigin, find_switches};
use super::{Line, LineId, Lineage, Origin};
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::point::deletion::{accepted_at, split_by_cluster, starts_new_cluster};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::raft::quorum;
use crate::model::snapshot::ManagedSnapshot;

/// If withdrawn volumes are backed up for longer than this, they have returned after their undo.
const MAX_UNDO_DURATION: SignedDuration = SignedDuration::from_hours(24);

struct Tracer<'a> {
    lineage: Lineage,
    /// Newest first.
    points: &'a [RecoveryPoint],
    sources: LineageSources<'a>,
    /// The line that each volume's data is on. A blank volume is on none until it has joined one.
    volumes: BTreeMap<&'a VolumeId, LineId>,
    /// The line that each restore's volumes began.
    forks: BTreeMap<&'a VolumeId, LineId>,
    /// The volumes whose last verdict was `corrupt`.
    damaged: BTreeSet<&'a VolumeId>,
    /// The point to verify, for each line that may have been wiped before its first verdict.
    unchecked_lines: BTreeMap<LineId, Slot>,
    /// The points with too few volumes to show which line they are on.
    unplaced: Vec<&'a RecoveryPoint>,
    /// One for each line.
    baselines: Vec<Baseline<'a>>,
}

impl Lineage {
    /// Traces the points of a caller that sees no volumes.
    pub(crate) fn without_volumes(points: &[RecoveryPoint], sources: LineageSources<'_>) -> Self {
        let own = split_by_cluster(points).next().unwrap_or_default();
        let sources = LineageSources {
            deleted_points: points.len() - own.len(),
            ..sources
        };
        Self::trace(points, sources)
    }

    /// Traces one etcd cluster's points, which must be sorted newest first.
    pub(crate) fn trace(points: &[RecoveryPoint], sources: LineageSources<'_>) -> Self {
        let mut tracer = Tracer::new(points, sources);
        let copied = sources.copies.iter().flat_map(|copies| &copies.points);
        let Some(newest) = points.iter().chain(copied).next() else {
            return tracer.lineage;
        };
        let id = &newest.snapshots[0].member_ref.etcd_cluster;
        let needed = quorum(newest.expected_members().len());
        let live = volumes_in_use(sources.members);
        let switches = find_switches(id, points, sources, &live, needed);
        let mut switches = switches.into_iter().peekable();
        let own_count = points.len() - sources.deleted_points;
        let is_recreated = is_recreated(points, sources);
        // A delayed scheduled backup can have started after a manual one with a later slot.
        let mut oldest_first: Vec<_> = points.iter().enumerate().rev().collect();
        oldest_first.sort_by_cached_key(|(_, point)| point.started());
        for (index, point) in oldest_first {
            while let Some((time, switch)) =
                switches.next_if(|(time, switch)| tracer.precedes(*time, switch, point))
            {
                tracer.switch(time, &switch);
            }
            let is_first_of_cluster = points.get(index + 1).is_some_and(|previous| {
                (index + 1 == own_count && is_recreated)
                    || (index >= own_count && starts_new_cluster(point, previous))
            });
            tracer.add_point(point, is_first_of_cluster);
        }
        for (time, switch) in switches {
            tracer.switch(time, &switch);
        }
        tracer.lineage.is_attached = live.iter().any(|volume| volume.is_attached());
        let live: Vec<_> = live.into_iter().map(VolumeOrigin::from).collect();
        if own_count == 0 && is_recreated {
            tracer.start_cluster(&live, Timestamp::MAX);
        }
        tracer.finish(&live, needed)
    }
}

/// Returns whether a new cluster has taken the place of a deleted one with the same name.
fn is_recreated(points: &[RecoveryPoint], sources: LineageSources<'_>) -> bool {
    let (own, deleted) = points.split_at(points.len() - sources.deleted_points);
    let Some(last_deleted) = deleted.first() else {
        return false;
    };
    let mut own_snapshots = own.iter().flat_map(|point| &point.snapshots);
    // In a standby, kops creates blank volumes for a failover. They are no new cluster until an etcd
    // has run on them.
    if !sources.copies.is_empty() {
        return own_snapshots.any(|it| it.position().is_some());
    }
    // Only usable points are copied, so a gap between copies may be an outage with blank volumes.
    let has_other_evidence = !sources.members.is_empty() || accepted_at(last_deleted).is_some();
    has_other_evidence || own_snapshots.any(|it| !it.is_corrupt())
}

/// Returns the members' volumes. A member that has several uses the attached one.
fn volumes_in_use<'a>(members: &[(Member, &'a Volume)]) -> Vec<&'a Volume> {
    let has_attached = |member: &Member| {
        let mut volumes = members.iter();
        volumes.any(|(owner, volume)| owner == member && volume.is_attached())
    };
    members
        .iter()
        .filter(|(member, volume)| volume.is_attached() || !has_attached(member))
        .map(|(_, volume)| *volume)
        .collect()
}

/// Leaves out the members with several volumes, because nothing shows which they used.
fn unambiguous_snapshots(point: &RecoveryPoint) -> Vec<&ManagedSnapshot> {
    let ambiguous = point.ambiguous_members();
    let mut snapshots = point.started_snapshots();
    snapshots.retain(|member, _| !ambiguous.contains(member));
    snapshots.into_values().collect()
}

impl<'a> Tracer<'a> {
    fn new(points: &'a [RecoveryPoint], sources: LineageSources<'a>) -> Self {
        let mut tracer = Self {
            lineage: Lineage {
                lines: Vec::new(),
                points: BTreeMap::new(),
                moves: Vec::new(),
                is_intact: false,
                is_attached: false,
                copy_times: BTreeMap::new(),
                spared_run: None,
            },
            points,
            sources,
            volumes: BTreeMap::new(),
            forks: BTreeMap::new(),
            damaged: BTreeSet::new(),
            unchecked_lines: BTreeMap::new(),
            unplaced: Vec::new(),
            baselines: Vec::new(),
        };
        tracer.begin_line(Origin::Start, Timestamp::MIN);
        tracer
    }

    /// Returns whether a switch with this time came before the point.
    fn precedes(&self, time: Timestamp, switch: &Switch<'_>, point: &RecoveryPoint) -> bool {
        // Tags record whole seconds. A point from the same second counts as the earlier event,
        // because if it was later, its own volumes show the switch.
        if time.as_second() >= point.started().as_second() {
            return false;
        }
        let Switch::Undo(withdrawn) = switch else {
            return true;
        };
        // An undo has not happened yet while backups still find the volumes that it withdraws.
        let (fork, snapshots) = (self.forks.get(withdrawn), unambiguous_snapshots(point));
        let volumes: Vec<VolumeOrigin<'_>> = snapshots.into_iter().map(Into::into).collect();
        let is_unfinished = fork.is_some()
            && volumes.iter().any(|it| self.forks.get(it.id) == fork)
            && self.most_common_line(&volumes) == Some(self.lineage.current_line());
        !is_unfinished || point.started().duration_since(time) > MAX_UNDO_DURATION
    }

    fn switch(&mut self, time: Timestamp, switch: &Switch<'a>) {
        match switch {
            Switch::Restore(volumes) => self.follow_volumes(volumes, time),
            Switch::Rebuild {
                restored,
                survivors,
            } => {
                self.follow_volumes(survivors, time);
                let line = self.lineage.current_line();
                self.volumes.extend(restored.iter().map(|it| (it.id, line)));
            }
            Switch::Undo(volume) => {
                if let Some(&fork) = self.forks.get(volume)
                    && let Origin::Fork { replaced, .. } = self.lineage.lines[fork].origin
                {
                    let last_point = self.lineage.points.values().map(|it| it.started).max();
                    self.move_to(replaced, last_point.map_or(time, |last| last.max(time)));
                }
            }
        }
    }

    fn add_point(&mut self, point: &'a RecoveryPoint, is_first_of_cluster: bool) {
        let snapshots = unambiguous_snapshots(point);
        let volumes: Vec<VolumeOrigin<'_>> = snapshots.iter().map(|it| (*it).into()).collect();
        if is_first_of_cluster {
            self.start_cluster(&volumes, point.started());
        }
        if volumes.len() >= quorum(point.expected_members().len()) {
            self.follow_volumes(&volumes, point.started());
        } else {
            self.unplaced.push(point);
        }
        let traced = self.follow_verdicts(point, &snapshots);

        let line = &mut self.lineage.lines[traced.line];
        line.first_point.get_or_insert(point.slot);
        line.is_accepted |= point.snapshots.iter().any(|it| it.data_accepted);
        self.lineage.points.insert(point.slot, traced);
    }

    fn finish(mut self, members: &[VolumeOrigin<'a>], quorum: usize) -> Lineage {
        // Terraform puts the tags back on retired volumes, and a minority of them starts no etcd.
        let last = self.lineage.current_line();
        let (old, mut in_use): (Vec<_>, Vec<_>) = members.iter().copied().partition(|volume| {
            let line = self.volumes.get(volume.id);
            line.is_some_and(|line| *line != last)
        });
        if old.len() >= quorum {
            in_use.extend(old);
        }
        self.follow_volumes(&in_use, Timestamp::MAX);
        // Later volumes may have revealed a restore that came before such a point.
        for point in self.unplaced {
            let line = self.lineage.line_in_use(point.started());
            let traced = self.lineage.points.entry(point.slot);
            traced.and_modify(|traced| traced.line = line);
        }
        let current = self.lineage.current_line();
        let intact = members.iter().filter(|volume| {
            self.volumes.get(volume.id) == Some(&current) && !self.damaged.contains(volume.id)
        });
        self.lineage.is_intact = intact.count() >= quorum;
        if let Some(root) = self.lineage.branch(None).restored_root() {
            self.lineage.lines[root].is_chosen = true;
        }
        self.lineage.spared_run = self.lineage.find_spared_run();
        self.lineage
    }

    fn begin_line(&mut self, origin: Origin, time: Timestamp) -> LineId {
        let line = self.add_line(Line::new(origin));
        self.move_to(line, time);
        line
    }

    fn add_line(&mut self, line: Line) -> LineId {
        self.lineage.lines.push(line);
        self.baselines.push(Baseline::default());
        self.lineage.lines.len() - 1
    }

    fn move_to(&mut self, line: LineId, time: Timestamp) {
        let moves = &mut self.lineage.moves;
        match moves.last() {
            Some((_, current)) if *current == line => {}
            Some(&(previous, _)) => moves.push((time.max(previous), line)),
            None => moves.push((time, line)),
        }
    }
}
