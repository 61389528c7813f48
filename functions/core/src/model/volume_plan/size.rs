//! Sizing of new volumes that are larger than the old ones.

use etcd_backup_contract::advice::{Remedy, field_value};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, text};

use super::source::{RestoreSource, RestoreSources};
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::volume::Volume;

/// The size that the new volumes need, because an old one was full.
pub(crate) struct SizeIncrease {
    pub size_gib: u32,
    /// The warning that explains the increase to the operator.
    pub warning: Warning,
}

/// Returns the larger size for the new volumes if `verify` found a backed-up volume full. That size
/// is twice the backed-up size or the size of the largest live volume, whichever is greater.
pub(crate) fn size_increase_if_full(
    sources: &RestoreSources<'_>,
    volumes: &[Volume],
) -> Option<SizeIncrease> {
    let full = full_volume_snapshot(sources)?;
    let old = max_backed_up_size(sources);
    let size = max_live_size(sources, volumes).max(old.saturating_mul(2));
    let message = text![
        "the volume of {full} was full, so etcd would not start on a new one of the same size. \
         The new volumes will be {size} GiB instead of {old}, and kops will need `volumeSize: \
         {size}`. To keep {old} GiB anyway, ",
        Remedy::PlanAgain(field_value(field!(restore.size), old)),
    ];
    Some(SizeIncrease {
        size_gib: size,
        warning: sources
            .etcd_cluster
            .warning(WarningType::NewVolumeDiffers, message),
    })
}

/// Returns a warning if the requested size exceeds that of the members' current and backed-up
/// volumes.
pub(crate) fn size_exceeds_spec_warning(
    size: u32,
    sources: &RestoreSources<'_>,
    volumes: &[Volume],
) -> Option<Warning> {
    let known_size = max_backed_up_size(sources).max(max_live_size(sources, volumes));
    if size <= known_size {
        return None;
    }
    let message = format!(
        "the new volumes will be {size} GiB instead of {known_size}. Set `volumeSize: {size}` for each \
         member of `{}` in the cluster spec, or `kops update cluster` will fail",
        sources.etcd_cluster.name
    );
    Some(
        sources
            .etcd_cluster
            .warning(WarningType::NewVolumeDiffers, message),
    )
}

/// Returns a snapshot that shows that a restored member's volume was full.
fn full_volume_snapshot<'s>(sources: &'s RestoreSources<'_>) -> Option<&'s SnapshotId> {
    for source in &sources.members {
        if source
            .verification()
            .is_some_and(|verification| verification.full)
        {
            return Some(&source.snapshot.id);
        }
    }
    sources.full_volume_snapshot.as_ref()
}

/// Returns the size in GiB of the largest backed-up volume, or 0 if there is none.
fn max_backed_up_size(sources: &RestoreSources<'_>) -> u32 {
    sources
        .members
        .iter()
        .map(RestoreSource::size_gib)
        .max()
        .unwrap_or_default()
}

/// Returns the size in GiB of the restored members' largest current volume, or 0 if none is known.
fn max_live_size(sources: &RestoreSources<'_>, volumes: &[Volume]) -> u32 {
    let current = sources.current_volumes(volumes);
    let sizes = current.iter().map(|member| member.volume.size_gib);
    sizes.max().unwrap_or_default()
}
