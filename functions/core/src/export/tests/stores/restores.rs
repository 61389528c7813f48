//! Tests of planning and applying an etcd-manager restore.

use etcd_backup_contract::warning::WarningType;
use jiff::SignedDuration;

use super::at;
use crate::export::tests::LATEST_SLOT;
use crate::export::*;
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::warning::has_warning;
use crate::model::fixtures::main_etcd_cluster;
use crate::model::store::contents::{
    StoreContents, StoreControlState, StoredSpec, UnreadableStore,
};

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
    }) = ExportInvocation::from_event(&apply, &ClusterSet::ALL)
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
        ExportInvocation::from_event(&event, &ClusterSet::ALL)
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
    }) = ExportInvocation::from_event(&apply, &ClusterSet::ALL)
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
