//! Decides whether to rebind a claim to its old volume, and a `VolumeSnapshot` to its old content.

use serde_json::Value;

use super::lookup::{ClusterLookup, PlanningError};
use crate::manifest::clean::is_retained;
use crate::undelete::catalog::ObjectId;
use crate::undelete::comparison::bound_claim;
use crate::undelete::outcome::{UndeleteWarning, UndeleteWarnings, WriteBlocker};
use crate::undelete::volume_snapshots;
use crate::undelete::write::{PlannedWrite, VolumeToBind};

/// Decides whether to rebind a claim to the volume called `name`. Returns a blocker if the claim
/// must wait.
pub(super) fn plan_volume(
    lookup: &mut ClusterLookup<'_>,
    claim: &mut PlannedWrite,
    name: &str,
    warnings: &mut UndeleteWarnings,
) -> Result<Option<WriteBlocker>, PlanningError> {
    let Some(id) = lookup.catalog.volume(name) else {
        return Ok(None);
    };
    let live = lookup.live_contents(id)?;
    if let Some(blocker) = lookup.termination_blocker(id)?
        && is_retained(&live)
    {
        return Ok(Some(blocker));
    }
    // Prefer the live reclaim policy, which may have changed since the snapshot.
    claim.keeps_volume = if live.is_null() {
        is_retained(&lookup.catalog.read_or_null(id)?)
    } else {
        is_retained(&live)
    };

    let identity = &claim.identity;
    let reserved_for = bound_claim(&live);
    if !claim.keeps_volume {
        // A new claim would get an empty disk, and could never be bound to this one.
        if reserved_for.as_ref() == Some(identity) && claim.action.is_create() {
            return Ok(Some(WriteBlocker::VolumeNotRetained(name.to_owned())));
        }
        warnings.add(UndeleteWarning::NewVolume, identity);
    } else if let Some(other) = reserved_for
        && other != *identity
    {
        warnings.add(
            UndeleteWarning::VolumeTaken,
            format!("{identity} ({name} belongs to {other})"),
        );
    } else {
        claim.volume = binding_target(lookup, id)?;
    }
    Ok(None)
}

/// Returns the `VolumeSnapshotContent` to bind a `VolumeSnapshot` to, or `None` if its data is no
/// longer available.
pub(super) fn find_snapshot_content(
    lookup: &mut ClusterLookup<'_>,
    snapshot: &PlannedWrite,
    stored_snapshot: &Value,
    warnings: &mut UndeleteWarnings,
) -> Result<Option<VolumeToBind>, PlanningError> {
    let catalog = lookup.catalog;
    let name = volume_snapshots::content_name(stored_snapshot);
    let Some(id) = name.and_then(|name| catalog.snapshot_content(name)) else {
        return Ok(None);
    };
    let stored = catalog.read_or_null(id)?;
    let live = lookup.live_contents(id)?;
    // Prefer the live deletion policy, which may have changed since the snapshot.
    let newest = if live.is_null() { &stored } else { &live };
    let is_available = volume_snapshots::snapshot_handle(&stored).is_some()
        && volume_snapshots::is_retained(newest)
        && volume_snapshots::is_reserved_for(newest, &snapshot.identity);
    if !is_available {
        return Ok(None);
    }
    if live.is_null() || volume_snapshots::is_preprovisioned(&live) {
        return binding_target(lookup, id);
    }
    let Some(copy) = catalog.find_copy(id) else {
        return Ok(None);
    };
    warnings.add(
        UndeleteWarning::DuplicateSnapshotContent,
        &snapshot.identity,
    );
    binding_target(lookup, copy)
}

fn binding_target(
    lookup: &mut ClusterLookup<'_>,
    id: ObjectId,
) -> Result<Option<VolumeToBind>, PlanningError> {
    let is_excluded = lookup.catalog[id].is_excluded();
    Ok(lookup.address(id)?.map(|address| VolumeToBind {
        id,
        address,
        is_excluded,
    }))
}
