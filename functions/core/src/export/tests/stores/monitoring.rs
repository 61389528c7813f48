//! Tests of backup store monitoring.

use etcd_backup_contract::warning::WarningType;

use super::{at, backup};
use crate::export::tests::LATEST_SLOT;
use crate::export::*;
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId};
use crate::model::ec2::warning::has_warning;
use crate::model::fixtures::main_etcd_cluster;
use crate::model::store::contents::{
    StoreAddress, StoreContents, StoreControlState, StoredBackup, UnreadableStore,
};

/// Checks these stores, for etcd clusters with three days of recovery points.
fn watch_stores<const N: usize>(
    stores: [(&str, Result<StoreContents, UnreadableStore>); N],
    time: &str,
) -> WatchReport {
    let stores = stores.map(|(name, store)| {
        let etcd_cluster = EtcdClusterId {
            name: EtcdCluster::parse(name).expect("a name"),
            ..main_etcd_cluster()
        };
        let points = at("2026-11-20T00:00:00Z")..=at("2026-11-23T00:00:00Z");
        (
            etcd_cluster,
            StoreToWatch {
                location: StoreAddress::default(),
                store,
                points,
                is_parked: false,
            },
        )
    });
    watch(&stores.into(), at(time), at(time))
}

fn watch_main(backups: Vec<StoredBackup>, time: &str) -> WatchReport {
    watch_stores(
        [(
            "main",
            Ok(StoreContents {
                backups,
                control: StoreControlState::default(),
            }),
        )],
        time,
    )
}

#[test]
fn age_uses_etcd_manager_backup_or_oldest_point() {
    let native = backup("own", Some("2026-11-23T01:45:00Z"), Maker::EtcdManager, 100);
    let exported = backup(
        "ours",
        Some("2026-11-23T01:59:00Z"),
        Maker::EtcdVolumeBackup,
        100,
    );
    let report = watch_main(vec![native, exported.clone()], LATEST_SLOT);
    assert_eq!(
        (report.max_age(), report.to_verify.len(), report.error),
        (Some(900), 0, None)
    );
    let none = watch_main(vec![exported], LATEST_SLOT);
    assert_eq!(none.max_age(), Some((3 * 24 + 2) * 3600));
    assert!(has_warning(
        &none.result.warnings,
        WarningType::StoreBackupUnsound,
        "no backup created by etcd-manager"
    ));
}

#[test]
fn watch_verifies_daily_and_reports_shrunken_backup() {
    let sized_backup = |hour: usize, bytes| {
        backup(
            &format!("b{hour}"),
            Some(&format!("2026-11-23T0{hour}:00:00Z")),
            Maker::EtcdManager,
            bytes,
        )
    };
    let usual = |last| {
        vec![
            sized_backup(0, 100),
            sized_backup(1, 110),
            sized_backup(2, last),
        ]
    };
    let report = watch_main(usual(90), "2026-11-23T03:10:00Z");
    assert_eq!(
        report.to_verify,
        [BackupToVerify {
            etcd_cluster: main_etcd_cluster(),
            backup: "b2".to_owned()
        }]
    );
    assert_eq!(report.result.warnings, []);
    let report = watch_main(usual(40), "2026-11-23T04:10:00Z");
    assert_eq!(report.to_verify, []);
    assert!(
        has_warning(
            &report.result.warnings,
            WarningType::StoreBackupUnsound,
            "b2 is 40 bytes"
        ),
        "{report:?}"
    );
}

#[test]
fn verification_order_rotates_daily() {
    let native = backup("own", Some("2026-11-23T01:45:00Z"), Maker::EtcdManager, 100);
    let store = || {
        Ok(StoreContents {
            backups: vec![native.clone()],
            control: StoreControlState::default(),
        })
    };
    let read = |time| -> Vec<String> {
        let due = watch_stores([("events", store()), ("main", store())], time).to_verify;
        due.into_iter()
            .map(|due| due.etcd_cluster.name.to_string())
            .collect()
    };
    let (first, next) = (read("2026-11-23T03:10:00Z"), read("2026-11-24T03:10:00Z"));
    assert_eq!((first.len(), &first[0], &first[1]), (2, &next[1], &next[0]));
}

#[test]
fn listing_error_fails_run_after_checking_others() {
    let denied = || Err(UnreadableStore::new("AccessDenied"));
    let report = watch_stores(
        [("main", denied()), ("events", Ok(StoreContents::default()))],
        LATEST_SLOT,
    );
    assert_eq!(report.result.stores.len(), 1);
    assert!(report.error.expect("a failure").contains("AccessDenied"));
    assert_eq!(
        watch_stores([("main", denied())], LATEST_SLOT).max_age(),
        None,
        "an unreadable store should have no age"
    );
    assert_eq!(
        watch_stores([], LATEST_SLOT).max_age(),
        Some(0),
        "the age should be 0 without stores, because missing data triggers the alarm"
    );
}

#[test]
fn store_is_ignored_after_week_without_points() {
    let time = "2026-11-30T01:00:00Z";
    let report = watch_main(Vec::new(), time);
    assert_eq!(
        (report.max_age(), &report.error),
        (Some(0), &None),
        "an abandoned store should not trigger the alarm"
    );
    let expected = "no recovery point since 2026-11-23T00:00:00Z";
    assert!(
        has_warning(&report.result.warnings, WarningType::NotFound, expected),
        "{report:?}"
    );
    assert!(watch_main(Vec::new(), "2026-11-29T23:00:00Z").max_age() > Some(0));
}
