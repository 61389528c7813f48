//! Tests event validation and its error messages.

use etcd_backup_contract::advice::Text;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::super::{
    Event, Notification, PointSelector, SnapshotNotice, SnapshotQuery, VerifyPolicy, VerifyRequest,
    VerifySettings,
};
use super::fixtures::{
    DAILY, SLOT, id, latest_request, observed, settings_for_cluster, settings_with_policy,
    slot_request, snapshots,
};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::fixtures::main_etcd_cluster;

fn accept(event: Value) -> Result<VerifyRequest, Text> {
    let event: Event = serde_json::from_value(event).map_err(|error| error.to_string())?;
    VerifyRequest::from_event(&event, &ClusterSet::ALL, Timestamp::UNIX_EPOCH)
}

#[test]
fn manual_event_selects_snapshot_or_point() {
    let deep = VerifyRequest::Point {
        source_region: None,
        etcd_cluster: main_etcd_cluster(),
        point: PointSelector::Latest,
        at: None,
        typed_minute: None,
        deep: true,
    };
    let main_event = |point: &str| json!({"cluster": "k8s.example.com", "etcd_cluster": "main", "recovery_point": point});
    for (event, expected) in [
        (
            json!({"snapshot": "snap-1"}),
            VerifyRequest::Snapshot {
                id: id("snap-1"),
                deep: false,
            },
        ),
        (
            json!({"snapshot": "snap-1", "deep": true}),
            VerifyRequest::Snapshot {
                id: id("snap-1"),
                deep: true,
            },
        ),
        (
            json!({"cluster": "k8s.example.com", "etcd_cluster": "main"}),
            latest_request(),
        ),
        (main_event("latest"), latest_request()),
        (json!({"cluster": "k8s.example.com"}), latest_request()),
        (
            json!({"cluster": "k8s.example.com", "etcd_cluster": "main", "deep": true}),
            deep,
        ),
        (main_event(SLOT), slot_request(SLOT)),
    ] {
        assert_eq!(accept(event.clone()), Ok(expected), "{event}");
    }
}

#[test]
fn invalid_event_error_names_field() {
    for (field, event) in [
        ("cluster", json!({})),
        ("cluster", json!({"deep": true})),
        ("cluster", json!({"etcd_cluster": "main"})),
        ("cluster", json!({"cluster": "*", "etcd_cluster": "main"})),
        ("dry_run", json!({"snapshot": "snap-1", "dry_run": true})),
        ("at", json!({"snapshot": "snap-1", "at": SLOT})),
        (
            "etcd_cluster",
            json!({"cluster": "k8s.example.com", "etcd_cluster": ""}),
        ),
        (
            "recovery_point",
            json!({"cluster": "c", "etcd_cluster": "main", "recovery_point": "yesterday"}),
        ),
        ("snapshot", json!({"snapshot": "snap-*"})),
        ("cluster", json!({"snapshot": "snap-1", "cluster": "c"})),
        (
            "etcd_cluster",
            json!({"snapshot": "snap-1", "etcd_cluster": "main"}),
        ),
        (
            "recovery_point",
            json!({"snapshot": "snap-1", "recovery_point": "latest"}),
        ),
    ] {
        let error = accept(event.clone()).expect_err(field);
        assert!(
            error.starts_with(&format!("{field}: ")),
            "{event}: {error:?}"
        );
    }
    for event in [
        json!({"key1": "value1"}),
        json!({"snapshot": "snap-1", "depe": true}),
        json!({"deep": "yes"}),
    ] {
        accept(event).expect_err("an unknown event should be rejected");
    }
    let event = Event {
        cluster: Some("other".to_owned()),
        ..Event::default()
    };
    let error = VerifyRequest::from_event(
        &event,
        &settings_for_cluster("k8s.example.com").clusters,
        Timestamp::UNIX_EPOCH,
    )
    .expect_err("the cluster should be out of scope");
    assert_eq!(
        error,
        "cluster: `other` is not one of CLUSTERS (k8s.example.com)"
    );
}

/// Builds an EC2 snapshot notification with only the fields that `verify` uses.
fn notification(event: &str, result: &str, snapshot: &str, cause: &str) -> Notification {
    let detail = json!({"event": event, "result": result, "cause": cause, "snapshot_id": snapshot});
    serde_json::from_value(json!({"detail": detail})).expect("a notification")
}

#[test]
fn notification_snapshot_id_is_parsed_from_arn() {
    for arn in [
        "arn:aws:ec2::us-west-2:snapshot/snap-0123456789abcdef0",
        "arn:aws-cn:ec2::cn-north-1:snapshot/snap-0123456789abcdef0",
        "snap-0123456789abcdef0",
    ] {
        let read = |result, cause| {
            SnapshotNotice::parse(&notification("createSnapshot", result, arn, cause))
        };
        let id = || id("snap-0123456789abcdef0");
        assert_eq!(read("succeeded", ""), Ok(SnapshotNotice::Completed(id())));
        assert_eq!(
            read("failed", " "),
            Ok(SnapshotNotice::Failed {
                id: id(),
                cause: None
            })
        );
        let cause = Some("the key is disabled".to_owned());
        assert_eq!(
            read("failed", "the key is disabled"),
            Ok(SnapshotNotice::Failed { id: id(), cause })
        );
    }
    let error = SnapshotNotice::parse(&notification(
        "createSnapshot",
        "succeeded",
        "arn:aws:ec2:::volume/vol-1",
        "",
    ));
    assert!(error.is_err_and(|error| error.to_string().starts_with("detail.snapshot_id: `vol-1`")));
}

#[test]
fn unrelated_notification_is_rejected() {
    for (event, result) in [
        ("shareSnapshot", "succeeded"),
        ("createSnapshots", "succeeded"),
        ("createSnapshot", "deleted"),
    ] {
        let read = SnapshotNotice::parse(&notification(event, result, "whatever", ""));
        assert_eq!(
            read,
            Err(format!("detail: `{event}` with `{result}` is not a snapshot notification").into())
        );
    }
    let without_id = json!({"detail": {"event": "createSnapshot", "result": "succeeded"}});
    let without_id: Notification = serde_json::from_value(without_id).expect("a notification");
    assert_eq!(
        SnapshotNotice::parse(&without_id),
        Err("detail.snapshot_id: is missing".into())
    );
}

#[test]
fn request_determines_listing_scope() {
    let settings = settings_for_cluster("k8s.example.com");
    let everything = Scope {
        clusters: settings.clusters.clone(),
        etcd_cluster: None,
    };
    let main = Scope::from(&main_etcd_cluster());
    for (request, expected) in [
        (
            VerifyRequest::Snapshot {
                id: id("snap-1"),
                deep: true,
            },
            SnapshotQuery::Snapshots([id("snap-1")].into()),
        ),
        (latest_request(), SnapshotQuery::Tagged(main)),
        (VerifyRequest::Sweep, SnapshotQuery::Tagged(everything)),
    ] {
        assert_eq!(request.initial_query(&settings), expected);
        let off = VerifySettings {
            policy: VerifyPolicy::Off,
            ..settings.clone()
        };
        assert_eq!(
            request.initial_query(&off),
            if request == VerifyRequest::Sweep {
                SnapshotQuery::Nothing
            } else {
                expected
            }
        );
    }
    let everything = Scope {
        clusters: ClusterSet::ALL,
        etcd_cluster: None,
    };
    assert_eq!(
        VerifyRequest::Sweep.initial_query(&settings_with_policy(DAILY)),
        SnapshotQuery::Tagged(everything)
    );
}

#[test]
fn single_snapshot_request_also_lists_its_etcd_cluster() {
    let managed = snapshots().remove(0);
    let manual = VerifyRequest::Snapshot {
        id: managed.id.clone(),
        deep: false,
    };
    let main_scope = SnapshotQuery::Tagged(Scope::from(&main_etcd_cluster()));
    assert_eq!(
        manual.follow_up_query(&observed(vec![managed.clone()])),
        main_scope
    );
    assert_eq!(
        manual.follow_up_query(&observed(vec![managed.into_copy()])),
        SnapshotQuery::Nothing
    );
    assert_eq!(
        VerifyRequest::Sweep.follow_up_query(&observed(snapshots())),
        SnapshotQuery::Nothing
    );
}
