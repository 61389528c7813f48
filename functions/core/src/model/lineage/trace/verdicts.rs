//! Confirms by a point's verdicts that it continues the line of its volumes, or cuts that line.
//!
//! etcd-manager moves the data to `data-trashcan/` and creates a new etcd cluster on the same
//! volumes when it restores a backup from its store, when such a restore fails, or when the store
//! lacks `control/etcd-cluster-created` (docs/restore.md#check-the-backup-store). It
//! also restores a backup when etcd is downgraded, or upgraded by several minor versions
//! (`UpgradeInPlaceSupported` and `stopForUpgrade`, etcd-manager). If all volumes are lost, kops
//! creates blank ones, on which a new etcd can start.

#[cfg(test)]
mod tests;

use super::Tracer;
use crate::model::ec2::slot::Slot;
use crate::model::lineage::baseline::Comparison;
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

/// What a point's verdicts say about the line that its volumes are on.
///
/// For example, after a point with the cluster ID `c1` and revision 500:
///
/// - `c1` at 510 stays, even if one member was wiped, because that member rejoins.
/// - `c2`, or `c1` at 3, cuts the line. If `c1` at 500 follows `c2`, it resumes the line.
/// - Unverified snapshots of blank volumes are unlinked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Judgment {
    /// Nothing shows that a quorum has lost the line's data.
    Stay,
    /// A quorum is on blank volumes, and no verdict shows that they have received the line's data.
    Unlinked,
    /// A quorum holds a new etcd.
    Cut,
    /// A quorum has the data of this earlier line again.
    Resume(LineId),
}

impl Judgment {
    /// Returns whether the member runs another etcd than the quorum.
    fn is_stray(self, member: &MemberState<'_>) -> bool {
        match self {
            Self::Stay | Self::Unlinked => member.is(Comparison::Other),
            Self::Cut | Self::Resume(_) => member.is(Comparison::Same),
        }
    }
}

impl<'a> Tracer<'a> {
    /// Moves to the line that the point's verdicts show, and traces the point on it.
    pub(super) fn follow_verdicts(
        &mut self,
        point: &'a RecoveryPoint,
        snapshots: &[&'a ManagedSnapshot],
    ) -> TracedPoint {
        self.record_damage(snapshots);
        let members = self.member_states(snapshots);
        let judgment = self.judge(point, &members);
        match judgment {
            Judgment::Stay | Judgment::Unlinked => {}
            Judgment::Cut => self.cut_line(point, &members),
            Judgment::Resume(line) => self.move_to(line, point.started()),
        }
        self.record_members(point, members, judgment)
    }

    fn judge(&self, point: &RecoveryPoint, members: &[MemberState<'_>]) -> Judgment {
        let needed = quorum(point.expected_members().len());
        let with_other_data = members.iter().filter(|it| it.is(Comparison::Other)).count();
        if with_other_data >= needed {
            return match self.resumed_line(members, needed) {
                Some(line) => Judgment::Resume(line),
                None => Judgment::Cut,
            };
        }
        let unproven = members
            .iter()
            .filter(|it| it.is_newcomer && it.comparison.is_none());
        if with_other_data + unproven.count() >= needed && !self.counts_as_accepted(point) {
            return Judgment::Unlinked;
        }
        Judgment::Stay
    }

    fn cut_line(&mut self, point: &RecoveryPoint, members: &[MemberState<'_>]) {
        let is_known =
            |member: &MemberState<'_>| self.volumes.contains_key(&member.snapshot.volume.id);
        let origin = Origin::Cut {
            parent: self.lineage.current_line(),
            is_on_new_volumes: !members.iter().any(is_known),
        };
        self.doubt_predecessors(point);
        self.begin_line(origin, point.started());
    }

    /// Adds the members' volumes and positions to the current line, except those of strays.
    fn record_members(
        &mut self,
        point: &RecoveryPoint,
        members: Vec<MemberState<'a>>,
        judgment: Judgment,
    ) -> TracedPoint {
        let (line, needed) = (
            self.lineage.current_line(),
            quorum(point.expected_members().len()),
        );
        let undamaged = members
            .iter()
            .filter(|it| !self.damaged.contains(&it.snapshot.volume.id));
        let mut traced = TracedPoint {
            line,
            started: point.started(),
            link: Continuity::Continues,
            strays: Vec::new(),
            has_quorum: members.len() >= needed,
            may_have_run: judgment != Judgment::Unlinked && undamaged.count() >= needed,
            has_duplicates: !point.ambiguous_members().is_empty(),
            position: None,
            needs_verdict: members
                .iter()
                .any(|it| it.position.is_none() && it.snapshot.needs_verdict()),
            ends_cluster: accepted_at(point).is_some(),
        };
        if judgment == Judgment::Unlinked {
            traced.link = self.link_of_blank_volumes(point, &traced);
            return traced;
        }
        let is_verified = members.iter().filter(|it| it.position.is_some()).count() >= needed;
        if is_verified {
            if self.baselines[line].is_empty()
                && let Some(earlier) = self.point_to_compare_with(point)
            {
                self.unchecked_lines.insert(line, earlier);
            }
            if let Some(&earlier) = self.unchecked_lines.get(&line) {
                traced.link = Continuity::Assumed(earlier);
            }
        }
        for member in members {
            let snapshot = member.snapshot;
            if judgment.is_stray(&member) {
                traced.strays.push(snapshot.member_ref.member.clone());
                continue;
            }
            if traced.has_quorum {
                self.volumes.insert(&snapshot.volume.id, line);
            }
            if let Some(position) = member.position.filter(|_| is_verified) {
                self.baselines[line].record(snapshot, position.clone());
                let positions = traced.position.into_iter().chain([Box::new(position)]);
                traced.position = positions.max_by_key(|it| (it.revision, it.commit));
            }
        }
        traced
    }

    fn record_damage(&mut self, snapshots: &[&'a ManagedSnapshot]) {
        for &snapshot in snapshots {
            if snapshot.is_corrupt() {
                self.damaged.insert(&snapshot.volume.id);
            } else if snapshot.position().is_some() {
                self.damaged.remove(&snapshot.volume.id);
            }
        }
    }

    fn member_states(&self, snapshots: &[&'a ManagedSnapshot]) -> Vec<MemberState<'a>> {
        let mut members = Vec::new();
        for &snapshot in snapshots {
            // A volume reads as corrupt until its member has joined, which says nothing about any
            // etcd.
            if snapshot.is_corrupt() {
                continue;
            }
            let volume = &snapshot.volume;
            let is_new_blank = volume.created_blank && !self.volumes.contains_key(&volume.id);
            members.push(MemberState {
                snapshot,
                position: snapshot.position(),
                is_newcomer: is_new_blank && self.has_data_before(snapshot.slot),
                comparison: None,
            });
        }
        self.compare(&mut members);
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
        if self.lineage.lines[parent].copy.is_some() {
            return false;
        }
        let verified = self.lineage.points.values();
        let mut verified = verified.filter_map(|it| Some((it.line, it.position.as_deref()?)));
        // Lines are numbered in the order in which they were added, so this keeps `parent` and all
        // its ancestors. It skips the lines added since, whose writes the restored data never had.
        let last_before = verified.clone().rfind(|(line, _)| *line <= parent);
        let last_revision = last_before.and_then(|(_, known)| known.revision);
        position.revision < last_revision
            && verified.all(|(_, known)| position.is_in_other_cluster(known))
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

    fn has_data_before(&self, end: Slot) -> bool {
        let branch = self.lineage.branch(None);
        let mut oldest_first = branch.points_before(end).rev();
        branch.restored_copy().is_some()
            || oldest_first.any(|(_, point)| point.may_have_wanted_data())
    }

    fn counts_as_accepted(&self, point: &RecoveryPoint) -> bool {
        self.is_accepted_by_age(point.slot) || point.snapshots.iter().any(|it| it.data_accepted)
    }

    pub(super) fn is_accepted_by_age(&self, slot: Slot) -> bool {
        self.points[0].slot.since(slot) >= REPLACEMENT_RETENTION
    }
}
