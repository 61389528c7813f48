//! The undelete plan: which objects to create, patch or leave unchanged.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::api::Permission;
use super::catalog::{ObjectCatalog, ObjectId};
use super::last_change::NamedObject;
use super::later_deletion::LaterDeletion;
use super::outcome::{ObjectOutcome, UndeleteOutcome, UndeleteWarnings};
use super::replacement::{PlannedReplacement, ReplacementPreview, RevertScope};
use super::report::UndeleteReport;
use super::search::ClusterComparison;
use super::write::PlannedWrite;
use crate::kinds::identity::ObjectIdentity;
use crate::kinds::table::KindRule;

/// The changes that `undelete` would make from a given snapshot.
pub struct UndeletePlan {
    pub(crate) catalog: ObjectCatalog,
    pub(crate) writes: BTreeMap<ObjectId, PlannedWrite>,
    /// The outcomes of objects that will not be written.
    pub(crate) unwritten: BTreeMap<ObjectId, ObjectOutcome>,
    /// Excluded objects that are missing from the cluster although another object needs them.
    pub(crate) excluded_and_missing: BTreeSet<ObjectId>,
    /// The custom resources of requested CRDs that have since been reinstalled. These are the
    /// objects that the user actually wants back.
    pub(crate) reinstalled_crd_objects: BTreeSet<ObjectId>,
    pub(crate) warnings: UndeleteWarnings,
    /// Whether the snapshot came from the target cluster.
    pub cluster_match: ClusterMatch,
    /// Volumes whose disks would be lost when an in-progress deletion completes.
    pub(crate) volumes_at_risk: BTreeSet<String>,
    /// Requested objects that were deleted after the snapshot. Only populated during a search.
    pub(crate) later_deletions: BTreeMap<ObjectId, LaterDeletion>,
    /// The single object requested by name, if it exists. Only set during a search with
    /// `--overwrite`.
    pub named_object: Option<NamedObject>,
}

/// Whether a snapshot came from the target cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClusterMatch {
    /// The clusters match, or the check was skipped.
    Same,
    /// The snapshot's `kube-system` namespace has a different UID.
    Different,
    /// The snapshot has no readable `kube-system` namespace.
    Unknown,
}

impl UndeletePlan {
    pub(crate) fn empty(catalog: ObjectCatalog) -> Self {
        Self {
            catalog,
            writes: BTreeMap::new(),
            unwritten: BTreeMap::new(),
            excluded_and_missing: BTreeSet::new(),
            reinstalled_crd_objects: BTreeSet::new(),
            warnings: UndeleteWarnings::default(),
            cluster_match: ClusterMatch::Same,
            volumes_at_risk: BTreeSet::new(),
            later_deletions: BTreeMap::new(),
            named_object: None,
        }
    }

    /// Returns the etcd revision at which the plan's objects are read.
    #[must_use]
    pub fn revision(&self) -> i64 {
        self.catalog.revision()
    }

    /// Returns whether the snapshot contains any requested object.
    #[must_use]
    pub fn has_requested_objects(&self) -> bool {
        !self.catalog.requested.is_empty()
    }

    /// Summarizes how the cluster differs from the snapshot, for use by a search. `time` is the
    /// snapshot's time.
    #[must_use]
    pub fn comparison(
        &self,
        namespaces: &BTreeSet<String>,
        time: Option<Timestamp>,
    ) -> ClusterComparison {
        let mut later_changes = Vec::new();
        for (id, write) in &self.writes {
            if let Some(PlannedReplacement {
                scope: RevertScope::WholeObject(fields),
                ..
            }) = &write.replacement
            {
                later_changes.push(self.catalog.later_change(*id, fields.clone()));
            }
        }
        ClusterComparison {
            time,
            is_fresh: false,
            later_deletions: self
                .later_deletions
                .iter()
                .map(|(id, deletion)| (self.catalog[*id].identity.clone(), *deletion))
                .collect(),
            later_changes,
            has_replacements: self
                .writes
                .values()
                .any(|write| write.action.outcome() == UndeleteOutcome::Replaced),
            has_missing_objects: self.has_missing_objects(),
            missing_namespaces: self.missing_namespaces(namespaces),
        }
    }

    /// Returns the namespaces in `names` that are absent from the snapshot, or were being deleted
    /// or restored when it was taken.
    #[must_use]
    pub fn missing_namespaces(&self, names: &BTreeSet<String>) -> BTreeSet<String> {
        let is_intact =
            |id: ObjectId| !self.catalog[id].is_terminating() && !self.catalog[id].is_unfinished;
        let mut missing = names.clone();
        missing.retain(|name| !self.catalog.namespace(name).is_some_and(is_intact));
        missing
    }

    /// Returns whether the plan includes custom resources of a requested CRD that was reinstalled.
    #[must_use]
    pub fn has_reinstalled_crd_objects(&self) -> bool {
        !self.reinstalled_crd_objects.is_empty()
    }

    /// Returns the objects to write.
    #[must_use]
    pub fn written_objects(&self) -> BTreeSet<ObjectIdentity> {
        let ids = self.writes.keys();
        ids.map(|id| self.catalog[*id].identity.clone()).collect()
    }

    /// Returns the number of objects to write.
    #[must_use]
    pub fn write_count(&self) -> usize {
        self.writes.len()
    }

    /// Returns whether the snapshot has an object that is missing from the cluster, so that a
    /// search can stop at this snapshot. An object does not count if, when the snapshot was taken,
    /// it was already being deleted or an earlier run had not finished restoring it.
    #[must_use]
    pub fn has_missing_objects(&self) -> bool {
        for (&id, write) in &self.writes {
            let counts = if write.action.is_resume() {
                !self.catalog[id].is_unfinished
            } else {
                self.catalog.requested.contains(&id) || self.reinstalled_crd_objects.contains(&id)
            };
            if counts && self.predates_deletion(id) {
                return true;
            }
        }
        // Objects that cannot be restored also count as missing.
        let mut requested = self
            .catalog
            .requested
            .iter()
            .chain(&self.reinstalled_crd_objects);
        requested.any(|id| self.has_failed(*id) && self.predates_deletion(*id))
    }

    /// Returns whether the snapshot was taken before deletion of the object, its namespace or its
    /// CRD started.
    fn predates_deletion(&self, id: ObjectId) -> bool {
        let mut with_containers = self.catalog.namespace_and_crd(id).chain([id]);
        with_containers.all(|id| !self.catalog[id].is_terminating())
    }

    /// Returns whether planning has already determined that the object cannot be restored.
    pub(crate) fn has_failed(&self, id: ObjectId) -> bool {
        let unwritten = self.unwritten.get(&id);
        unwritten.is_some_and(|object| object.outcome.blocker().is_some())
    }

    /// Returns whether the object failed in planning and is also missing from the cluster. A failed
    /// object that exists does not block others.
    pub(crate) fn stays_missing(&self, id: ObjectId) -> bool {
        let blocker = self
            .unwritten
            .get(&id)
            .and_then(|object| object.outcome.blocker());
        blocker.is_some_and(|blocker| !blocker.is_content_conflict())
    }

    /// Returns the expected report, assuming that the API server accepts every write.
    #[must_use]
    pub fn report(&self) -> UndeleteReport {
        let mut outcomes = Vec::new();
        for write in self.writes.values() {
            outcomes.push(ObjectOutcome {
                identity: write.identity.clone(),
                outcome: write.action.outcome(),
            });
        }
        outcomes.extend(self.unwritten.values().cloned());
        UndeleteReport::new(outcomes, &self.warnings, &self.volumes_at_risk)
    }

    /// Returns the Secrets, roles, bindings and webhooks that will be written. These may have been
    /// deleted deliberately.
    #[must_use]
    pub fn sensitive_objects(&self) -> Vec<&ObjectIdentity> {
        let written = self.writes.values().map(|write| &write.identity);
        let mut sensitive: Vec<_> = written
            .filter(|object| object.kind.has_rule(KindRule::Sensitive))
            .collect();
        sensitive.sort_by_key(|object| (object.kind.apply_order(), *object));
        sensitive
    }

    /// Returns the planned changes to existing objects. Each is decoded lazily.
    #[must_use]
    pub fn replacements(&self) -> impl ExactSizeIterator<Item = ReplacementPreview> {
        let mut replacements = BTreeMap::new();
        for write in self.writes.values() {
            if let Some(replacement) = &write.replacement {
                replacements.insert(&write.identity, replacement);
            }
        }
        replacements
            .into_iter()
            .map(|(object, replacement)| replacement.preview(object))
    }

    /// Returns the permissions required to execute the plan.
    #[must_use]
    pub fn permissions(&self) -> BTreeSet<Permission> {
        self.writes
            .values()
            .flat_map(PlannedWrite::permissions)
            .collect()
    }
}
