//! The recovery points of version 0.1, which count only after their migration.

use std::collections::{BTreeMap, BTreeSet};

use crate::contract::advice::{Remedy, Text};
use crate::contract::backup::Event;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::snapshot::provenance::{Doubt, Doubtful};
use crate::text;

/// What to do about such snapshots.
pub(crate) fn take_them_over() -> Text {
    let migrate = Event {
        migrate: Some(true),
        ..Event::default()
    };
    text![
        "Take them over (docs/upgrade.md#from-01). To see first what that changes, ",
        Remedy::send(Event {
            dry_run: Some(true),
            ..migrate.clone()
        }),
        ". To do it, ",
        Remedy::send(migrate),
    ]
}

/// Warnings about the recovery points of version 0.1 that wait to be taken over, one for each etcd
/// cluster.
pub(crate) fn waiting(
    doubtful: &[Doubtful],
    is_meant: impl Fn(&EtcdClusterId) -> bool,
) -> Vec<Warning> {
    let mut slots: BTreeMap<&EtcdClusterId, BTreeSet<Slot>> = BTreeMap::new();
    for one in doubtful.iter().filter(|one| one.doubt == Doubt::Former) {
        let Some(etcd_cluster) = one.etcd_cluster.as_ref().filter(|one| is_meant(one)) else {
            continue;
        };
        slots.entry(etcd_cluster).or_default().extend(one.slot);
    }
    let warning = |(etcd_cluster, slots): (&EtcdClusterId, BTreeSet<Slot>)| {
        let newest = slots
            .last()
            .map(|newest| format!(", the newest of {newest}"))
            .unwrap_or_default();
        let message = text![
            format!(
                "{etcd_cluster}: recovery points of version 0.1 do not count yet: {}{newest}. ",
                slots.len()
            ),
            take_them_over(),
        ];
        etcd_cluster.warning(WarningType::MigrationNeeded, message)
    };
    slots.into_iter().map(warning).collect()
}
