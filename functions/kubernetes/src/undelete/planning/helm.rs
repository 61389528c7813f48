//! Detects whether Helm has changed a release since the snapshot. If so, the live records are the
//! release's history, and restoring an old record would make Helm act on the wrong revision.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_etcd::files::DataError;

use super::lookup::{ClusterLookup, PlanningError};
use crate::decoding::metadata::HelmRelease;
use crate::undelete::api::ResourceCollection;
use crate::undelete::catalog::{HelmRecordName, ObjectCatalog, ObjectId};
use crate::undelete::cluster_state::LiveHelmRecord;
use crate::undelete::outcome::{UndeleteWarning, UndeleteWarnings};

/// The state of a Helm release relative to the snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReleaseState {
    /// Every live release record is also in the snapshot.
    Unchanged,
    /// The release was upgraded or rolled back.
    Changed,
    /// None of the snapshot's records is left, as after a reinstall, so Helm cannot roll back to
    /// the snapshot's state.
    Replaced,
    /// The release was uninstalled with `--keep-history` (helm#4137). A rollback to `revision`
    /// redeploys it.
    Uninstalled { revision: u64 },
    /// The user lacks permission to list the release's records.
    Unknown,
}

/// Information about Helm releases, collected during planning.
#[derive(Default)]
pub(super) struct ReleaseTracker {
    /// Cached release states, keyed by record collection and release name.
    states: BTreeMap<(ResourceCollection, String), ReleaseState>,
    /// Releases with a reverted upgrade, keyed by namespace and name. The value is the revision
    /// before the first such upgrade, if the release's records are loaded.
    reverted_upgrades: BTreeMap<(String, String), Option<u64>>,
    /// Releases in which a restored value was set outside Helm.
    edited_manually: BTreeSet<(String, String)>,
}

impl ReleaseTracker {
    /// Returns the state of `release`. `record` is any one of its records.
    pub(super) fn state(
        &mut self,
        lookup: &mut ClusterLookup<'_>,
        record: ObjectId,
        release: &str,
    ) -> Result<ReleaseState, PlanningError> {
        let catalog = lookup.catalog;
        if let Some(namespace) = catalog.parent_namespace(record)
            && lookup.live_metadata(namespace)?.is_none()
        {
            return Ok(ReleaseState::Unchanged);
        }
        let Some(address) = lookup.address(record)? else {
            return Ok(ReleaseState::Unchanged);
        };
        let key = (address.collection, release.to_owned());
        if let Some(cached) = self.states.get(&key) {
            return Ok(*cached);
        }
        let Some(live_records) = lookup.cluster.helm_records(&key.0)? else {
            return Ok(ReleaseState::Unknown);
        };
        let mut live_by_revision = BTreeMap::new();
        for live in live_records {
            if let Some(name) = HelmRecordName::parse(&live.name)
                && name.release == release
            {
                live_by_revision.insert(name.revision, live);
            }
        }
        let state = classify_release(catalog, record, &live_by_revision)?;
        self.states.insert(key, state);
        Ok(state)
    }

    /// Records a reverted Helm upgrade, if this object's reverted changes came from one.
    pub(super) fn record_upgrade(
        &mut self,
        lookup: &mut ClusterLookup<'_>,
        id: ObjectId,
        has_unrecorded_changes: bool,
    ) -> Result<(), PlanningError> {
        let catalog = lookup.catalog;
        let Some(HelmRelease {
            name,
            namespace: Some(namespace),
        }) = &catalog[id].release
        else {
            return Ok(());
        };
        let reverted = catalog
            .changes(id)
            .map_or(&[][..], |changes| &changes.to_revert);
        let is_by_helm = reverted.iter().any(|change| change.is_by_helm);
        let records = catalog.release_records(namespace, name);
        let mut before = None;
        if let Some(first) = reverted.first() {
            before = revision_before_upgrade(catalog, &records, first.revision, is_by_helm)?;
        }
        if before.is_none()
            && has_unrecorded_changes
            && let Some((revision, newest)) = records.last_key_value()
            && self.state(lookup, *newest, name)? == ReleaseState::Changed
        {
            before = Some(*revision);
        }
        if is_by_helm || before.is_some() {
            let earliest = self
                .reverted_upgrades
                .entry((namespace.clone(), name.clone()))
                .or_insert(before);
            *earliest = before.min(*earliest);
        }
        Ok(())
    }

    /// Records that a value restored in this object was set outside Helm.
    pub(super) fn record_manual_value(&mut self, catalog: &ObjectCatalog, id: ObjectId) {
        if let Some(HelmRelease {
            name,
            namespace: Some(namespace),
        }) = &catalog[id].release
        {
            self.edited_manually
                .insert((namespace.clone(), name.clone()));
        }
    }

    /// Adds a warning for each reverted upgrade. Helm's record still has the upgrade's values, so
    /// `--reuse-values` would reapply them.
    pub(super) fn add_upgrade_warnings(&self, warnings: &mut UndeleteWarnings) {
        for (release @ (namespace, name), before) in &self.reverted_upgrades {
            // Do not suggest a rollback, which would overwrite the manually set value again.
            if self.edited_manually.contains(release) {
                let release = format!("{namespace}/{name}");
                warnings.remove(&UndeleteWarning::NewerRelease, &release);
                warnings.add(UndeleteWarning::ValuesSetOutsideHelm, release);
                continue;
            }
            match before {
                Some(revision) => {
                    warnings.add(
                        UndeleteWarning::HelmUpgradeKept,
                        rollback_command(namespace, name, *revision),
                    );
                }
                None => warnings.add(UndeleteWarning::NewerRelease, format!("{namespace}/{name}")),
            }
        }
    }
}

/// Returns the release revision that was deployed at etcd revision `changed`, if an upgrade
/// followed it. An upgrade creates a pending record, changes the objects, and only then marks the
/// deployed record as superseded (`performUpgrade` in Helm's `pkg/action/upgrade.go`).
fn revision_before_upgrade(
    catalog: &ObjectCatalog,
    records: &BTreeMap<u64, ObjectId>,
    changed: i64,
    is_by_helm: bool,
) -> Result<Option<u64>, DataError> {
    let mut older = records.iter();
    let Some((_, newest)) = older.next_back() else {
        return Ok(None);
    };
    let is_pending = has_status(&catalog.metadata(*newest)?.labels, "pending-upgrade");
    if !is_by_helm && !is_pending && catalog[*newest].revision() < changed {
        return Ok(None);
    }
    for (revision, record) in older.clone() {
        if catalog[*record].revision() > changed
            || has_status(&catalog.metadata(*record)?.labels, "deployed")
        {
            return Ok(Some(*revision));
        }
    }
    // Fall back to the newest of the older records. The deployed record may be encrypted, in which
    // case its status label cannot be read.
    Ok(older.next_back().map(|(revision, _)| *revision))
}

/// Determines a release's state by comparing the labels of its live records with those in the
/// snapshot. Labels reveal a change, because Helm stores a record's status and modification time in
/// them (`pkg/storage/driver/secrets.go`). UIDs are not compared, because a record restored by an
/// earlier run has a new UID even though Helm did not change it.
fn classify_release(
    catalog: &ObjectCatalog,
    record: ObjectId,
    live_by_revision: &BTreeMap<u64, &LiveHelmRecord>,
) -> Result<ReleaseState, DataError> {
    let mut has_changed = false;
    let mut has_old_record = false;
    let mut deployed_in_snapshot = None;
    for (revision, live) in live_by_revision {
        let Some(id) = catalog.find_sibling(record, &live.name) else {
            has_changed = true;
            continue;
        };
        let stored = catalog.metadata(id)?;
        let is_readable = !stored.uid.is_empty();
        has_changed |= is_readable && stored.labels != live.labels;
        has_old_record |= !is_readable || stored.uid == live.uid || stored.labels == live.labels;
        if stored.uid == live.uid && has_status(&stored.labels, "deployed") {
            deployed_in_snapshot = Some(*revision);
        }
    }
    if !has_changed {
        return Ok(ReleaseState::Unchanged);
    }
    Ok(match live_by_revision.last_key_value() {
        Some((newest, live))
            if has_status(&live.labels, "uninstalled")
                || has_status(&live.labels, "uninstalling") =>
        {
            // Suggest rolling back to the release revision that was deployed in the snapshot,
            // because the restored objects belong to that revision.
            ReleaseState::Uninstalled {
                revision: deployed_in_snapshot.unwrap_or(*newest),
            }
        }
        _ if has_old_record => ReleaseState::Changed,
        _ => ReleaseState::Replaced,
    })
}

fn has_status(labels: &BTreeMap<String, String>, status: &str) -> bool {
    labels.get("status").is_some_and(|label| label == status)
}

/// Returns the `helm rollback` command that deploys the given revision.
pub(super) fn rollback_command(namespace: &str, release: &str, revision: u64) -> String {
    format!("helm rollback {release} {revision} -n {namespace}")
}
