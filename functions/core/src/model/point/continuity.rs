//! Decides which recovery points continue an etcd cluster's history.
//!
//! A backup of an empty etcd looks as healthy as any other, so each point is compared with the ones
//! before it. [`super::replaced_data`] raises the alarm once verdicts prove a replacement. A
//! restore must also be careful where they prove nothing yet.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::recovery_point::RecoveryPoint;
use super::replaced_data::{REPLACEMENT_RETENTION, is_data_replaced, source_volumes};
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::raft::{RaftPosition, quorum};
use crate::model::snapshot::ManagedSnapshot;

/// How a point relates to the data before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Continuity {
    Continues,
    /// The point may hold a new etcd. Verifying this slot would tell.
    Unproven(Slot),
    /// A quorum has another etcd's data, or nothing can link its blank volumes to the old ones.
    Replaced,
}

/// A point's place in the history.
pub(crate) struct Lineage<'a> {
    pub continuity: Continuity,
    /// The members that run another etcd than a continuing point's quorum.
    pub strays: BTreeSet<&'a Member>,
}

/// Traces one cluster's points. Input and output are newest first.
pub(crate) fn trace(points: &[RecoveryPoint]) -> Vec<Lineage<'_>> {
    let mut history = History::default();
    let mut lineages: Vec<Lineage<'_>> = Vec::new();
    for (index, point) in points.iter().enumerate().rev() {
        let is_settled = points[0].slot.since(point.slot) >= REPLACEMENT_RETENTION
            || point
                .snapshots
                .iter()
                .any(|snapshot| snapshot.data_accepted);
        let lineage = history.add(point, is_settled);
        if lineage.continuity == Continuity::Replaced {
            // The data may have been replaced at any time since these volumes were last verified.
            for (earlier, lineage) in points[index + 1..].iter().zip(lineages.iter_mut().rev()) {
                if !earlier.needs_verdict() || lineage.continuity != Continuity::Continues {
                    break;
                }
                if source_volumes(earlier)
                    .iter()
                    .any(|id| history.replaced.contains(id))
                {
                    lineage.continuity = Continuity::Unproven(earlier.slot);
                }
            }
        }
        lineages.push(lineage);
    }
    lineages.reverse();
    lineages
}

/// Which etcd a member's snapshot holds, compared with the history.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Link {
    Same,
    /// The volume was created blank, and verdicts do not show what its member has joined.
    Unknown,
    Other,
}

/// What the points so far show about the continuing etcd.
#[derive(Default)]
struct History<'a> {
    /// The last point that may have its data.
    last: Option<&'a RecoveryPoint>,
    /// The volumes that its points were taken of.
    volumes: BTreeSet<&'a VolumeId>,
    /// Each member's last volume among them.
    current: BTreeMap<&'a Member, &'a VolumeId>,
    /// Each member's last verified position in it, and when that snapshot started.
    positions: BTreeMap<&'a Member, (Timestamp, RaftPosition)>,
    /// The volumes of a quorum that replaced it. protokube gives a new etcd the old IDs, so their
    /// positions would in time look like progress.
    replaced: BTreeSet<&'a VolumeId>,
}

impl<'a> History<'a> {
    /// Adds the next point. If it `is_settled`, any new etcd in it takes over as the history.
    fn add(&mut self, point: &'a RecoveryPoint, is_settled: bool) -> Lineage<'a> {
        // A volume reads as corrupt until its member has joined, which says nothing about any etcd.
        let mut snapshots: Vec<&ManagedSnapshot> =
            point.selected_snapshots().into_values().collect();
        snapshots.retain(|snapshot| !snapshot.is_corrupt());
        if snapshots.iter().any(|snapshot| self.is_restored(snapshot)) {
            self.positions.clear();
            // A member without a snapshot here must not show the same restore again later.
            self.current.clear();
        }
        let mut links: Vec<(&ManagedSnapshot, Link)> = snapshots
            .iter()
            .map(|snapshot| (*snapshot, self.link(snapshot, &snapshots)))
            .collect();
        let needed = quorum(point.expected_members().len());
        let count = |wanted| links.iter().filter(|(_, link)| *link == wanted).count();
        let is_replaced = count(Link::Other) >= needed;
        let is_unlinked = count(Link::Other) + count(Link::Unknown) >= needed;

        if is_unlinked && !is_settled {
            return Lineage {
                continuity: self.add_break(point, &links, is_replaced),
                strays: BTreeSet::new(),
            };
        }
        if is_unlinked {
            *self = Self::default();
            for (snapshot, link) in &mut links {
                let has_old_data =
                    is_replaced && *link == Link::Same && snapshot.position().is_some();
                *link = if has_old_data {
                    Link::Other
                } else {
                    Link::Same
                };
            }
        }
        let mut strays = BTreeSet::new();
        for (snapshot, link) in links {
            if link == Link::Other {
                strays.insert(&snapshot.member_ref.member);
            } else {
                self.add_snapshot(snapshot, link);
            }
        }
        if snapshots.len() >= needed {
            self.last = Some(point);
        }
        Lineage {
            continuity: Continuity::Continues,
            strays,
        }
    }

    fn add_snapshot(&mut self, snapshot: &'a ManagedSnapshot, link: Link) {
        let member = &snapshot.member_ref.member;
        self.volumes.insert(&snapshot.volume.id);
        self.current.insert(member, &snapshot.volume.id);
        if link == Link::Same
            && let Some(position) = snapshot.position()
            && self
                .positions
                .get(member)
                .is_none_or(|(started, _)| *started < snapshot.started)
        {
            self.positions.insert(member, (snapshot.started, position));
        }
    }

    /// Judges a point in which a quorum is not known to have the history's data.
    fn add_break(
        &mut self,
        point: &RecoveryPoint,
        links: &[(&'a ManagedSnapshot, Link)],
        is_replaced: bool,
    ) -> Continuity {
        if is_replaced {
            let others = links.iter().filter(|(_, link)| *link == Link::Other);
            self.replaced
                .extend(others.map(|(snapshot, _)| &snapshot.volume.id));
            return Continuity::Replaced;
        }
        let mut ends = [point].into_iter().chain(self.last);
        match ends.find(|point| point.needs_verdict()) {
            Some(unverified) => Continuity::Unproven(unverified.slot),
            None => Continuity::Replaced,
        }
    }

    /// Returns whether kops created the snapshot's volume since the history began.
    fn is_blank(&self, snapshot: &ManagedSnapshot) -> bool {
        let volume = &snapshot.volume;
        volume.created_blank && self.last.is_some() && !self.volumes.contains(&volume.id)
    }

    /// Returns whether a restore or an undo has changed the member's volume, and so its position.
    fn is_restored(&self, snapshot: &ManagedSnapshot) -> bool {
        let current = self.current.get(&snapshot.member_ref.member);
        !self.is_blank(snapshot) && current.is_some_and(|volume| **volume != snapshot.volume.id)
    }

    fn link(&self, snapshot: &ManagedSnapshot, peers: &[&ManagedSnapshot]) -> Link {
        if self.replaced.contains(&snapshot.volume.id) {
            return Link::Other;
        }
        match self.has_other_data(snapshot, peers) {
            Some(true) => Link::Other,
            None if self.is_blank(snapshot) => Link::Unknown,
            Some(false) | None => Link::Same,
        }
    }

    /// Returns `None` if there are no positions to compare.
    fn has_other_data(
        &self,
        snapshot: &ManagedSnapshot,
        peers: &[&ManagedSnapshot],
    ) -> Option<bool> {
        let position = snapshot.position()?;
        // A delayed scheduled backup can have started after a manual one with a later slot.
        if let Some((started, own)) = self.positions.get(&snapshot.member_ref.member)
            && *started < snapshot.started
        {
            return Some(is_data_replaced(own, &position));
        }
        let has_other_id = |known: &RaftPosition| {
            let ids = known.cluster.zip(position.cluster);
            ids.is_some_and(|(known, own)| known != own)
        };
        let earlier = self.positions.values().map(|(_, position)| position);
        match earlier.min_by_key(|position| position.revision) {
            // A member that has joined since then cannot be behind.
            Some(earlier) if self.is_blank(snapshot) => Some(is_data_replaced(earlier, &position)),
            Some(earlier) => Some(has_other_id(earlier)),
            None if self.is_blank(snapshot) => {
                let mut old_peers = peers.iter().filter(|peer| !self.is_blank(peer));
                Some(has_other_id(&old_peers.find_map(|peer| peer.position())?))
            }
            None => None,
        }
    }
}
