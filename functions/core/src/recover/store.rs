//! Checks etcd-manager's stores. When it starts, it may move all data away because of what it finds there
//! (docs/restore.md#what-destroys-a-healthy-etcd-cluster).

use super::observed::{Observed, Store};
use super::record::{Record, Restored};
use crate::contract::advice::{Shell, Text, Tool};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::recover::Way;
use crate::ec2::ids::EtcdCluster;
use crate::ec2::printable;
use crate::export::upgrades_in_place;
use crate::text;

/// What is in the way in the store of any etcd cluster that will start, restored or not.
pub(super) fn refusals(observed: &Observed, record: &Record, way: Way) -> Vec<Refusal> {
    let with_volumes = observed.with_volumes();
    let starts = |name: &EtcdCluster| with_volumes.contains(name) || record.intent.etcd.contains_key(name);
    let mut refusals = Vec::new();
    for (name, store) in observed.stores.iter().filter(|(name, _)| starts(name)) {
        match store {
            Err(why) => refusals.push(unfit(format!("the store of {name} cannot be read: {why}. Check --store"))),
            Ok(store) => {
                refusals.extend(store.control.commands.iter().map(|key| command(store, key)));
                let restored = record.intent.etcd.get(name).filter(|_| way == Way::Forward);
                refusals.extend(marker(store).or_else(|| spec(observed, store, restored?)).map(unfit));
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
        "a command waits in {place}. etcd-manager would carry it out at its start, and replace all data. Delete it: ",
        Shell::new(Tool::Aws, ["s3", "rm", &format!("s3://{bucket}/{key}")]),
    ];
    Refusal::new(RefusalKind::CommandPending, message)
}

fn marker(Store { place, control, .. }: &Store) -> Option<Text> {
    (!control.has_created).then(|| {
        text![
            "{place} lacks `control/etcd-cluster-created`, or it is empty. etcd-manager would move all data away, and \
             start an empty etcd. Check --store. If the store is right, write that file \
             (docs/restore.md#what-destroys-a-healthy-etcd-cluster)"
        ]
    })
}

fn spec(observed: &Observed, Store { place, spec, .. }: &Store, restored: &Restored) -> Option<Text> {
    let (members, version) = match spec {
        Ok(spec) => spec,
        Err(why) => {
            return Some(text!["the spec in {place} cannot be read, so etcd-manager would not start etcd: {why}"]);
        }
    };
    let change = "Take another point, or change the cluster's spec and let kops write it to the store";
    let had = restored.members.len();
    if *members != had {
        return Some(text!["the spec in {place} has {members} members, and the recovery point has {had}. {change}"]);
    }
    let mut data =
        restored.members.values().filter_map(|(snapshot, ..)| observed.found.get(snapshot)?.etcd_version.as_ref());
    let (data, version) = (data.find(|data| !upgrades_in_place(data, version))?, printable::value(version));
    Some(text![
        "the spec in {place} names etcd {version}, and the recovery point has {data}. etcd-manager would replace the \
         restored data by a backup of its own. {change}"
    ])
}
