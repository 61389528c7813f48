//! Reads Kubernetes objects stored in the API server's format, before and after a namespace was
//! deleted. The ground truth is the JSON that the stored bytes were generated from.

use std::path::Path;
use std::sync::Arc;

use etcd_backup_contract::objects::Named;
use etcd_backup_etcd::files::{self, DataError, ReadOnlyFile};
use etcd_backup_etcd::{EtcdDatabase, InspectionDepth, mount_and_inspect};
use etcd_backup_kubernetes::{DiffDetail, GetOptions, ObjectFilter, ObjectIndex, diff};
use serde_json::{Map, Value, json};

use crate::image::{VolumeImage, fixtures};

const FIXTURE_DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/objects");

fn open_db(image: &str) -> Box<dyn ReadOnlyFile> {
    let image = VolumeImage::open(&Path::new(FIXTURE_DIR).join(image));
    let (inspected, files) = mount_and_inspect(Arc::new(image), InspectionDepth::Shallow)
        .expect("the inspection should run");
    let files = files.expect("the image should mount");
    EtcdDatabase::open(
        files.as_ref(),
        &inspected.data_dir.expect("a data directory should exist"),
    )
    .expect("the db should open")
    .into_file()
}

fn ground_truth() -> Value {
    serde_json::from_slice(
        &std::fs::read(format!("{FIXTURE_DIR}/truth.json")).expect("the file should be readable"),
    )
    .expect("the JSON should parse")
}

/// Returns the objects in the given sections of `truth.json`, by etcd key.
fn expected_objects(sections: &[&str]) -> Map<String, Value> {
    let truth = ground_truth();
    sections
        .iter()
        .flat_map(|name| {
            truth[name]
                .as_object()
                .expect("the section should be an object")
                .clone()
        })
        .collect()
}

fn namespace_filter(namespace: &str) -> ObjectFilter {
    ObjectFilter {
        namespaces: [namespace.to_owned()].into(),
        ..ObjectFilter::default()
    }
}

const AS_STORED: GetOptions = GetOptions {
    secrets: true,
    as_stored: true,
};

fn build_index(db: Box<dyn ReadOnlyFile>, wanted: &ObjectFilter) -> ObjectIndex {
    ObjectIndex::from_database(db, wanted).expect("the db should be readable")
}

/// Returns the selected objects and any warnings.
fn get_objects(
    db: Box<dyn ReadOnlyFile>,
    wanted: &ObjectFilter,
    form: GetOptions,
) -> (Vec<Value>, Vec<String>) {
    let mut items = Vec::new();
    let warnings = build_index(db, wanted).get(form, |object| {
        items.push(object.into());
        Ok::<_, DataError>(())
    });
    (
        items,
        warnings
            .expect("the objects should be readable")
            .iter()
            .map(ToString::to_string)
            .collect(),
    )
}

fn sorted(objects: impl IntoIterator<Item = Value>) -> Vec<String> {
    let mut texts: Vec<String> = objects
        .into_iter()
        .map(|object| object.to_string())
        .collect();
    texts.sort();
    texts
}

#[test]
fn every_object_round_trips() {
    let mut all = expected_objects(&["deleted", "kept"]);
    all.extend(
        expected_objects(&["changed"])
            .into_iter()
            .map(|(key, versions)| (key, versions[0].clone())),
    );
    let (found, warnings) = get_objects(
        open_db("before.img.zst"),
        &ObjectFilter::default(),
        AS_STORED,
    );
    assert_eq!(sorted(found), sorted(all.into_values()));
    let encrypted: Vec<String> = serde_json::from_value(ground_truth()["encrypted"].clone())
        .expect("the encrypted keys should be listed");
    let [warning] = warnings.as_slice() else {
        panic!("{warnings:?}")
    };
    assert!(
        warning.contains("(kms, key key1)") && encrypted.iter().all(|key| warning.contains(key)),
        "{warning}"
    );
}

#[test]
fn namespace_filter_returns_exactly_its_objects() {
    let objects_in =
        |image| get_objects(open_db(image), &namespace_filter("payments"), AS_STORED).0;
    assert_eq!(
        sorted(objects_in("before.img.zst")),
        sorted(expected_objects(&["deleted"]).into_values())
    );
    assert!(objects_in("after.img.zst").is_empty());
}

#[test]
fn diff_reports_deleted_and_changed_objects() {
    let read = |image| {
        build_index(open_db(image), &ObjectFilter::default())
            .into_digests()
            .expect("the objects should be readable")
    };
    let differences = diff(
        read("before.img.zst"),
        read("after.img.zst"),
        DiffDetail::Names,
        Vec::new(),
    )
    .expect("the diff should succeed");
    let names = |list: &[Named]| {
        list.iter()
            .map(|object| format!("{} {}", object.kind, object.name))
            .collect::<Vec<String>>()
    };
    let changed: Vec<Named> = differences
        .changed
        .into_iter()
        .map(|change| change.object)
        .collect();
    assert_eq!(names(&changed), ["ConfigMap kept"]);
    assert_eq!(names(&differences.added), [""; 0]);
    // Subtract 2 for the `ReplicaSet` and its Pod, which are omitted because they belong to the
    // Deployment. Add 1 for the encrypted Secret, which was also deleted.
    assert_eq!(
        differences.removed.len(),
        expected_objects(&["deleted"]).len() - 2 + 1,
        "{:?}",
        names(&differences.removed)
    );
}

#[test]
fn manifests_omit_server_assigned_fields() {
    let (all, warnings) = get_objects(
        open_db("before.img.zst"),
        &namespace_filter("payments"),
        GetOptions {
            secrets: true,
            as_stored: false,
        },
    );
    let kinds: Vec<&str> = all
        .iter()
        .map(|item| item["kind"].as_str().expect("the item should have a kind"))
        .collect();
    assert_eq!(
        kinds[..4],
        ["Namespace", "ServiceAccount", "Secret", "ConfigMap"]
    );
    let text = json!(all).to_string();
    for trace in [
        "uid",
        "creationTimestamp",
        "managedFields",
        "status",
        "100.64.12.7",
        "ReplicaSet",
    ] {
        assert!(!text.contains(&format!("\"{trace}\"")), "{trace}: {text}");
    }
    for fragment in [
        "encrypted at rest (kms, key key1)",
        "PersistentVolumeClaim payments/checkout-data",
        "ReplicaSet payments/",
    ] {
        assert!(
            warnings.iter().any(|warning| warning.contains(fragment)),
            "{fragment}: {warnings:#?}"
        );
    }
}

#[test]
fn kinds_and_namespaces_are_counted() {
    let counts = build_index(open_db("before.img.zst"), &namespace_filter("payments")).counts();
    let objects: u64 = counts.iter().map(|row| row.count).sum();
    assert_eq!(
        objects,
        expected_objects(&["deleted"]).len() as u64 + 1,
        "the count should include the encrypted Secret"
    );
    assert!(
        counts
            .iter()
            .all(|row| !row.kind.is_empty() && row.bytes > 0),
        "{counts:?}"
    );
}

/// These fixtures hold no Kubernetes objects, although some values begin with the same bytes as an
/// object. The total is compared with `etcdutl snapshot status` only from 3.6 on, because that is
/// when the command began to count only live keys.
#[test]
fn keys_are_counted_for_every_etcd_version() {
    for fixture in fixtures()
        .into_iter()
        .filter(|fixture| fixture.ground_truth["export"]["revision"].is_number())
    {
        let (inspected, files) =
            mount_and_inspect(Arc::new(fixture.image()), InspectionDepth::Shallow)
                .expect("the inspection should run");
        let db = EtcdDatabase::open(
            files.expect("the image should mount").as_ref(),
            &inspected.data_dir.expect("a data directory should exist"),
        );
        let counts = build_index(
            db.expect("the db should open").into_file(),
            &ObjectFilter::default(),
        )
        .counts();
        assert!(
            !counts.is_empty() && counts.iter().all(|row| row.api_version.is_empty()),
            "{}",
            fixture.name
        );
        if fixture
            .text("etcd_version")
            .expect("the version should be recorded")
            >= "3.6"
        {
            let keys = counts.iter().map(|row| row.count).sum();
            assert_eq!(Some(keys), fixture.number("total_keys"), "{}", fixture.name);
        }
    }
}

/// `OBJECTS` names a directory with the public round-trip data of kubernetes/api: a `.json` file
/// per object, and `kinds.db`, which stores all of them.
#[test]
#[ignore = "needs Kubernetes' own test data, which are not in the repository"]
fn each_public_object_matches_its_json() {
    let directory = std::env::var_os("OBJECTS").expect("OBJECTS should name a directory");
    let bytes =
        std::fs::read(Path::new(&directory).join("kinds.db")).expect("the db should be readable");
    let (all, _) = get_objects(
        Box::new(VecFile(bytes)),
        &ObjectFilter::default(),
        AS_STORED,
    );
    assert!(all.len() >= 127, "{}", all.len());
    for object in all {
        let text = |name: &str| object[name].as_str().expect("the field should be a string");
        let group = if text("apiVersion").contains('/') {
            ""
        } else {
            "core."
        };
        let name = format!(
            "{group}{}.{}.json",
            text("apiVersion").replace('/', "."),
            text("kind")
        );
        let json = std::fs::read(Path::new(&directory).join(&name)).expect(&name);
        assert_eq!(
            object,
            serde_json::from_slice::<Value>(&json).expect("the JSON should parse"),
            "{name}"
        );
    }
}

struct VecFile(Vec<u8>);

impl ReadOnlyFile for VecFile {
    fn size(&self) -> u64 {
        self.0.len() as u64
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), files::DataError> {
        let from = usize::try_from(offset).expect("the offset should fit");
        into.copy_from_slice(&self.0[from..from + into.len()]);
        Ok(())
    }

    fn prefetch(&self, _: &[std::ops::Range<u64>]) {}
}
