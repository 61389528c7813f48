//! Strays: objects that were both created and deleted in a time range. Deleting one was probably
//! the operator's repair, so it stays deleted unless it was lost together with something else.

use std::collections::BTreeSet;

use super::lookup::{Lookup, Undecided};
use super::skip::MOST_OWNERS_ABOVE;
use crate::timeline::{Damage, How};
use crate::undelete::catalog::{Catalog, ObjectId};
use crate::undelete::outcome::{Outcome, SkipReason};

/// What a plan restores so far, as far as strays depend on it.
#[derive(Default)]
pub(super) struct Restored {
    /// The incidents from which it restores an older object. Nothing shows which deletions after
    /// the end of the history belong together.
    incidents: BTreeSet<i64>,
    strays: BTreeSet<ObjectId>,
}

impl Restored {
    /// Notes that the plan brings this deleted object back.
    pub(super) fn add(&mut self, catalog: &Catalog, id: ObjectId) {
        if is_new(catalog, id) {
            self.strays.insert(id);
        } else {
            self.incidents
                .extend(deletion(catalog, id).map(|deletion| deletion.incident));
        }
    }

    /// The object's outcome, if it is a stray that must not come back.
    pub(super) fn outcome_of_stray(
        &self,
        lookup: &mut Lookup<'_>,
        id: ObjectId,
    ) -> Result<Option<Outcome>, Undecided> {
        let catalog = lookup.catalog;
        if !is_new(catalog, id)
            || catalog.is_requested_by_name(id)
            || catalog.is_named_namespace(id)
        {
            return Ok(None);
        }
        let live = lookup.live(id)?.filter(|live| !live.is_leaving);
        let is_unfinished = live.as_ref().is_some_and(|live| live.unfinished.is_some());
        if is_unfinished || self.was_lost_with_others(lookup, id)? {
            return Ok(None);
        }
        if live.is_some() {
            return Ok(Some(Outcome::Existing));
        }
        // The command for its owner or its namespace restores it too.
        let mut has_new_parent = false;
        for parent in parents(catalog, id).filter(|parent| is_new(catalog, *parent)) {
            has_new_parent |= lookup.live(parent)?.is_none()
                && deletion(catalog, parent) == deletion(catalog, id);
        }
        let moment = catalog.own_moment(id).filter(|_| !has_new_parent);
        Ok(Some(Outcome::LeftOut(SkipReason::CreatedInRange(moment))))
    }

    fn was_lost_with_others(
        &self,
        lookup: &mut Lookup<'_>,
        id: ObjectId,
    ) -> Result<bool, Undecided> {
        let catalog = lookup.catalog;
        let own = deletion(catalog, id);
        if own.is_some_and(|own| self.incidents.contains(&own.incident)) {
            return Ok(true);
        }
        for parent in parents(catalog, id) {
            let is_stray = is_new(catalog, parent)
                && !self.strays.contains(&parent)
                && !catalog.is_named_namespace(parent);
            if is_stray {
                continue;
            }
            let took_it_along = match own {
                Some(own) => {
                    deletion(catalog, parent).is_some_and(|of_parent| of_parent.cause == own.cause)
                        || catalog
                            .affected(parent)
                            .is_some_and(|parent| parent.later_causes.contains(&own.cause))
                }
                None => lookup
                    .live(parent)?
                    .is_none_or(|live| live.is_leaving || live.uid != catalog[parent].uid),
            };
            if took_it_along {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Whether the object did not exist at the start of a time range that `--overwrite` reverts.
pub(super) fn is_new(catalog: &Catalog, id: ObjectId) -> bool {
    let damage = catalog.taken_back.as_ref().map(|range| range.damage);
    damage == Some(Damage::DeletionsAndChanges) && is_new_within(catalog, id, MOST_OWNERS_ABOVE)
}

/// The history does not track the creation of a ReplicaSet and the like, so their owners decide.
fn is_new_within(catalog: &Catalog, id: ObjectId, owners_above: usize) -> bool {
    if let Some(changes) = catalog.changes(id) {
        return changes.is_new;
    }
    let is_new = |owner| {
        catalog
            .owner(owner)
            .is_some_and(|owner| is_new_within(catalog, owner, owners_above - 1))
    };
    let owners = &catalog[id].owners;
    owners_above > 0 && !owners.is_empty() && owners.iter().all(is_new)
}

/// The objects whose deletion would delete this one.
fn parents(catalog: &Catalog, id: ObjectId) -> impl Iterator<Item = ObjectId> {
    let owners = catalog[id]
        .owners
        .iter()
        .filter_map(|owner| catalog.owner(owner));
    catalog.containers(id).chain(owners)
}

#[derive(Clone, Copy, PartialEq)]
struct Deletion {
    cause: i64,
    incident: i64,
}

/// `None` if the history does not have the object's deletion.
fn deletion(catalog: &Catalog, id: ObjectId) -> Option<Deletion> {
    match catalog.affected(id)?.how {
        How::Deleted {
            cause, incident, ..
        } => Some(Deletion { cause, incident }),
        How::Changed | How::Lingering => None,
    }
}
