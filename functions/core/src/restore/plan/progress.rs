//! Reads from the volumes how far a restore has come with a member, so that the same event
//! continues where it stopped.

use etcd_backup_contract::printable;

use crate::model::ec2::ids::MemberRef;
use crate::model::ec2::tags;
use crate::model::ec2::volume::{Volume, VolumeState, failed};
use crate::model::kops::discovery::claims;
use crate::model::restoration::new_volume::NewVolume;
use crate::model::restore_marks::retirement::originals;
use crate::model::restores::made::is_of_another;
use crate::restore::request::accepted::RestoreRequest;

/// The progress of a restore with a member.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Progress<'a> {
    /// There is no volume.
    None,
    /// There is a volume, and it still has this restore's marks.
    Created(&'a Volume),
    /// The member has the volume.
    Live(&'a Volume),
    /// Two volumes have its marks, but a restore makes only one for each member: somebody else has
    /// marked the other one.
    Unclear(&'a Volume, &'a Volume),
    /// It was undone or withdrawn, or it has failed: it cannot continue.
    Over(String),
}

/// Looks for the `planned` volume of the member. There are three kinds of evidence, and the
/// strongest one that exists decides.
pub(crate) fn progress<'a>(
    volumes: &'a [Volume],
    request: &RestoreRequest,
    member_ref: &MemberRef,
    planned: &NewVolume,
) -> Progress<'a> {
    let search = Search {
        volumes,
        request,
        member_ref,
        planned,
    };
    search
        .by_its_marks()
        .or_else(|| search.by_the_old_volume())
        .or_else(|| search.by_snapshot_and_age())
        .unwrap_or(Progress::None)
}

/// Whether the volume was made after the plan. EC2's clock may be behind, so a slightly older
/// volume counts too if the plan did not show it.
pub(super) fn is_younger_than_plan(volume: &Volume, request: &RestoreRequest) -> bool {
    if volume.created >= request.id.planned() {
        return true;
    }
    let Some(apply) = &request.apply else {
        return false;
    };
    volume.created >= request.id.earliest() && !apply.pins.retire.contains(&volume.id)
}

/// The search for one member's new volume.
struct Search<'a, 'p> {
    volumes: &'a [Volume],
    request: &'p RestoreRequest,
    member_ref: &'p MemberRef,
    planned: &'p NewVolume,
}

impl<'a> Search<'a, '_> {
    /// Until the member gets the volume, its marks name the restore and the member.
    fn by_its_marks(&self) -> Option<Progress<'a>> {
        let marked: Vec<&Volume> = self
            .volumes
            .iter()
            .filter(|volume| self.has_our_marks(volume))
            .collect();
        let any_marked = marked.first()?;
        let waiting: Vec<&Volume> = marked
            .iter()
            .copied()
            .filter(|volume| !volume.is_retired())
            .collect();
        let staying: Vec<&Volume> = waiting
            .iter()
            .copied()
            .filter(|volume| !volume.is_leaving())
            .collect();
        if let [first, second, ..] = staying[..] {
            return Some(Progress::Unclear(first, second));
        }
        let Some(&volume) = staying.first().or(waiting.first()) else {
            return Some(Progress::Over(format!(
                "its volume {} was retired by an undo or an aborted restore",
                any_marked.id
            )));
        };
        let has_failed = matches!(
            volume.state,
            VolumeState::Error | VolumeState::Deleting | VolumeState::Deleted
        );
        Some(if has_failed {
            Progress::Over(failed(volume))
        } else if self.is_as_planned(volume) {
            Progress::Created(volume)
        } else {
            Progress::Over(format!(
                "its volume {} was created with different settings",
                volume.id
            ))
        })
    }

    fn has_our_marks(&self, volume: &Volume) -> bool {
        let marks = volume.role().made();
        marks.is_some_and(|made| {
            made.restore == self.request.id.as_str() && made.is_for(self.member_ref)
        })
    }

    /// When a member gets its volume, the marks of this tool are removed from it. Then the old
    /// volume names it.
    fn by_the_old_volume(&self) -> Option<Progress<'a>> {
        let new_id = self
            .volumes
            .iter()
            .filter(|volume| self.claimed_before_retirement(volume))
            .find_map(|old| old.role().replaced_in(self.request.id.as_str()))?
            .by;
        let Some(new) = self
            .volumes
            .iter()
            .find(|volume| volume.id.as_str() == new_id)
        else {
            let new_id = printable::value(new_id);
            return Some(Progress::Over(format!(
                "its volume {new_id} is gone, or its tags were changed"
            )));
        };
        Some(if claims(&new.tags, self.member_ref) && !new.is_retired() {
            Progress::Live(new)
        } else {
            Progress::Over(format!(
                "its volume {} was retired by an undo, or its tags were changed",
                new.id
            ))
        })
    }

    /// Without an old volume, the new one's snapshot and age show it, because kops makes no volume
    /// from a snapshot.
    fn by_snapshot_and_age(&self) -> Option<Progress<'a>> {
        // A later restore of the same snapshot that was undone leaves a volume that looks the same,
        // but is younger.
        let oldest = self
            .volumes
            .iter()
            .filter(|volume| self.could_be_ours(volume))
            .min_by_key(|volume| volume.created)?;
        Some(if oldest.is_retired() {
            Progress::Over(format!("its volume {} was retired by an undo", oldest.id))
        } else {
            Progress::Live(oldest)
        })
    }

    /// Whether this restore may have made the volume, and given it to the member.
    fn could_be_ours(&self, volume: &Volume) -> bool {
        let id = &self.request.id;
        volume.role().made().is_none()
            && self.is_as_planned(volume)
            && self.is_young_enough(volume)
            && !is_of_another(self.volumes, volume, id.as_str())
            && self.is_or_was_of_member(volume)
    }

    /// A plan does not show volumes that were retired before. So for a retired one, only EC2's
    /// clock says whether it is younger than the plan.
    fn is_young_enough(&self, volume: &Volume) -> bool {
        if volume.is_retired() {
            volume.created >= self.request.id.planned()
        } else {
            is_younger_than_plan(volume, self.request)
        }
    }

    fn is_or_was_of_member(&self, volume: &Volume) -> bool {
        claims(&volume.tags, self.member_ref)
            || (volume.is_retired() && self.claimed_before_retirement(volume))
    }

    /// Whether the volume's saved tags claim the member.
    fn claimed_before_retirement(&self, volume: &Volume) -> bool {
        originals(&volume.tags).is_some_and(|tags| claims(&tags, self.member_ref))
    }

    /// Whether a volume has the properties that a new one would have now.
    fn is_as_planned(&self, volume: &Volume) -> bool {
        if volume.snapshot.as_ref() != Some(&self.planned.snapshot) {
            return false;
        }
        // A later stage makes no volumes, so its event need not repeat the settings.
        self.request.is_later_stage()
            || (has_planned_settings(volume, self.planned)
                && has_planned_purpose(volume, self.planned))
    }
}

/// EC2 shows IOPS and throughput only if they apply, and it may encrypt a volume by itself.
fn has_planned_settings(volume: &Volume, planned: &NewVolume) -> bool {
    let settings = &planned.settings;
    volume.zone == planned.zone
        && volume.volume_type == settings.volume_type
        && volume.size_gib == settings.size_gib
        && (settings.iops.is_none() || volume.iops == settings.iops)
        && (settings.throughput.is_none() || volume.throughput == settings.throughput)
}

/// Somebody may have written to a volume that was made for inspection. Such a volume has no cluster
/// tag, but neither has a retired one.
fn has_planned_purpose(volume: &Volume, planned: &NewVolume) -> bool {
    let is_for_a_member = volume.tags.contains_key(tags::CLUSTER);
    let is_planned_for_a_member = planned.tags.contains_key(tags::CLUSTER);
    is_for_a_member == is_planned_for_a_member || volume.is_retired()
}
