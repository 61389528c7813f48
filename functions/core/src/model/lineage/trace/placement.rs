//! Finds the line that a set of volumes is on, before any verdict is considered.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::Tracer;
use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::lineage::baseline::Baseline;
use crate::model::lineage::switches::VolumeOrigin;
use crate::model::lineage::{Branch, LineId, Origin};
use crate::model::point::recovery_point::RecoveryPoint;

impl<'a> Tracer<'a> {
    /// Moves to the line of these volumes, which the members use at `time`.
    ///
    /// A known volume continues its own line, and takes along any that are new, as a survivor does.
    /// Without one, restored volumes fork their source's line. Blank ones show no move.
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
            None if volumes.iter().all(|volume| volume.is_blank) => {}
            None => self.fork(volumes, time),
        }
    }

    pub(super) fn start_cluster(&mut self, volumes: &[VolumeOrigin<'a>], time: Timestamp) {
        self.begin_line(Origin::Start, self.created(volumes).unwrap_or(time));
    }

    /// Returns the line of most of the known volumes. The current line wins a tie.
    fn most_common_line(&self, volumes: &[VolumeOrigin<'_>]) -> Option<LineId> {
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
                    loses_accepted_etcd |= self.lineage.is_settled(line);
                    line = parent;
                }
            }
        }
        !loses_accepted_etcd
    }

    fn fork(&mut self, volumes: &[VolumeOrigin<'a>], time: Timestamp) {
        let time = self.created(volumes).unwrap_or(time);
        let source = self.source_point(volumes);
        let (parent, until) = match source {
            Some(source) => (self.lineage.points[&source.slot].line, source.slot.time()),
            // The source was pruned, is in another region, or was not recorded.
            None => (self.lineage.branch(None).wanted_line(), time),
        };
        let origin = Origin::Fork {
            parent,
            until,
            replaced: self.lineage.current_line(),
        };
        let line = self.begin_line(origin, time);
        if source.is_some() {
            self.baselines[line] = self.inherited_baseline(line);
        }
        for volume in volumes.iter().filter(|volume| !volume.is_blank) {
            self.volumes.insert(volume.id, line);
            self.forks.insert(volume.id, line);
        }
    }

    /// Returns the oldest of the points that the volumes were restored from.
    pub(super) fn source_point(&self, volumes: &[VolumeOrigin<'_>]) -> Option<&'a RecoveryPoint> {
        // Snapshots from before 0.11 do not record the source, but the volume itself does.
        let listed_source = |id: &VolumeId| {
            let listed = self.sources.volumes.iter().find(|listed| listed.id == *id);
            listed?.snapshot.as_ref()
        };
        let sources: Vec<&SnapshotId> = volumes
            .iter()
            .filter_map(|volume| volume.source.or_else(|| listed_source(volume.id)))
            .collect();
        self.points.iter().rfind(|point| {
            point.all_snapshots().any(|it| sources.contains(&&it.id))
                && self.lineage.points.contains_key(&point.slot)
        })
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
            return Baseline::default();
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
