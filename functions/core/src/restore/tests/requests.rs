//! Tests for restore event validation.

use etcd_backup_contract::advice::Text;
use serde_json::{Value, json};

use super::*;
use crate::model::volume_plan::overrides::VolumeOverrides;

fn parse_event(event: Value) -> Result<RestoreOperation, Text> {
    parse_for_clusters(event, &ClusterSet::ALL)
}

/// Parses an event for these clusters. A new plan gets the ID [`LATER_ID`].
fn parse_for_clusters(event: Value, clusters: &ClusterSet) -> Result<RestoreOperation, Text> {
    RestoreOperation::from_event(
        serde_json::from_value(event).expect("an event"),
        clusters,
        restore_id(LATER_ID),
    )
}

fn base_event(mode: &str) -> Value {
    json!({"mode": mode, "cluster": "k8s.example.com", "etcd_cluster": "main"})
}

/// Returns the event with these fields set. A `null` value unsets a field.
fn with_fields(event: &Value, fields: &Value) -> Value {
    let mut event = event.clone();
    for (field, value) in fields.as_object().expect("fields") {
        event[field] = value.clone();
    }
    event
}

/// Returns a valid `apply` event, including its confirmed plan.
fn valid_apply_event() -> Value {
    let point = json!({
        "recovery_point": SLOT,
        "snapshots": {"a": "snap-1"},
        "retire": ["vol-1"],
        "plan": "1f",
        "id": ID,
    });
    with_fields(&base_event("apply"), &point)
}

/// Returns a valid `apply` event for a two-stage restore.
fn staged_apply_event() -> Value {
    with_fields(
        &valid_apply_event(),
        &json!({"stages": [["c", "b"], ["a"]]}),
    )
}

fn valid_undo_event() -> Value {
    with_fields(
        &base_event("undo"),
        &json!({"volumes": {"a": "vol-1", "b": "vol-2"}}),
    )
}

fn expected_confirmed_plan() -> ConfirmedPlan {
    ConfirmedPlan {
        snapshots: [(member("a"), SnapshotId::parse("snap-1").expect("an id"))].into(),
        retire: [volume_id("vol-1")].into(),
        digest: Some("1f".to_owned()),
        is_legacy: false,
    }
}

fn parse_plan_request(event: Value) -> RestoreRequest {
    match parse_event(event) {
        Ok(RestoreOperation::Plan(request)) => request,
        other => panic!("{other:?}"),
    }
}

fn assert_invalid_field(field: &str, event: &Value) {
    let error = parse_event(event.clone()).expect_err(field);
    assert!(
        error.starts_with(&format!("{field}: ")),
        "{event}: {error:?}"
    );
}

#[test]
fn error_names_invalid_field() {
    // Each base event is paired with invalid values for its fields.
    for (event, bad) in [
        (
            base_event("plan"),
            json!({
                "cluster": [null, "k8s.*"],
                "etcd_cluster": ["a b"],
                "at": ["soon"],
                "recovery_point": ["yesterday", ""],
                "members": [[], ["a/a,b,c"]],
                "member": ["a/a,b,c"],
                "others": ["blank", "empty"],
                "zone": [""],
                "volume_type": ["gp4"], "iops": [0, u32::MAX], "throughput": [0], "kms_key": [""],
                "initialization_rate": [99, 301],
                "id": ["mine"],
                // These belong to other modes.
                "limit": [1], "volumes": [{"a": "vol-1"}], "old_volumes": [[]],
                "stages": [[["a", "b"], ["c"]]], "stage": [1], "plan": ["1f"],
            }),
        ),
        (
            json!({"snapshot": "snap-1"}),
            json!({
                "snapshot": ["vol-1", "snap-*"],
                "cluster": ["*"],
                "etcd_cluster": [""],
                "member": ["a", "a/b,c"],
                "at": [SLOT],
                // These fields apply only to multi-member restores.
                "recovery_point": ["latest"], "members": [["a"]], "others": ["empty"],
                "stages": [[["a", "b"], ["c"]]], "verified": [true],
                "allow_unattached": [true], "allow_partial": [true],
            }),
        ),
        (
            staged_apply_event(),
            json!({
                "stages": [[["a"], ["b"], ["c"]], [["a", "b"], ["b"]], [["a", "b"], []], [["a/b"]]],
                "stage": [0, 3],
                "etcd_cluster": [null], "at": [SLOT], "dry_run": [true],
                "snapshots": [{"a": "vol-1"}, {"": "snap-1"}],
                "retire": [["snap-1"]],
            }),
        ),
        (
            valid_undo_event(),
            json!({
                "cluster": [null], "etcd_cluster": [null], "dry_run": [true],
                "volumes": [null, {}, {"a": "snap-1"}, {"": "vol-1"}],
                "old_volumes": [["a"]],
                "replace": [false],
            }),
        ),
        (
            base_event("list"),
            json!({"limit": [0], "id": [ID], "recovery_point": ["latest"]}),
        ),
    ] {
        for (field, values) in bad.as_object().expect("fields") {
            for value in values.as_array().expect("values") {
                assert_invalid_field(field, &with_fields(&event, &json!({field: value})));
            }
        }
    }
}

#[test]
fn conflicting_fields_are_rejected() {
    let subset = with_fields(&base_event("plan"), &json!({"members": ["a", "b"]}));
    let second = with_fields(&staged_apply_event(), &json!({"stage": 2, "plan": null}));
    for (field, event, others) in [
        (
            "replace",
            base_event("plan"),
            json!({"replace": true, "cut_over": false}),
        ),
        (
            "verified",
            base_event("plan"),
            json!({"verified": true, "recovery_point": SLOT}),
        ),
        (
            "others",
            subset.clone(),
            json!({"others": "empty", "cut_over": false}),
        ),
        ("members", subset, json!({"snapshots": {"a": "snap-1"}})),
        ("stages", staged_apply_event(), json!({"cut_over": false})),
        ("stage", valid_apply_event(), json!({"stage": 2})),
        (
            "stage",
            valid_apply_event(),
            json!({"stage": 2, "stages": [["a", "b", "c"]]}),
        ),
        ("plan", second.clone(), json!({"plan": "1f"})),
        ("retire", second.clone(), json!({"retire": null})),
        ("replace", second.clone(), json!({"replace": true})),
        (
            "others",
            second,
            json!({"others": "empty", "members": ["a", "b"]}),
        ),
    ] {
        assert_invalid_field(field, &with_fields(&event, &others));
    }
}

#[test]
fn later_stage_takes_members_from_stages() {
    let stages = vec![[member("b"), member("c")].into(), [member("a")].into()];
    let second = with_fields(&staged_apply_event(), &json!({"stage": 2, "plan": null}));
    let all = Some(MEMBERS.map(member).into());
    for (event, stage, confirmed, expected) in [
        (staged_apply_event(), 1, expected_confirmed_plan(), None),
        (
            second,
            2,
            ConfirmedPlan {
                digest: None,
                ..expected_confirmed_plan()
            },
            all,
        ),
    ] {
        let Ok(RestoreOperation::Apply(request)) = parse_event(event) else {
            panic!("the event should be accepted")
        };
        assert_eq!(
            request.apply,
            Some(ApplyParams {
                stages: stages.clone(),
                stage,
                confirmed
            })
        );
        let SourceSelector::Point { members, .. } = request.selector else {
            panic!("expected a recovery point selector")
        };
        assert_eq!(members, expected);
    }
}

#[test]
fn apply_without_plan_suggests_planning_first() {
    for (field, value) in [
        ("id", json!(null)),
        ("id", json!("20261123T021500Z-1a2b3c4d")),
        // Two clocks may differ by five minutes.
        ("id", json!("20261123T022000.043Z-1a2b3c4d")),
        ("snapshots", json!(null)),
        ("retire", json!(null)),
        ("plan", json!(null)),
        ("recovery_point", json!("latest")),
    ] {
        let error = parse_event(with_fields(&valid_apply_event(), &json!({field: value})))
            .expect_err(field);
        assert!(
            error.starts_with(&format!("{field}: ")) && error.contains("plan first"),
            "{error:?}"
        );
    }
    let by_snapshot = json!({
        "cluster": null, "etcd_cluster": null, "recovery_point": null, "snapshot": "snap-1",
    });
    for accepted in [
        json!({}),
        json!({"id": "20261123T022000.042Z-1a2b3c4d"}),
        by_snapshot,
    ] {
        assert!(
            matches!(
                parse_event(with_fields(&valid_apply_event(), &accepted)),
                Ok(RestoreOperation::Apply(_))
            ),
            "{accepted}"
        );
    }
}

#[test]
fn mode_defaults_to_list_or_plan() {
    let everything = Scope {
        clusters: ClusterSet::ALL,
        etcd_cluster: None,
    };
    assert_eq!(
        parse_event(json!({"dry_run": true})),
        parse_event(json!({}))
    );
    assert_eq!(
        parse_event(json!({})),
        Ok(RestoreOperation::List(ListRequest {
            scope: everything.clone(),
            limit: 10,
            source_region: None
        }))
    );
    assert_eq!(
        parse_event(json!({"mode": "list", "limit": 3})),
        Ok(RestoreOperation::List(ListRequest {
            scope: everything,
            limit: 3,
            source_region: None
        }))
    );
    let main = main_etcd_cluster();
    let main = Scope {
        clusters: ClusterSet::ALL.only([main.cluster]),
        etcd_cluster: Some(main.name),
    };
    assert_eq!(
        parse_event(base_event("list")),
        Ok(RestoreOperation::List(ListRequest {
            scope: main,
            limit: 10,
            source_region: None
        }))
    );
    assert!(matches!(
        parse_event(with_fields(&base_event("plan"), &json!({"mode": null}))),
        Ok(RestoreOperation::Plan(_))
    ));
}

#[test]
fn plan_defaults_to_latest_point_and_new_id() {
    let request = RestoreRequest {
        id: restore_id(LATER_ID),
        ..RestoreRequest::for_latest()
    };
    let flags_off = json!({"replace": false, "allow_unordered": false, "verified": false});
    for fields in [
        json!({}),
        json!({"recovery_point": "latest"}),
        flags_off,
        json!({"etcd_cluster": null, "dry_run": true}),
    ] {
        assert_eq!(
            parse_plan_request(with_fields(&base_event("plan"), &fields)),
            RestoreRequest {
                is_main_implied: fields.get("etcd_cluster").is_some(),
                ..request.clone()
            },
            "{fields}"
        );
    }
    assert_eq!(
        parse_plan_request(with_fields(&base_event("plan"), &json!({"id": ID}))),
        RestoreRequest {
            id: id(),
            ..request
        }
    );
}

#[test]
fn all_plan_fields_are_parsed() {
    use AllowedRisk::{Attached, Corrupt, Foreign, Partial, Rollback, Unattached, Unordered};
    let fields = json!({
        "recovery_point": SLOT, "members": ["b", "a"], "zone": "eu-central-1b",
        "replace": true, "others": "empty",
        "allow_unordered": true, "allow_unattached": true, "allow_partial": true,
        "allow_attached": true, "allow_rollback": true, "allow_corrupt": true,
        "allow_foreign": true,
        "volume_type": "io2", "size": 30, "iops": 200, "throughput": 125, "kms_key": "alias/etcd",
        "initialization_rate": 300,
    });
    let expected = RestoreRequest {
        id: restore_id(LATER_ID),
        zone: Zone::parse("eu-central-1b").ok(),
        allowed: [
            Partial, Attached, Rollback, Corrupt, Unordered, Unattached, Foreign,
        ]
        .into(),
        overrides: VolumeOverrides {
            keeps_snapshot_key: false,
            volume_type: Some("io2".to_owned()),
            size: Some(30),
            iops: Some(200),
            throughput: Some(125),
            kms_key: Some("alias/etcd".to_owned()),
            initialization_rate: Some(300),
        },
        ..replace_request()
            .with_members(&["a", "b"])
            .with_empty_others()
    };
    assert_eq!(
        parse_plan_request(with_fields(&base_event("plan"), &fields)),
        expected
    );
    assert!(
        !parse_plan_request(with_fields(
            &base_event("plan"),
            &json!({"cut_over": false})
        ))
        .cut_over
    );
    let verified = RestoreRequest::for_point(RestorePointSelector::Latest {
        verified: true,
        at: None,
    });
    assert_eq!(
        parse_plan_request(with_fields(&base_event("plan"), &json!({"verified": true}))).selector,
        verified.selector
    );
}

#[test]
fn snapshot_identity_fields_are_parsed() {
    let event = json!({"cluster": "k8s.example.com", "member": "a/a,b,c", "snapshot": "snap-1"});
    let cluster = Some(main_etcd_cluster().cluster);
    let identity = SnapshotIdentity {
        cluster,
        etcd_cluster: None,
        membership: Membership::parse("a/a,b,c").ok(),
    };
    assert_eq!(
        parse_plan_request(event).selector,
        snapshot_request("snap-1", identity).selector
    );
}

#[test]
fn undo_volumes_are_parsed() {
    let volumes = [
        (member("a"), volume_id("vol-1")),
        (member("b"), volume_id("vol-2")),
    ]
    .into();
    let request = UndoRequest {
        volumes,
        ..undo_request_for(&[])
    };
    assert_eq!(
        parse_event(valid_undo_event()),
        Ok(RestoreOperation::Undo(request.clone()))
    );
    let old_volumes = Some([volume_id("vol-3")].into());
    let with_old = with_fields(&valid_undo_event(), &json!({"old_volumes": ["vol-3"]}));
    assert_eq!(
        parse_event(with_old),
        Ok(RestoreOperation::Undo(UndoRequest {
            old_volumes,
            ..request
        }))
    );
}

#[test]
fn unconfigured_cluster_is_rejected_in_every_mode() {
    let other =
        ClusterSet::listed([Cluster::parse("other.example.com").expect("a cluster")].into());
    let by_snapshot = json!({"cluster": "k8s.example.com", "snapshot": "snap-1"});
    for event in [
        base_event("list"),
        base_event("plan"),
        valid_apply_event(),
        valid_undo_event(),
        by_snapshot,
    ] {
        let error =
            parse_for_clusters(event, &other).expect_err("the cluster should be out of scope");
        assert_eq!(
            error,
            "cluster: `k8s.example.com` is not one of CLUSTERS (other.example.com)"
        );
    }
}
