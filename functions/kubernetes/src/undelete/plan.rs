//! What to create, to patch and to leave, and in which order.

use std::collections::{BTreeMap, BTreeSet};

use super::api::Permission;
use super::catalog::{At, Catalog};
use super::report::{Cautions, Fate, Report};
use super::task::{Action, Task};
use crate::Identity;
use crate::rules::{Rule, Stage};

/// The longest chain of owners that is put in order. Objects can own each other in a circle.
const DEEPEST: usize = 16;

/// The result of a [`Survey`](super::Survey).
pub struct Plan {
    pub(super) catalog: Catalog,
    pub(super) tasks: BTreeMap<At, Task>,
    /// The objects for which no call is made.
    pub(super) rest: BTreeMap<At, (Identity, Fate)>,
    pub(super) cautions: Cautions,
    /// Whether the snapshot is of this cluster.
    pub sameness: Sameness,
}

/// Whether a snapshot is of the cluster at hand.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sameness {
    /// It is, or that does not matter.
    Same,
    /// Its namespace `kube-system` has another id.
    Other,
    /// It has no such namespace that can be read.
    Unknown,
}

impl Plan {
    pub(super) fn empty(catalog: Catalog) -> Self {
        let (tasks, rest, cautions) = Default::default();
        Self {
            catalog,
            tasks,
            rest,
            cautions,
            sameness: Sameness::Same,
        }
    }

    /// Whether the snapshot has anything that is asked for.
    #[must_use]
    pub fn fits(&self) -> bool {
        !self.catalog.asked.is_empty()
    }

    /// How many objects are written.
    #[must_use]
    pub fn writes(&self) -> usize {
        self.tasks.len()
    }

    /// Whether a search can end at this snapshot: it has something that the cluster lacks, from
    /// before its deletion began, and not only as an earlier run has left it.
    #[must_use]
    pub fn is_worth_it(&self) -> bool {
        let catalog = &self.catalog;
        let is_whole = |at: At| {
            catalog
                .containers(at)
                .chain([at])
                .all(|one| !catalog[one].is_leaving)
        };
        let is_work = |(at, task): (&At, &Task)| match task.action {
            Action::Finish | Action::FinishReplacing => {
                !catalog[*at].is_unfinished && is_whole(*at)
            }
            Action::Create | Action::TakeOver | Action::Replace => {
                catalog.asked.contains(at) && is_whole(*at)
            }
        };
        let fails =
            |at: &At| matches!(self.rest.get(at), Some((_, Fate::Failed(_)))) && is_whole(*at);
        self.tasks.iter().any(is_work) || catalog.asked.iter().any(fails)
    }

    /// What would become of each object if the API server took all.
    #[must_use]
    pub fn report(&self) -> Report {
        let tasks = self
            .tasks
            .values()
            .map(|task| (task.identity.clone(), task.action.fate()));
        Report::of(tasks.chain(self.rest.values().cloned()), &self.cautions)
    }

    /// The Secrets, roles, bindings and webhooks that are written. Somebody may have deleted them
    /// for a good reason.
    #[must_use]
    pub fn sensitive(&self) -> Vec<&Identity> {
        let mut all: Vec<_> = self
            .tasks
            .values()
            .map(|task| &task.identity)
            .filter(|it| it.kind.is(Rule::Sensitive))
            .collect();
        all.sort_by_key(|object| (object.kind.rank(), *object));
        all
    }

    /// What the caller must be allowed to do.
    #[must_use]
    pub fn permissions(&self) -> BTreeSet<Permission> {
        self.tasks.values().flat_map(Task::permissions).collect()
    }

    /// The objects in the order in which they are created. Those of a wave are created at the same
    /// time.
    ///
    /// An owner comes after its dependents, so that it finds them. That moves nothing that others
    /// cannot exist without. And it does not count for a webhook, which would then refuse its own
    /// owner.
    pub(super) fn waves(&self) -> Vec<Vec<At>> {
        let stage = |task: &Task| task.identity.kind.stage();
        let mut levels: BTreeMap<At, (Stage, usize)> = self
            .tasks
            .iter()
            .map(|(at, task)| (*at, (stage(task), 0)))
            .collect();
        for _ in 0..DEEPEST {
            for (at, task) in self
                .tasks
                .iter()
                .filter(|(_, task)| stage(task) > Stage::Accounts)
            {
                let before = task
                    .dependents
                    .iter()
                    .filter_map(|one| levels.get(one))
                    .filter(|(it, _)| *it < Stage::Webhooks);
                if let Some(after) = before.max().map(|(stage, depth)| (*stage, depth + 1)) {
                    levels
                        .entry(*at)
                        .and_modify(|level| *level = after.max(*level));
                }
            }
        }
        let mut waves = BTreeMap::<_, Vec<At>>::new();
        for (at, level) in levels {
            waves.entry(level).or_default().push(at);
        }
        waves.into_values().collect()
    }
}
