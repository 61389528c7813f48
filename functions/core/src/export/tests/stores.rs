//! Tests of store listing, restore checks, backup age monitoring and export scheduling.

use std::collections::BTreeMap;

use etcd_backup_contract::warning::WarningType;
use jiff::{SignedDuration, Timestamp};

use super::super::*;
use super::{COMPLETED, LATEST_SLOT, OLDER_SLOT};
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::warning::has_warning;
use crate::model::fixtures::{main_etcd_cluster, point};
use crate::model::snapshot_selection::ListedSnapshots;
use crate::model::store::contents::{
    StoreAddress, StoreContents, StoreControlState, StoredBackup, StoredSpec, UnreadableStore,
};

fn at(time: &str) -> Timestamp {
    time.parse().expect("a time")
}

fn backup(name: &str, at_time: Option<&str>, creator: Maker, bytes: u64) -> StoredBackup {
    StoredBackup {
        name: name.to_owned(),
        taken_at: at_time.map(at),
        creator,
        bytes,
        is_complete: true,
    }
}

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
        clusters: ClusterSet::All,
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

/// A backup that etcd-manager can restore.
fn intact_backup(etcd_version: &str, fingerprint: &str) -> BackupIntegrity {
    BackupIntegrity::Intact {
        etcd_version: etcd_version.to_owned(),
        revision: 40,
        db_bytes: 9,
        fingerprint: fingerprint.to_owned(),
    }
}

fn restore_request() -> StoreRestoreRequest {
    StoreRestoreRequest {
        etcd_cluster: main_etcd_cluster(),
        backup: "b".to_owned(),
        allow_unknown_etcd_manager: false,
    }
}

/// The spec of an etcd cluster that runs this version.
fn spec(etcd_version: &str) -> StoredSpec<'_> {
    StoredSpec {
        bytes: b"spec",
        etcd_version,
    }
}

fn etcd_manager_store() -> StoreContents {
    StoreContents {
        control: StoreControlState {
            has_spec: true,
            has_created_marker: true,
            commands: Vec::new(),
        },
        ..StoreContents::default()
    }
}

fn refusals(plan: &StoreRestorePlan) -> Vec<&'static str> {
    plan.refusals
        .iter()
        .map(|refusal| refusal.kind.name())
        .collect()
}

#[test]
fn restore_requires_intact_backup_and_valid_store() {
    let plan_with = |store: &StoreContents,
                     spec: Result<Option<StoredSpec<'static>>, UnreadableStore>,
                     integrity| {
        let observed = ObservedStore {
            pending_copy: None,
            store,
            spec,
            backup: integrity,
        };
        plan_restore(&restore_request(), observed, None, at(LATEST_SLOT))
    };
    let plan =
        |store: &StoreContents, integrity| plan_with(store, Ok(Some(spec("3.5.30"))), integrity);
    let good = plan(&etcd_manager_store(), Some(intact_backup("3.5.31", "f")));
    assert_eq!(refusals(&good), [""; 0]);
    for (spec, reason) in [
        (
            Ok(None),
            "the store has no `control/etcd-cluster-spec`. Is it",
        ),
        (
            Err(UnreadableStore::new("not a JSON object")),
            "`control/etcd-cluster-spec` cannot be read: not a JSON object. Every",
        ),
    ] {
        let plan = plan_with(
            &etcd_manager_store(),
            spec,
            Some(intact_backup("3.5.31", "f")),
        );
        assert_eq!(refusals(&plan), ["StoreNotEtcdManagers"]);
        assert!(
            plan.refusals[0].message.contains(reason),
            "{}",
            plan.refusals[0]
        );
    }
    assert_eq!(
        refusals(&plan(&etcd_manager_store(), None)),
        ["NoSuchBackup"]
    );
    let damaged = plan(
        &etcd_manager_store(),
        Some(BackupIntegrity::Damaged("its SHA-256 is wrong".to_owned())),
    );
    assert_eq!(refusals(&damaged), ["UnsoundBackup"]);
    assert_eq!(
        (
            damaged.clone().into_response(None).apply,
            damaged.into_response(None).next_steps.to_strings().len()
        ),
        (None, 0)
    );
    let with_control = |has_created_marker, commands| {
        plan(
            &StoreContents {
                control: StoreControlState {
                    has_spec: true,
                    has_created_marker,
                    commands,
                },
                ..StoreContents::default()
            },
            Some(intact_backup("3.5.31", "f")),
        )
    };
    assert_eq!(
        refusals(&with_control(
            true,
            vec!["control/x/_command.json".to_owned()]
        )),
        ["CommandPending"]
    );
    let without_marker = with_control(false, Vec::new());
    assert!(
        has_warning(
            &without_marker.warnings,
            WarningType::EtcdManagerNeeds,
            "etcd-cluster-created"
        ),
        "{:?}",
        without_marker.warnings
    );
}

#[test]
fn apply_refuses_changed_or_expired_plan() {
    let plan = |request: &StoreRestoreRequest,
                spec: &[u8],
                fingerprint,
                plan_id: Option<&str>,
                minutes| {
        let spec = Ok(Some(StoredSpec {
            bytes: spec,
            etcd_version: "3.5.30",
        }));
        let time = at(LATEST_SLOT) + SignedDuration::from_mins(minutes);
        plan_restore(
            request,
            ObservedStore {
                pending_copy: None,
                store: &etcd_manager_store(),
                spec,
                backup: Some(intact_backup("3.5.31", fingerprint)),
            },
            plan_id,
            time,
        )
    };
    let apply = plan(&restore_request(), b"spec", "f", None, 0)
        .into_response(None)
        .apply
        .expect("an event");
    let Ok(ExportInvocation::Apply {
        request,
        plan: plan_id,
    }) = ExportInvocation::from_event(&apply, &ClusterSet::All)
    else {
        panic!("{apply:?}")
    };
    for (spec, fingerprint, minutes, refused) in [
        (&b"spec"[..], "f", 60, &[][..]),
        (b"spec", "f", 61, &["PlanChanged"]),
        (b"spec", "g", 60, &["PlanChanged"]),
        (b"other", "f", 60, &["PlanChanged"]),
    ] {
        assert_eq!(
            refusals(&plan(&request, spec, fingerprint, Some(&plan_id), minutes)),
            refused
        );
    }
    let written =
        plan(&request, b"spec", "f", Some(&plan_id), 0).into_response(Some("s3://x/y".to_owned()));
    assert_eq!((written.outcome, written.apply), (Outcome::Commanded, None));
    assert!(
        written
            .next_steps
            .to_strings()
            .iter()
            .any(|step| step.contains("aws s3 rm s3://x/y")),
        "{:?}",
        written.next_steps.to_strings()
    );
}

#[test]
fn unknown_etcd_manager_version_requires_override() {
    let plan = |request: &StoreRestoreRequest, plan_id: Option<&str>| {
        plan_restore(
            request,
            ObservedStore {
                pending_copy: None,
                store: &etcd_manager_store(),
                spec: Ok(Some(spec("3.6.12"))),
                backup: Some(intact_backup("3.6.12", "f")),
            },
            plan_id,
            at(LATEST_SLOT),
        )
    };

    let refused = plan(&restore_request(), None);

    assert_eq!(refusals(&refused), ["EtcdManagerUnknown"]);
    let refused = refused.into_response(None);
    assert_eq!(refused.apply, None);
    let message = &refused.refusals[0].message;
    for expected in [
        "moves the live etcd data aside, fails, and then creates a blank etcd",
        "grep -hE 'image:|reference:' /etc/kubernetes/manifests/etcd-main*",
        "v3.0.20260512 or newer",
        "restore volumes instead",
    ] {
        assert!(message.contains(expected), "{expected}: {message:?}");
    }
    let (_, event) = message
        .split_once("to the `export` function: ")
        .expect("an event");
    let event = serde_json::Deserializer::from_str(event)
        .into_iter()
        .next()
        .expect("JSON")
        .expect("an event");
    let Ok(ExportInvocation::Restore(allowed)) =
        ExportInvocation::from_event(&event, &ClusterSet::All)
    else {
        panic!("{event}")
    };
    let planned = plan(&allowed, None);
    assert_eq!(refusals(&planned), [""; 0]);
    assert!(
        has_warning(
            &planned.warnings,
            WarningType::RefusalOverridden,
            "v3.0.20260512"
        ),
        "{:?}",
        planned.warnings
    );

    let apply = planned.into_response(None).apply.expect("an event");

    let Ok(ExportInvocation::Apply {
        request,
        plan: plan_id,
    }) = ExportInvocation::from_event(&apply, &ClusterSet::All)
    else {
        panic!("{apply}")
    };
    assert_eq!(refusals(&plan(&request, Some(&plan_id))), [""; 0]);
    assert_eq!(
        refusals(&plan(&restore_request(), Some(&plan_id))),
        ["EtcdManagerUnknown"]
    );
}

#[test]
fn export_lists_etcd_manager_requirement_first() {
    let first_step = |etcd_version: &str| {
        let exported = CompletedExport {
            pending_copy: None,
            backup: "b".to_owned(),
            url: "s3://x/b/etcd.backup.gz".to_owned(),
            store: "s3://x".to_owned(),
            etcd_version: etcd_version.to_owned(),
            db_bytes: 9,
            bytes: 5,
            duration_ms: 1,
        };
        report::next_steps(&main_etcd_cluster(), &exported, None)
            .to_strings()
            .remove(0)
    };
    assert!(
        first_step("3.6.12").starts_with("Only etcd-manager v3.0.20260512 or newer"),
        "{}",
        first_step("3.6.12")
    );
    for version in ["3.4.13", "3.5.30", "3.7.1"] {
        assert!(
            first_step(version).starts_with("To plan an etcd-manager restore"),
            "{}",
            first_step(version)
        );
    }
}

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

#[test]
fn existing_export_satisfies_export_policy() {
    let slot = crate::model::ec2::slot::Slot::parse(LATEST_SLOT).expect("a slot");
    let names = ["mine".to_owned()].into();
    let store = |name: &str, time: &str, creator| StoreContents {
        backups: vec![backup(name, Some(time), creator, 1)],
        ..StoreContents::default()
    };
    let (same_day, day_before) = ("2026-11-23T00:30:00Z", "2026-11-22T23:30:00Z");
    for (name, time, creator, daily, all) in [
        ("mine", same_day, Maker::EtcdVolumeBackup, true, true),
        ("other", same_day, Maker::EtcdVolumeBackup, true, false),
        ("other", same_day, Maker::EtcdManager, false, false),
        ("other", day_before, Maker::EtcdVolumeBackup, false, false),
    ] {
        let store = store(name, time, creator);
        let is_exported = |exports| is_already_exported(&store, &names, slot, exports);
        assert_eq!(
            (
                is_exported(ExportPolicy::Daily),
                is_exported(ExportPolicy::All)
            ),
            (daily, all),
            "{name} {time}"
        );
    }
    let incomplete = StoredBackup {
        is_complete: false,
        ..backup("mine", Some(same_day), Maker::EtcdVolumeBackup, 1)
    };
    assert!(!is_already_exported(
        &StoreContents {
            backups: vec![incomplete],
            ..StoreContents::default()
        },
        &names,
        slot,
        ExportPolicy::All
    ));
}
