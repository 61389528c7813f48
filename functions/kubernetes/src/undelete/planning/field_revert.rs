//! Reverts a time range's changes to an existing object, field by field.

use std::collections::BTreeSet;

use serde_json::Value;

use super::autoscaling::has_lost_autoscaler;
use super::baseline;
use super::lookup::{ClusterLookup, PlanningError};
use super::object_pair::{ObjectPair, OverwriteDecision, PlannedOverwrite, UnrevertedFields};
use crate::decoding::stored::ObjectDecodeError;
use crate::index::ChangeLocations;
use crate::json::{copy_fields, differences};
use crate::kinds::table::KindRule;
use crate::manifest::edit::{
    ChangeEffect, LAST_APPLIED_PATH, REPLICAS_PATH, has_non_pause_change, is_scaled_to_zero,
};
use crate::manifest::revert::{ChangeSequence, RevertConflict};
use crate::timeline::{ChurnProfile, LaterChange, ObjectRevert, RangeRevert};
use crate::undelete::catalog::ObjectCatalog;
use crate::undelete::outcome::{UndeleteOutcome, UndeleteSkipReason, WriteBlocker};
use crate::undelete::replacement::{RevertScope, ServedObject, changed_field_names};

const OWNER_REFERENCES: [&str; 2] = ["metadata", "ownerReferences"];

/// Why an object cannot be reverted.
enum RevertError {
    Planning(PlanningError),
    Unreadable(ObjectDecodeError),
    Conflict(RevertConflict),
}

impl From<PlanningError> for RevertError {
    fn from(error: PlanningError) -> Self {
        Self::Planning(error)
    }
}

/// The reverted version of an object that the heuristics propose.
struct ProposedRevert {
    desired: Value,
    /// Whether this also reverts changes that are not recorded in the history.
    has_unrecorded_changes: bool,
    has_exempt_changes: bool,
}

/// Reverts one object's changes within one time range.
struct Reverter<'r> {
    pair: &'r ObjectPair,
    catalog: &'r ObjectCatalog,
    range: &'r RangeRevert,
    range_changes: &'r ObjectRevert,
    /// The live object's fields.
    current: Value,
}

pub(super) fn decide(
    pair: &ObjectPair,
    lookup: &mut ClusterLookup<'_>,
    range: &RangeRevert,
) -> Result<(OverwriteDecision, UnrevertedFields), PlanningError> {
    let catalog = lookup.catalog;
    let no_changes = ObjectRevert::default();
    let reverter = Reverter {
        pair,
        catalog,
        range,
        range_changes: catalog.changes(pair.id).unwrap_or(&no_changes),
        current: pair.live.fields(),
    };
    let outcome = match reverter.revert(lookup) {
        Ok(decision) => return Ok(decision),
        Err(RevertError::Planning(error)) => return Err(error),
        Err(RevertError::Unreadable(reason)) => {
            UndeleteOutcome::Failed(WriteBlocker::Unreadable(reason))
        }
        Err(RevertError::Conflict(RevertConflict(fields))) => {
            pair.conflict_outcome(catalog, &fields)
        }
    };
    Ok((OverwriteDecision::NoWrite(outcome), Vec::new()))
}

impl Reverter<'_> {
    fn revert(
        self,
        lookup: &mut ClusterLookup<'_>,
    ) -> Result<(OverwriteDecision, UnrevertedFields), RevertError> {
        let last = self.last_recorded_version()?;
        let ProposedRevert {
            mut desired,
            has_unrecorded_changes,
            has_exempt_changes,
        } = self.propose(&last)?;
        let mut unreverted = Vec::new();
        if !self.range_changes.is_new {
            let baseline = self.baseline(&last)?;
            let mut replicas = differences(&desired, &baseline);
            replicas.retain(|field| field.to_string() == REPLICAS_PATH);
            if !replicas.is_empty()
                && !self.was_scaled_after_range(&last)
                && has_lost_autoscaler(lookup, self.pair.id, self.range)?
            {
                desired = copy_fields(&baseline, &desired, &replicas);
            }
            desired = baseline::enforce(&self.current, desired, &baseline);
            unreverted = self.unreverted_fields(&desired, &baseline, &last);
        }

        let current = self.current;
        let decision = if needs_write(&current, &desired) {
            let written = BTreeSet::from_iter(changed_field_names(&current, &desired));
            let mut kept = changed_field_names(&self.pair.stored.fields(), &desired);
            kept.retain(|field| !written.contains(field));
            OverwriteDecision::Write(PlannedOverwrite {
                current,
                desired,
                scope: RevertScope::Fields { kept },
                has_unrecorded_changes,
            })
        } else if has_exempt_changes && (self.range_changes.is_new || !unreverted.is_empty()) {
            OverwriteDecision::NoWrite(UndeleteOutcome::Skipped(UndeleteSkipReason::ExemptChange))
        } else {
            OverwriteDecision::NoWrite(UndeleteOutcome::Existing)
        };
        Ok((decision, unreverted))
    }

    /// Reads the object's versions before and after a change.
    fn read_before_and_after(
        &self,
        change: ChangeLocations,
    ) -> Result<[ServedObject; 2], RevertError> {
        let kind = &self.catalog[self.pair.id].identity.kind;
        let objects = self
            .catalog
            .read_before_and_after(change)
            .map_err(PlanningError::from)?
            .map_err(RevertError::Unreadable)?;
        Ok(objects.map(|object| ServedObject::new(kind, &self.pair.served, object)))
    }

    /// Returns the object's last version in the part of the time range that the history covers.
    fn last_recorded_version(&self) -> Result<ServedObject, RevertError> {
        let is_read_earlier =
            !self.range_changes.to_revert.is_empty() || self.range_changes.baseline.is_some();
        match self.range_changes.last {
            Some(locations) if is_read_earlier => {
                let [_, after] = self.read_before_and_after(locations)?;
                Ok(after)
            }
            _ => Ok(self.pair.stored.clone()),
        }
    }

    /// Returns whether the time range includes changes made after the end of the history.
    fn includes_later_changes(&self) -> bool {
        self.range.is_open_ended && !self.pair.is_recreated()
    }

    fn change_since(&self, older: &ServedObject) -> LaterChange {
        let ObjectPair {
            id, live, served, ..
        } = self.pair;
        self.catalog
            .later_change(*id, live.edit_since(older, served).fields)
    }

    fn propose(&self, last: &ServedObject) -> Result<ProposedRevert, RevertError> {
        let Self {
            range,
            range_changes,
            current,
            ..
        } = self;
        let mut changes = ChangeSequence::default();
        for change in &range_changes.to_revert {
            let [before, after] = self.read_before_and_after(change.locations)?;
            let mut exempt = change.exempt.clone();
            if change.is_autoscaled && !is_scaled_to_zero(current) {
                exempt.insert(REPLICAS_PATH.to_owned());
            }
            changes.push(before.fields(), after.fields(), &exempt);
        }
        let mut reverted = changes.revert(current);
        let mut has_unrecorded_changes = false;
        let mut has_exempt_changes =
            range_changes.has_exempt_changes && !self.catalog.is_requested_by_name(self.pair.id);
        if self.includes_later_changes() {
            let later = self.change_since(last);
            let exempt = self.exempt_fields(&later)?;
            has_exempt_changes |= later.fields.iter().any(|field| {
                exempt.contains(&field.name) && !range.automation.is_expected(&later, field)
            }) && range.changed_by.is_none();
            if exempt.len() < later.fields.len() {
                changes.push(last.fields(), current.clone(), &exempt);
                let with_unrecorded = changes.revert(current);
                has_unrecorded_changes = with_unrecorded != reverted;
                reverted = with_unrecorded;
            }
        }
        Ok(ProposedRevert {
            desired: reverted.map_err(RevertError::Conflict)?,
            has_unrecorded_changes,
            has_exempt_changes,
        })
    }

    /// Returns the object as of the start of the time range. With `--changed-by`, returns the
    /// current object with each of that manager's fields as it was before the manager first changed
    /// it.
    fn baseline(&self, last: &ServedObject) -> Result<Value, RevertError> {
        let Some(manager) = self.range.changed_by else {
            return Ok(self.pair.stored.fields());
        };
        let mut baseline = self.current.clone();
        if self.includes_later_changes() {
            let later = self.change_since(last).fields.into_iter();
            let manager_fields: BTreeSet<String> = later
                .filter(|field| field.manager == Some(manager) && !field.is_removed)
                .map(|field| field.name)
                .collect();
            let last = last.fields();
            let mut fields = differences(&last, &self.current);
            fields.retain(|field| manager_fields.contains(&field.to_string()));
            baseline = copy_fields(&last, &baseline, &fields);
        }
        for locations in self.range_changes.by_manager.iter().rev() {
            let [before, after] = self
                .read_before_and_after(*locations)?
                .map(|version| version.fields());
            baseline = copy_fields(&before, &baseline, &differences(&before, &after));
        }
        Ok(baseline)
    }

    /// Returns whether the current replica count was set deliberately, by a change that is not
    /// being reverted.
    fn was_scaled_after_range(&self, last: &ServedObject) -> bool {
        let (since, is_included) = match self.range.changed_by {
            Some(_) => (&self.pair.stored, false),
            None => (last, self.range.is_open_ended),
        };
        !is_included
            && self.change_since(since).fields.iter().any(|field| {
                field.name == REPLICAS_PATH
                    && !field.is_by_controller
                    && (field.manager.is_none() || field.manager != self.range.changed_by)
            })
    }

    /// Returns the fields that changed in the time range but are not reverted, except those
    /// maintained by built-in controllers.
    fn unreverted_fields(
        &self,
        desired: &Value,
        baseline: &Value,
        last: &ServedObject,
    ) -> UnrevertedFields {
        let mut unreverted = differences(baseline, desired);
        unreverted.retain(|field| {
            !field.is_within(&LAST_APPLIED_PATH) && !field.is_within(&OWNER_REFERENCES)
        });
        if unreverted.is_empty() {
            return Vec::new();
        }
        let mut names: BTreeSet<String> = unreverted.iter().map(ToString::to_string).collect();
        for field in self.change_since(&self.pair.stored).fields {
            if field.is_by_controller {
                names.remove(&field.name);
            }
        }
        if !self.range.is_open_ended {
            names = &names & &BTreeSet::from_iter(changed_field_names(baseline, &last.fields()));
        }
        names.into_iter().collect()
    }

    /// Returns the fields that changed after the end of the history and must not be reverted.
    fn exempt_fields(&self, later: &LaterChange) -> Result<BTreeSet<String>, PlanningError> {
        let Self {
            pair,
            catalog,
            range,
            range_changes,
            ..
        } = self;
        let profile = ChurnProfile::from_object(&later.object, &catalog.metadata(pair.id)?);
        let is_churn = profile
            .zip(range.end_time)
            .is_some_and(|(profile, end)| range.churn.is_churn(profile, end));
        // Storage drivers keep their state in claims and volumes, under their own names.
        let is_storage = pair.served.has_rule(KindRule::NeverReplaced)
            && !catalog.is_requested_by_name_or_kind(pair.id);
        let keeps_pauses =
            !range_changes.to_revert.is_empty() || has_non_pause_change(&later.fields);
        let mut exempt = BTreeSet::new();
        for field in &later.fields {
            let is_other_manager = range.changed_by.is_some()
                && (field.is_removed || field.manager != range.changed_by);
            let is_exempt = if catalog.is_requested_by_name(pair.id) {
                range.automation.is_expected(later, field)
                    || (keeps_pauses && field.effect == ChangeEffect::Suspension)
            } else {
                range_changes.is_new
                    || is_churn
                    || is_storage
                    || range.automation.is_exempt(later, field)
            };
            if is_other_manager || is_exempt {
                exempt.insert(field.name.clone());
            }
        }
        Ok(exempt)
    }
}

/// Returns whether the differences justify a write. A missing owner reference alone does not,
/// because the owner may be permanently gone.
fn needs_write(current: &Value, desired: &Value) -> bool {
    differences(current, desired)
        .iter()
        .any(|field| field.old.is_some() || !field.is_within(&OWNER_REFERENCES))
}
