//! Decides what `--overwrite` writes to an existing object: either its complete old version, or the
//! live version with a time range's changes reverted.

use std::collections::BTreeSet;

use etcd_backup_contract::printable;

use super::lookup::{ClusterLookup, PlanningError};
use super::object_pair::{ObjectPair, OverwriteDecision, PlannedOverwrite, UnrevertedFields};
use super::{after_snapshot, field_revert, time_range};
use crate::json::{MergeInputs, items, merge};
use crate::kinds::references::references;
use crate::kinds::table::KindRule;
use crate::manifest::edit::{ChangeEffect, changed_fields, has_non_pause_change, manager_id};
use crate::undelete::catalog::ObjectCatalog;
use crate::undelete::outcome::{UndeleteOutcome, WriteBlocker};
use crate::undelete::replacement::{
    PlannedReplacement, RevertScope, changed_field_names, has_owner,
};
use crate::undelete::write::{DependentScope, PlannedWrite};

impl ObjectPair {
    pub(super) fn decide(
        &self,
        lookup: &mut ClusterLookup<'_>,
    ) -> Result<(OverwriteDecision, UnrevertedFields), PlanningError> {
        let catalog = lookup.catalog;
        let Some(range) = &catalog.range_revert else {
            return Ok(self.plan_full_replace(catalog));
        };
        if self.is_recreated() {
            let is_deleted_since = range.includes_later_deletions()
                && after_snapshot::find_later_deletion(lookup, self.id)?
                    .is_some_and(|deletion| !deletion.is_churn(&range.churn, range.end_time));
            if is_deleted_since || time_range::was_deleted(catalog, self.id) {
                return Ok(self.plan_full_replace(catalog));
            }
        }
        field_revert::decide(self, lookup, range)
    }

    /// Returns a blocker if a Node, claim or volume differs from its old version. These kinds are
    /// never overwritten, so the user must be told that they were not reverted.
    pub(super) fn non_replaceable_blocker(
        &self,
        lookup: &mut ClusterLookup<'_>,
    ) -> Result<Option<WriteBlocker>, PlanningError> {
        let catalog = lookup.catalog;
        let is_node = self.served.has_rule(KindRule::Generated);
        let is_requested =
            catalog.range_revert.is_some() || catalog.is_requested_by_name_or_kind(self.id);
        // A recreated claim or volume gets a separate warning.
        if !is_requested || (self.is_recreated() && !is_node) {
            return Ok(None);
        }
        let PlannedOverwrite {
            current, desired, ..
        } = match self.decide(lookup)?.0 {
            OverwriteDecision::Write(overwrite) => overwrite,
            OverwriteDecision::NoWrite(UndeleteOutcome::Failed(WriteBlocker::ChangedAgain {
                fields,
                ..
            })) => {
                return Ok(Some(WriteBlocker::NotReplaceable(fields)));
            }
            OverwriteDecision::NoWrite(outcome) => return Ok(outcome.blocker().cloned()),
        };
        let mut fields = changed_fields(&current, &desired);
        // For a Node, compare only the metadata and taints, because its other fields describe its
        // machine.
        fields.retain(|field| {
            !is_node || field.is_within(&["metadata"]) || field.is_within(&["spec", "taints"])
        });
        let names: Vec<String> = fields.iter().map(ToString::to_string).collect();
        Ok((!names.is_empty()).then(|| WriteBlocker::NotReplaceable(printable::list(&names))))
    }

    /// Attaches `overwrite` to a write that was planned for the object's complete old version. If
    /// only some fields are reverted, the write's dependencies are narrowed to the objects that
    /// those fields need.
    pub(super) fn attach_overwrite(
        &self,
        write: &mut PlannedWrite,
        overwrite: PlannedOverwrite,
        catalog: &ObjectCatalog,
    ) {
        let PlannedOverwrite {
            current,
            desired,
            scope,
            ..
        } = overwrite;
        if let RevertScope::Fields { .. } = scope {
            let restored_references =
                &references(&self.served, &desired) - &references(&self.served, &current);
            write.references = restored_references
                .iter()
                .filter_map(|reference| catalog.resolve_reference(self.id, reference))
                .collect();

            let old_owners = items(&self.stored.full["metadata"]["ownerReferences"]);
            write.owners.retain(|owner| {
                old_owners.iter().any(|old| {
                    old["uid"] == catalog[owner.id].uid
                        && has_owner(&desired, old)
                        && !has_owner(&current, old)
                })
            });

            // For a custom resource, assume that any spec change may make its operator create a
            // Secret or claim, because we cannot tell which fields have that effect.
            let may_create = if self.served.is_custom() {
                current["spec"] != desired["spec"]
            } else {
                current["spec"]["replicas"].as_i64() < desired["spec"]["replicas"].as_i64()
            };
            write.needed_dependents = if may_create {
                DependentScope::SecretsAndClaims
            } else {
                DependentScope::None
            };
        }
        write.replacement = Some(PlannedReplacement::new(&current, &desired, scope));
    }

    /// Returns whether the write restores a value that was set outside Helm, meaning by neither the
    /// `helm` field manager nor the manager whose change is being reverted. The latter is treated
    /// as Helm too, because programs that embed Helm use their own field manager names.
    pub(super) fn restores_manual_value(
        &self,
        PlannedOverwrite {
            current, desired, ..
        }: &PlannedOverwrite,
    ) -> bool {
        let written = BTreeSet::from_iter(changed_field_names(current, desired));
        let overwritten = self.live.edit_since(&self.stored, &self.served);
        let helm_managers =
            [Some("helm"), overwritten.manager.as_deref()].map(|name| name.map(manager_id));
        let restored = self.stored.edit_since(&self.live, &self.served).fields;
        restored.iter().any(|field| {
            written.contains(&field.name)
                && !field.is_removed
                && field.manager.is_some()
                && !helm_managers.contains(&field.manager)
        })
    }

    /// Plans replacing the whole object with its stored version. With a time range, that version is
    /// the object's baseline.
    fn plan_full_replace(&self, catalog: &ObjectCatalog) -> (OverwriteDecision, UnrevertedFields) {
        let edit = self.live.edit_since(&self.stored, &self.served);
        let keeps_pauses = catalog.range_revert.is_some()
            && (!catalog.is_requested_by_name(self.id) || has_non_pause_change(&edit.fields));
        let (pauses, fields): (Vec<_>, Vec<_>) = edit
            .fields
            .into_iter()
            .partition(|field| keeps_pauses && field.effect == ChangeEffect::Suspension);
        let pauses: UnrevertedFields = pauses.into_iter().map(|field| field.name).collect();
        if fields.is_empty() {
            return (
                OverwriteDecision::NoWrite(UndeleteOutcome::Existing),
                pauses,
            );
        }
        let (current, mut desired) = (self.live.fields(), self.stored.fields());
        if time_range::was_changed_again(catalog, self.id, &self.served, &self.live.full) {
            let failed = self.conflict_outcome(catalog, &changed_field_names(&current, &desired));
            return (OverwriteDecision::NoWrite(failed), Vec::new());
        }
        if !pauses.is_empty() {
            let versions = MergeInputs {
                before: &desired,
                after: &current,
                now: &current,
            };
            desired = merge(versions, &pauses.iter().cloned().collect()).value;
        }
        let overwrite = PlannedOverwrite {
            current,
            desired,
            scope: RevertScope::WholeObject(fields),
            has_unrecorded_changes: false,
        };
        (OverwriteDecision::Write(overwrite), pauses)
    }
}
