//! Finds all that must come back: what is requested and missing, and what belongs to it.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use etcd_backup_etcd::files::DataError;

use super::decide::{Decider, Decision};
use super::helm::Releases;
use super::lookup::{Lookup, Undecided};
use super::options::Options;
use super::period::{self, Membership};
use super::strays::Restored;
use super::{at_risk, since, skip};
use crate::index::{Index, NoIndex};
use crate::kinds::table::Rule;
use crate::timeline::TakenBack;
use crate::undelete::api::Question;
use crate::undelete::catalog::{Catalog, ObjectId};
use crate::undelete::cluster_state::ClusterState;
use crate::undelete::outcome::{Caution, ObjectOutcome, Obstacle, Outcome, SkipReason};
use crate::undelete::plan::{ClusterMatch, Plan};
use crate::undelete::write::Dependents;

/// A plan in the making.
pub struct Planner {
    plan: Plan,
    options: Options,
    /// The objects that are still to be decided.
    queue: Vec<Candidate>,
    /// All that are or were in the queue, each with its strongest reason.
    ever_queued: BTreeMap<ObjectId, Reason>,
    /// The objects that a written one needs.
    needed: BTreeSet<ObjectId>,
    /// The requested definitions that somebody has installed again, and whose objects are not in
    /// the queue yet.
    reinstalled: Vec<ObjectId>,
    releases: Releases,
    restored: Restored,
    /// The strays that stay deleted so far. Each further write can change that.
    strays: BTreeSet<ObjectId>,
    /// The objects that the cluster is still deleting, each with whether its volumes are known.
    doomed: BTreeMap<ObjectId, bool>,
    /// Their volumes, as long as the cluster has not said whether they are at risk.
    unchecked_volumes: BTreeSet<ObjectId>,
    /// Whether it is still unknown if the snapshot is of this cluster.
    must_match_cluster: bool,
}

/// An object that may have to come back.
#[derive(Debug, Clone, Copy)]
struct Candidate {
    id: ObjectId,
    reason: Reason,
}

/// Why an object is a candidate. The stronger reason comes last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    /// It is requested, but perhaps nothing has happened to it in the period that is taken back.
    Selected,
    /// Another object cannot exist without it. A namespace then comes without its other objects.
    Prerequisite,
    /// It is requested, or belongs to an object that comes back.
    Wanted,
}

impl Planner {
    /// Begins with the objects of an index. If that is the index of a period, only what has
    /// happened in the period is taken back. It reads the database again.
    pub fn new(index: Index, period: Option<TakenBack>, options: Options) -> Result<Self, NoIndex> {
        let mut plan = Plan::empty(Catalog::load(index, period)?);
        let unmatched_kinds = plan.catalog.unmatched_kinds()?;
        if plan.has_requested_objects() {
            for word in unmatched_kinds {
                plan.cautions.add(Caution::NoSuchKind, word);
            }
        }
        let requested = plan.catalog.requested.clone();
        let mut planner = Self {
            plan,
            options,
            queue: Vec::new(),
            ever_queued: BTreeMap::new(),
            needed: BTreeSet::new(),
            reinstalled: Vec::new(),
            releases: Releases::default(),
            restored: Restored::default(),
            strays: BTreeSet::new(),
            doomed: BTreeMap::new(),
            unchecked_volumes: BTreeSet::new(),
            must_match_cluster: !options.other_cluster,
        };
        for id in requested {
            planner.enqueue(id, Reason::Selected);
        }
        Ok(planner)
    }

    /// Decides all that can be decided, and returns what must be asked next. Without questions, the
    /// plan is complete. It may read the database again.
    pub fn advance(&mut self, cluster: &mut ClusterState) -> Result<Vec<Question>, NoIndex> {
        if self.must_match_cluster {
            match self.match_cluster(cluster) {
                Ok(cluster_match) => {
                    self.plan.cluster_match = cluster_match;
                    self.must_match_cluster = false;
                }
                Err(Undecided::NotAskedYet) => {}
                Err(Undecided::Fault(fault)) => return Err(fault.into()),
            }
        }
        let mut waiting = Vec::new();
        while !self.queue.is_empty() {
            let mut written = Vec::new();
            for candidate in mem::take(&mut self.queue) {
                let decided = match candidate.reason {
                    Reason::Selected => self.sort_out(candidate.id, cluster).map(|()| false),
                    _ => self.decide(candidate.id, cluster),
                };
                match decided {
                    Ok(true) => written.push(candidate),
                    Ok(false) => {}
                    Err(Undecided::NotAskedYet) => waiting.push(candidate),
                    Err(Undecided::Fault(fault)) => return Err(fault.into()),
                }
            }
            // This may read the whole database, so it is done once for all of them.
            self.load_related(&written)?;
            if !written.is_empty() {
                for id in mem::take(&mut self.strays) {
                    self.queue.push(Candidate {
                        id,
                        reason: self.ever_queued[&id],
                    });
                }
            }
            for candidate in written {
                self.enqueue_related(candidate)?;
            }
            self.enqueue_objects_of_reinstalled()?;
        }
        self.queue = waiting;
        self.find_volumes_at_risk(cluster)?;
        Ok(cluster.take_questions())
    }

    /// Makes a requested object wanted, unless the period has left it alone.
    fn sort_out(&mut self, id: ObjectId, cluster: &mut ClusterState) -> Result<(), Undecided> {
        let catalog = &self.plan.catalog;
        let mut lookup = Lookup { catalog, cluster };
        let outcome = match period::membership(&mut lookup, id, self.options.now)? {
            Membership::Outside(outcome) => outcome,
            Membership::Inside => {
                // An earlier run may have finished the object, and not these.
                for container in catalog.containers(id) {
                    self.enqueue(container, Reason::Prerequisite);
                }
                self.enqueue(id, Reason::Wanted);
                return Ok(());
            }
        };
        // Otherwise another object has led to it, and it gets a decision of its own.
        if self.ever_queued[&id] == Reason::Selected {
            let identity = lookup.identity(id)?;
            self.plan
                .unwritten
                .insert(id, ObjectOutcome { identity, outcome });
        }
        Ok(())
    }

    fn find_volumes_at_risk(&mut self, cluster: &mut ClusterState) -> Result<(), NoIndex> {
        let mut doomed = Vec::new();
        for (id, are_volumes_known) in &mut self.doomed {
            if !mem::replace(are_volumes_known, true) {
                doomed.push(*id);
            }
        }
        self.plan.catalog.load_namespaces_reached_by(&doomed)?;
        let catalog = &self.plan.catalog;
        for id in doomed {
            self.unchecked_volumes
                .extend(at_risk::volumes_of(catalog, id)?);
        }
        for volume in mem::take(&mut self.unchecked_volumes) {
            match at_risk::is_at_risk(&mut Lookup { catalog, cluster }, volume) {
                Ok(true) => {
                    let name = catalog[volume].identity.name.clone();
                    self.plan.volumes_at_risk.insert(name);
                }
                Ok(false) => {}
                Err(Undecided::NotAskedYet) => {
                    self.unchecked_volumes.insert(volume);
                }
                Err(Undecided::Fault(fault)) => return Err(fault.into()),
            }
        }
        Ok(())
    }

    /// The plan, when there are no more questions. Only now is it known which owners stay gone.
    #[must_use]
    pub fn into_plan(self) -> Plan {
        let mut plan = self.plan;
        let mut coming_back: BTreeSet<ObjectId> = plan.writes.keys().copied().collect();
        // What fails now may come back with the next run, and must then become the owner.
        coming_back.extend(plan.unwritten.keys().filter(|id| plan.has_failed(**id)));
        for (id, write) in &mut plan.writes {
            write
                .owners
                .retain(|owner| owner.live_uid.is_some() || coming_back.contains(&owner.id));
            let loses_an_owner = write.owners.len() < plan.catalog[*id].owners.len();
            if write.action.creates() && loses_an_owner {
                plan.cautions.add(Caution::OwnerGone, &write.identity);
            }
        }
        self.releases.warn_of_upgrades(&mut plan.cautions);
        put_volumes_before_finalizers(&mut plan);
        plan.fail_held_back();
        warn_of_what_stays_away(&mut plan);
        plan
    }

    /// A cluster has no id of its own. The uid of `kube-system` is the usual one.
    fn match_cluster(&self, cluster: &mut ClusterState) -> Result<ClusterMatch, Undecided> {
        let catalog = &self.plan.catalog;
        let Some(kube_system) = catalog.namespace("kube-system") else {
            return Ok(ClusterMatch::Unknown);
        };
        let stored_uid = &catalog[kube_system].uid;
        if stored_uid.is_empty() {
            return Ok(ClusterMatch::Unknown);
        }
        let mut lookup = Lookup { catalog, cluster };
        Ok(match lookup.live(kube_system)? {
            Some(live) if live.uid == *stored_uid => ClusterMatch::Same,
            _ => ClusterMatch::Other,
        })
    }

    /// Decides about a candidate, and notes that in the plan. Returns whether it is written.
    fn decide(&mut self, id: ObjectId, cluster: &mut ClusterState) -> Result<bool, Undecided> {
        // It is in the queue again, for a stronger reason.
        if self.plan.writes.contains_key(&id) {
            return Ok(true);
        }
        let mut decider = Decider::new(&self.plan.catalog, cluster, self.options, id)?;
        let decision = decider.decide(self.needed.contains(&id), &mut self.releases)?;
        let Decider {
            identity,
            cautions,
            doomed,
            ..
        } = decider;
        let stays_as_it_is =
            decision.leaves_out() || matches!(decision, Decision::NoWrite(Outcome::Existing));
        if !stays_as_it_is && !self.needed.contains(&id) {
            let mut lookup = Lookup {
                catalog: &self.plan.catalog,
                cluster,
            };
            if let Some(outcome) = self.restored.outcome_of_stray(&mut lookup, id)? {
                self.strays.insert(id);
                self.plan
                    .unwritten
                    .insert(id, ObjectOutcome { identity, outcome });
                return Ok(false);
            }
        }
        if self.options.is_search && !decision.leaves_out() {
            self.note_what_happened_since(id, cluster)?;
        }
        if !decision.leaves_out() && self.is_reinstalled_definition(id, cluster)? {
            self.reinstalled.push(id);
        }
        self.plan.cautions.extend(cautions);
        if let Some(doomed) = doomed {
            self.doomed.entry(doomed).or_default();
        }
        // It may have been left out before it was known to be needed.
        self.plan.unwritten.remove(&id);
        let outcome = match decision {
            Decision::Write(write) => {
                if write.action.creates() || write.uid.as_ref() != Some(&self.plan.catalog[id].uid)
                {
                    self.restored.add(&self.plan.catalog, id);
                }
                self.plan.writes.insert(id, *write);
                return Ok(true);
            }
            // Nobody has asked for it, and nothing waits for it, so the report does not name it.
            Decision::NoWrite(
                Outcome::Existing | Outcome::LeftOut(SkipReason::Excluded | SkipReason::Automatic),
            ) if self.is_only_prerequisite(id) => return Ok(false),
            Decision::NoWrite(outcome) => outcome,
            Decision::ExcludedAndMissing => {
                self.plan.excluded_and_missing.insert(id);
                Outcome::LeftOut(SkipReason::Excluded)
            }
        };
        self.plan
            .unwritten
            .insert(id, ObjectOutcome { identity, outcome });
        Ok(false)
    }

    fn is_only_prerequisite(&self, id: ObjectId) -> bool {
        self.ever_queued[&id] == Reason::Prerequisite && !self.plan.catalog.requested.contains(&id)
    }

    /// Whether it is a requested definition that was deleted, and that somebody else has made anew.
    /// Its objects went with the deletion, and the new definition has not brought them back.
    fn is_reinstalled_definition(
        &self,
        id: ObjectId,
        cluster: &mut ClusterState,
    ) -> Result<bool, Undecided> {
        let catalog = &self.plan.catalog;
        if !catalog[id].is("customresourcedefinitions") || !catalog.requested.contains(&id) {
            return Ok(false);
        }
        // Another uid shows nothing if the old one cannot be read, and in another cluster every uid
        // differs. There, only a definition that is asked for by name brings its objects.
        if catalog[id].uid.is_empty()
            || (self.options.other_cluster && !catalog.is_requested_by_name(id))
        {
            return Ok(false);
        }
        let live = Lookup { catalog, cluster }.live(id)?;
        Ok(live.is_some_and(|live| live.uid != catalog[id].uid && !live.is_being_created()))
    }

    fn enqueue_objects_of_reinstalled(&mut self) -> Result<(), NoIndex> {
        let definitions = mem::take(&mut self.reinstalled);
        if definitions.is_empty() {
            return Ok(());
        }
        self.plan.catalog.load_namespaces_reached_by(&definitions)?;
        for definition in definitions {
            for object in self.plan.catalog.contents(definition) {
                self.plan.of_reinstalled.insert(object);
                self.enqueue(object, Reason::Wanted);
            }
        }
        Ok(())
    }

    /// Notes in the plan what has become of a requested object since the snapshot.
    fn note_what_happened_since(
        &mut self,
        id: ObjectId,
        cluster: &mut ClusterState,
    ) -> Result<(), Undecided> {
        let catalog = &self.plan.catalog;
        if !catalog.requested.contains(&id) {
            return Ok(());
        }
        let mut lookup = Lookup { catalog, cluster };
        if let Some(deletion) = since::deletion_since(&mut lookup, id)? {
            self.plan.later_deletions.insert(id, deletion);
        }
        let is_only_one = catalog.requested.len() == 1 && catalog.is_requested_by_name(id);
        if self.options.overwrite && is_only_one {
            self.plan.named_object = since::compare(&mut lookup, id, self.options.is_fresh)?;
        }
        Ok(())
    }

    /// Whether it comes with what it had owned or contained.
    fn brings_its_objects(&self, Candidate { id, reason }: Candidate) -> bool {
        if !self.plan.catalog[id].is("namespaces") {
            return true;
        }
        reason == Reason::Wanted && self.plan.writes[&id].action.creates()
    }

    /// Makes sure that the catalog has all that belongs to these objects.
    fn load_related(&mut self, written: &[Candidate]) -> Result<(), NoIndex> {
        let mut ids = Vec::new();
        for candidate in written {
            if self.brings_its_objects(*candidate) {
                ids.push(candidate.id);
            }
        }
        self.plan.catalog.load_namespaces_reached_by(&ids)
    }

    /// Enqueues all that belongs to an object that is written, and notes in its write what a later
    /// run would find only through it.
    fn enqueue_related(&mut self, candidate: Candidate) -> Result<(), DataError> {
        let id = candidate.id;
        let catalog = &self.plan.catalog;
        let write = &self.plan.writes[&id];
        let mut dependents = Vec::new();
        let mut contents = Vec::new();
        if self.brings_its_objects(candidate) {
            dependents = catalog.dependents(id)?;
            dependents.retain(|dependent| match write.needed_dependents {
                Dependents::All => true,
                Dependents::SecretsAndClaims => catalog[*dependent].is_secret_or_claim(),
                Dependents::None => false,
            });
            if write.action.creates() {
                contents = catalog.contents(id);
            }
        }
        let mut prerequisites: Vec<ObjectId> = catalog.containers(id).collect();
        prerequisites.extend(write.volume.as_ref().map(|volume| volume.id));
        for reference in &write.references {
            // An old version may name what the newer one did not, and what was deleted with that
            // change. An excluded object is only looked at, for the warning.
            if !write.action.creates() || catalog[*reference].is_excluded() {
                prerequisites.push(*reference);
            }
        }
        let mut needs = [&prerequisites[..], &write.references].concat();
        needs.extend(
            dependents
                .iter()
                .filter(|id| catalog[**id].is_secret_or_claim()),
        );

        // It always waits for its dependents, and a new namespace for its default account.
        let mut brings = dependents.clone();
        if write.action.creates() {
            brings.extend(catalog.default_account(id));
        }
        // Only this object lets these come back, so a later run must find it unfinished.
        let mut awaited = write.references.clone();
        awaited.retain(|id| {
            skip::is_indispensable(&catalog[*id]) && skip::was_being_deleted(catalog, *id)
        });
        if write.action.creates() {
            dependents.retain(|dependent| !catalog[*dependent].identity.kind.is(Rule::AfterOwner));
        }

        for needed in needs {
            self.note_needed(needed);
        }
        for brought in &brings {
            self.enqueue(*brought, Reason::Wanted);
        }
        // It waits for these only if nothing else has led to them.
        for content in contents {
            if self.enqueue(content, Reason::Wanted) {
                brings.push(content);
            }
        }
        for prerequisite in prerequisites {
            if self.enqueue(prerequisite, Reason::Prerequisite) {
                brings.push(prerequisite);
            }
        }
        if let Some(write) = self.plan.writes.get_mut(&id) {
            write.dependents.extend(dependents);
            write.brings.extend(brings);
            write.brings.extend(awaited);
        }
        Ok(())
    }

    /// Notes that a written object needs this one. If that can change a decision that is made
    /// already, the object is enqueued again.
    fn note_needed(&mut self, id: ObjectId) {
        if !self.needed.insert(id) {
            return;
        }
        let catalog = &self.plan.catalog;
        let would_stay_away = catalog[id].is_excluded() || skip::was_being_deleted(catalog, id);
        if would_stay_away && let Some(&reason) = self.ever_queued.get(&id) {
            self.queue.push(Candidate { id, reason });
        }
    }

    /// Enqueues an object, unless it was there before for a reason as strong. Returns whether it
    /// has.
    fn enqueue(&mut self, id: ObjectId, reason: Reason) -> bool {
        let is_new = self
            .ever_queued
            .get(&id)
            .is_none_or(|before| *before < reason);
        if is_new {
            self.ever_queued.insert(id, reason);
            self.queue.push(Candidate { id, reason });
        }
        is_new
    }
}

/// Nobody may be told to remove a finalizer before she has heard of the volumes.
fn put_volumes_before_finalizers(plan: &mut Plan) {
    if plan.volumes_at_risk.is_empty() {
        return;
    }
    for ObjectOutcome { outcome, .. } in plan.unwritten.values_mut() {
        if let Outcome::Failed(Obstacle::Leaving { object, holders }) = outcome.clone() {
            *outcome = Outcome::Failed(Obstacle::LeavingWithVolumes { object, holders });
        }
    }
}

/// Adds the warnings about objects that are left out, and about those that need them.
fn warn_of_what_stays_away(plan: &mut Plan) {
    for ObjectOutcome { identity, outcome } in plan.unwritten.values() {
        if let Outcome::LeftOut(why) = outcome
            && let Some(caution) = why.caution()
        {
            plan.cautions.add(caution, identity);
        }
    }
    for write in plan.writes.values() {
        let mut excluded = write.references.clone();
        excluded.retain(|id| plan.excluded_and_missing.contains(id));
        // Even if the volume exists, it is not bound again.
        if let Some(volume) = &write.volume
            && volume.is_excluded
        {
            excluded.push(volume.id);
        }
        for id in excluded {
            let needed = &plan.catalog[id].identity;
            let name = format!("{} (needs {needed})", write.identity);
            plan.cautions.add(Caution::NeedsExcluded, name);
        }
    }
    if plan.has_requested_objects() {
        for exclusion in plan.catalog.unmatched_exclusions() {
            plan.cautions.add(Caution::UnmatchedExclusion, exclusion);
        }
    }
}
