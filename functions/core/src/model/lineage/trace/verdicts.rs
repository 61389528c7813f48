//! Confirms by a point's verdicts that it continues the line of its volumes, or cuts that line.
//!
//! etcd-manager moves the data to `data-trashcan/` and creates a new etcd cluster on the same
//! volumes when it restores a backup from its store, when such a restore fails, or when the store
//! lacks `control/etcd-cluster-created` (docs/restore.md#what-destroys-a-healthy-etcd-cluster). It
//! also restores a backup when etcd is downgraded, or upgraded by several minor versions
//! (`UpgradeInPlaceSupported` and `stopForUpgrade`, etcd-manager). If all volumes are lost, kops
//! creates blank ones, on which a new etcd can start.

use super::Tracer;
use crate::model::ec2::slot::Slot;
use crate::model::lineage::baseline::Comparison;
use crate::model::lineage::switches::VolumeOrigin;
use crate::model::lineage::{Continuity, LineId, Origin, TracedPoint};
use crate::model::point::deletion::accepted_at;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::REPLACEMENT_RETENTION;
use crate::model::raft::{RaftPosition, quorum};
use crate::model::snapshot::ManagedSnapshot;

/// A snapshot that is not known to be corrupt.
struct MemberState<'a> {
    snapshot: &'a ManagedSnapshot,
    position: Option<RaftPosition>,
    /// Whether its volume was created blank after earlier backups, and has joined no line yet.
    is_newcomer: bool,
    /// `None` if there are no positions to compare.
    comparison: Option<Comparison>,
}

impl MemberState<'_> {
    fn is(&self, comparison: Comparison) -> bool {
        self.comparison == Some(comparison)
    }
}

impl<'a> Tracer<'a> {
    pub(super) fn judge(
        &mut self,
        point: &'a RecoveryPoint,
        snapshots: &[&'a ManagedSnapshot],
    ) -> TracedPoint {
        let needed = quorum(point.expected_members().len());
        let mut members = self.member_states(snapshots);
        self.compare(&mut members);
        // A single member that was wiped rejoins, so only a quorum can lose data.
        if members.iter().filter(|it| it.is(Comparison::Other)).count() >= needed {
            self.leave_line(point, &mut members, needed);
        }
        let is_verified = members.iter().filter(|it| it.position.is_some()).count() >= needed;
        let mut traced = TracedPoint {
            line: self.lineage.current_line(),
            started: point.started(),
            link: Continuity::Continues,
            strays: Vec::new(),
            has_quorum: members.len() >= needed,
            position: None,
            needs_verdict: members
                .iter()
                .any(|it| it.position.is_none() && it.snapshot.needs_verdict()),
            ends_cluster: accepted_at(point).is_some(),
        };
        let unlinked = members.iter().filter(|member| {
            member.is(Comparison::Other) || (member.is_newcomer && member.comparison.is_none())
        });
        if unlinked.count() >= needed && !self.counts_as_accepted(point) {
            traced.link = self.link_of_blank_volumes(point, &traced);
            return traced;
        }
        if is_verified && self.baselines[traced.line].is_empty() {
            let witness = self.earliest_witness(point);
            self.witnesses
                .extend(witness.map(|slot| (traced.line, slot)));
        }
        if is_verified && let Some(&slot) = self.witnesses.get(&traced.line) {
            traced.link = Continuity::Assumed(slot);
        }
        for member in members {
            let snapshot = member.snapshot;
            if member.is(Comparison::Other) {
                traced.strays.push(snapshot.member_ref.member.clone());
                continue;
            }
            if traced.has_quorum {
                self.volumes.insert(&snapshot.volume.id, traced.line);
            }
            if let Some(position) = member.position.filter(|_| is_verified) {
                self.baselines[traced.line].record(snapshot, position.clone());
                let positions = traced.position.into_iter().chain([Box::new(position)]);
                traced.position = positions.max_by_key(|it| (it.revision, it.commit));
            }
        }
        traced
    }

    /// A volume reads as corrupt until its member has joined, which says nothing about any etcd.
    fn member_states(&mut self, snapshots: &[&'a ManagedSnapshot]) -> Vec<MemberState<'a>> {
        let mut members = Vec::new();
        for &snapshot in snapshots {
            let (volume, position) = (&snapshot.volume, snapshot.position());
            if position.is_some() {
                self.damaged.remove(&volume.id);
            } else if snapshot.is_corrupt() {
                self.damaged.insert(&volume.id);
                continue;
            }
            let is_new_blank = volume.created_blank && !self.volumes.contains_key(&volume.id);
            members.push(MemberState {
                snapshot,
                position,
                is_newcomer: is_new_blank && self.has_data_before(snapshot.slot),
                comparison: None,
            });
        }
        members
    }

    /// Compares the members with the current line. If nothing on it is verified, a peer on an older
    /// volume can vouch for a newcomer.
    fn compare(&self, members: &mut [MemberState<'_>]) {
        let line = self.lineage.current_line();
        let mut peers = members.iter().filter(|member| !member.is_newcomer);
        let peer = peers.find_map(|member| member.position.clone());
        for member in members.iter_mut() {
            let Some(position) = &member.position else {
                continue;
            };
            let compared =
                self.baselines[line].compare(member.snapshot, position, member.is_newcomer);
            member.comparison = compared.or_else(|| {
                if self.looks_wiped_after_restore(line, position) {
                    return Some(Comparison::Other);
                }
                let peer = peer.as_ref().filter(|_| member.is_newcomer)?;
                Some(Comparison::other_if(position.is_in_other_cluster(peer)))
            });
        }
        // Members that are behind share the fate of those that can be compared.
        let has = |comparison| members.iter().any(|member| member.is(comparison));
        let shared = Comparison::other_if(has(Comparison::Other) && !has(Comparison::Same));
        for member in members.iter_mut().filter(|it| it.is(Comparison::Behind)) {
            member.comparison = Some(shared);
        }
    }

    /// Judges volumes that were restored from an unknown or unverified point. A wipe gives them an
    /// ID that no point has had. So does another cluster's data, but that is seldom restored over
    /// a later revision.
    fn looks_wiped_after_restore(&self, line: LineId, position: &RaftPosition) -> bool {
        let Origin::Fork { parent, .. } = self.lineage.lines[line].origin else {
            return false;
        };
        let mut known = Vec::new();
        let mut last_revision = None;
        for point in self.lineage.points.values() {
            known.extend(point.position.as_deref());
            if let Some(position) = point.position.as_ref().filter(|_| point.line <= parent) {
                last_revision = position.revision;
            }
        }
        self.lineage.lines[parent].copy.is_none()
            && position.revision < last_revision
            && known
                .iter()
                .all(|known| position.is_in_other_cluster(known))
    }

    /// Moves the members that have other data to the line of that data.
    fn leave_line(
        &mut self,
        point: &RecoveryPoint,
        members: &mut [MemberState<'a>],
        needed: usize,
    ) {
        let is_known =
            |member: &MemberState<'_>| self.volumes.contains_key(&member.snapshot.volume.id);
        if let Some(line) = self.resumed_line(members, needed) {
            self.move_to(line, point.started());
        } else {
            let origin = Origin::Cut {
                parent: self.lineage.current_line(),
                is_on_new_volumes: !members.iter().any(is_known),
            };
            self.doubt_predecessors(point);
            self.begin_line(origin, point.started());
        }
        for member in members {
            // Those that have kept the old data are now the strays.
            member.comparison = Some(Comparison::other_if(member.is(Comparison::Same)));
        }
    }

    /// Returns the earlier line whose data has come back, as when it is moved out of the trashcan.
    /// Only a cluster ID that changes back shows that, because an empty etcd under protokube has the
    /// old IDs, and its position would in time look like the old data.
    fn resumed_line(&self, members: &[MemberState<'_>], needed: usize) -> Option<LineId> {
        let current = self.lineage.current_line();
        let mut newest_first = self.lineage.points_on(current).rev();
        let last = newest_first.find_map(|(_, point)| point.position.as_ref())?;
        let mut line = current;
        while let Origin::Cut { parent, .. } = self.lineage.lines[line].origin {
            line = parent;
            let returned = members.iter().filter(|member| {
                member.position.as_ref().is_some_and(|position| {
                    let compared = self.baselines[line].compare(member.snapshot, position, true);
                    position.is_in_other_cluster(last) && compared == Some(Comparison::Same)
                })
            });
            if returned.count() >= needed {
                return self.is_repair(line).then_some(line);
            }
        }
        None
    }

    /// The data may have been replaced at any time since these volumes were last verified. A point
    /// that would settle that is verified first. Otherwise the middle one halves the range.
    fn doubt_predecessors(&mut self, point: &RecoveryPoint) {
        let doubted = self.unverified_predecessors(point);
        let middle = doubted.get(doubted.len().saturating_sub(1) / 2).copied();
        let Some(next) = self.settling_point(point, &doubted).or(middle) else {
            return;
        };
        for slot in doubted {
            if let Some(earlier) = self.lineage.points.get_mut(&slot) {
                earlier.link = Continuity::Unproven(next);
            }
        }
    }

    /// Returns the newest of the `earlier` points that is old enough for its etcd to count as accepted,
    /// unless `point` is too.
    fn settling_point(&self, point: &RecoveryPoint, earlier: &[Slot]) -> Option<Slot> {
        let old = earlier
            .iter()
            .find(|slot| self.is_accepted_by_age(**slot))?;
        (!self.is_accepted_by_age(point.slot)).then_some(*old)
    }

    /// Returns the point whose verdict would show whether etcd was wiped before `first`, its line's
    /// first verified point, in the last 30 days: one of the same volumes, or else the one they were
    /// restored from.
    fn earliest_witness(&self, first: &RecoveryPoint) -> Option<Slot> {
        // An acceptance tag does not count, because a forged one must not prevent an alarm.
        if self.is_accepted_by_age(first.slot) {
            return None;
        }
        let earlier = self.unverified_predecessors(first);
        if let Some(&oldest) = earlier.last() {
            return Some(self.settling_point(first, &earlier).unwrap_or(oldest));
        }
        let volumes: Vec<_> = first.snapshots.iter().map(VolumeOrigin::from).collect();
        let source = self.source_point(&volumes)?;
        let is_fork = matches!(
            self.lineage.lines[self.lineage.current_line()].origin,
            Origin::Fork { .. }
        );
        (is_fork && self.awaits_reading(source)).then_some(source.slot)
    }

    fn awaits_reading(&self, point: &RecoveryPoint) -> bool {
        let snapshots = point.selected_snapshots();
        self.lineage.points[&point.slot].has_quorum
            && point.needs_verdict()
            && snapshots.len() >= quorum(point.expected_members().len())
            && snapshots.values().all(|snapshot| !snapshot.archived)
    }

    /// Returns the points of the same volumes that `verify` could read, since the last one on the
    /// current line that it has read. The newest comes first.
    fn unverified_predecessors(&self, point: &RecoveryPoint) -> Vec<Slot> {
        let (line, volumes) = (self.lineage.current_line(), point.source_volumes());
        let mut slots = Vec::new();
        let earlier = self.points.partition_point(|it| it.slot >= point.slot);
        for earlier in &self.points[earlier..] {
            let traced = self.lineage.points.get(&earlier.slot);
            let Some(traced) = traced.filter(|traced| traced.line == line) else {
                continue;
            };
            if traced.position.is_some() {
                break;
            }
            if self.awaits_reading(earlier) && !earlier.source_volumes().is_disjoint(&volumes) {
                slots.push(earlier.slot);
            }
        }
        slots
    }

    /// Judges a point in which a quorum is on blank volumes, and no verdict links them to the line.
    fn link_of_blank_volumes(&self, point: &RecoveryPoint, traced: &TracedPoint) -> Continuity {
        if traced.needs_verdict {
            return Continuity::Unproven(point.slot);
        }
        let branch = self.lineage.branch(None);
        let mut earlier = branch.points_before(point.slot);
        match earlier.find(|(_, point)| point.may_have_wanted_data()) {
            Some((slot, last)) if last.needs_verdict => Continuity::Unproven(slot),
            _ => Continuity::Replaced,
        }
    }

    fn has_data_before(&self, end: Slot) -> bool {
        let branch = self.lineage.branch(None);
        let mut oldest_first = branch.points_before(end).rev();
        branch.restored_copy().is_some()
            || oldest_first.any(|(_, point)| point.may_have_wanted_data())
    }

    fn counts_as_accepted(&self, point: &RecoveryPoint) -> bool {
        self.is_accepted_by_age(point.slot) || point.snapshots.iter().any(|it| it.data_accepted)
    }

    fn is_accepted_by_age(&self, slot: Slot) -> bool {
        self.points[0].slot.since(slot) >= REPLACEMENT_RETENTION
    }
}
