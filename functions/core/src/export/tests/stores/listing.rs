//! Tests of listing backups and recovery points.

use std::collections::BTreeMap;

use etcd_backup_contract::warning::WarningType;

use super::{at, backup};
use crate::export::tests::{COMPLETED, LATEST_SLOT, OLDER_SLOT};
use crate::export::*;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::warning::has_warning;
use crate::model::fixtures::{main_etcd_cluster, point};
use crate::model::snapshot_selection::ListedSnapshots;
use crate::model::store::contents::{
    StoreContents, StoreControlState, StoredBackup, UnreadableStore,
};

fn stores(
    backups: Vec<StoredBackup>,
) -> BTreeMap<EtcdClusterId, Result<StoreContents, UnreadableStore>> {
    [(
        main_etcd_cluster(),
        Ok(StoreContents {
            backups,
            control: StoreControlState::default(),
        }),
    )]
    .into()
}

#[test]
fn backups_and_points_are_listed_newest_first() {
    let backups = vec![
        backup("old", Some("2026-11-23T00:30:00Z"), Maker::EtcdManager, 5),
        backup("new", Some("2026-11-23T01:30:00Z"), Maker::EtcdManager, 5),
        backup("odd", None, Maker::Other, 5),
        StoredBackup {
            is_complete: false,
            ..backup("half", None, Maker::EtcdVolumeBackup, 5)
        },
    ];
    let observed = ListedSnapshots {
        snapshots: [
            point(LATEST_SLOT, &COMPLETED).to_ec2_snapshots(),
            point(OLDER_SLOT, &COMPLETED).to_ec2_snapshots(),
        ]
        .concat(),
        ..ListedSnapshots::default()
    };
    let scope = Scope {
        clusters: ClusterSet::ALL,
        etcd_cluster: None,
    };
    let result = list(
        &observed,
        &stores(backups),
        &BTreeMap::new(),
        &scope,
        10,
        at("2026-11-23T03:00:00Z"),
    );
    let names = result.backups.iter().map(|listed| match listed {
        Listed::Backup(backup) => backup.backup.clone(),
        Listed::RecoveryPoint(point) => point.recovery_point.to_string(),
    });
    assert!(
        names.eq([LATEST_SLOT, "new", OLDER_SLOT, "old", "odd"]),
        "{result:?}"
    );
    assert!(
        has_warning(&result.warnings, WarningType::StoreBackupUnsound, "half"),
        "{:?}",
        result.warnings
    );
    let limited = list(
        &observed,
        &stores(Vec::new()),
        &BTreeMap::new(),
        &scope,
        1,
        at("2026-11-23T03:00:00Z"),
    );
    assert_eq!(limited.backups.len(), 1);
    let failed = [(
        main_etcd_cluster(),
        Err(UnreadableStore::new("AccessDenied")),
    )]
    .into();
    let result = list(
        &observed,
        &failed,
        &BTreeMap::new(),
        &scope,
        1,
        at("2026-11-23T03:00:00Z"),
    );
    assert!(
        has_warning(
            &result.warnings,
            WarningType::AnswerIncomplete,
            "AccessDenied"
        ),
        "{:?}",
        result.warnings
    );
    assert_eq!(
        result.backups.len(),
        1,
        "points should be listed even if the store is unreadable"
    );
}
