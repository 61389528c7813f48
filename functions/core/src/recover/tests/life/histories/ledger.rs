//! What the operator's choices mean for each write.
//!
//! A restore discards the writes that its data lacks. Undoing it revives them, and discards those
//! made since. An old volume that returns by accident counts as an undo. Accepting a new etcd discards
//! the data from before it. Nothing else discards a write.

use std::collections::BTreeSet;

use super::late_undos::LateUndo;
use super::undecidable::Undecidable;
use crate::recover::tests::life::etcds::{EtcdSimulator, WriteId};

pub(super) type Writes = BTreeSet<WriteId>;

/// The writes that nobody has discarded.
#[derive(Clone, Default)]
pub(super) struct KeptWrites {
    pub wanted: Writes,
    /// The writes to a new etcd that nobody has accepted.
    pub unaccepted: Writes,
    /// Whether an alarm has reported that etcd lacks wanted writes.
    pub is_loss_reported: bool,
    /// Why the evidence cannot show that these are the kept writes. A restore starts afresh.
    pub undecidable: BTreeSet<Undecidable>,
}

#[derive(Clone)]
pub(super) struct Ledger {
    pub kept: KeptWrites,
    /// The writes that did not continue the wanted data when they were made.
    pub ever_unaccepted: Writes,
    /// The writes of new etcds that the operator has left, by bringing earlier data back by hand.
    pub abandoned: Writes,
    pub late_undos: Vec<LateUndo>,
    /// What each restore has replaced, oldest first, unless it was undone.
    before_restores: Vec<KeptWrites>,
    recorded: usize,
    /// Whether the next write is the first of an etcd that was built from a backup.
    is_next_etcd_new: bool,
}

impl Ledger {
    pub(super) fn new(etcds: &EtcdSimulator) -> Self {
        let wanted: Writes = etcds.writes().map(|(write, _)| write).collect();
        Self {
            recorded: wanted.len(),
            kept: KeptWrites {
                wanted,
                ..KeptWrites::default()
            },
            ever_unaccepted: Writes::new(),
            abandoned: Writes::new(),
            late_undos: Vec::new(),
            before_restores: Vec::new(),
            is_next_etcd_new: false,
        }
    }

    pub(super) fn undiscarded(&self) -> Writes {
        &self.kept.wanted | &self.kept.unaccepted
    }

    /// Returns the writes that were undiscarded before a restore of a snapshot without any etcd, if
    /// the last restore was one. Only their points can start an etcd again.
    pub(super) fn before_empty_restore(&self) -> Writes {
        let mut earlier = self.before_restores.iter();
        match earlier.rfind(|kept| !kept.wanted.is_empty()) {
            Some(before) if self.kept.wanted.is_empty() => &before.wanted | &before.unaccepted,
            _ => Writes::new(),
        }
    }

    pub(super) fn restore_count(&self) -> usize {
        self.before_restores.len()
    }

    pub(super) fn record_writes(&mut self, etcds: &EtcdSimulator) {
        self.record_only(etcds, |_| true);
    }

    fn record_only(&mut self, etcds: &EtcdSimulator, is_kept: impl Fn(&WriteId) -> bool) {
        for (write, predecessor) in etcds.writes().skip(self.recorded) {
            self.recorded += 1;
            let is_new_etcd = std::mem::take(&mut self.is_next_etcd_new);
            if !is_kept(&write) {
                continue;
            }
            if !is_new_etcd && predecessor.is_some_and(|last| self.kept.wanted.contains(&last)) {
                self.kept.wanted.insert(write);
            } else {
                self.kept.unaccepted.insert(write);
                self.ever_unaccepted.insert(write);
            }
        }
    }

    /// Records that the operator has brought `data` back without a restore.
    pub(super) fn record_return(&mut self, data: &Writes) {
        let later = self.kept.unaccepted.iter();
        self.abandoned
            .extend(later.filter(|write| Some(*write) > data.last()));
    }

    pub(super) fn record_store_restore(&mut self) {
        self.is_next_etcd_new = true;
    }

    /// Records a restore, after which the members' volumes hold `data`.
    pub(super) fn record_restore(&mut self, etcds: &EtcdSimulator, data: Writes) {
        self.record_only(etcds, |write| !data.contains(write));
        self.before_restores.push(std::mem::take(&mut self.kept));
        self.kept.wanted = data;
    }

    /// Records a restore with which the operator has chosen no data, so that it discards nothing.
    pub(super) fn record_restore_without_choice(&mut self, etcds: &EtcdSimulator) {
        self.record_writes(etcds);
        self.before_restores.push(self.kept.clone());
    }

    /// Records a restore in another region, from which no earlier restore can be undone.
    pub(super) fn record_failover(&mut self, etcds: &EtcdSimulator, data: Writes) {
        self.record_restore(etcds, data);
        self.before_restores.clear();
        for undo in &mut self.late_undos {
            undo.is_in_this_region = false;
        }
    }

    /// Records that all but the first `remaining` restores were undone, after which the members'
    /// volumes hold `data`.
    pub(super) fn record_undo(&mut self, etcds: &EtcdSimulator, remaining: usize, data: &Writes) {
        if let Some(revived) = self.before_restores.drain(remaining..).next() {
            self.kept = revived;
        }
        self.record_only(etcds, |write| data.contains(write));
    }

    /// Records that the etcd which made this write was accepted.
    pub(super) fn record_acceptance(&mut self, etcds: &EtcdSimulator, write: WriteId) {
        let mut wanted: Writes = etcds.log(write).collect();
        let mut later = Writes::new();
        for (other, predecessor) in etcds.writes().filter(|(other, _)| *other > write) {
            if !self.kept.unaccepted.contains(&other) {
                continue;
            }
            if predecessor.is_some() && predecessor == wanted.last().copied() {
                wanted.insert(other);
            } else {
                later.insert(other);
            }
        }
        self.kept = KeptWrites {
            wanted,
            unaccepted: later,
            // An alarm for a later etcd was raised before this one was accepted.
            is_loss_reported: self.kept.is_loss_reported,
            undecidable: std::mem::take(&mut self.kept.undecidable),
        };
    }
}
