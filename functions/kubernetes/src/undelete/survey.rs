//! Finds all that must come back: what is asked for and missing, and what belongs to it.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use jiff::Timestamp;

use super::api::Question;
use super::catalog::{At, Catalog};
use super::judge::{Halt, Judge, Verdict};
use super::plan::{Plan, Sameness};
use super::report::{Caution, Cautions, Fate};
use super::seen::Seen;
use super::task::Task;
use crate::{Index, NoIndex};

/// A plan in the making.
pub struct Survey {
    plan: Plan,
    terms: Terms,
    /// The objects that are still to be looked at.
    open: Vec<(At, Way)>,
    /// All that were, or are.
    met: BTreeMap<At, Way>,
    /// Whether the cluster is still to be compared with the snapshot's.
    must_compare: bool,
}

/// What a plan depends on, besides the snapshot and the cluster.
#[derive(Debug, Clone, Copy)]
pub struct Terms {
    /// Whether objects that have changed are replaced.
    pub overwrite: bool,
    /// Whether the snapshot may be of another cluster.
    pub other_cluster: bool,
    /// The time.
    pub now: Timestamp,
}

/// How the survey has come to an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Way {
    /// Another object cannot exist without it. A namespace then comes without its other objects.
    Needed,
    Wanted,
}

impl Survey {
    /// Begins with the objects of an index. It reads the database again.
    pub fn new(index: Index, terms: Terms) -> Result<Self, NoIndex> {
        let mut plan = Plan::empty(Catalog::of(index)?);
        for word in plan
            .catalog
            .unmatched_kinds()?
            .into_iter()
            .filter(|_| !plan.catalog.asked.is_empty())
        {
            plan.cautions.add(Caution::NoSuchKind, word);
        }
        let mut survey = Self {
            plan,
            terms,
            open: Vec::new(),
            met: BTreeMap::new(),
            must_compare: !terms.other_cluster,
        };
        let asked = survey.plan.catalog.asked.clone();
        for at in &asked {
            survey.meet(*at, Way::Wanted);
        }
        // An earlier run may have finished the object, and not these.
        for container in asked
            .iter()
            .flat_map(|at| survey.plan.catalog.containers(*at))
            .collect::<BTreeSet<_>>()
        {
            survey.meet(container, Way::Needed);
        }
        Ok(survey)
    }

    /// Decides all that can be decided, and returns what must be asked next. Without questions, the
    /// plan is complete. It may read the database again.
    pub fn questions(&mut self, seen: &mut Seen) -> Result<Vec<Question>, NoIndex> {
        if self.must_compare {
            self.compare(seen)?;
        }
        let mut waiting = Vec::new();
        while !self.open.is_empty() {
            let mut coming = Vec::new();
            for (at, way) in mem::take(&mut self.open) {
                match self.decide(at, way, seen) {
                    Ok(()) => {
                        coming.extend(
                            self.plan
                                .tasks
                                .get(&at)
                                .filter(|it| it.action.creates())
                                .map(|_| (at, way)),
                        );
                    }
                    Err(Halt::Unknown) => waiting.push((at, way)),
                    Err(Halt::Fault(fault)) => return Err(fault.into()),
                }
            }
            self.follow(&coming)?;
        }
        self.open = waiting;
        Ok(seen.questions())
    }

    /// The plan, when there are no more questions.
    #[must_use]
    pub fn plan(self) -> Plan {
        let mut plan = self.plan;
        let failed = plan
            .rest
            .iter()
            .filter(|(_, (_, fate))| matches!(fate, Fate::Failed(_)))
            .map(|(at, _)| *at);
        // What fails now may come back with the next run, and must then become the owner.
        let coming: BTreeSet<At> = plan.tasks.keys().copied().chain(failed).collect();
        for (
            at,
            Task {
                identity,
                owners,
                action,
                ..
            },
        ) in &mut plan.tasks
        {
            owners.retain(|(owner, _, uid)| uid.is_some() || coming.contains(owner));
            if action.creates() && owners.len() < plan.catalog[*at].owners.len() {
                plan.cautions.add(Caution::OwnerGone, identity);
            }
        }
        plan
    }

    fn judge<'a>(&'a self, seen: &'a mut Seen) -> Judge<'a> {
        Judge {
            catalog: &self.plan.catalog,
            seen,
            terms: self.terms,
            cautions: Cautions::default(),
        }
    }

    /// A cluster has no id of its own. That of `kube-system` is the usual one.
    fn compare(&mut self, seen: &mut Seen) -> Result<(), NoIndex> {
        let catalog = &self.plan.catalog;
        let sameness = match catalog
            .namespace("kube-system")
            .filter(|at| !catalog[*at].uid.is_empty())
        {
            None => Sameness::Unknown,
            Some(at) => match self.judge(seen).live(at) {
                Ok(live)
                    if live
                        .as_ref()
                        .is_some_and(|live| live.uid == catalog[at].uid) =>
                {
                    Sameness::Same
                }
                Ok(_) => Sameness::Other,
                Err(Halt::Unknown) => return Ok(()),
                Err(Halt::Fault(fault)) => return Err(fault.into()),
            },
        };
        (self.plan.sameness, self.must_compare) = (sameness, false);
        Ok(())
    }

    fn decide(&mut self, at: At, way: Way, seen: &mut Seen) -> Result<(), Halt> {
        if self.plan.tasks.contains_key(&at) {
            return Ok(());
        }
        let mut judge = self.judge(seen);
        let (identity, verdict) = (judge.identity(at)?, judge.verdict(at)?);
        let cautions = judge.cautions;
        self.plan.cautions.extend(cautions);
        match verdict {
            Verdict::Work(task) => drop(self.plan.tasks.insert(at, *task)),
            Verdict::Rests(Fate::Existing) if way == Way::Needed => {}
            Verdict::Rests(fate) => drop(self.plan.rest.insert(at, (identity, fate))),
        }
        Ok(())
    }

    /// Meets all that belongs to these objects, which come back.
    fn follow(&mut self, coming: &[(At, Way)]) -> Result<(), NoIndex> {
        let is_bare = |catalog: &Catalog, (at, way): (At, Way)| {
            way == Way::Needed && catalog[at].is("namespaces")
        };
        let whole = coming
            .iter()
            .filter(|one| !is_bare(&self.plan.catalog, **one));
        self.plan
            .catalog
            .widen(&whole.map(|(at, _)| *at).collect::<Vec<_>>())?;
        for &(at, way) in coming {
            let catalog = &self.plan.catalog;
            let (dependents, contents) = if is_bare(catalog, (at, way)) {
                Default::default()
            } else {
                (catalog.dependents(at)?, catalog.contents(at).to_vec())
            };
            let volume = self.plan.tasks[&at]
                .volume
                .as_ref()
                .map(|(volume, _)| *volume);
            let needs: Vec<At> = catalog.containers(at).chain(volume).collect();
            let mut brings: Vec<At> = dependents
                .iter()
                .copied()
                .chain(catalog.default_account(at))
                .collect();
            for dependent in &brings {
                self.meet(*dependent, Way::Wanted);
            }
            brings.extend(
                contents
                    .into_iter()
                    .filter(|one| self.meet(*one, Way::Wanted)),
            );
            brings.extend(needs.into_iter().filter(|one| self.meet(*one, Way::Needed)));
            if let Some(task) = self.plan.tasks.get_mut(&at) {
                task.dependents.extend(dependents);
                task.brings.extend(brings);
            }
        }
        Ok(())
    }

    /// Returns whether that is new.
    fn meet(&mut self, at: At, way: Way) -> bool {
        let is_new = self.met.get(&at).is_none_or(|before| *before < way);
        if is_new {
            self.met.insert(at, way);
            self.open.push((at, way));
        }
        is_new
    }
}
