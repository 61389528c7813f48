//! Reads from the volumes how far a restore has come with a member, so that the same event
//! continues where it stopped.

use std::collections::BTreeSet;

use crate::model::ec2::ids::{Lineage, VolumeId};
use crate::model::ec2::printable;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::{Volume, VolumeState, failed};
use crate::model::kops::discovery::claims;
use crate::model::restoration::new_volume::NewVolume;
use crate::model::restore_marks::id::RestoreId;
use crate::model::restore_marks::parking::originals;
use crate::model::restore_marks::role::Made;
use crate::model::restores::made::is_of_another;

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

/// `shown`: for an apply, the old volumes that its plan showed.
pub(crate) fn progress<'a>(
    volumes: &'a [Volume],
    id: &RestoreId,
    lineage: &Lineage,
    (planned, with_settings): (&NewVolume, bool),
    shown: Option<&BTreeSet<VolumeId>>,
) -> Progress<'a> {
    // A later stage makes no volumes, so its event need not repeat the settings.
    let is_as_planned = |volume: &Volume| {
        if with_settings {
            is_as_planned(volume, planned)
        } else {
            volume.snapshot.as_ref() == Some(&planned.snapshot)
        }
    };
    let is_marked = |made: Made<'_>| made.restore == id.as_str() && made.is_for(lineage);
    let marked = || {
        volumes
            .iter()
            .filter(|volume| volume.role().made().is_some_and(is_marked))
    };
    let waiting = || marked().filter(|volume| !volume.is_retired());
    let mut there = waiting().filter(|volume| !volume.is_leaving());
    let there = (there.next(), there.next());
    if let (Some(one), Some(other)) = there {
        return Progress::Unclear(one, other);
    }
    if let Some(volume) = there.0.or_else(|| waiting().next()) {
        return match volume.state {
            VolumeState::Error | VolumeState::Deleting | VolumeState::Deleted => {
                Progress::Over(failed(volume))
            }
            _ if !is_as_planned(volume) => Progress::Over(format!(
                "its volume {} was made with other settings",
                volume.id
            )),
            _ => Progress::Created(volume),
        };
    }
    if let Some(volume) = marked().next() {
        return Progress::Over(format!("its volume {} was undone or withdrawn", volume.id));
    }
    // When a member gets its volume, the marks of this tool are removed from it. Then the old
    // volume names it.
    let was_of =
        |volume: &Volume| originals(&volume.tags).is_some_and(|tags| claims(&tags, lineage));
    let mut old = volumes.iter().filter(|volume| was_of(volume));
    let replaced_by = old.find_map(|volume| Some(volume.role().replaced_in(id.as_str())?.by));
    if let Some(replaced_by) = replaced_by {
        return match volumes
            .iter()
            .find(|volume| volume.id.as_str() == replaced_by)
        {
            Some(volume) if claims(&volume.tags, lineage) && !volume.is_retired() => {
                Progress::Live(volume)
            }
            Some(volume) => Progress::Over(format!(
                "its volume {} was undone or its tags were changed",
                volume.id
            )),
            None => Progress::Over(format!(
                "its volume {} is gone, or its tags were changed",
                printable::value(replaced_by)
            )),
        };
    }
    // Without an old volume, the new one's snapshot and age show it, because kops makes no volume
    // from a snapshot. A volume that the plan did not show is younger than the plan, even if EC2's
    // clock says otherwise.
    let is_younger = |volume: &Volume| {
        let may_be = volume.created >= id.earliest() && !volume.is_retired();
        volume.created >= id.planned()
            || (may_be && shown.is_some_and(|shown| !shown.contains(&volume.id)))
    };
    let was_once =
        |volume: &Volume| claims(&volume.tags, lineage) || (volume.is_retired() && was_of(volume));
    let made_since = volumes.iter().filter(|volume| {
        volume.role().made().is_none()
            && is_as_planned(volume)
            && is_younger(volume)
            && !is_of_another(volumes, volume, id.as_str())
            && was_once(volume)
    });
    // A later restore of the same snapshot that was undone leaves a volume that looks the same, but
    // is younger.
    match made_since.min_by_key(|volume| volume.created) {
        Some(volume) if volume.is_retired() => {
            Progress::Over(format!("its volume {} was undone", volume.id))
        }
        Some(volume) => Progress::Live(volume),
        None => Progress::None,
    }
}

/// Whether a volume has the properties that a new one would have now. EC2 shows IOPS and throughput
/// only if they apply, and it may encrypt a volume by itself.
fn is_as_planned(volume: &Volume, planned: &NewVolume) -> bool {
    let settings = &planned.settings;
    let bears_cluster = |tags: &Tags| tags.contains_key(tags::CLUSTER);
    volume.snapshot.as_ref() == Some(&planned.snapshot)
        && volume.zone == planned.zone
        && volume.volume_type == settings.volume_type
        && volume.size_gib == settings.size_gib
        && settings.iops.is_none_or(|iops| volume.iops == Some(iops))
        && settings.throughput.is_none_or(|throughput| volume.throughput == Some(throughput))
        // Somebody may have written to a volume that was made for inspection. A retired volume has
        // no cluster tag.
        && (bears_cluster(&volume.tags) == bears_cluster(&planned.tags) || volume.is_retired())
}
