//! Which writes each volume and snapshot really has, and which of them the operator wants.

use std::collections::{BTreeMap, BTreeSet};

use scenarios::resources::{SimulatedSnapshot, SimulatedVolume};

pub(super) type Writes = BTreeSet<&'static str>;

#[derive(Default)]
pub(super) struct Ledger {
    /// By the ID of a volume or a snapshot, including deleted ones.
    contents: BTreeMap<String, Writes>,
    /// The writes that nobody has discarded.
    pub wanted: Writes,
    wiped: BTreeSet<String>,
}

impl Ledger {
    /// Records the new volumes and snapshots. Call this before any volume's contents change.
    pub(super) fn add(&mut self, volumes: &[SimulatedVolume], snapshots: &[SimulatedSnapshot]) {
        for volume in volumes {
            if !self.contents.contains_key(&volume.id) {
                let source = volume.snapshot.as_deref();
                let writes = source.map(|id| self.writes(id)).unwrap_or_default();
                self.contents.insert(volume.id.clone(), writes);
            }
        }
        for snapshot in snapshots {
            if !self.contents.contains_key(&snapshot.id) {
                let writes = self.writes(&snapshot.volume);
                self.contents.insert(snapshot.id.clone(), writes);
            }
        }
    }

    pub(super) fn writes(&self, id: &str) -> Writes {
        self.contents[id].clone()
    }

    /// Nobody wants the writes of a new etcd.
    pub(super) fn write(&mut self, volume: &str, write: &'static str) {
        self.contents.get_mut(volume).unwrap().insert(write);
        if !self.wiped.contains(volume) {
            self.wanted.insert(write);
        }
    }

    pub(super) fn wipe(&mut self, volume: &str) {
        self.contents.insert(volume.to_owned(), Writes::new());
        self.wiped.insert(volume.to_owned());
    }

    /// Returns whether an etcd runs on the volume. None starts on a blank one.
    pub(super) fn has_etcd(&self, volume: &str) -> bool {
        !self.contents[volume].is_empty() || self.wiped.contains(volume)
    }
}
