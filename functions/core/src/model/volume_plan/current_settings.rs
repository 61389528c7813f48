//! The settings that new volumes take from their members. The data goes back, but the settings do
//! not: the cluster spec has the current ones, and kops and Terraform compare volumes with it.

use super::encryption::{AWS_MANAGED_KEY, EbsDefaultEncryption, Encryption};
use super::overrides::VolumeOverrides;
use super::source::{RestoreSource, RestoreSources};
use super::volume_settings::{merge_higher_settings, resolve_settings};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claiming_volumes;

/// A member's snapshot, and the volume that the member has or last had.
pub(crate) struct CurrentVolume<'a> {
    pub source: &'a RestoreSource<'a>,
    pub volume: RecordedVolume,
    /// Whether only a snapshot shows the volume, so that the cluster spec may have changed since.
    pub is_lost: bool,
}

/// A setting on which the members differ, or which EC2 would not accept beside the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnmatchedSetting {
    Key,
    Size,
    Performance,
}

impl RestoreSources<'_> {
    /// Returns each restored member's volume, or else the one that its newest snapshot recorded.
    /// Of several volumes, the newest is the one that was created from today's cluster spec.
    pub(crate) fn current_volumes(&self, volumes: &[Volume]) -> Vec<CurrentVolume<'_>> {
        let mut found = Vec::new();
        for source in &self.members {
            let member_ref = self.member_ref(source.member());
            let claiming = claiming_volumes(volumes, &member_ref);
            let newest = claiming.max_by_key(|volume| (volume.created, &volume.id));
            let volume = newest.map(Volume::to_recorded).or_else(|| {
                let mut recorded = self.last_backups.volume(source.member())?.clone();
                if source.snapshot.copied_from.is_some() {
                    // That key is in another region.
                    recorded.kms_key = None;
                }
                Some(recorded)
            });
            let is_lost = newest.is_none();
            found.extend(volume.map(|volume| CurrentVolume {
                source,
                volume,
                is_lost,
            }));
        }
        found
    }
}

/// Adds the members' current key to `overrides`, unless the operator chose the encryption or the
/// snapshots already have that key. Returns the mismatch if the members' keys differ.
pub(crate) fn add_current_key(
    overrides: &mut VolumeOverrides,
    members: &[CurrentVolume<'_>],
    default: Option<&EbsDefaultEncryption>,
) -> Option<UnmatchedSetting> {
    if overrides.kms_key.is_some() || overrides.keeps_snapshot_key {
        return None;
    }
    let mut keys = Vec::new();
    let (mut has_changed, mut would_decrypt) = (false, false);
    // A lost volume may have been unencrypted only because it was lost before the others got a key.
    for member in members
        .iter()
        .filter(|it| it.volume.encrypted || !it.is_lost)
    {
        let CurrentVolume { source, volume, .. } = member;
        let inherited = Encryption::after_restore(source.snapshot, None, default);
        let key = match &volume.kms_key {
            None if volume.encrypted && !inherited.is_encrypted => Some(AWS_MANAGED_KEY.to_owned()),
            key => key.clone(),
        };
        has_changed |= key.is_some() && key != inherited.key;
        would_decrypt |= !inherited.is_encrypted;
        keys.push(key);
    }
    if !has_changed {
        return None;
    }
    // Members that differ only in their keys agree that their Secrets are encrypted.
    if would_decrypt && keys.iter().all(Option::is_some) {
        keys.truncate(1);
    }
    match shared(keys) {
        Some(key) => overrides.kms_key = key,
        None => return Some(UnmatchedSetting::Key),
    }
    None
}

/// Adds the size, type and performance that all members have raised or changed since their
/// snapshots, unless the operator chose them.
pub(crate) fn add_current_capacity(
    overrides: &mut VolumeOverrides,
    members: &[CurrentVolume<'_>],
) -> Vec<UnmatchedSetting> {
    let resolve = |member: &CurrentVolume<'_>, overrides: &VolumeOverrides| {
        let RestoreSource {
            recorded, snapshot, ..
        } = member.source;
        resolve_settings(recorded.as_ref(), snapshot, overrides, None).ok()
    };
    let (mut sizes, mut performances) = (Vec::new(), Vec::new());
    let (mut has_grown, mut has_changed) = (false, false);
    for member in members {
        let Some(old) = resolve(member, &VolumeOverrides::default()) else {
            continue;
        };
        let mut new = old.clone();
        merge_higher_settings(&mut new, &member.volume);
        has_grown |= new.size_gib != old.size_gib;
        sizes.push(new.size_gib);
        let performance = (new.volume_type, new.iops, new.throughput);
        has_changed |= performance != (old.volume_type, old.iops, old.throughput);
        performances.push(performance);
    }

    let is_valid =
        |wanted: &VolumeOverrides| members.iter().all(|it| resolve(it, wanted).is_some());
    let mut unmatched = Vec::new();
    if has_grown && overrides.size.is_none() {
        overrides.size = shared(sizes);
        if overrides.size.is_none() {
            unmatched.push(UnmatchedSetting::Size);
        }
    }
    let has_other_type = overrides.volume_type.as_ref().is_some_and(|chosen| {
        let mut types = performances.iter().map(|(volume_type, ..)| volume_type);
        types.any(|current| current != chosen)
    });
    if has_changed && !has_other_type {
        let wanted = shared(performances).map(|(volume_type, iops, throughput)| VolumeOverrides {
            volume_type: Some(volume_type),
            iops: overrides.iops.or(iops),
            throughput: overrides.throughput.or(throughput),
            ..overrides.clone()
        });
        match wanted.filter(is_valid) {
            Some(wanted) => *overrides = wanted,
            None => unmatched.push(UnmatchedSetting::Performance),
        }
    }
    unmatched
}

/// Returns the value that all members have.
fn shared<T: PartialEq>(mut values: Vec<T>) -> Option<T> {
    values.dedup();
    values.pop().filter(|_| values.is_empty())
}
