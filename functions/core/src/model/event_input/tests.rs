use etcd_backup_contract::{backup, objects, restore, verify};
use serde_json::json;

use super::names::{EVENTS, nearest_name};
use super::values::MAX_FIELD_BYTES;
use super::*;

const REGION: Option<&str> = Some("eu-central-1");

fn normalized(mut event: Value) -> Option<Value> {
    normalize(event.as_object_mut()?, restore::Event::FIELDS, REGION).ok()?;
    Some(event)
}

#[test]
fn aliases_and_spaces_are_normalized() {
    for event in [
        json!({"snapshot_id": " snap-1\n"}),
        json!({"SnapshotId": "snap-1", "snapshot": null}),
        json!({"SnapshotId": "snap-1 ", "snapshot": "snap-1"}),
        json!({"snapshotId": "arn:aws:ec2:eu-central-1::snapshot/snap-1"}),
    ] {
        assert_eq!(normalized(event), Some(json!({"snapshot": "snap-1"})));
    }
    assert_eq!(
        normalized(json!({"stages": [[" a"]], "snapshots": {"a ": " snap-1"}})),
        Some(json!({"stages": [["a"]], "snapshots": {"a": "snap-1"}}))
    );
}

#[test]
fn values_get_the_type_of_their_field() {
    let typed = json!({
        "Size": " 40", "replace": "True", "cut-over": false,
        "recoveryPoint": "2027-01-02 14:00 UTC", "at": "14:00",
    });
    let expected = json!({
        "size": 40, "replace": true, "cut_over": false,
        "recovery_point": "2027-01-02T14:00:00Z", "at": "14:00",
    });
    assert_eq!(normalized(typed), Some(expected));
}

#[test]
fn nested_event_is_normalized_and_kubernetes_name_is_not() {
    for (fields, mut typed, expected) in [
        (
            verify::Event::FIELDS,
            json!({"plan": {"size": "40"}}),
            json!({"plan": {"size": 40}}),
        ),
        (
            objects::Event::FIELDS,
            json!({"name": " a "}),
            json!({"name": " a "}),
        ),
    ] {
        normalize(typed.as_object_mut().unwrap(), fields, REGION).unwrap();
        assert_eq!(typed, expected);
    }
}

#[test]
fn ambiguous_or_oversized_values_are_rejected() {
    for event in [
        json!({"snapshot_id": "snap-1", "snapshot": "snap-2"}),
        json!({"snapshot_id": "snap-1", "SnapshotId": "snap-2"}),
        json!({"snapshots": {"a": "snap-1", "a ": "snap-2"}}),
        json!({"replace": "no"}),
        json!({"replace": true, "Replace": false}),
        json!({"size": "40 GiB"}),
        json!({"size": -1}),
        json!({"size": 40.5}),
        json!({"iops": "3.000"}),
        json!({"size": 1_u64 << 32}),
        json!({"members": vec!["a"; MAX_FIELD_BYTES]}),
    ] {
        assert_eq!(normalized(event), None);
    }
}

#[test]
fn snapshot_aliases_are_valid_wherever_snapshot_is() {
    for (function, fields) in EVENTS {
        let resolve = |name: &str| {
            let mut event = Map::from_iter([(name.to_owned(), json!("snap-1"))]);
            normalize(&mut event, fields, REGION).ok().map(|()| event)
        };
        for alias in ["snapshot_id", "SnapshotId"] {
            assert_eq!(resolve(alias), resolve("snapshot"), "{function}");
        }
    }
}

#[test]
fn field_of_another_function_names_that_function() {
    for typed in ["replace_member", "replace-member", "ReplaceMember"] {
        let hint = unknown_field_hint(typed, restore::Event::FIELDS);
        assert!(
            hint.contains("`recover`") && !hint.contains("`replace`"),
            "{hint}"
        );
    }
}

#[test]
fn shared_field_names_each_of_its_functions() {
    let hint = unknown_field_hint("zones", backup::Event::FIELDS);
    assert!(
        hint.contains("`plan`") && hint.contains("`restore`"),
        "{hint}"
    );
}

#[test]
fn only_similar_names_are_suggested() {
    let names = ["at", "cluster", "etcd_cluster", "snapshot", "snapshots"];
    for (typed, expected) in [
        ("snapshto", Some("snapshot")),
        ("EtcdCluster", Some("etcd_cluster")),
        ("cluster_name", Some("cluster")),
        ("attach", None),
        ("", None),
    ] {
        assert_eq!(nearest_name(typed, &names), expected, "{typed}");
    }
}

#[test]
fn case_is_kept_only_where_it_can_matter() {
    for (typed, expected) in [
        (
            json!({"etcd_cluster": "Main, EVENTS"}),
            json!({"etcd_cluster": "main, events"}),
        ),
        (
            json!({"etcd_cluster": "Calico"}),
            json!({"etcd_cluster": "Calico"}),
        ),
        (
            json!({"members": "Main, b"}),
            json!({"members": ["Main", "b"]}),
        ),
        (
            json!({"zones": {"A": "EU-central-1B"}}),
            json!({"zones": {"A": "eu-central-1b"}}),
        ),
    ] {
        assert_eq!(normalized(typed), Some(expected));
    }
}

#[test]
fn arn_is_accepted_only_from_this_region() {
    for (region, is_accepted) in [("eu-central-1", true), ("", true), ("eu-west-1", false)] {
        for event in [
            json!({"snapshots": {"a": format!("arn:aws:ec2:{region}::snapshot/snap-1")}}),
            // EBS User Guide, "Amazon EventBridge events for Amazon EBS".
            json!({"snapshot": format!("arn:aws:ec2::{region}:snapshot/snap-1")}),
            json!({"retire": [format!("arn:aws:ec2:{region}:123456789012:volume/vol-1")]}),
            json!({"kms_key": format!("arn:aws:kms:{region}:123456789012:key/1")}),
        ] {
            assert_eq!(normalized(event.clone()).is_some(), is_accepted, "{event}");
        }
    }
}

#[test]
fn repeated_key_is_rejected_only_if_its_values_differ() {
    let clear =
        r#"{"a": [1, -1, 0.5, null, {"a": true}], "b": "\n", "b": "\n", "c": null, "c": 1}"#;
    assert_eq!(
        parse_unambiguous_json(clear).unwrap(),
        serde_json::from_str::<Value>(clear).unwrap()
    );
    for ambiguous in [r#"{"a": true, "a": null}"#, r#"{"a": [{"b": 1, "b": 2}]}"#] {
        assert!(parse_unambiguous_json(ambiguous).is_err(), "{ambiguous}");
    }
}
