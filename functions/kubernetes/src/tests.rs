//! Tests on small databases that contain unusual objects.

mod differences;
mod keys;
mod manifests;
mod reads;

use std::io::Read;

use etcd_backup_contract::objects::{Differences, Named};
use etcd_backup_etcd::files::{DataError, InMemoryFile};
use etcd_writers::kubernetes::encode_envelope;
use etcd_writers::mvcc::tombstone;
use etcd_writers::protobuf::{bytes, number};
use flate2::read::GzDecoder;
use serde_json::{Value, json};

use super::decoding::encryption::EncryptionHeader;
use super::decoding::stored::{ObjectDecodeError, StoredObject};
use super::json::MAX_DEPTH;
use super::*;
use crate::testing::{CBOR_VALUE, db, put};

fn build_index(file: &[u8], wanted: &ObjectFilter) -> ObjectIndex {
    ObjectIndex::from_database(Box::new(InMemoryFile(file.to_vec())), wanted)
        .expect("the database should be valid")
}

/// Returns the selected objects and the warning messages.
fn get_objects(file: &[u8], wanted: &ObjectFilter, form: GetOptions) -> (Vec<Value>, Vec<String>) {
    let mut items = Vec::new();
    let warnings = build_index(file, wanted).get(form, |object| {
        items.push(object.into());
        Ok::<_, DataError>(())
    });
    (
        items,
        warnings
            .expect("the database should be valid")
            .into_iter()
            .map(|warning| warning.message.to_string())
            .collect(),
    )
}

/// Builds a database from `values` and returns all of its objects and warnings.
fn get_from_values(values: &[&[u8]]) -> (Vec<Value>, String) {
    let stored = values
        .iter()
        .zip(2..)
        .map(|(value, revision)| put(revision, &format!("/registry/{revision}/x"), value));
    let (items, warnings) =
        get_objects(&db(stored), &ObjectFilter::default(), GetOptions::default());
    (items, warnings.join("\n"))
}

fn diff_databases(old: &[u8], new: &[u8], wanted: &ObjectFilter) -> Differences {
    let contents = |file| {
        build_index(file, wanted)
            .into_digests()
            .expect("the database should be valid")
    };
    diff(
        contents(old),
        contents(new),
        crate::DiffDetail::Names,
        Vec::new(),
    )
    .expect("the database should be valid")
}

fn describe_objects(objects: &[Named]) -> Vec<String> {
    objects
        .iter()
        .map(|entry| {
            format!(
                "{} {}/{}",
                entry.kind,
                entry.namespace.as_deref().unwrap_or(""),
                entry.name
            )
        })
        .collect()
}

fn select_kind(kind: &str) -> ObjectFilter {
    ObjectFilter {
        kind: Some(kind.to_owned()),
        ..ObjectFilter::default()
    }
}

fn config_map(name: &str) -> Vec<u8> {
    encode_envelope(
        "v1",
        "ConfigMap",
        &bytes(1, &[bytes(1, name.as_bytes()), bytes(3, b"a")].concat()),
    )
}

#[test]
fn latest_version_wins_and_tombstone_removes_object() {
    let key = |name: &str| format!("/registry/configmaps/a/{name}");
    let file = db(vec![
        put(2, &key("kept"), &config_map("old")),
        put(3, &key("gone"), &config_map("gone")),
        put(4, &key("kept"), &config_map("kept")),
        tombstone(5, &key("gone")),
        tombstone(6, &key("back")),
        put(7, &key("back"), &config_map("back")),
        // Compaction removes the oldest revisions first (`scheduleCompaction`), and has not reached
        // this tombstone yet.
        tombstone(8, &key("compacted")),
        put(9, &key("no-object"), &config_map("no-object")),
        put(10, &key("no-object"), b"28"),
    ]);
    let (found, _) = get_objects(&file, &ObjectFilter::default(), GetOptions::default());
    let names: Vec<_> = found
        .iter()
        .map(|entry| &entry["metadata"]["name"])
        .collect();
    assert_eq!(names, ["back", "kept"]);
}

#[test]
fn undecodable_values_are_reported() {
    let valid = config_map("x");
    let newer = encode_envelope(
        "v1",
        "ConfigMap",
        &[bytes(1, &bytes(1, b"x")), number(99, 1)].concat(),
    );
    let StoredObject { object, unknown } =
        StoredObject::decode(&newer).expect("an object with an unknown field should decode");
    assert_eq!(
        (
            object["metadata"]["name"].as_str(),
            unknown.into_iter().collect::<Vec<_>>()
        ),
        (Some("x"), vec!["field 99 of ConfigMap".to_owned()])
    );
    let route = ObjectKind {
        api_version: "route.openshift.io/v1".to_owned(),
        kind: "Route".to_owned(),
    };
    for (value, expected) in [
        (
            valid[..valid.len() - 1].to_vec(),
            ObjectDecodeError::Malformed,
        ),
        (
            encode_envelope("route.openshift.io/v1", "Route", b""),
            ObjectDecodeError::UnknownKind(route),
        ),
        (
            b"k8s:enc:aescbc:v1:key7:\x00\xff".to_vec(),
            ObjectDecodeError::Encrypted(EncryptionHeader {
                provider: "aescbc".into(),
                key: "key7".into(),
            }),
        ),
        (b"{\"a\": 1}".to_vec(), ObjectDecodeError::NotAnObject),
        (
            br#"{"apiVersion":"a/v1","ki"#.to_vec(),
            ObjectDecodeError::Malformed,
        ),
        (b"28".to_vec(), ObjectDecodeError::NotAnObject),
        (Vec::new(), ObjectDecodeError::NotAnObject),
    ] {
        assert_eq!(
            StoredObject::decode(&value),
            Err(expected),
            "{:?}",
            String::from_utf8_lossy(&value)
        );
    }
}

#[test]
fn object_name_cannot_inject_into_message() {
    let file = db(vec![put(
        2,
        "/registry/secrets/x\nWarning: \"all\" is lost",
        &encode_envelope(
            "v1",
            "Secret",
            &bytes(1, &bytes(1, b"x\nWarning: \"all\" is lost")),
        ),
    )]);
    let (items, warnings) = get_objects(&file, &ObjectFilter::default(), GetOptions::default());
    assert!(
        items.is_empty() && !warnings[0].contains(['\n', '"']),
        "{warnings:?}"
    );
}

#[test]
fn unreadable_version_hides_older_versions() {
    const KEY: &str = "/registry/configmaps/a/x";
    let wanted = ObjectFilter {
        namespaces: ["a".to_owned()].into(),
        ..select_kind("cm")
    };
    let plain = config_map("x");
    for (newest, expected) in [
        (&b"k8s:enc:aescbc:v1:key7:\xff"[..], "encrypted"),
        (&plain[..9], "cannot be read"),
    ] {
        let history = [put(2, KEY, &plain), put(3, KEY, newest), tombstone(4, KEY)];
        let after = |writes: usize| db(history[..writes].to_vec());
        let (items, warnings) = get_objects(&after(2), &wanted, GetOptions::default());
        assert!(
            items.is_empty() && warnings[0].starts_with(expected),
            "{items:?} {warnings:?}"
        );
        assert_eq!(
            describe_objects(
                &diff_databases(&after(1), &after(2), &wanted)
                    .changed
                    .into_iter()
                    .map(|entry| entry.object)
                    .collect::<Vec<_>>()
            ),
            ["ConfigMap a/x"]
        );
        assert_eq!(
            describe_objects(&diff_databases(&after(2), &after(3), &wanted).removed),
            ["configmaps a/x"]
        );
    }
}

/// A finalizer can keep a deleted namespace for days, long after its objects are gone.
#[test]
fn terminating_namespace_does_not_count_as_match() {
    let namespace = |more: &[u8]| {
        encode_envelope(
            "v1",
            "Namespace",
            &bytes(1, &[&bytes(1, b"a"), more].concat()),
        )
    };
    let as_json = br#"{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"a","deletionTimestamp":"2026"}}"#;
    let (all, db_with) = (ObjectFilter::default(), |value: &[u8]| {
        db(vec![put(2, "/registry/namespaces/a", value)])
    });
    let active = db_with(&namespace(b""));
    assert!(build_index(&active, &all).has_live_object());
    for terminating in [
        db_with(&namespace(&bytes(9, &number(1, 7)))),
        db_with(as_json),
    ] {
        assert!(!build_index(&terminating, &all).has_live_object());
        assert!(
            get_objects(&terminating, &all, GetOptions::default()).1[0]
                .contains("already being deleted")
        );
        assert_eq!(diff_databases(&active, &terminating, &all).changed.len(), 1);
    }
}

fn custom_resource(spec: &str) -> Vec<u8> {
    format!(r#"{{"apiVersion":"example.com/v1","kind":"Widget","metadata":{{"name":"x"}},"spec":{spec}}}"#).into_bytes()
}

/// Go's `encoding/json` and Rust both write the shortest representation that round-trips.
#[test]
fn floats_round_trip_exactly() {
    let floats: Vec<f64> = (1..310).map(|i| f64::from(i).sqrt() * 3.7).collect();
    let (items, _) = get_from_values(&[&custom_resource(&format!("{floats:?}"))]);
    assert_eq!(items[0]["spec"], json!(floats));
}

/// Go's `encoding/json` accepts 10,000 levels (`maxNestingDepth`), but `serde_json` only 127 by
/// default.
#[test]
fn json_nested_beyond_limit_is_reported() {
    let deep = |levels: usize| {
        format!(
            "{}\"]}}[\"{}",
            "[".repeat(levels - 1),
            "]".repeat(levels - 1)
        )
    };
    let (items, warnings) = get_from_values(&[&custom_resource(&deep(MAX_DEPTH))]);
    assert_eq!(
        (items[0]["spec"].to_string(), warnings.as_str()),
        (deep(MAX_DEPTH), "")
    );
    let embedded = [
        bytes(1, &bytes(1, b"x")),
        bytes(2, &bytes(1, deep(9001).as_bytes())),
    ]
    .concat();
    for value in [
        custom_resource(&deep(9000)),
        encode_envelope("apps/v1", "ControllerRevision", &embedded),
    ] {
        let (items, warnings) = get_from_values(&[&value]);
        assert!(
            items.is_empty()
                && warnings.contains("it is nested 9000 levels deep, and the limit is 500"),
            "{warnings}"
        );
    }
}

/// Up to Kubernetes 1.24, `ObjectMeta` had `clusterName` as field 15. Go encodes it even when it is
/// empty.
#[test]
fn removed_kubernetes_field_is_decoded() {
    let with_cluster_name = |name: &str| {
        encode_envelope(
            "v1",
            "ConfigMap",
            &bytes(1, &[bytes(1, b"x"), bytes(15, name.as_bytes())].concat()),
        )
    };
    let (items, warnings) = get_from_values(&[&with_cluster_name(""), &with_cluster_name("old")]);
    assert_eq!(items[0]["metadata"], json!({"name": "x"}));
    assert_eq!(
        (&items[1]["metadata"]["clusterName"], warnings.as_str()),
        (&json!("old"), "")
    );
}

/// Truncates objects from a real etcd at every byte.
#[test]
fn truncated_value_is_decoded_or_reported() {
    let mut file = Vec::new();
    GzDecoder::new(&include_bytes!("../../etcd/tests/fixtures/objects/before.db.gz")[..])
        .read_to_end(&mut file)
        .unwrap();
    let index = build_index(&file, &ObjectFilter::default());
    for (_, entry) in index.objects() {
        let value = index.value(entry).unwrap();
        for truncated in
            ("k8s:enc:{\"apiVersion\"".len()..value.len()).map(|length| &value[..length])
        {
            assert_ne!(
                StoredObject::decode(truncated),
                Err(ObjectDecodeError::NotAnObject),
                "{}",
                String::from_utf8_lossy(truncated)
            );
        }
    }
}

#[test]
fn cbor_warning_does_not_suggest_encryption_keys() {
    let file = db([put(2, "/registry/example.com/orders/a/x", CBOR_VALUE)]);
    let by_labels = ObjectFilter {
        selector: Some("app=web".parse().unwrap()),
        ..ObjectFilter::default()
    };
    let (objects, warnings) = get_objects(&file, &ObjectFilter::default(), GetOptions::default());
    assert!(objects.is_empty());
    for message in [
        warnings.join("\n"),
        build_index(&file, &by_labels).warnings.join("\n"),
    ] {
        assert!(message.contains("stored in CBOR"), "{message}");
        assert!(message.contains("CBORServingAndStorage"), "{message}");
        assert!(message.contains("a/x"), "{message}");
        assert!(!message.contains("--encryption-config"), "{message}");
    }
}
