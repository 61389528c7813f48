//! Pauses the snapshots of a volume that EC2 has refused as too soon, while other calls go on.

use std::collections::BTreeMap;
use std::time::Duration;

use etcd_backup_core::model::ec2::ids::VolumeId;
use etcd_backup_core::recover::RecoveryPhase;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::pacing::SNAPSHOT_INTERVAL;

/// How long a run tries to get an optional snapshot.
const PATIENCE: Duration = Duration::from_secs(90);
/// The same while the nodes are stopped, when each second prolongs the outage.
const PATIENCE_IN_OUTAGE: Duration = Duration::from_secs(35);

#[derive(Default, Serialize, Deserialize)]
pub(super) struct SnapshotPauses(BTreeMap<VolumeId, Pause>);

#[derive(Serialize, Deserialize)]
struct Pause {
    first_refusal: Timestamp,
    until: Timestamp,
}

impl SnapshotPauses {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn record_refusal(&mut self, volume: &VolumeId, now: Timestamp) {
        let first_refusal = self.0.get(volume).map_or(now, |pause| pause.first_refusal);
        let until = now + SNAPSHOT_INTERVAL;
        self.0.insert(
            volume.clone(),
            Pause {
                first_refusal,
                until,
            },
        );
    }

    pub(super) fn clear(&mut self, volume: &VolumeId) {
        self.0.remove(volume);
    }

    pub(super) fn is_paused(&self, volume: &VolumeId, now: Timestamp) -> bool {
        self.0.get(volume).is_some_and(|pause| now < pause.until)
    }

    /// Returns whether the next attempt would be too late for an optional snapshot.
    pub(super) fn is_overdue(&self, volume: &VolumeId, phase: RecoveryPhase) -> bool {
        let patience = if (RecoveryPhase::Stop..=RecoveryPhase::Start).contains(&phase) {
            PATIENCE_IN_OUTAGE
        } else {
            PATIENCE
        };
        let pause = self.0.get(volume);
        pause.is_some_and(|pause| pause.until > pause.first_refusal + patience)
    }
}
