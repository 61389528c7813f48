//! Finds the volumes whose disks go when a deletion that is under way ends. Whoever removes a
//! finalizer ends it, so she must hear of them first.

use std::collections::BTreeSet;

use etcd_backup_etcd::files::DataError;

use super::lookup::{Lookup, Undecided};
use crate::manifest::clean::{is_retained, volume_of};
use crate::undelete::catalog::{Catalog, ObjectId};

/// The volumes of this object: itself, or those of the claims that it is, contains or owns.
pub(super) fn volumes_of(
    catalog: &Catalog,
    doomed: ObjectId,
) -> Result<BTreeSet<ObjectId>, DataError> {
    let mut along = catalog.contents(doomed);
    // A namespace has all its claims among its contents.
    if catalog[doomed].is("customresourcedefinitions") {
        for custom in along.clone() {
            along.extend(catalog.dependents(custom)?);
        }
    }
    along.extend(catalog.dependents(doomed)?);
    along.push(doomed);

    let mut volumes = BTreeSet::new();
    for id in along {
        if catalog[id].is("persistentvolumes") {
            volumes.insert(id);
        } else if catalog[id].is("persistentvolumeclaims") {
            let claim = catalog.read_or_null(id)?;
            volumes.extend(volume_of(&claim).and_then(|name| catalog.volume(name)));
        }
    }
    Ok(volumes)
}

/// Whether the cluster still has the volume, and would delete its disk.
pub(super) fn is_at_risk(lookup: &mut Lookup<'_>, volume: ObjectId) -> Result<bool, Undecided> {
    let live = lookup.live_contents(volume)?;
    Ok(!live.is_null() && !is_retained(&live))
}
