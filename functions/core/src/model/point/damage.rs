//! Judges unverified snapshots by the last verdicts on the same volumes, because damage lasts until
//! someone repairs it.

use std::collections::BTreeMap;

use super::recovery_point::RecoveryPoint;
use super::startable::startup_blocker;
use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::slot::Slot;
use crate::model::raft::quorum;
use crate::model::snapshot::ManagedSnapshot;

/// Each volume's last verified snapshot, with its point.
#[derive(Default)]
pub(crate) struct LastVerdicts<'a>(
    BTreeMap<&'a VolumeId, (&'a RecoveryPoint, &'a ManagedSnapshot)>,
);

impl<'a> LastVerdicts<'a> {
    pub(crate) fn among(newest_first: &'a [RecoveryPoint]) -> Self {
        let mut verdicts = Self::default();
        for point in newest_first.iter().rev() {
            verdicts.add(point);
        }
        verdicts
    }

    /// Adds a point that is later than all those before.
    pub(crate) fn add(&mut self, point: &'a RecoveryPoint) {
        for snapshot in &point.snapshots {
            if !snapshot.needs_verdict() {
                self.0.insert(&snapshot.volume.id, (point, snapshot));
            }
        }
    }

    /// If the snapshot is unverified, and its member could not start from the volume's last
    /// verified one, returns the slot of that one.
    fn damaged_at(&self, snapshot: &ManagedSnapshot) -> Option<Slot> {
        let (_, last) = self.0.get(&snapshot.volume.id)?;
        let is_damaged = last.is_corrupt() || last.position().is_some_and(|it| !it.can_start);
        (is_damaged && snapshot.needs_verdict()).then_some(last.slot)
    }

    /// Returns whether too few of the point's `usable` snapshots are free of such damage for a
    /// quorum.
    pub(crate) fn damages_quorum<'s>(
        &self,
        point: &RecoveryPoint,
        usable: impl Iterator<Item = &'s ManagedSnapshot>,
    ) -> bool {
        let undamaged = usable.filter(|snapshot| self.damaged_at(snapshot).is_none());
        undamaged.count() < quorum(point.expected_members().len())
    }

    /// Like [`Self::damaged_at`], for a restore of the whole point. That needs every member, and
    /// also an order in which they can start.
    pub(crate) fn unusable_at(&self, point: &RecoveryPoint) -> Option<Slot> {
        for snapshot in point.selected_snapshots().into_values() {
            if let Some(slot) = self.damaged_at(snapshot) {
                return Some(slot);
            }
            if snapshot.needs_verdict()
                && let Some((last, _)) = self.0.get(&snapshot.volume.id)
                && last.source_volumes() == point.source_volumes()
                && !last.needs_verdict()
                && startup_blocker(last).is_some()
            {
                return Some(last.slot);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::fixtures::point;
    use crate::model::snapshot::SnapshotState::Completed;

    #[test]
    fn damage_stays_with_its_volume() {
        let earlier = [point("2026-11-23T10:00:00Z", &[Completed; 3])
            .verified()
            .corrupt()];
        let verdicts = LastVerdicts::among(&earlier);
        let later = || point("2026-11-23T11:00:00Z", &[Completed; 3]);
        for (case, point, is_unusable) in [
            ("the same volumes", later(), true),
            (
                "another member replaced",
                later().with_volume("a", "vol-new"),
                true,
            ),
            (
                "the corrupt member replaced",
                later().with_volume("b", "vol-new"),
                false,
            ),
            ("verified since", later().verified(), false),
        ] {
            assert_eq!(
                verdicts.unusable_at(&point).is_some(),
                is_unusable,
                "{case}"
            );
        }
    }
}
