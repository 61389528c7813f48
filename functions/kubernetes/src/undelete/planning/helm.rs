//! Whether Helm has done anything with a release since the snapshot. If it has, its records are its
//! own history again, and an old one among them would make Helm act on the wrong revision.

use std::collections::BTreeMap;

use etcd_backup_etcd::files::DataError;

use super::lookup::{Lookup, Undecided};
use crate::undelete::api::Collection;
use crate::undelete::catalog::{Catalog, ObjectId, RecordName};
use crate::undelete::cluster_state::LiveRecord;

/// What has become of a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReleaseState {
    /// The cluster has no record that is not also in the snapshot.
    NotMovedOn,
    /// It was upgraded, rolled back or installed anew.
    MovedOn,
    /// It was uninstalled with `--keep-history` (helm#4137). A rollback to this revision makes it
    /// deployed again.
    Uninstalled { revision: u64 },
    /// The caller may not list its records.
    Unknown,
}

/// The states that are known, by the collection of the records and the name of the release.
#[derive(Default)]
pub(super) struct Releases(BTreeMap<(Collection, String), ReleaseState>);

impl Releases {
    /// The state of this release, of which `record` is one record.
    pub(super) fn state(
        &mut self,
        lookup: &mut Lookup<'_>,
        record: ObjectId,
        release: &str,
    ) -> Result<ReleaseState, Undecided> {
        let catalog = lookup.catalog;
        if let Some(namespace) = catalog.namespace_of(record)
            && lookup.live(namespace)?.is_none()
        {
            return Ok(ReleaseState::NotMovedOn);
        }
        let Some(address) = lookup.address(record)? else {
            return Ok(ReleaseState::NotMovedOn);
        };
        let key = (address.collection, release.to_owned());
        if let Some(known) = self.0.get(&key) {
            return Ok(*known);
        }
        let Some(live_records) = lookup.cluster.helm_records(&key.0)? else {
            return Ok(ReleaseState::Unknown);
        };
        let mut live_by_revision = BTreeMap::new();
        for live in live_records {
            if let Some(name) = RecordName::parse(&live.name)
                && name.release == release
            {
                live_by_revision.insert(name.revision, live);
            }
        }
        let state = state_of(catalog, record, &live_by_revision)?;
        self.0.insert(key, state);
        Ok(state)
    }
}

/// Helm notes a record's status and the time of its last change in its labels
/// (`pkg/storage/driver/secrets.go`). So they show a change, and a uid would not: a record that an
/// earlier run has brought back has another one.
fn state_of(
    catalog: &Catalog,
    record: ObjectId,
    live_by_revision: &BTreeMap<u64, &LiveRecord>,
) -> Result<ReleaseState, DataError> {
    let mut has_moved_on = false;
    let mut deployed_in_snapshot = None;
    for (revision, live) in live_by_revision {
        let Some(id) = catalog.beside(record, &live.name) else {
            has_moved_on = true;
            continue;
        };
        let stored = catalog.metadata(id)?;
        let is_readable = !stored.uid.is_empty();
        has_moved_on |= is_readable && stored.labels != live.labels;
        if stored.uid == live.uid && has_status(&stored.labels, "deployed") {
            deployed_in_snapshot = Some(*revision);
        }
    }
    if !has_moved_on {
        return Ok(ReleaseState::NotMovedOn);
    }
    Ok(match live_by_revision.last_key_value() {
        Some((newest, live))
            if has_status(&live.labels, "uninstalled")
                || has_status(&live.labels, "uninstalling") =>
        {
            // The objects that come back are those of the snapshot's revision.
            ReleaseState::Uninstalled {
                revision: deployed_in_snapshot.unwrap_or(*newest),
            }
        }
        _ => ReleaseState::MovedOn,
    })
}

fn has_status(labels: &BTreeMap<String, String>, status: &str) -> bool {
    labels.get("status").is_some_and(|own| own == status)
}

/// The command that makes an uninstalled release deployed again.
pub(super) fn rollback(namespace: &str, release: &str, revision: u64) -> String {
    format!("helm rollback {release} {revision} -n {namespace}")
}
