//! Detects backup store contents that would make etcd-manager destroy the members' data.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{links, text};

use super::protokube;
use super::versions::VersionChecker;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::store::risk::{StoreRisk, delete_command, store_risks};
use crate::recover::observed::ObservedCluster;
use crate::recover::observed::stores::StoreControlFiles;

/// Returns the backup store problems that block starting the nodes in the record's direction. The
/// [required snapshots](VersionChecker::snapshots_to_read) must already have been read.
pub(crate) fn refusals(observed: &ObservedCluster, record: &RecoveryRecord) -> Vec<Refusal> {
    if protokube::runs_etcd(observed, record) {
        return Vec::new();
    }
    let mut refusals = control_file_refusals(observed, &observed.starting_etcd_clusters(record));
    refusals.extend(spec_refusals(observed, record));
    refusals
}

/// Returns the problems in each starting etcd cluster's store that do not depend on its data.
pub(crate) fn control_file_refusals(
    observed: &ObservedCluster,
    starting: &BTreeSet<EtcdCluster>,
) -> Vec<Refusal> {
    let mut refusals = Vec::new();
    for (name, store) in observed
        .stores
        .iter()
        .filter(|(name, _)| starting.contains(name))
    {
        let store = match store {
            Ok(store) => store,
            Err(reason) => {
                refusals.push(store_refusal(text![
                    "the store of {name} cannot be read: {reason}. Check --store, or the stack's \
                     Store parameter"
                ]));
                continue;
            }
        };
        for risk in store_risks(&store.control) {
            refusals.push(match risk {
                StoreRisk::PendingCommand { key } => pending_command_refusal(store, key),
                StoreRisk::MissingMarker => missing_marker_refusal(store),
            });
        }
        // A store with neither a spec nor the marker is probably the wrong store. Even the right
        // store would be unsafe, because kops will write a spec into it while the marker is still
        // missing.
        if !store.control.has_spec && !store.control.has_created_marker {
            refusals.push(missing_marker_refusal(store));
        }
    }
    refusals
}

/// Returns a refusal for each spec whose member count or etcd version is incompatible with the
/// data.
fn spec_refusals(observed: &ObservedCluster, record: &RecoveryRecord) -> Vec<Refusal> {
    let mut refusals = Vec::new();
    for (name, store) in &observed.stores {
        let Ok(store) = store else { continue };
        // A store without the marker may be the wrong store entirely.
        if !store.control.has_created_marker {
            continue;
        }
        let mismatch = member_count_mismatch(observed, record, name, store)
            .or_else(|| VersionChecker { observed, record }.mismatch(name));
        refusals.extend(mismatch.map(store_refusal));
    }
    refusals
}

fn store_refusal(message: Text) -> Refusal {
    Refusal::new(RefusalKind::StoreNotEtcdManagers, message)
}

fn pending_command_refusal(
    StoreControlFiles {
        location, bucket, ..
    }: &StoreControlFiles,
    key: &str,
) -> Refusal {
    let message = text![
        "an etcd-manager command is pending in {location}. etcd-manager would run it on startup and \
         replace all data. Delete it: ",
        delete_command(bucket, key),
    ];
    Refusal::new(RefusalKind::CommandPending, message)
}

fn missing_marker_refusal(StoreControlFiles { location, .. }: &StoreControlFiles) -> Refusal {
    store_refusal(text![
        "{location} lacks `control/etcd-cluster-created`, or that file is empty. etcd-manager would \
         move all data aside and start an empty etcd. Check --store, or the stack's Store \
         parameter. If the store is correct, write that file (",
        links::DESTRUCTIVE_ACTIONS,
        ")"
    ])
}

/// Describes a member count mismatch between the spec and a restored etcd cluster, if there is one.
fn member_count_mismatch(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
    name: &EtcdCluster,
    store: &StoreControlFiles,
) -> Option<Text> {
    let in_data = record.intent.etcd.get(name)?.all_members().len();
    // An undo without a quorum of old volumes does not bring etcd back, so the spec need not match.
    if record.is_withdrawal() {
        return None;
    }
    let location = &store.location;
    let in_spec = match &store.spec {
        Ok(spec) => spec.members,
        Err(reason) => {
            return Some(text![
                "the spec in {location} cannot be read, so etcd-manager would not start etcd: {reason}"
            ]);
        }
    };
    if in_spec == in_data {
        return None;
    }
    let mismatch = if record.undo.is_some() {
        format!("the old volumes have {in_data}. Change")
    } else if observed.has_started(record) {
        format!("the recovery point has {in_data}. Change")
    } else {
        format!("the recovery point has {in_data}. Choose a different point, or change")
    };
    Some(text![
        "the spec in {location} has {in_spec} members, but {mismatch} the cluster spec and have kops \
         write it to the store"
    ])
}
