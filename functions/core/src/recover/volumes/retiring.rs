//! Retires volumes: it saves the tags by which a member would find them.

use super::generations::Volumes;
use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::recovery::record::Record;
use crate::model::restore_marks::retirement::{TagChange, discovery, retire, retire_emptied};
use crate::recover::action::{Action, AwsCall, Due, call_all};

/// A volume that no member may find.
pub(super) struct Retiree<'a> {
    pub volume: &'a Volume,
    /// The new volume in whose favour it is retired, if there is one.
    pub replaced_by: Option<&'a VolumeId>,
}

impl<'a> Retiree<'a> {
    pub(super) fn without_replacement(volume: &'a Volume) -> Self {
        Self {
            volume,
            replaced_by: None,
        }
    }
}

impl Volumes<'_> {
    /// Retires the volumes that no recovery needs: those of one that was given up, and those that
    /// no record names.
    pub(crate) fn withdraw_strays(self) -> Due {
        let records = self.observed.records();
        let strays = self
            .observed
            .volumes
            .iter()
            .filter(|volume| is_stray(volume, &records));
        self.retire_all(strays.map(Retiree::without_replacement))
    }

    /// Retires those of these volumes that still have a tag by which kops' programs find them. A
    /// retirement that has begun goes on.
    pub(super) fn retire_all<'v>(self, retirees: impl IntoIterator<Item = Retiree<'v>>) -> Due {
        let mut changes = Vec::new();
        for retiree in retirees {
            if !discovery(&retiree.volume.tags).is_empty() {
                changes.push(self.retirement(&retiree)?);
            }
        }
        write_first(&changes)?;
        call_all(changes.into_iter().map(AwsCall::Retag))
    }

    /// What is left to do to retire one volume. It stops the run if the tags do not fit.
    pub(super) fn retirement(self, retiree: &Retiree<'_>) -> Due<TagChange> {
        let Retiree {
            volume,
            replaced_by,
        } = *retiree;
        // Only a volume that is replaced names the recovery that has done it.
        let recovery = replaced_by.is_some().then_some(&self.record.id);
        let change = match recovery {
            // It names another member's volume, which an undo by hand must know.
            Some(recovery) if !self.record.is_old_volume(&volume.id) => {
                retire_emptied(volume, recovery, replaced_by, self.now)
            }
            _ => retire(volume, recovery, replaced_by, self.now),
        };
        change.map_err(|why| Action::stop(format!("{} cannot be retired: {why}", volume.id)))
    }
}

/// Writes the new tags of these changes, and removes none. Once EC2 shows them, the same changes
/// have nothing left to write, and the caller can remove the others. So no tag is ever lost.
pub(super) fn write_first(changes: &[TagChange]) -> Due {
    let unwritten = changes.iter().filter(|change| !change.write.is_empty());
    call_all(unwritten.map(|change| {
        AwsCall::Retag(TagChange {
            take: Tags::new(),
            ..change.clone()
        })
    }))
}

/// Whether one of these recoveries has made the volume, and will never give it to a member.
fn is_stray(volume: &Volume, records: &[Record]) -> bool {
    let Some(made) = volume.role().made() else {
        return false;
    };
    let Some(record) = records
        .iter()
        .find(|record| record.id.as_str() == made.restore)
    else {
        return false;
    };
    // A node may run on a volume that has an etcd tag.
    let has_etcd_tag = tags::etcd_tags(&volume.tags).next().is_some();
    if volume.is_leaving() || has_etcd_tag {
        return false;
    }
    let names_no_more_volumes = record.made.is_some() || record.undo.is_some();
    let is_unnamed = names_no_more_volumes && !record.volumes().any(|id| *id == volume.id);
    // A retired one is included, so that a retirement that has begun is finished.
    volume.is_retired() || record.is_given_up() || is_unnamed
}
