//! Says whose turn it is, and keeps count of what has become of each object.

use std::collections::{BTreeMap, BTreeSet};
use std::vec;

use super::catalog::At;
use super::course::{Course, End, Link, Part};
use super::plan::Plan;
use super::report::{Caution, Fate, Obstacle, Report};
use super::task::Task;
use crate::Identity;
use crate::rules::Rule;
use etcd_backup_etcd::files::Fault;

/// A plan that is being carried out.
pub struct Run {
    plan: Plan,
    /// The minor version of Kubernetes.
    minor: u32,
    waves: vec::IntoIter<Vec<At>>,
    /// The objects that exist and are unfinished, and whether each has its owners.
    begun: BTreeMap<At, bool>,
    /// Those that are done with, for good or ill.
    ended: BTreeMap<At, Fate>,
}

/// An object whose next calls can be made now.
#[derive(Debug, Clone, Copy)]
pub struct Turn {
    at: At,
    may_finish: bool,
}

impl Run {
    /// Begins in the cluster of which this was seen.
    #[must_use]
    pub fn new(plan: Plan, seen: &super::Seen) -> Self {
        Self {
            waves: plan.waves().into_iter(),
            plan,
            minor: seen.minor,
            begun: BTreeMap::new(),
            ended: BTreeMap::new(),
        }
    }

    /// The turns that can be taken at the same time. There are none at the end.
    ///
    /// Each patch is made as soon as it can be: limits and webhooks that come later would judge it
    /// too.
    pub fn turns(&mut self) -> Vec<Turn> {
        let turn = |run: &Self, at: At| Turn {
            at,
            may_finish: run.plan.tasks[&at]
                .brings
                .iter()
                .all(|one| run.is_over(*one)),
        };
        let goes_on = |turn: &Turn| {
            self.links(turn.at).is_some() && (turn.may_finish || !self.begun[&turn.at])
        };
        let later: Vec<Turn> = self
            .begun
            .keys()
            .map(|at| turn(self, *at))
            .filter(goes_on)
            .collect();
        if !later.is_empty() {
            return later;
        }
        while let Some(mut wave) = self.waves.next() {
            wave.retain(|at| {
                self.obstacle(*at)
                    .map(|it| self.ended.insert(*at, Fate::Failed(it)))
                    .is_none()
            });
            if !wave.is_empty() {
                return wave.into_iter().map(|at| turn(self, at)).collect();
            }
        }
        // What is left waits for something that has failed, or else in a circle.
        let stuck = self.stuck();
        self.begun
            .keys()
            .filter(|at| !stuck.contains(at))
            .map(|at| Turn {
                at: *at,
                may_finish: true,
            })
            .collect()
    }

    /// The calls of a turn. Only now is the object read from the snapshot.
    pub fn course(&self, Turn { at, may_finish }: Turn) -> Result<Course, Fault> {
        let part = Part {
            is_first: !self.begun.contains_key(&at),
            links: self.links(at),
            may_finish,
        };
        Ok(Course::new(
            at,
            self.plan.tasks[&at].clone(),
            self.plan.catalog.object(at)?,
            part,
            self.minor,
        ))
    }

    /// Notes how a course has ended.
    pub fn note(
        &mut self,
        End {
            at,
            uid,
            fate,
            is_linked,
            cautions,
        }: End,
    ) {
        self.plan.cautions.extend(cautions);
        if let Some(task) = self.plan.tasks.get_mut(&at) {
            task.uid = uid;
        }
        if let Some(fate) = fate {
            self.begun.remove(&at);
            self.ended.insert(at, fate);
        } else {
            self.begun.insert(at, is_linked);
        }
    }

    /// The result. `stopped` says why, if the run ends before its last turn.
    #[must_use]
    pub fn report(mut self, stopped: Option<&str>) -> Report {
        let mut fates: Vec<(Identity, Fate)> = self.plan.rest.into_values().collect();
        for (
            at,
            Task {
                identity, action, ..
            },
        ) in self.plan.tasks
        {
            let fate = self
                .ended
                .remove(&at)
                .or_else(|| Some(Fate::Failed(Obstacle::Stopped(stopped?.to_owned()))));
            if fate.is_none() {
                self.plan.cautions.add(Caution::Unfinished, &identity);
            }
            fates.push((identity, fate.unwrap_or(action.fate())));
        }
        Report::of(fates, &self.plan.cautions)
    }

    /// The object and why it has failed, in the plan or in the run.
    fn failure(&self, at: At) -> Option<(&Identity, &Obstacle)> {
        let planned = self
            .plan
            .rest
            .get(&at)
            .map(|(identity, fate)| (identity, fate));
        match planned
            .or_else(|| Some((&self.plan.tasks.get(&at)?.identity, self.ended.get(&at)?)))?
        {
            (identity, Fate::Failed(obstacle)) => Some((identity, obstacle)),
            _ => None,
        }
    }

    /// Whether no run has anything to do for it any more.
    fn is_over(&self, at: At) -> bool {
        self.failure(at).is_none()
            && (self.ended.contains_key(&at) || !self.plan.tasks.contains_key(&at))
    }

    fn uid(&self, at: At) -> Option<&String> {
        self.plan.tasks.get(&at)?.uid.as_ref()
    }

    /// Why a missing object must not be created now.
    fn obstacle(&self, at: At) -> Option<Obstacle> {
        let absent = |one: At| {
            self.failure(one)
                .filter(|_| self.uid(one).is_none() && self.uid(at).is_none())
        };
        if let Some((container, _)) = self.plan.catalog.containers(at).find_map(absent) {
            return Some(Obstacle::Needs(container.clone()));
        }
        let lost = self.plan.tasks[&at]
            .dependents
            .iter()
            .filter_map(|one| absent(*one))
            .find_map(|failure| match failure {
                (_, Obstacle::HeldBack(lost)) => Some(lost),
                // The cluster has a claim of that name.
                (_, Obstacle::OtherVolume(_)) => None,
                (dependent, _) => dependent.kind.is(Rule::Irreplaceable).then_some(dependent),
            });
        lost.cloned().map(Obstacle::HeldBack)
    }

    /// The owners with their ids, as soon as all of them exist.
    fn links(&self, at: At) -> Option<Vec<Link>> {
        let link = |(owner, api_version, uid): &(At, String, Option<String>)| {
            let new = if self.plan.tasks.contains_key(owner) {
                self.uid(*owner)
            } else {
                uid.as_ref()
            };
            Some(Link {
                old: self.plan.catalog[*owner].uid.clone(),
                new: new?.clone(),
                api_version: api_version.clone(),
            })
        };
        self.plan.tasks[&at].owners.iter().map(link).collect()
    }

    /// The objects that must stay unfinished, so that the next run finds what has failed.
    fn stuck(&self) -> BTreeSet<At> {
        let mut stuck = BTreeSet::new();
        loop {
            let waits = |one: &At| self.failure(*one).is_some() || stuck.contains(one);
            let is_stuck =
                |at: &At| self.links(*at).is_none() || self.plan.tasks[at].brings.iter().any(waits);
            let more: Vec<At> = self
                .begun
                .keys()
                .copied()
                .filter(|at| !stuck.contains(at) && is_stuck(at))
                .collect();
            if more.is_empty() {
                return stuck;
            }
            stuck.extend(more);
        }
    }
}
