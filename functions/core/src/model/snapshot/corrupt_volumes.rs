//! Decides which snapshots need a deep read. A verdict does not record its depth, so a shallow read
//! of the volume's next snapshot could otherwise hide damage that a deep one has found.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::listed::Snapshot;
use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::tags;
use crate::model::raft::verdict::{Verdict, parse_verdict};

/// The volumes whose latest verdict is `corrupt`, each with the start of that snapshot.
pub struct CorruptVolumes(BTreeMap<VolumeId, Timestamp>);

impl CorruptVolumes {
    /// Finds the volumes from their snapshots' verdict tags.
    #[must_use]
    pub fn find(snapshots: &[Snapshot]) -> Self {
        let mut verdicts: Vec<(&Snapshot, Verdict)> = snapshots
            .iter()
            .filter_map(|snapshot| {
                Some((snapshot, parse_verdict(snapshot.tags.get(tags::VERIFIED)?)?))
            })
            .collect();
        verdicts.sort_by_key(|(snapshot, _)| snapshot.started);
        let mut volumes = BTreeMap::new();
        for (snapshot, verdict) in verdicts {
            if verdict == Verdict::Corrupt {
                volumes.insert(snapshot.volume.clone(), snapshot.started);
            } else {
                volumes.remove(&snapshot.volume);
            }
        }
        Self(volumes)
    }

    /// Returns whether the snapshot was taken after its volume was found corrupt.
    #[must_use]
    pub fn needs_deep_read(&self, snapshot: &Snapshot) -> bool {
        self.0
            .get(&snapshot.volume)
            .is_some_and(|since| snapshot.started > *since)
    }
}
