//! Finds everything to restore: the requested objects that are missing, and their related objects.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use etcd_backup_etcd::files::DataError;

use super::decide::{ObjectDecision, ObjectPlanner};
use super::helm::ReleaseTracker;
use super::lookup::{ClusterLookup, PlanningError};
use super::options::PlannerOptions;
use super::short_lived::RevertedDeletions;
use super::time_range::{self, RangeMembership};
use super::{after_snapshot, at_risk, skip};
use crate::index::{IndexError, ObjectIndex};
use crate::kinds::table::KindRule;
use crate::timeline::RangeRevert;
use crate::undelete::api::ClusterQuery;
use crate::undelete::catalog::{ObjectCatalog, ObjectId};
use crate::undelete::cluster_state::ClusterState;
use crate::undelete::outcome::{
    ObjectOutcome, UndeleteOutcome, UndeleteSkipReason, UndeleteWarning, WriteBlocker,
};
use crate::undelete::plan::{ClusterMatch, UndeletePlan};
use crate::undelete::write::DependentScope;

/// Builds an undelete plan incrementally, querying the cluster as needed.
pub struct UndeletePlanner {
    plan: UndeletePlan,
    options: PlannerOptions,
    /// Objects that still need a decision.
    queue: Vec<UndeleteCandidate>,
    /// Every object that has been queued, with the strongest reason so far.
    seen: BTreeMap<ObjectId, CandidateReason>,
    /// Objects that a planned write depends on.
    needed: BTreeSet<ObjectId>,
    /// Requested CRDs that were reinstalled, and whose custom resources are not queued yet.
    reinstalled_crds: Vec<ObjectId>,
    releases: ReleaseTracker,
    restored: RevertedDeletions,
    /// Objects created and deleted in the time range that are currently skipped. They are
    /// reconsidered after each new write.
    short_lived: BTreeSet<ObjectId>,
    /// Terminating objects, each with a flag for whether its volumes have been collected.
    terminating: BTreeMap<ObjectId, bool>,
    /// Volumes of terminating objects that have not yet been checked for risk of deletion.
    unchecked_volumes: BTreeSet<ObjectId>,
    /// Whether we still need to check that the snapshot came from this cluster.
    needs_cluster_check: bool,
}

/// An object that may need to be restored.
#[derive(Debug, Clone, Copy)]
struct UndeleteCandidate {
    id: ObjectId,
    reason: CandidateReason,
}

/// The reason that an object is a candidate, from weakest to strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum CandidateReason {
    /// The object is requested, but may be unaffected by the time range being reverted.
    Selected,
    /// Another object cannot exist without this one. A prerequisite namespace is restored without
    /// its other contents.
    Prerequisite,
    /// The object is requested, or belongs to an object that is being restored.
    Wanted,
}

impl UndeletePlanner {
    /// Creates a planner for the objects in `index`. If a time range is given, only what happened
    /// in that range is reverted. Rereads the database.
    pub fn new(
        index: ObjectIndex,
        range: Option<RangeRevert>,
        options: PlannerOptions,
    ) -> Result<Self, IndexError> {
        let mut plan = UndeletePlan::empty(ObjectCatalog::load(index, range)?);
        let unmatched_kinds = plan.catalog.unmatched_kinds()?;
        if plan.has_requested_objects() {
            for kind in unmatched_kinds {
                plan.warnings.add(UndeleteWarning::NoSuchKind, kind);
            }
        }
        let requested = plan.catalog.requested.clone();
        let mut planner = Self {
            plan,
            options,
            queue: Vec::new(),
            seen: BTreeMap::new(),
            needed: BTreeSet::new(),
            reinstalled_crds: Vec::new(),
            releases: ReleaseTracker::default(),
            restored: RevertedDeletions::default(),
            short_lived: BTreeSet::new(),
            terminating: BTreeMap::new(),
            unchecked_volumes: BTreeSet::new(),
            needs_cluster_check: !options.allow_other_cluster,
        };
        for id in requested {
            planner.enqueue(id, CandidateReason::Selected);
        }
        Ok(planner)
    }

    /// Makes as many decisions as possible and returns the queries needed to continue. The plan is
    /// complete when there are none. May reread the database.
    pub fn advance(&mut self, cluster: &mut ClusterState) -> Result<Vec<ClusterQuery>, IndexError> {
        if self.needs_cluster_check {
            match self.match_cluster(cluster) {
                Ok(cluster_match) => {
                    self.plan.cluster_match = cluster_match;
                    self.needs_cluster_check = false;
                }
                Err(PlanningError::CacheMiss) => {}
                Err(PlanningError::Data(error)) => return Err(error.into()),
            }
        }
        let mut waiting = Vec::new();
        while !self.queue.is_empty() {
            let mut written = Vec::new();
            for candidate in mem::take(&mut self.queue) {
                let result = match candidate.reason {
                    CandidateReason::Selected => {
                        self.filter_by_range(candidate.id, cluster).map(|()| false)
                    }
                    _ => self.decide(candidate.id, cluster),
                };
                match result {
                    Ok(true) => written.push(candidate),
                    Ok(false) => {}
                    Err(PlanningError::CacheMiss) => waiting.push(candidate),
                    Err(PlanningError::Data(error)) => return Err(error.into()),
                }
            }
            // This may scan the whole database, so do it once per batch.
            self.load_related(&written)?;
            if !written.is_empty() {
                for id in mem::take(&mut self.short_lived) {
                    self.queue.push(UndeleteCandidate {
                        id,
                        reason: self.seen[&id],
                    });
                }
            }
            for candidate in written {
                self.enqueue_related(candidate)?;
            }
            self.enqueue_reinstalled_crd_objects()?;
        }
        self.queue = waiting;
        self.find_volumes_at_risk(cluster)?;
        Ok(cluster.take_queries())
    }

    /// Queues a requested object for restoring, unless the time range did not affect it.
    fn filter_by_range(
        &mut self,
        id: ObjectId,
        cluster: &mut ClusterState,
    ) -> Result<(), PlanningError> {
        let catalog = &self.plan.catalog;
        let mut lookup = ClusterLookup { catalog, cluster };
        let outcome = match time_range::classify(&mut lookup, id, self.options.now)? {
            RangeMembership::Outside(outcome) => outcome,
            RangeMembership::Inside => {
                // Also queue the object's namespace and CRD, because an earlier run may have
                // finished restoring the object but left them unfinished.
                for container in catalog.namespace_and_crd(id) {
                    self.enqueue(container, CandidateReason::Prerequisite);
                }
                self.enqueue(id, CandidateReason::Wanted);
                return Ok(());
            }
        };
        // Record the outcome only if no other object has queued this object as a related object. If
        // one has, this object gets a separate decision instead.
        if self.seen[&id] == CandidateReason::Selected {
            let identity = lookup.identity(id)?;
            self.plan
                .unwritten
                .insert(id, ObjectOutcome { identity, outcome });
        }
        Ok(())
    }

    fn find_volumes_at_risk(&mut self, cluster: &mut ClusterState) -> Result<(), IndexError> {
        let mut terminating = Vec::new();
        for (id, are_volumes_known) in &mut self.terminating {
            if !mem::replace(are_volumes_known, true) {
                terminating.push(*id);
            }
        }
        self.plan.catalog.load_related_namespaces(&terminating)?;
        let catalog = &self.plan.catalog;
        for id in terminating {
            self.unchecked_volumes
                .extend(at_risk::affected_volumes(catalog, id)?);
        }
        for volume in mem::take(&mut self.unchecked_volumes) {
            match at_risk::is_at_risk(&mut ClusterLookup { catalog, cluster }, volume) {
                Ok(true) => {
                    let name = catalog[volume].identity.name.clone();
                    self.plan.volumes_at_risk.insert(name);
                }
                Ok(false) => {}
                Err(PlanningError::CacheMiss) => {
                    self.unchecked_volumes.insert(volume);
                }
                Err(PlanningError::Data(error)) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// Finalizes the plan once there are no more queries. Only at this point is it known which
    /// owners will not be restored.
    #[must_use]
    pub fn into_plan(self) -> UndeletePlan {
        let mut plan = self.plan;
        let mut restorable: BTreeSet<ObjectId> = plan.writes.keys().copied().collect();
        // Keep owner references to owners that could not be restored, because the next run may
        // restore those owners.
        restorable.extend(plan.unwritten.keys().filter(|id| plan.has_failed(**id)));
        for (id, write) in &mut plan.writes {
            write
                .owners
                .retain(|owner| owner.live_uid.is_some() || restorable.contains(&owner.id));
            let loses_owner = write.owners.len() < plan.catalog[*id].owners.len();
            if write.action.is_create() && loses_owner {
                plan.warnings
                    .add(UndeleteWarning::OwnerMissing, &write.identity);
            }
        }
        self.releases.add_upgrade_warnings(&mut plan.warnings);
        flag_volumes_at_risk(&mut plan);
        for ObjectOutcome { outcome, .. } in plan.unwritten.values() {
            if let UndeleteOutcome::Failed(WriteBlocker::VolumeNotRetained(volume)) = outcome {
                plan.volumes_at_risk.insert(volume.clone());
            }
        }
        plan.fail_blocked_writes();
        add_skip_warnings(&mut plan);
        plan
    }

    /// Checks whether the snapshot came from this cluster. Kubernetes has no cluster ID, so the UID
    /// of `kube-system` is used by convention.
    fn match_cluster(&self, cluster: &mut ClusterState) -> Result<ClusterMatch, PlanningError> {
        let catalog = &self.plan.catalog;
        let Some(kube_system) = catalog.namespace("kube-system") else {
            return Ok(ClusterMatch::Unknown);
        };
        let stored_uid = &catalog[kube_system].uid;
        if stored_uid.is_empty() {
            return Ok(ClusterMatch::Unknown);
        }
        let mut lookup = ClusterLookup { catalog, cluster };
        Ok(match lookup.live_metadata(kube_system)? {
            Some(live) if live.uid == *stored_uid => ClusterMatch::Same,
            _ => ClusterMatch::Different,
        })
    }

    /// Decides what to do with a candidate and records that in the plan. Returns whether the object
    /// will be written.
    fn decide(&mut self, id: ObjectId, cluster: &mut ClusterState) -> Result<bool, PlanningError> {
        // The object is already planned, and was requeued with a stronger reason.
        if self.plan.writes.contains_key(&id) {
            return Ok(true);
        }
        let mut object_planner = ObjectPlanner::new(&self.plan.catalog, cluster, self.options, id)?;
        let decision = object_planner.decide(self.needed.contains(&id), &mut self.releases)?;
        let ObjectPlanner {
            identity,
            warnings,
            terminating,
            ..
        } = object_planner;
        let is_unchanged = decision.is_skipped()
            || matches!(decision, ObjectDecision::NoWrite(UndeleteOutcome::Existing));
        if !is_unchanged && !self.needed.contains(&id) {
            let mut lookup = ClusterLookup {
                catalog: &self.plan.catalog,
                cluster,
            };
            if let Some(outcome) = self.restored.short_lived_outcome(&mut lookup, id)? {
                self.short_lived.insert(id);
                self.plan
                    .unwritten
                    .insert(id, ObjectOutcome { identity, outcome });
                return Ok(false);
            }
        }
        if self.options.is_search && !decision.is_skipped() {
            self.record_later_changes(id, cluster)?;
        }
        if !decision.is_skipped() && self.is_reinstalled_crd(id, cluster)? {
            self.reinstalled_crds.push(id);
        }
        self.plan.warnings.extend(warnings);
        if let Some(terminating) = terminating {
            self.terminating.entry(terminating).or_default();
        }
        // The object may have been skipped before it was known to be needed.
        self.plan.unwritten.remove(&id);
        let outcome = match decision {
            ObjectDecision::Write(write) => {
                if write.action.is_create()
                    || write.uid.as_ref() != Some(&self.plan.catalog[id].uid)
                {
                    self.restored.add(&self.plan.catalog, id);
                }
                self.plan.writes.insert(id, *write);
                return Ok(true);
            }
            // Omit the object from the report, because it was not requested and blocks nothing.
            ObjectDecision::NoWrite(
                UndeleteOutcome::Existing
                | UndeleteOutcome::Skipped(
                    UndeleteSkipReason::Excluded | UndeleteSkipReason::AutoCreated,
                ),
            ) if self.is_only_prerequisite(id) => return Ok(false),
            ObjectDecision::NoWrite(outcome) => outcome,
            ObjectDecision::ExcludedAndMissing => {
                self.plan.excluded_and_missing.insert(id);
                UndeleteOutcome::Skipped(UndeleteSkipReason::Excluded)
            }
        };
        self.plan
            .unwritten
            .insert(id, ObjectOutcome { identity, outcome });
        Ok(false)
    }

    fn is_only_prerequisite(&self, id: ObjectId) -> bool {
        self.seen[&id] == CandidateReason::Prerequisite
            && !self.plan.catalog.requested.contains(&id)
    }

    /// Returns whether the object is a requested CRD that was deleted and then reinstalled outside
    /// this tool. Reinstalling a CRD does not bring back its custom resources.
    fn is_reinstalled_crd(
        &self,
        id: ObjectId,
        cluster: &mut ClusterState,
    ) -> Result<bool, PlanningError> {
        let catalog = &self.plan.catalog;
        if !catalog[id].is_resource("customresourcedefinitions") || !catalog.requested.contains(&id)
        {
            return Ok(false);
        }
        // A changed UID normally shows that the CRD was reinstalled, but proves nothing if the old
        // UID is unreadable. When restoring into another cluster, every UID differs, so a CRD's
        // custom resources are restored only if the CRD was requested by name.
        if catalog[id].uid.is_empty()
            || (self.options.allow_other_cluster && !catalog.is_requested_by_name(id))
        {
            return Ok(false);
        }
        let live = ClusterLookup { catalog, cluster }.live_metadata(id)?;
        Ok(live.is_some_and(|live| live.uid != catalog[id].uid && !live.is_being_created()))
    }

    fn enqueue_reinstalled_crd_objects(&mut self) -> Result<(), IndexError> {
        let definitions = mem::take(&mut self.reinstalled_crds);
        if definitions.is_empty() {
            return Ok(());
        }
        self.plan.catalog.load_related_namespaces(&definitions)?;
        for definition in definitions {
            for object in self.plan.catalog.contents(definition) {
                self.plan.reinstalled_crd_objects.insert(object);
                self.enqueue(object, CandidateReason::Wanted);
            }
        }
        Ok(())
    }

    /// Records in the plan how a requested object has changed since the snapshot.
    fn record_later_changes(
        &mut self,
        id: ObjectId,
        cluster: &mut ClusterState,
    ) -> Result<(), PlanningError> {
        let catalog = &self.plan.catalog;
        if !catalog.requested.contains(&id) {
            return Ok(());
        }
        let mut lookup = ClusterLookup { catalog, cluster };
        if let Some(deletion) = after_snapshot::find_later_deletion(&mut lookup, id)? {
            self.plan.later_deletions.insert(id, deletion);
        }
        let is_single_object = catalog.requested.len() == 1 && catalog.is_requested_by_name(id);
        if self.options.overwrite && is_single_object {
            self.plan.named_object =
                after_snapshot::compare(&mut lookup, id, self.options.is_fresh_snapshot)?;
        }
        Ok(())
    }

    /// Returns whether restoring the candidate also restores the objects that it owned or
    /// contained.
    fn includes_children(&self, UndeleteCandidate { id, reason }: UndeleteCandidate) -> bool {
        if !self.plan.catalog[id].is_resource("namespaces") {
            return true;
        }
        reason == CandidateReason::Wanted && self.plan.writes[&id].action.is_create()
    }

    /// Loads all objects related to `written` into the catalog.
    fn load_related(&mut self, written: &[UndeleteCandidate]) -> Result<(), IndexError> {
        let mut ids = Vec::new();
        for candidate in written {
            if self.includes_children(*candidate) {
                ids.push(candidate.id);
            }
        }
        self.plan.catalog.load_related_namespaces(&ids)
    }

    /// Queues the objects related to a planned write. If a later run could discover a related
    /// object only through `candidate`, that object is also recorded in the candidate's write.
    fn enqueue_related(&mut self, candidate: UndeleteCandidate) -> Result<(), DataError> {
        let id = candidate.id;
        let catalog = &self.plan.catalog;
        let write = &self.plan.writes[&id];
        let mut dependents = Vec::new();
        let mut contents = Vec::new();
        if self.includes_children(candidate) {
            dependents = catalog.dependents(id)?;
            dependents.retain(|dependent| match write.needed_dependents {
                DependentScope::All => true,
                DependentScope::SecretsAndClaims => catalog[*dependent].is_secret_or_claim(),
                DependentScope::None => false,
            });
            if write.action.is_create() {
                contents = catalog.contents(id);
            }
        }
        let mut prerequisites: Vec<ObjectId> = catalog.namespace_and_crd(id).collect();
        prerequisites.extend(write.volume.as_ref().map(|volume| volume.id));
        for reference in &write.references {
            // When overwriting, also restore the objects that the old version references, because
            // they may have been deleted along with the change. Excluded objects are queued too,
            // but only to warn if they are missing.
            if !write.action.is_create() || catalog[*reference].is_excluded() {
                prerequisites.push(*reference);
            }
        }
        let mut needs = [&prerequisites[..], &write.references].concat();
        needs.extend(
            dependents
                .iter()
                .filter(|id| catalog[**id].is_secret_or_claim()),
        );

        // An object is not marked as finished until its dependents are finished. A new namespace
        // also waits for its default service account.
        let mut related = dependents.clone();
        if write.action.is_create() {
            related.extend(catalog.default_account(id));
        }
        // Essential referenced objects that were already being deleted in the snapshot are restored
        // only because this object needs them. This object must therefore stay marked as unfinished
        // until they are restored.
        let mut awaited = write.references.clone();
        awaited.retain(|id| {
            skip::is_essential(&catalog[*id]) && skip::was_being_deleted(catalog, *id)
        });
        if write.action.is_create() {
            dependents.retain(|dependent| {
                !catalog[*dependent]
                    .identity
                    .kind
                    .has_rule(KindRule::AfterOwner)
            });
        }

        for needed in needs {
            self.mark_needed(needed);
        }
        for other in &related {
            self.enqueue(*other, CandidateReason::Wanted);
        }
        // This object waits for its contents and prerequisites to be finished, except for those
        // that were already queued for another reason.
        for content in contents {
            if self.enqueue(content, CandidateReason::Wanted) {
                related.push(content);
            }
        }
        for prerequisite in prerequisites {
            if self.enqueue(prerequisite, CandidateReason::Prerequisite) {
                related.push(prerequisite);
            }
        }
        if let Some(write) = self.plan.writes.get_mut(&id) {
            write.dependents.extend(dependents);
            write.related.extend(related);
            write.related.extend(awaited);
        }
        Ok(())
    }

    /// Marks an object as needed by a planned write, and requeues it if that could change an
    /// earlier decision.
    fn mark_needed(&mut self, id: ObjectId) {
        if !self.needed.insert(id) {
            return;
        }
        let catalog = &self.plan.catalog;
        let would_be_skipped = catalog[id].is_excluded() || skip::was_being_deleted(catalog, id);
        if would_be_skipped && let Some(&reason) = self.seen.get(&id) {
            self.queue.push(UndeleteCandidate { id, reason });
        }
    }

    /// Queues an object, unless it was already queued with an equal or stronger reason. Returns
    /// whether it was queued.
    fn enqueue(&mut self, id: ObjectId, reason: CandidateReason) -> bool {
        let is_new = self.seen.get(&id).is_none_or(|before| *before < reason);
        if is_new {
            self.seen.insert(id, reason);
            self.queue.push(UndeleteCandidate { id, reason });
        }
        is_new
    }
}

/// Rewrites termination errors so that they mention the volumes at risk before suggesting the
/// removal of a finalizer.
fn flag_volumes_at_risk(plan: &mut UndeletePlan) {
    if plan.volumes_at_risk.is_empty() {
        return;
    }
    for ObjectOutcome { outcome, .. } in plan.unwritten.values_mut() {
        if let UndeleteOutcome::Failed(WriteBlocker::Terminating { object, blocked_by }) =
            outcome.clone()
        {
            *outcome = UndeleteOutcome::Failed(WriteBlocker::TerminatingWithVolumes {
                object,
                blocked_by,
            });
        }
    }
}

/// Adds warnings for skipped objects and for the objects that depend on them.
fn add_skip_warnings(plan: &mut UndeletePlan) {
    for ObjectOutcome { identity, outcome } in plan.unwritten.values() {
        if let UndeleteOutcome::Skipped(reason) = outcome
            && let Some(warning) = reason.warning()
        {
            plan.warnings.add(warning, identity);
        }
    }
    for write in plan.writes.values() {
        let mut excluded = write.references.clone();
        excluded.retain(|id| plan.excluded_and_missing.contains(id));
        // An excluded volume is not rebound even if it exists.
        if let Some(volume) = &write.volume
            && volume.is_excluded
        {
            excluded.push(volume.id);
        }
        for id in excluded {
            let needed = &plan.catalog[id].identity;
            let name = format!("{} (needs {needed})", write.identity);
            plan.warnings.add(UndeleteWarning::NeedsExcluded, name);
        }
    }
    if plan.has_requested_objects() {
        for exclusion in plan.catalog.unmatched_exclusions() {
            plan.warnings
                .add(UndeleteWarning::UnmatchedExclusion, exclusion);
        }
    }
}
