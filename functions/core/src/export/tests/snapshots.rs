//! Tests of event parsing, snapshot selection and export eligibility.

use std::time::Duration;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::findings::Findings;
use etcd_backup_contract::warning::WarningType;
use serde_json::{Value, json};

use super::super::*;
use super::{COMPLETED, LATEST_SLOT, OLDER_SLOT};
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::scope::ClusterSet;
use crate::model::fixtures::{managed_snapshot, point};
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::{ManagedSnapshot, Snapshot, SnapshotState};
use crate::model::snapshot_selection::ReadCandidate;
use crate::model::snapshot_selection::tests::select_without_blocks;

fn parse_event(event: &Value) -> Result<ExportInvocation, Text> {
    let event: Event = serde_json::from_value(event.clone()).map_err(|error| error.to_string())?;
    ExportInvocation::from_event(&event, &ClusterSet::ALL)
}

fn selected_members(event: &Value, snapshots: Vec<Snapshot>) -> Result<Vec<String>, Refusal> {
    let Ok(ExportInvocation::Export(request)) = parse_event(event) else {
        panic!("{event}")
    };
    let selection = select_without_blocks(snapshots, &request.source)?;
    Ok(selection
        .candidates
        .iter()
        .map(|candidate| candidate.member_ref.member.to_string())
        .collect())
}

/// Returns the name of the refusal that the export request gets.
#[track_caller]
fn refusal_kind(event: &Value, snapshots: Vec<Snapshot>) -> &'static str {
    selected_members(event, snapshots)
        .expect_err("expected a refusal")
        .kind
        .name()
}

fn main_event(extra: Value) -> Value {
    let mut event = json!({"cluster": "k8s.example.com", "etcd_cluster": "main"});
    let Value::Object(extra) = extra else {
        panic!("{extra}")
    };
    event.as_object_mut().expect("an object").extend(extra);
    event
}

fn verdict(name: &str, revision: i64) -> String {
    format!(
        "{name} at=2026-11-23T02:01:00Z revision={revision} index=7 term=2 last=2.9 commit=9 \
         cluster=1 member=1 voters=3:1"
    )
}

#[test]
fn events_parse_or_report_invalid_field() {
    assert!(matches!(
        parse_event(&json!({})),
        Ok(ExportInvocation::List { limit: 10, .. })
    ));
    assert!(matches!(
        parse_event(&json!({"snapshot": "snap-1"})),
        Ok(ExportInvocation::Export(_))
    ));
    let restore = parse_event(&main_event(json!({"mode": "restore", "backup": "b"})));
    assert!(matches!(restore, Ok(ExportInvocation::Restore(restore)) if restore.backup == "b"));
    for (event, field) in [
        (
            main_event(json!({"mode": "list", "backup": "b"})),
            r#"backup: cannot be combined with `"mode": "list"`"#,
        ),
        (
            json!({"snapshot": "snap-1", "member": "a"}),
            "member: cannot be combined with `snapshot`",
        ),
        (json!({"snapshot": "vol-1"}), "snapshot: "),
        (
            json!({"cluster": "k8s.example.com"}),
            "etcd_cluster: is missing",
        ),
        (
            main_event(json!({"recovery_point": "yesterday"})),
            "recovery_point: `yesterday` is neither",
        ),
        (main_event(json!({"mode": "restore"})), "backup: is missing"),
        (
            main_event(json!({"mode": "apply", "backup": "b"})),
            "plan: is missing",
        ),
        (
            json!({"mode": "list", "limit": 0}),
            "limit: 0 lists nothing",
        ),
    ] {
        let reason = parse_event(&event).expect_err(field);
        assert!(reason.starts_with(field), "{event}: {reason:?}");
    }
    assert!(
        parse_event(&json!({"clusters": "x"}))
            .expect_err("an unknown field should be rejected")
            .contains("unknown field `clusters`")
    );
}

#[test]
fn selection_prefers_most_advanced_and_skips_corrupt() {
    let verified = point(LATEST_SLOT, &COMPLETED)
        .with_verdict("a", &verdict("ok", 10))
        .with_verdict("b", &verdict("ok", 12));
    assert_eq!(
        selected_members(&main_event(json!({})), verified.to_ec2_snapshots()),
        Ok(vec!["b".into(), "a".into(), "c".into()])
    );
    let some_bad = point(LATEST_SLOT, &COMPLETED)
        .with_verdict("a", "corrupt reason=x")
        .with_verdict("b", "unsupported reason=x")
        .with_verdict("c", &verdict("degraded", 99));
    assert_eq!(
        selected_members(&main_event(json!({})), some_bad.to_ec2_snapshots()),
        Ok(vec!["c".into(), "b".into()])
    );
    let member_a_event = main_event(json!({"member": "a", "recovery_point": LATEST_SLOT}));
    assert_eq!(
        refusal_kind(&member_a_event, some_bad.to_ec2_snapshots()),
        "CorruptSnapshot"
    );
    assert_eq!(
        selected_members(
            &main_event(json!({"member": "c"})),
            verified.to_ec2_snapshots()
        ),
        Ok(vec!["c".into()])
    );
}

#[test]
fn archived_snapshot_is_skipped() {
    let archived = |members: &[usize]| {
        let mut snapshots = point(LATEST_SLOT, &COMPLETED).to_ec2_snapshots();
        for n in members {
            snapshots[*n].archived = true;
        }
        snapshots
    };
    assert_eq!(
        selected_members(&main_event(json!({})), archived(&[0])),
        Ok(vec!["b".into(), "c".into()])
    );
    assert_eq!(
        refusal_kind(
            &main_event(json!({"recovery_point": LATEST_SLOT})),
            archived(&[0, 1, 2])
        ),
        "SnapshotArchived"
    );
}

#[test]
fn latest_selects_newest_readable_point() {
    let newest = ["a", "b", "c"]
        .into_iter()
        .fold(point(LATEST_SLOT, &COMPLETED), |partial, member| {
            partial.with_verdict(member, "corrupt")
        });
    let older = point(OLDER_SLOT, &COMPLETED).with_verdict("b", &verdict("ok", 3));
    let both = [newest.to_ec2_snapshots(), older.to_ec2_snapshots()].concat();
    assert_eq!(
        selected_members(&main_event(json!({})), both.clone()),
        Ok(vec!["b".into(), "a".into(), "c".into()])
    );
    let named = main_event(json!({"recovery_point": LATEST_SLOT}));
    assert_eq!(refusal_kind(&named, both), "CorruptSnapshot");
    assert_eq!(
        refusal_kind(&main_event(json!({})), Vec::new()),
        "NoSuchRecoveryPoint"
    );
    let pending = point(LATEST_SLOT, &[SnapshotState::Pending; 3]);
    assert_eq!(
        refusal_kind(&named, pending.to_ec2_snapshots()),
        "IncompleteRecoveryPoint"
    );
}

#[test]
fn point_with_conflicting_volumes_requires_explicit_snapshot() {
    let mut contested = point(LATEST_SLOT, &COMPLETED);
    let other = point(LATEST_SLOT, &COMPLETED).with_volume("a", "vol-other");
    let mut twin = other.snapshots[0].clone();
    twin.id = SnapshotId::parse("snap-twin").expect("an id");
    contested.snapshots.push(twin);
    let named = main_event(json!({"recovery_point": LATEST_SLOT}));
    assert_eq!(
        refusal_kind(&named, contested.to_ec2_snapshots()),
        "IncompleteRecoveryPoint"
    );
    assert_eq!(
        selected_members(
            &json!({"snapshot": "snap-twin"}),
            contested.to_ec2_snapshots()
        ),
        Ok(vec!["a".into()])
    );
}

#[test]
fn explicit_snapshot_must_be_managed_and_unmodified() {
    let managed = point(LATEST_SLOT, &COMPLETED).to_ec2_snapshots();
    let id = managed[0].id.to_string();
    let event = json!({"snapshot": id});
    assert_eq!(
        selected_members(&event, managed.clone()),
        Ok(vec!["a".into()])
    );
    for (snapshot, kind) in [
        (managed[0].clone().into_copy_with_id(&id), "NotOurs"),
        (
            managed[0].clone().with_tag("etcd-backup/member", "b/a,b,c"),
            "Foreign",
        ),
        (
            Snapshot {
                state: SnapshotState::Pending,
                ..managed[0].clone()
            },
            "SnapshotNotCompleted",
        ),
    ] {
        assert_eq!(refusal_kind(&event, vec![snapshot]), kind);
    }
}

#[test]
fn export_requires_ok_verdict_or_allow_degraded() {
    let ManagedSnapshot {
        id,
        member_ref,
        slot,
        started,
        ..
    } = managed_snapshot(LATEST_SLOT, "a", SnapshotState::Completed);
    let candidate = ReadCandidate {
        snapshot: id,
        member_ref: (*member_ref).clone(),
        slot,
        started,
        position: None,
        is_verified: false,
    };
    let findings = |verdict| Findings {
        verdict,
        ..Findings::default()
    };
    let check = |verdict, allow| {
        let result = check_exportable(&candidate, &findings(verdict), allow);
        result
            .map(|warning| warning.map(|warning| warning.kind))
            .map_err(|refusal| refusal.kind.name())
    };
    assert_eq!(check(Verdict::Ok, false), Ok(None));
    assert_eq!(check(Verdict::Degraded, false), Err("DegradedSnapshot"));
    assert_eq!(
        check(Verdict::Degraded, true),
        Ok(Some(WarningType::RefusalOverridden))
    );
    for allow in [false, true] {
        assert_eq!(check(Verdict::Corrupt, allow), Err("CorruptSnapshot"));
        assert_eq!(
            check(Verdict::Unsupported, allow),
            Err("UnsupportedSnapshot")
        );
    }
}

#[test]
fn eight_gib_export_fits_lambda_timeout() {
    assert!(
        max_export_time(0) > Duration::ZERO && max_export_time(8 << 30) < Duration::from_mins(14)
    );
    assert!(max_export_time(16 << 30) > Duration::from_mins(15));
}
