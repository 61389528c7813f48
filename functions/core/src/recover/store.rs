//! Checks etcd-manager's stores. When it starts, it may move all data away because of what it finds
//! there (docs/restore.md#what-destroys-a-healthy-etcd-cluster).

use super::observed::{Observed, Store};
use super::versions::Versions;
use crate::contract::advice::{Shell, Text, Tool};
use crate::contract::error::{Refusal, RefusalKind};
use crate::model::ec2::ids::EtcdCluster;
use crate::model::recovery::record::Record;
use crate::text;

/// What is in the way if the nodes start in the record's direction. The snapshots [to
/// read](Versions::to_read) must be read.
pub(super) fn refusals(observed: &Observed, record: &Record) -> Vec<Refusal> {
    let mut refusals = against_any_data(observed, record);
    for (name, store) in &observed.stores {
        // Without its marker, it may be another store altogether.
        if let Ok(store) = store
            && store.control.has_created
        {
            let against = members(record, name, store)
                .or_else(|| Versions { observed, record }.mismatch(name));
            refusals.extend(against.map(unfit));
        }
    }
    refusals
}

/// What is in the way in the store of any etcd cluster that will start, whichever data it has.
fn against_any_data(observed: &Observed, record: &Record) -> Vec<Refusal> {
    let with_volumes = observed.with_volumes();
    let starts =
        |name: &EtcdCluster| with_volumes.contains(name) || record.intent.etcd.contains_key(name);
    let mut refusals = Vec::new();
    for (name, store) in observed.stores.iter().filter(|(name, _)| starts(name)) {
        match store {
            Err(why) => refusals.push(unfit(format!(
                "the store of {name} cannot be read: {why}. Check --store"
            ))),
            Ok(store) => {
                refusals.extend(store.control.commands.iter().map(|key| command(store, key)));
                refusals.extend(marker(store).map(unfit));
            }
        }
    }
    refusals
}

fn unfit(message: impl Into<Text>) -> Refusal {
    Refusal::new(RefusalKind::StoreNotEtcdManagers, message)
}

fn command(Store { place, bucket, .. }: &Store, key: &str) -> Refusal {
    let message = text![
        "a command waits in {place}. etcd-manager would carry it out at its start, and replace \
         all data. Delete it: ",
        Shell::new(Tool::Aws, ["s3", "rm", &format!("s3://{bucket}/{key}")]),
    ];
    Refusal::new(RefusalKind::CommandPending, message)
}

fn marker(Store { place, control, .. }: &Store) -> Option<Text> {
    (!control.has_created).then(|| {
        text![
            "{place} lacks `control/etcd-cluster-created`, or it is empty. etcd-manager would \
             move all data away, and start an empty etcd. Check --store. If the store is right, \
             write that file (docs/restore.md#what-destroys-a-healthy-etcd-cluster)"
        ]
    })
}

/// Why the spec does not fit the members of a restored etcd cluster.
fn members(record: &Record, name: &EtcdCluster, Store { place, spec, .. }: &Store) -> Option<Text> {
    let had = record.intent.etcd.get(name)?.members.len();
    let (data_have, remedy) = match &record.undo {
        None => ("the recovery point has", "Take another point, or change"),
        Some(undo) if undo.returns => ("the old volumes have", "Change"),
        // A recovery that is only withdrawn leaves this etcd cluster lost.
        Some(_) => return None,
    };
    match spec {
        Err(why) => Some(text![
            "the spec in {place} cannot be read, so etcd-manager would not start etcd: {why}"
        ]),
        Ok((members, _)) if *members != had => Some(text![
            "the spec in {place} has {members} members, and {data_have} {had}. {remedy} the \
             cluster's spec and let kops write it to the store"
        ]),
        Ok(_) => None,
    }
}
