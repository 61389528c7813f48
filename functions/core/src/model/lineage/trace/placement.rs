//! Finds the line that a set of volumes is on, before any verdict is considered.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::Tracer;
use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::lineage::baseline::Baseline;
use crate::model::lineage::regions::RestoredCopy;
use crate::model::lineage::switches::{VolumeOrigin, estimate_cutover_time};
use crate::model::lineage::{Branch, Line, LineId, Origin};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::ManagedSnapshot;

impl<'a> Tracer<'a> {
    /// Moves to the line of these volumes, which the members use at `time`.
    ///
    /// A known volume continues its own line, and takes along any that are new, as a survivor does.
    /// Without one, restored volumes fork their source's line. Blank ones and clones show no
    /// move, so they discard no point.
    pub(super) fn follow_volumes(&mut self, volumes: &[VolumeOrigin<'a>], time: Timestamp) {
        match self.most_common_line(volumes) {
            Some(line) if self.is_repair(line) => self.move_to(line, time),
            Some(_) => {
                let origin = Origin::Cut {
                    parent: self.lineage.current_line(),
                    is_on_new_volumes: false,
                };
                let line = self.begin_line(origin, time);
                self.volumes.extend(volumes.iter().map(|it| (it.id, line)));
            }
            None if !volumes.iter().any(|volume| volume.is_restored) => {}
            None => self.fork(volumes, time),
        }
    }

    pub(super) fn start_cluster(&mut self, volumes: &[VolumeOrigin<'a>], time: Timestamp) {
        self.begin_line(Origin::Start, self.created(volumes).unwrap_or(time));
    }

    /// Returns the line of most of the known volumes. The current line wins a tie.
    pub(super) fn most_common_line(&self, volumes: &[VolumeOrigin<'_>]) -> Option<LineId> {
        let mut votes: BTreeMap<LineId, usize> = BTreeMap::new();
        for line in volumes.iter().filter_map(|it| self.volumes.get(it.id)) {
            *votes.entry(*line).or_default() += 1;
        }
        let current = self.lineage.current_line();
        let winner = votes
            .into_iter()
            .max_by_key(|(line, count)| (*count, *line == current));
        winner.map(|(line, _)| line)
    }

    /// Returns whether going back to `target` loses no wanted write: it undoes restores, or leaves
    /// new etcds that nobody has accepted.
    pub(super) fn is_repair(&self, target: LineId) -> bool {
        let mut line = self.lineage.current_line();
        let mut loses_accepted_etcd = false;
        while line != target {
            match self.lineage.lines[line].origin {
                Origin::Start => return false,
                Origin::Fork { replaced, .. } => {
                    // An undo discards everything since its restore.
                    loses_accepted_etcd = false;
                    line = replaced;
                }
                Origin::Cut { parent, .. } => {
                    loses_accepted_etcd |= self.lineage.has_taken_over(line);
                    line = parent;
                }
            }
        }
        !loses_accepted_etcd
    }

    fn fork(&mut self, volumes: &[VolumeOrigin<'a>], time: Timestamp) {
        let created = self.created(volumes).unwrap_or(time);
        let time =
            estimate_cutover_time(volumes, created..=time, self.points, self.sources.volumes);
        let source = self.source_point(volumes);
        let source = source.map(|point| (self.lineage.points[&point.slot].line, point.slot.time()));
        let source = source.or_else(|| self.add_source_copy(volumes));
        // Otherwise, the source was pruned, is in another region, or was not recorded.
        let (parent, until) = source.unwrap_or((self.lineage.branch(None).wanted_line(), time));
        let origin = Origin::Fork {
            parent,
            until,
            replaced: self.lineage.current_line(),
        };
        let line = self.begin_line(origin, time);
        if source.is_some() {
            self.baselines[line] = self.inherited_baseline(line);
        }
        for volume in volumes.iter().filter(|volume| volume.is_restored) {
            self.volumes.insert(volume.id, line);
            self.forks.insert(volume.id, line);
        }
    }

    /// Returns the oldest of the points that the volumes were restored from.
    pub(super) fn source_point(&self, volumes: &[VolumeOrigin<'_>]) -> Option<&'a RecoveryPoint> {
        let sources = self.source_ids(volumes);
        let is_source =
            |snapshot: &ManagedSnapshot| sources.iter().any(|id| snapshot.is_or_copies(id));
        self.points.iter().rfind(|point| {
            point.all_snapshots().any(is_source) && self.lineage.points.contains_key(&point.slot)
        })
    }

    /// Adds a line for the copy that the volumes were restored from. Returns it, and the copy's time.
    fn add_source_copy(&mut self, volumes: &[VolumeOrigin<'_>]) -> Option<(LineId, Timestamp)> {
        let sources = self.source_ids(volumes);
        for copies in self.sources.copies {
            for point in copies.points.iter().rev() {
                let mut restored: Vec<_> = point.all_snapshots().collect();
                restored.retain(|snapshot| sources.contains(&snapshot.id));
                if restored.is_empty() {
                    continue;
                }
                let positions = restored.iter().filter_map(|snapshot| snapshot.position());
                let copy = RestoredCopy {
                    region: copies.region.clone(),
                    slot: point.slot,
                    position: positions.max_by_key(|it| (it.revision, it.commit)),
                };
                let line = self.add_line(Line {
                    copy: Some(copy),
                    ..Line::new(Origin::Start)
                });
                self.baselines[line] = Baseline::inherited_from(restored.into_iter());
                return Some((line, point.slot.time()));
            }
        }
        None
    }

    fn source_ids(&self, volumes: &[VolumeOrigin<'_>]) -> Vec<SnapshotId> {
        // Snapshots from before 0.11 do not record the source, but the volume itself does.
        let listed_source = |id: &VolumeId| {
            let listed = self.sources.volumes.iter().find(|listed| listed.id == *id);
            listed?.snapshot.as_ref()
        };
        volumes
            .iter()
            .filter_map(|volume| volume.source.or_else(|| listed_source(volume.id)))
            .cloned()
            .collect()
    }

    /// Returns the positions in the last verified point whose writes a restored line has.
    fn inherited_baseline(&self, line: LineId) -> Baseline<'a> {
        let branch = Branch::new(&self.lineage, line, None);
        let verified = self.points.iter().find_map(|point| {
            let traced = self.lineage.points.get(&point.slot)?;
            let is_ancestor = branch.includes(traced.line, point.slot.time());
            (is_ancestor && traced.position.is_some()).then_some((point, traced))
        });
        let Some((point, traced)) = verified else {
            let copied = branch
                .restored_copy()
                .map(|_| &self.baselines[branch.root()]);
            return copied.cloned().unwrap_or_default();
        };
        let mut snapshots = point.selected_snapshots();
        snapshots.retain(|member, _| !traced.strays.contains(member));
        Baseline::inherited_from(snapshots.into_values())
    }

    /// Returns when the volumes came into use, if they or the ones that they replaced are listed.
    fn created(&self, volumes: &[VolumeOrigin<'_>]) -> Option<Timestamp> {
        let times = self.sources.volumes.iter().filter_map(|listed| {
            if volumes.iter().any(|volume| *volume.id == listed.id) {
                return Some(listed.created);
            }
            let is_replaced = volumes.iter().any(|it| listed.is_replaced_by(it.id));
            Some(listed.retired_at().filter(|_| is_replaced)?.time())
        });
        times.min()
    }
}
