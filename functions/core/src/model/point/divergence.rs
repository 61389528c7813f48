//! Tracks the members whose databases have diverged from a quorum's (etcd-io/etcd#13766).
//!
//! A few writes between two snapshots can hide the difference, so a finding lasts until the
//! member's volume or ID changes, or it matches a peer at the same index.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::warning::{Warning, WarningType};

use super::recovery_point::RecoveryPoint;
use crate::model::ec2::ids::{MemberRef, SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::raft::{RaftPosition, has_diverged};
use crate::model::snapshot::ManagedSnapshot;

#[derive(Clone)]
struct Finding {
    /// The latest point that shows the contradiction.
    point: Slot,
    member_id: Option<u64>,
    /// The points without which the finding would be forgotten.
    evidence: Vec<Slot>,
}

/// The diverged snapshots and volumes of one etcd cluster.
#[derive(Default)]
pub(crate) struct Divergences<'a> {
    snapshots: BTreeMap<&'a SnapshotId, (Slot, Finding)>,
    /// Each volume that has a snapshot, and its finding as of the last one.
    volumes: BTreeMap<&'a VolumeId, Option<Finding>>,
    /// Each member's finding as of its last snapshot.
    members: BTreeMap<&'a MemberRef, Finding>,
    evidence: BTreeSet<Slot>,
}

impl<'a> Divergences<'a> {
    /// `volumes` show which snapshots were restored. `points` must be sorted newest first.
    pub(crate) fn find(points: &'a [RecoveryPoint], volumes: &[Volume]) -> Self {
        let mut found = Self::default();
        for point in points.iter().rev() {
            let selected = point.selected_snapshots().into_values();
            let positions: Vec<_> = selected.filter_map(ManagedSnapshot::position).collect();
            for snapshot in point.all_snapshots() {
                found.add(snapshot, &positions, volumes);
            }
        }
        found
    }

    fn add(&mut self, snapshot: &'a ManagedSnapshot, peers: &[RaftPosition], volumes: &[Volume]) {
        let (id, slot) = (&snapshot.volume.id, snapshot.slot);
        let mut finding = self.volumes.remove(id).unwrap_or_else(|| {
            match volumes.iter().find(|volume| volume.id == *id) {
                Some(volume) => self.inherited_by(volume),
                None if snapshot.volume.created_blank => None,
                // Nothing shows any more which snapshot this volume was restored from.
                None => self.members.get(&*snapshot.member_ref).cloned(),
            }
        });
        match (snapshot.position(), &finding) {
            (Some(position), _) if has_diverged(&position, peers) => {
                finding = Some(Finding {
                    point: slot,
                    member_id: position.member,
                    evidence: finding.map_or(vec![slot], |earlier| earlier.evidence),
                });
            }
            (Some(position), Some(earlier)) if is_resolved(earlier, &position, peers) => {
                // If this point were pruned first, the finding would return.
                self.evidence.insert(slot);
                finding = None;
            }
            (_, Some(earlier)) => self.evidence.extend(&earlier.evidence),
            (_, None) => {}
        }
        if let Some(finding) = &finding {
            self.snapshots.insert(&snapshot.id, (slot, finding.clone()));
            self.members.insert(&snapshot.member_ref, finding.clone());
        } else {
            self.members.remove(&*snapshot.member_ref);
        }
        self.volumes.insert(id, finding);
    }

    fn inherited_by(&self, volume: &Volume) -> Option<Finding> {
        if let Some(source) = &volume.cloned_from {
            return self.volumes.get(source)?.clone();
        }
        let (source, mut finding) = self.snapshots.get(volume.snapshot.as_ref()?)?.clone();
        finding.evidence.push(source);
        Some(finding)
    }

    fn current(&self, volume: &Volume) -> Option<Finding> {
        match self.volumes.get(&volume.id) {
            Some(finding) => finding.clone(),
            None => self.inherited_by(volume),
        }
    }

    /// Returns the point that shows this volume's divergence, if it has diverged.
    pub(crate) fn of_volume(&self, volume: &Volume) -> Option<Slot> {
        Some(self.current(volume)?.point)
    }

    /// Returns the point that shows this snapshot's divergence, if it has diverged.
    pub(crate) fn of_snapshot(&self, snapshot: &SnapshotId) -> Option<Slot> {
        let (_, finding) = self.snapshots.get(snapshot)?;
        Some(finding.point)
    }

    /// Returns a warning for each of these snapshots that has diverged.
    pub(crate) fn warnings<'s>(
        &self,
        snapshots: impl IntoIterator<Item = &'s ManagedSnapshot>,
    ) -> Vec<Warning> {
        let warn = |snapshot: &ManagedSnapshot| {
            let point = self.of_snapshot(&snapshot.id)?;
            Some(warning(&snapshot.member_ref, point))
        };
        snapshots.into_iter().filter_map(warn).collect()
    }

    /// Returns the points to keep, so that the findings about the snapshots and about the members'
    /// `current` volumes stay the same.
    pub(crate) fn evidence<'v>(&self, current: impl Iterator<Item = &'v Volume>) -> BTreeSet<Slot> {
        let findings = current.filter_map(|volume| self.current(volume));
        let needed = findings.flat_map(|finding| finding.evidence);
        needed.chain(self.evidence.iter().copied()).collect()
    }
}

fn is_resolved(finding: &Finding, position: &RaftPosition, peers: &[RaftPosition]) -> bool {
    let matches = |peer: &RaftPosition| {
        peer.member != position.member
            && position.index.is_some()
            && (peer.cluster, peer.index, peer.revision)
                == (position.cluster, position.index, position.revision)
    };
    let is_only_voter = position.voters.is_some_and(|voters| voters.count == 1);
    position.member != finding.member_id || is_only_voter || peers.iter().any(matches)
}

/// Returns the warning for a plan in which a diverged member may supply data.
pub(crate) fn warning(member_ref: &MemberRef, point: Slot) -> Warning {
    let message = format!(
        "the database of {member_ref} has diverged from the other members', according to recovery \
         point {point}. etcd may serve its data and copy it to other members, so check your \
         objects afterwards"
    );
    member_ref.warning(WarningType::MembersContradict, message)
}
