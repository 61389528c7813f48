//! The incidents that the operator faces, and how each one must end.

use std::collections::HashSet;

use sha2::{Digest, Sha256};

const MEMBERS: [&str; 5] = ["a", "b", "c", "d", "e"];

/// The number of fields in a [`Case`].
const DIMENSIONS: usize = 6;

/// What happened to the volumes after the last backup. The remaining volumes are attached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Damage {
    /// No volume is lost, and the operator wants a rollback.
    None,
    MinorityLost,
    MinorityBlank,
    /// The survivors are one short of a quorum.
    QuorumLost,
    AllLost,
    AllBlank,
}

/// The snapshots in the account. There is always an older backup and a newer one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Backups {
    Verified,
    NewerUnverified,
    Unverified,
    /// The first member's newer snapshot has a `corrupt` verdict.
    NewerCorrupt,
    /// The first member's newer snapshot is corrupt, which `verify` has yet to find.
    NewerCorruptUnverified,
    /// Tagged copies from this region, with the volume ID `vol-ffffffff`.
    Copies,
    /// The same, from another region.
    RemoteCopies,
    /// Copies from another region with an arbitrary volume ID, as the EC2 API reference allows.
    RemoteCopiesWithVolumeId,
    /// Another tool's snapshots, which have the volumes' tags.
    OtherTool,
    /// The same, in a stack with `ForeignSnapshots=account`.
    OtherToolAllowed,
}

/// The program that runs etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    EtcdManager,
    /// protokube, with etcd 2.
    Protokube,
}

/// The state of the `events` etcd cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Events {
    Absent,
    Intact,
    /// It has the same damage as `main`.
    Damaged,
    /// The same, but it was idle, so its restore has one stage even if that of `main` has two.
    DamagedWhileIdle,
}

/// The event that the operator types.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Start {
    Empty,
    Cluster,
    ClusterWithReplace,
    /// The first member's newer snapshot of `main`.
    SnapshotId,
}

/// How following the summaries must end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    /// `main` is restored, and so is `events` if it lost quorum.
    Restored,
    /// No volume has changed, and the last summary contains these words.
    Decision(&'static str),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Case {
    pub size: usize,
    pub damage: Damage,
    pub backups: Backups,
    pub layout: Layout,
    pub events: Events,
    pub start: Start,
}

impl Damage {
    const ALL: [Self; 6] = [
        Self::None,
        Self::MinorityLost,
        Self::MinorityBlank,
        Self::QuorumLost,
        Self::AllLost,
        Self::AllBlank,
    ];

    fn is_minority(self) -> bool {
        matches!(self, Self::MinorityLost | Self::MinorityBlank)
    }

    fn loses_quorum(self) -> bool {
        self != Self::None && !self.is_minority()
    }
}

impl Backups {
    const ALL: [Self; 10] = [
        Self::Verified,
        Self::NewerUnverified,
        Self::Unverified,
        Self::NewerCorrupt,
        Self::NewerCorruptUnverified,
        Self::Copies,
        Self::RemoteCopies,
        Self::RemoteCopiesWithVolumeId,
        Self::OtherTool,
        Self::OtherToolAllowed,
    ];

    pub(super) fn is_unverified(self) -> bool {
        matches!(
            self,
            Self::NewerUnverified | Self::Unverified | Self::NewerCorruptUnverified
        )
    }

    fn is_corrupt(self) -> bool {
        matches!(self, Self::NewerCorrupt | Self::NewerCorruptUnverified)
    }

    pub(super) fn is_remote(self) -> bool {
        matches!(self, Self::RemoteCopies | Self::RemoteCopiesWithVolumeId)
    }

    pub(super) fn is_from_other_tool(self) -> bool {
        matches!(self, Self::OtherTool | Self::OtherToolAllowed)
    }

    fn is_foreign(self) -> bool {
        self == Self::Copies || self.is_remote() || self.is_from_other_tool()
    }
}

impl Case {
    /// The loss of all six volumes of a typical cluster.
    pub(super) const TOTAL_LOSS: Self = Self {
        size: 3,
        damage: Damage::AllLost,
        backups: Backups::Verified,
        layout: Layout::EtcdManager,
        events: Events::Damaged,
        start: Start::Empty,
    };

    /// Returns every case, in a fixed but shuffled order.
    pub(super) fn all() -> Vec<Self> {
        let layouts = [Layout::EtcdManager, Layout::Protokube];
        let events = [
            Events::Absent,
            Events::Intact,
            Events::Damaged,
            Events::DamagedWhileIdle,
        ];
        let starts = [
            Start::Empty,
            Start::Cluster,
            Start::ClusterWithReplace,
            Start::SnapshotId,
        ];
        let mut cases = vec![Self::TOTAL_LOSS];
        cases = vary(&cases, &[1, 2, 3, 4, 5], |case, size| case.size = size);
        cases = vary(&cases, &Damage::ALL, |case, damage| case.damage = damage);
        cases = vary(&cases, &Backups::ALL, |case, kind| case.backups = kind);
        cases = vary(&cases, &layouts, |case, layout| case.layout = layout);
        cases = vary(&cases, &events, |case, events| case.events = events);
        cases = vary(&cases, &starts, |case, start| case.start = start);
        cases.retain(|case| case.is_possible());
        cases.sort_by_cached_key(|case| Sha256::digest(format!("{case:?}")).to_vec());
        cases
    }

    /// Extends `chosen` until it has every possible pair of values of any two fields.
    pub(super) fn covering_pairs(mut chosen: Vec<Self>) -> Vec<Self> {
        let candidates = Self::all();
        let mut covered: HashSet<_> = chosen.iter().flat_map(|case| case.pairs()).collect();
        for wanted in (1..=Self::TOTAL_LOSS.pairs().len()).rev() {
            for case in &candidates {
                let mut new_pairs = case.pairs();
                new_pairs.retain(|pair| !covered.contains(pair));
                if new_pairs.len() >= wanted {
                    covered.extend(new_pairs);
                    chosen.push(*case);
                }
            }
        }
        chosen
    }

    /// Returns each pair of fields, as two indexes and their values.
    fn pairs(self) -> Vec<[usize; 4]> {
        let values: [usize; DIMENSIONS] = [
            self.size,
            self.damage as usize,
            self.backups as usize,
            self.layout as usize,
            self.events as usize,
            self.start as usize,
        ];
        let mut pairs = Vec::new();
        for second in 0..DIMENSIONS {
            pairs.extend((0..second).map(|first| [first, second, values[first], values[second]]));
        }
        pairs
    }

    /// Returns whether the case can be built, and differs from the others.
    fn is_possible(self) -> bool {
        let is_damage_possible = match self.damage {
            Damage::AllLost | Damage::AllBlank => true,
            // No volume survives a move to another region.
            _ if self.backups.is_remote() => false,
            Damage::None => matches!(self.events, Events::Absent | Events::Intact),
            Damage::QuorumLost => self.size >= 2,
            Damage::MinorityLost => self.size >= 3,
            // Only a recovery point can show that a volume is a blank replacement.
            Damage::MinorityBlank => self.size >= 3 && !self.backups.is_foreign(),
        };
        // `verify` needs real volumes, which are recorded only for these sizes.
        let has_disks = !self.backups.is_unverified() || matches!(self.size, 1 | 3);
        let are_events_possible = match self.events {
            Events::Absent | Events::Damaged => true,
            Events::Intact => !self.backups.is_remote(),
            Events::DamagedWhileIdle => self.size >= 3 && self.backups == Backups::Verified,
        };
        is_damage_possible && has_disks && are_events_possible
    }

    pub(super) fn members(self) -> &'static [&'static str] {
        &MEMBERS[..self.size]
    }

    pub(super) fn etcd_clusters(self) -> &'static [&'static str] {
        match self.events {
            Events::Absent => &["main"],
            _ => &["main", "events"],
        }
    }

    pub(super) fn quorum(self) -> usize {
        self.size / 2 + 1
    }

    fn damage_to(self, etcd: &str) -> Damage {
        if etcd == "events" && matches!(self.events, Events::Absent | Events::Intact) {
            return Damage::None;
        }
        self.damage
    }

    pub(super) fn damaged_members(self, etcd: &str) -> &'static [&'static str] {
        let survivors = match self.damage_to(etcd) {
            Damage::None => self.size,
            Damage::MinorityLost | Damage::MinorityBlank => self.quorum(),
            Damage::QuorumLost => self.quorum() - 1,
            Damage::AllLost | Damage::AllBlank => 0,
        };
        &MEMBERS[..self.size - survivors]
    }

    /// Returns whether the typed event selects nothing that can be planned, which is an error.
    pub(super) fn is_start_rejected(self) -> bool {
        match self.start {
            Start::Empty => false,
            Start::Cluster | Start::ClusterWithReplace => self.backups.is_foreign(),
            Start::SnapshotId => self.backups == Backups::OtherTool,
        }
    }

    /// Returns whether the first member's volume was corrupt at the newer backup.
    pub(super) fn is_corrupt(self, etcd: &str) -> bool {
        self.backups.is_corrupt() && (etcd == "main" || self.events != Events::Intact)
    }

    /// Returns whether the newer backup is restored without its corrupt member.
    pub(super) fn omits_corrupt_member(self, etcd: &str) -> bool {
        self.is_corrupt(etcd) && self.size >= 3
    }

    pub(super) fn ending(self) -> Ending {
        let start = if self.is_start_rejected() {
            Start::Empty
        } else {
            self.start
        };
        let has_corrupt_volume = self.damage == Damage::None && self.backups.is_corrupt();
        let can_replace_members =
            self.damage.is_minority() || (has_corrupt_volume && self.size >= 3);
        if can_replace_members && start != Start::ClusterWithReplace {
            return Ending::Decision("Do not restore");
        }
        // A damaged member may still be running, so a listing offers only `recover`, which checks
        // that.
        if has_corrupt_volume && start == Start::Empty && !self.backups.is_unverified() {
            return Ending::Decision("to the `recover` function");
        }
        if self.backups == Backups::OtherTool {
            return Ending::Decision("Decide whether to restore another tool's snapshots");
        }
        Ending::Restored
    }

    /// Returns whether this etcd cluster must end up with restored volumes.
    pub(super) fn restores(self, etcd: &str) -> bool {
        match self.ending() {
            Ending::Restored => etcd == "main" || self.damage_to(etcd).loses_quorum(),
            Ending::Decision(_) => false,
        }
    }
}

/// Combines each case with each of the values.
fn vary<T: Copy>(cases: &[Case], values: &[T], set: fn(&mut Case, T)) -> Vec<Case> {
    let mut varied = Vec::new();
    for mut case in cases.iter().copied() {
        for value in values {
            set(&mut case, *value);
            varied.push(case);
        }
    }
    varied
}
