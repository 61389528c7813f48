//! Says which objects are ready for their calls, and keeps count of what has become of each.
//!
//! An object is reconciled up to three times: it is written in its wave, gets its owners when they
//! exist, and loses our mark when all that it brought is done.

use std::collections::{BTreeMap, BTreeSet};
use std::vec;

use etcd_backup_etcd::files::Fault;

use super::managers::OwnerLink;
use super::reconciler::{Pass, ReconcileResult, Reconciler};
use crate::kinds::identity::Identity;
use crate::kinds::table::Rule;
use crate::undelete::catalog::ObjectId;
use crate::undelete::cluster_state::ClusterState;
use crate::undelete::outcome::{Caution, ObjectOutcome, Obstacle, Outcome};
use crate::undelete::plan::Plan;
use crate::undelete::report::Report;

/// A plan that is being carried out.
pub struct Scheduler {
    plan: Plan,
    /// The minor version of Kubernetes.
    minor_version: u32,
    /// The waves that have not begun.
    waves: vec::IntoIter<Vec<ObjectId>>,
    /// The objects that exist, and still have our mark.
    unfinished: BTreeMap<ObjectId, Phase>,
    /// The objects that this run is done with, for good or ill.
    outcomes: BTreeMap<ObjectId, Outcome>,
}

/// What an unfinished object waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    AwaitsOwners,
    /// It has its owners.
    AwaitsWhatItBrings,
}

/// An object whose next calls can be made now.
#[derive(Debug, Clone, Copy)]
pub struct ReadyObject {
    id: ObjectId,
    /// Whether it may lose our mark.
    may_finish: bool,
}

/// An object that has not come back, and why.
struct Failure<'a> {
    identity: &'a Identity,
    obstacle: &'a Obstacle,
}

impl Scheduler {
    /// Begins in the cluster for which the plan was made.
    #[must_use]
    pub fn new(plan: Plan, cluster: &ClusterState) -> Self {
        Self {
            waves: plan.waves().into_iter(),
            plan,
            minor_version: cluster.minor_version,
            unfinished: BTreeMap::new(),
            outcomes: BTreeMap::new(),
        }
    }

    /// The objects that can be reconciled at the same time. All their results must be recorded
    /// before the next batch. It is empty at the end.
    pub fn next_batch(&mut self) -> Vec<ReadyObject> {
        // Each patch is made as soon as it can be: limits and webhooks that come later would judge
        // it too.
        let patches = self.unfinished_that_can_go_on();
        if !patches.is_empty() {
            return patches;
        }
        while let Some(wave) = self.waves.next() {
            let batch = self.begin_wave(wave);
            if !batch.is_empty() {
                return batch;
            }
        }
        // What is left waits for something that has failed, or else in a circle. A circle is
        // finished all at once.
        let stuck = self.stuck();
        let in_circles = self.unfinished.keys().filter(|id| !stuck.contains(id));
        in_circles
            .map(|&id| ReadyObject {
                id,
                may_finish: true,
            })
            .collect()
    }

    /// The calls for an object. Only now is it read from the snapshot.
    pub fn reconciler(
        &self,
        ReadyObject { id, may_finish }: ReadyObject,
    ) -> Result<Reconciler, Fault> {
        let pass = Pass {
            is_first: !self.unfinished.contains_key(&id),
            owners: self.owner_links(id),
            may_finish,
        };
        let write = self.plan.writes[&id].clone();
        let stored = self.plan.catalog.read_or_null(id)?;
        Ok(Reconciler::new(id, write, stored, pass, self.minor_version))
    }

    /// Notes how far an object has come.
    pub fn record(&mut self, result: ReconcileResult) {
        let id = result.id;
        self.plan.cautions.extend(result.cautions);
        if let Some(write) = self.plan.writes.get_mut(&id) {
            write.uid = result.uid;
        }
        if let Some(outcome) = result.outcome {
            self.unfinished.remove(&id);
            self.outcomes.insert(id, outcome);
        } else if result.has_owners {
            self.unfinished.insert(id, Phase::AwaitsWhatItBrings);
        } else {
            self.unfinished.insert(id, Phase::AwaitsOwners);
        }
    }

    /// The result. `stopped` says why, if the run ends before its last batch.
    #[must_use]
    pub fn into_report(mut self, stopped: Option<&str>) -> Report {
        let mut outcomes: Vec<ObjectOutcome> = self.plan.unwritten.into_values().collect();
        for (id, write) in self.plan.writes {
            let outcome = if let Some(outcome) = self.outcomes.remove(&id) {
                outcome
            } else if let Some(why) = stopped {
                Outcome::Failed(Obstacle::Stopped(why.to_owned()))
            } else {
                self.plan.cautions.add(Caution::Unfinished, &write.identity);
                write.action.outcome()
            };
            outcomes.push(ObjectOutcome {
                identity: write.identity,
                outcome,
            });
        }
        Report::new(outcomes, &self.plan.cautions)
    }

    /// An object may lose our mark only when all that it brought is done: the next run finds those
    /// through the mark.
    fn ready(&self, id: ObjectId) -> ReadyObject {
        let brings = &self.plan.writes[&id].brings;
        let may_finish = brings.iter().all(|brought| self.is_done(*brought));
        ReadyObject { id, may_finish }
    }

    /// The unfinished objects that can get their owners now, or lose our mark.
    fn unfinished_that_can_go_on(&self) -> Vec<ReadyObject> {
        let mut batch = Vec::new();
        for (&id, &phase) in &self.unfinished {
            let ready = self.ready(id);
            let has_a_step = phase == Phase::AwaitsOwners || ready.may_finish;
            if has_a_step && self.owner_links(id).is_some() {
                batch.push(ready);
            }
        }
        batch
    }

    /// Fails the objects of a wave that must not be created, and returns the others.
    fn begin_wave(&mut self, wave: Vec<ObjectId>) -> Vec<ReadyObject> {
        let mut allowed = Vec::new();
        for id in wave {
            if let Some(obstacle) = self.obstacle_to_creating(id) {
                self.outcomes.insert(id, Outcome::Failed(obstacle));
            } else {
                allowed.push(id);
            }
        }
        allowed.into_iter().map(|id| self.ready(id)).collect()
    }

    /// Why a missing object must not be created now.
    fn obstacle_to_creating(&self, id: ObjectId) -> Option<Obstacle> {
        if self.live_uid(id).is_some() {
            return None;
        }
        for container in self.plan.catalog.containers(id) {
            if let Some(failure) = self.failed_and_absent(container) {
                return Some(Obstacle::Needs(failure.identity.clone()));
            }
        }
        for dependent in &self.plan.writes[&id].dependents {
            let Some(Failure { identity, obstacle }) = self.failed_and_absent(*dependent) else {
                continue;
            };
            match obstacle {
                // This object would make its dependent anew, and that one what is lost.
                Obstacle::HeldBack(lost) => return Some(Obstacle::HeldBack(lost.clone())),
                // The cluster has a claim of that name.
                Obstacle::OtherVolume(_) => {}
                _ if identity.kind.is(Rule::Irreplaceable) => {
                    return Some(Obstacle::HeldBack(identity.clone()));
                }
                _ => {}
            }
        }
        None
    }

    /// The object's failure, in the plan or in the run.
    fn failure(&self, id: ObjectId) -> Option<Failure<'_>> {
        if let Some(ObjectOutcome { identity, outcome }) = self.plan.unwritten.get(&id) {
            return Some(Failure {
                identity,
                obstacle: outcome.obstacle()?,
            });
        }
        Some(Failure {
            identity: &self.plan.writes.get(&id)?.identity,
            obstacle: self.outcomes.get(&id)?.obstacle()?,
        })
    }

    /// The same, unless the object exists all the same, because only a later step has failed.
    fn failed_and_absent(&self, id: ObjectId) -> Option<Failure<'_>> {
        if self.live_uid(id).is_some() {
            return None;
        }
        self.failure(id)
    }

    /// Whether no run has anything to do for it any more.
    fn is_done(&self, id: ObjectId) -> bool {
        let is_pending = self.plan.writes.contains_key(&id) && !self.outcomes.contains_key(&id);
        !is_pending && self.failure(id).is_none()
    }

    /// The uid of an object that is written, as soon as it exists.
    fn live_uid(&self, id: ObjectId) -> Option<&String> {
        self.plan.writes.get(&id)?.uid.as_ref()
    }

    /// The object's owners with their uids, as soon as all of them exist. Kubernetes deletes an
    /// object whose owners do not exist.
    fn owner_links(&self, id: ObjectId) -> Option<Vec<OwnerLink>> {
        let mut links = Vec::new();
        for owner in &self.plan.writes[&id].owners {
            let new_uid = if self.plan.writes.contains_key(&owner.id) {
                self.live_uid(owner.id)?
            } else {
                owner.live_uid.as_ref()?
            };
            links.push(OwnerLink {
                old_uid: self.plan.catalog[owner.id].uid.clone(),
                new_uid: new_uid.clone(),
                api_version: owner.api_version.clone(),
            });
        }
        Some(links)
    }

    /// The objects that must stay unfinished, so that the next run finds what has failed. Whatever
    /// brought such an object must stay unfinished too.
    fn stuck(&self) -> BTreeSet<ObjectId> {
        let mut stuck = BTreeSet::new();
        loop {
            let known = stuck.len();
            for id in self.unfinished.keys() {
                if !stuck.contains(id) && self.waits_in_vain(*id, &stuck) {
                    stuck.insert(*id);
                }
            }
            if stuck.len() == known {
                return stuck;
            }
        }
    }

    /// Whether it lacks an owner, or has brought something that has failed or is `stuck`.
    fn waits_in_vain(&self, id: ObjectId, stuck: &BTreeSet<ObjectId>) -> bool {
        let mut brings = self.plan.writes[&id].brings.iter();
        self.owner_links(id).is_none()
            || brings.any(|brought| self.failure(*brought).is_some() || stuck.contains(brought))
    }
}
