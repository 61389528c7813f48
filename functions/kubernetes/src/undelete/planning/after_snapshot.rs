//! Detects what happened to an object after the snapshot. The search uses this to select a point in
//! time.

use etcd_backup_etcd::files::DataError;
use serde_json::Value;

use super::lookup::{ClusterLookup, PlanningError};
use super::skip;
use crate::decoding::metadata::HelmRelease;
use crate::json::remove_nulls;
use crate::timeline::{
    ChurnProfile, generated_secret_controller, hash_user_content, is_disposable,
};
use crate::undelete::catalog::{ObjectCatalog, ObjectId};
use crate::undelete::last_change::{LiveObjectStatus, NamedObject};
use crate::undelete::later_deletion::LaterDeletion;
use crate::undelete::replacement::ServedObject;

/// Detects whether the object was deleted after the snapshot, meaning that it is now missing,
/// terminating or has a different UID. Ignores automatic cleanup, and deletions that started before
/// the snapshot.
pub(super) fn find_later_deletion(
    lookup: &mut ClusterLookup<'_>,
    id: ObjectId,
) -> Result<Option<LaterDeletion>, PlanningError> {
    let catalog = lookup.catalog;
    if still_exists(lookup, id)? || had_deletion_started(catalog, id)? {
        return Ok(None);
    }
    if catalog.is_requested_by_name(id) {
        return Ok(Some(LaterDeletion::default()));
    }
    if is_automatic_cleanup(lookup, id)? {
        return Ok(None);
    }
    let (identity, metadata) = (&catalog[id].identity, catalog.metadata(id)?);
    let mut may_be_temporary = false;
    if let Some(owner) = generated_secret_controller(&identity.kind, &metadata)
        && let Some(controller) = catalog.owner(owner)
    {
        may_be_temporary = catalog[controller].identity.namespace == identity.namespace
            && still_exists(lookup, controller)?;
    }
    Ok(Some(LaterDeletion {
        profile: ChurnProfile::from_object(identity, &metadata),
        may_be_temporary,
    }))
}

fn still_exists(lookup: &mut ClusterLookup<'_>, id: ObjectId) -> Result<bool, PlanningError> {
    let uid = &lookup.catalog[id].uid;
    // The UID of an unreadable object is unknown, so any live UID matches.
    Ok(lookup
        .live_metadata(id)?
        .is_some_and(|live| !live.is_terminating && (uid.is_empty() || live.uid == *uid)))
}

/// Returns whether the snapshot already shows a deletion in progress for the object, or for its
/// namespace, CRD, owners or Helm release.
fn had_deletion_started(catalog: &ObjectCatalog, id: ObjectId) -> Result<bool, DataError> {
    let mut with_containers = catalog.namespace_and_crd(id).chain([id]);
    if with_containers.any(|id| catalog[id].is_terminating())
        || skip::had_lost_all_owners(catalog, id)
    {
        return Ok(true);
    }
    let Some(HelmRelease {
        name,
        namespace: Some(namespace),
    }) = &catalog[id].release
    else {
        return Ok(false);
    };
    let Some(record) = catalog.latest_release_record(namespace, name) else {
        return Ok(false);
    };
    let status = catalog.metadata(record)?;
    Ok(matches!(
        status.helm_status(),
        Some("uninstalling" | "uninstalled")
    ))
}

/// Returns whether the object, or one of its owners, was cleaned up by a controller that is still
/// running.
fn is_automatic_cleanup(
    lookup: &mut ClusterLookup<'_>,
    mut id: ObjectId,
) -> Result<bool, PlanningError> {
    let catalog = lookup.catalog;
    for _ in 0..skip::MAX_OWNER_DEPTH {
        let metadata = catalog.metadata(id)?;
        let contents = || catalog.read_or_null(id).unwrap_or_default();
        let is_disposable = is_disposable(&catalog[id].identity.kind, &metadata, contents);
        match catalog.controller(id) {
            // The object was deleted with its controller, so classify the controller's deletion
            // instead.
            Some(controller) if !still_exists(lookup, controller)? => id = controller,
            _ => return Ok(is_disposable),
        }
    }
    Ok(false)
}

/// Compares a live object with its snapshot version. Returns `None` if the object does not exist or
/// cannot be read.
pub(super) fn compare(
    lookup: &mut ClusterLookup<'_>,
    id: ObjectId,
    is_fresh_snapshot: bool,
) -> Result<Option<NamedObject>, PlanningError> {
    let catalog = lookup.catalog;
    let Some(live) = lookup.live_metadata(id)? else {
        return Ok(None);
    };
    let (Ok(stored), Some(address)) = (catalog.read(id)?, lookup.address(id)?) else {
        return Ok(None);
    };
    if live.is_terminating || live.is_being_created() {
        return Ok(None);
    }
    let stored = stored.object;
    let contents = lookup.live_contents(id)?;
    // Detect a write by the generation where possible, because it ignores status changes if the
    // status is a subresource. Otherwise use the `resourceVersion`, which is the revision of the
    // last write. That write may have been just a status update, so it counts only if the status is
    // unchanged.
    let metadata = &contents["metadata"];
    let resource = &address.collection.resource;
    let lacks_generation =
        metadata["generation"].is_null() || (resource.kind.is_custom() && !resource.has_status);
    let was_written = if lacks_generation {
        metadata["resourceVersion"] != *catalog[id].revision().to_string()
            && normalized_status(&contents) == normalized_status(&stored)
    } else {
        metadata["generation"] != stored["metadata"]["generation"] || live.uid != catalog[id].uid
    };
    let served = &resource.kind;
    let stored = ServedObject::new(&catalog[id].identity.kind, served, stored);
    let mut edit = ServedObject::new(served, served, contents.clone()).edit_since(&stored, served);
    let was_restored = if edit.fields.is_empty() {
        was_written || (lacks_generation && edit.has_undone_write)
    } else {
        edit.has_undone_write
    };
    let status = if live.uid != catalog[id].uid && !edit.fields.is_empty() {
        LiveObjectStatus::Recreated
    } else if is_fresh_snapshot {
        edit.fields.clear();
        LiveObjectStatus::Untouched
    } else if live.unfinished.is_some() {
        LiveObjectStatus::BeingRestored
    } else if was_restored {
        LiveObjectStatus::Restored
    } else {
        LiveObjectStatus::Untouched
    };
    Ok(Some(NamedObject {
        last_write_revision: catalog[id].revision(),
        status,
        later_change: catalog.later_change(id, edit.fields),
        content_hash: hash_user_content(served, contents),
    }))
}

/// Returns the object's status without nulls, so that protobuf and JSON sources compare equal.
fn normalized_status(object: &Value) -> Value {
    let mut status = object["status"].clone();
    remove_nulls(&mut status);
    status
}
