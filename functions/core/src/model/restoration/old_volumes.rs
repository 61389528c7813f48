//! The volumes that have to make way for a member's new one.

use crate::model::ec2::ids::{MemberRef, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{claimants, claims};
use crate::model::restore_marks::id::RestoreId;
use crate::model::restore_marks::retirement::{discovery, is_retired_for, originals};
use crate::model::restores::under_way::rivals;

/// The volumes that a restore takes away from one member.
#[derive(Debug, Default)]
pub(crate) struct OldVolumes<'a> {
    /// Those that the restore still has to retire.
    pub to_retire: Vec<&'a Volume>,
    /// Those that an earlier try has retired.
    pub retired: Vec<&'a Volume>,
}

impl<'a> OldVolumes<'a> {
    /// The old volumes before the restore has made any new one: those that claim the member. A
    /// volume that another restore is making is not among them. It is an obstacle.
    pub(crate) fn at_the_start(
        volumes: &'a [Volume],
        id: &RestoreId,
        member_ref: &MemberRef,
    ) -> Self {
        let is_of_another_restore = |volume: &Volume| {
            rivals(volumes, member_ref, Some(id)).any(|(_, rival)| rival.id == volume.id)
        };
        Self {
            to_retire: claimants(volumes, member_ref)
                .filter(|volume| !is_of_another_restore(volume))
                .collect(),
            retired: Vec::new(),
        }
    }

    /// The old volumes after an earlier try has made the volume `new`, which takes their place.
    pub(crate) fn replaced_by(
        new: &VolumeId,
        volumes: &'a [Volume],
        id: &RestoreId,
        member_ref: &MemberRef,
    ) -> Self {
        let mut old = Self::at_the_start(volumes, id, member_ref);
        old.to_retire.retain(|volume| volume.id != *new);
        for volume in volumes {
            if !is_retired_for(&volume.tags, Some(id), Some(new)) {
                continue;
            }
            // The volumes of members that join empty name the same replacement as another member's.
            let was_of_another =
                originals(&volume.tags).is_some_and(|tags| !claims(&tags, member_ref));
            if was_of_another {
                continue;
            }
            if discovery(&volume.tags).is_empty() {
                old.retired.push(volume);
            } else if old.to_retire.iter().all(|known| known.id != volume.id) {
                // It has lost some of its tags, and claims no member any more. But it is not
                // retired yet.
                old.to_retire.push(volume);
            }
        }
        old
    }

    /// One of them, if there are any. One that is not retired yet comes first.
    pub(crate) fn first(&self) -> Option<&'a Volume> {
        self.to_retire.first().or(self.retired.first()).copied()
    }
}
