//! The recovery points of version 0.1, which count only after their migration.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::backup::Event;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{links, text};

use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::snapshot::provenance::{Doubt, Doubtful};

/// What to do about such snapshots.
pub(crate) fn take_them_over() -> Text {
    let migrate = Event {
        migrate: Some(true),
        ..Event::default()
    };
    text![
        "Migrate them (",
        links::UPGRADE_FROM_0_1,
        "). To preview the changes, ",
        Remedy::send(Event {
            dry_run: Some(true),
            ..migrate.clone()
        }),
        ". To apply them, ",
        Remedy::send(migrate),
    ]
}

/// Warnings about the recovery points of version 0.1 that wait to be taken over, one for each etcd
/// cluster.
pub(crate) fn migration_warnings(
    doubtful: &[Doubtful],
    is_meant: impl Fn(&EtcdClusterId) -> bool,
) -> Vec<Warning> {
    advice_by_etcd_cluster(doubtful, is_meant)
        .into_iter()
        .map(|(etcd_cluster, advice)| etcd_cluster.warning(WarningType::MigrationNeeded, advice))
        .collect()
}

/// For each etcd cluster that has recovery points of version 0.1: how many, and what to do.
pub(crate) fn advice_by_etcd_cluster(
    doubtful: &[Doubtful],
    is_meant: impl Fn(&EtcdClusterId) -> bool,
) -> BTreeMap<&EtcdClusterId, Text> {
    let mut slots: BTreeMap<&EtcdClusterId, BTreeSet<Slot>> = BTreeMap::new();
    for snapshot in doubtful {
        if snapshot.doubt == Doubt::Former
            && let Some(etcd_cluster) = &snapshot.etcd_cluster
            && is_meant(etcd_cluster)
        {
            slots.entry(etcd_cluster).or_default().extend(snapshot.slot);
        }
    }
    slots
        .into_iter()
        .map(|(etcd_cluster, slots)| (etcd_cluster, advice(etcd_cluster, &slots)))
        .collect()
}

fn advice(etcd_cluster: &EtcdClusterId, slots: &BTreeSet<Slot>) -> Text {
    let count = slots.len();
    let newest = match slots.last() {
        Some(newest) => format!(", the newest from {newest}"),
        None => String::new(),
    };
    text![
        "{etcd_cluster}: recovery points from version 0.1 are ignored until migrated: \
         {count}{newest}. ",
        take_them_over(),
    ]
}
