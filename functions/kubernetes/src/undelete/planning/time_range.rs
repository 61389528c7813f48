//! Determines which objects a reverted time range covers, and which of them changed again
//! afterward.

use jiff::Timestamp;
use serde_json::Value;

use super::lookup::{ClusterLookup, PlanningError};
use super::{after_snapshot, skip};
use crate::decoding::metadata::{HelmRelease, OwnerRef};
use crate::kinds::identity::ObjectKind;
use crate::manifest::edit::was_edited_since_creation;
use crate::timeline::{AffectedObject, IncidentScope, ObjectImpact, hash_user_content};
use crate::undelete::catalog::{ObjectCatalog, ObjectId};
use crate::undelete::outcome::{UndeleteOutcome, UndeleteSkipReason};

/// Whether a selected object is covered by the time range being reverted.
pub(super) enum RangeMembership {
    /// The object may need to be written. This is always the case when restoring a single point in
    /// time.
    Inside,
    /// The object is left unchanged, with the given outcome.
    Outside(UndeleteOutcome),
}

pub(super) fn classify(
    lookup: &mut ClusterLookup<'_>,
    id: ObjectId,
    now: Timestamp,
) -> Result<RangeMembership, PlanningError> {
    let skipped = |reason| Ok(RangeMembership::Outside(UndeleteOutcome::Skipped(reason)));
    let catalog = lookup.catalog;
    let Some(range) = &catalog.range_revert else {
        return Ok(RangeMembership::Inside);
    };
    let effect = catalog.affected(id).map(|affected| affected.impact);
    if effect == Some(ObjectImpact::AlreadyTerminating) || was_deleted(catalog, id) {
        return Ok(RangeMembership::Inside);
    }
    // Skip these objects without querying the cluster, because the user may lack permission to read
    // them.
    let identity = lookup.identity(id)?;
    let should_compare_node =
        identity.kind.built_in_name() == "Node" && catalog.is_requested_by_name_or_kind(id);
    if effect.is_none()
        && !should_compare_node
        && let Some(reason) = skip::unconditional_reason(catalog, id, &identity, now)?
    {
        return skipped(reason);
    }
    if catalog[id].is_excluded() {
        return skipped(UndeleteSkipReason::Excluded);
    }
    if let Some(live) = lookup.live_metadata(id)?
        && !live.is_terminating
    {
        if effect == Some(ObjectImpact::Changed) || range.is_open_ended || is_scaled(catalog, id) {
            return Ok(RangeMembership::Inside);
        }
        // Only the history before its deletion has this object's owners and field managers.
        if live.is_being_created() {
            return skipped(UndeleteSkipReason::Unfinished);
        }
        if catalog
            .changes(id)
            .is_some_and(|changes| changes.has_exempt_changes)
        {
            return skipped(UndeleteSkipReason::ExemptChange);
        }
        return Ok(RangeMembership::Outside(UndeleteOutcome::Existing));
    }
    match after_snapshot::find_later_deletion(lookup, id)? {
        None => skipped(UndeleteSkipReason::OutsideRange),
        Some(deletion) if deletion.is_churn(&range.churn, range.end_time) => {
            skipped(UndeleteSkipReason::OutsideRange)
        }
        Some(_) if range.includes_later_deletions() => Ok(RangeMembership::Inside),
        Some(_) => skipped(UndeleteSkipReason::DeletedLater),
    }
}

/// Returns whether the object's deletion, or a deletion that cascades to it, started in the time
/// range. The history may end before the cascade reaches this object.
pub(super) fn was_deleted(catalog: &ObjectCatalog, id: ObjectId) -> bool {
    was_deleted_recursive(catalog, id, skip::MAX_OWNER_DEPTH)
}

fn was_deleted_recursive(catalog: &ObjectCatalog, id: ObjectId, max_depth: usize) -> bool {
    let effect = |id| catalog.affected(id).map(|affected| affected.impact);
    if matches!(effect(id), Some(ObjectImpact::Deleted { .. })) {
        return true;
    }
    let record = match &catalog[id].release {
        Some(HelmRelease {
            name,
            namespace: Some(namespace),
        }) => catalog.latest_release_record(namespace, name),
        _ => None,
    };
    let is_being_emptied = |container| matches!(effect(container), Some(ObjectImpact::Deleted { is_in_progress, .. }) if is_in_progress);
    if catalog
        .namespace_and_crd(id)
        .chain(record)
        .any(is_being_emptied)
    {
        return true;
    }
    let is_deleted = |owner: &OwnerRef| {
        let owner = catalog.owner(owner);
        owner.is_some_and(|owner| was_deleted_recursive(catalog, owner, max_depth - 1))
    };
    let owners = &catalog[id].owners;
    max_depth > 0 && !owners.is_empty() && owners.iter().all(is_deleted)
}

fn is_scaled(catalog: &ObjectCatalog, id: ObjectId) -> bool {
    catalog.changes(id).is_some_and(|changes| changes.is_scaled)
}

/// Returns whether `--overwrite` applies to this object. With a single point in time, it applies to
/// all objects.
pub(super) fn can_replace(catalog: &ObjectCatalog, id: ObjectId) -> bool {
    let is_changed = catalog
        .affected(id)
        .is_some_and(|affected| affected.impact == ObjectImpact::Changed);
    let covers_all = catalog
        .range_revert
        .as_ref()
        .is_none_or(|range| range.is_open_ended);
    covers_all || is_changed || is_scaled(catalog, id) || was_deleted(catalog, id)
}

/// Returns whether replacing a recreated object would lose a change made after the time range.
pub(super) fn was_changed_again(
    catalog: &ObjectCatalog,
    id: ObjectId,
    served: &ObjectKind,
    live: &Value,
) -> bool {
    if catalog
        .range_revert
        .as_ref()
        .is_none_or(|range| range.is_open_ended)
    {
        return false;
    }
    match catalog.affected(id) {
        Some(affected)
            if affected
                .expected_hashes
                .contains(&hash_user_content(served, live.clone())) =>
        {
            false
        }
        Some(affected) if !affected.expected_hashes.is_empty() => true,
        // The object was recreated after the loaded history, so its own metadata is the only
        // evidence.
        _ => was_edited_since_creation(live),
    }
}

/// Returns whether a deleted object is restored to a version older than its last one.
pub(super) fn loses_change_before_deletion(catalog: &ObjectCatalog, id: ObjectId) -> bool {
    let scope = catalog.range_revert.as_ref().map(|range| range.scope);
    scope == Some(IncidentScope::DeletionsAndChanges)
        && catalog
            .affected(id)
            .is_some_and(AffectedObject::was_changed_and_deleted)
}
