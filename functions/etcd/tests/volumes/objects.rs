//! Kubernetes' objects in an etcd that a real API server could have written, before and after somebody deleted a
//! namespace. The truth is the JSON that the stored bytes were made from.

use std::path::Path;
use std::sync::Arc;

use etcd_backup_etcd::files::{self, File};
use etcd_backup_etcd::objects::{Form, Found, Stored, Wanted, contents, diff, get, list, list_of};
use etcd_backup_etcd::{Database, Depth, mount_and_examine};
use serde_json::{Map, Value, json};

use crate::image::{Image, fixtures};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/objects");

fn db(image: &str) -> Box<dyn File> {
    let image = Image::open(&Path::new(FOLDER).join(image));
    let (examined, files) = mount_and_examine(Arc::new(image), Depth::Shallow).expect("it can be read");
    let files = files.expect("a file system");
    Database::open(files.as_ref(), &examined.data_dir.expect("a data directory")).expect("a db").into_file()
}

fn truth() -> Value {
    serde_json::from_slice(&std::fs::read(format!("{FOLDER}/truth.json")).expect("a file")).expect("JSON")
}

/// The objects that `truth.json` has under these names, by key.
fn expected(of: &[&str]) -> Map<String, Value> {
    let truth = truth();
    of.iter().flat_map(|name| truth[name].as_object().expect("objects").clone()).collect()
}

fn of_namespace(namespace: &str) -> Wanted {
    Wanted { namespace: Some(namespace.to_owned()), ..Wanted::default() }
}

fn object(found: &Found) -> Value {
    match &found.stored {
        Stored::Object(object, unknown) if unknown.is_empty() => object.clone().into(),
        other => panic!("{}: {other:?}", found.key),
    }
}

#[test]
fn every_object_is_read_as_it_was_stored() {
    let mut all = expected(&["deleted", "kept"]);
    all.extend(expected(&["changed"]).into_iter().map(|(key, versions)| (key, versions[0].clone())));
    let sealed: Vec<String> = serde_json::from_value(truth()["encrypted"].clone()).expect("keys");
    for found in get(db("before.img.zst").as_ref(), &Wanted::default()).expect("sound") {
        if sealed.contains(&found.key) {
            assert!(matches!(&found.stored, Stored::Encrypted(by) if by == "kms, key key1"), "{found:?}");
        } else {
            assert_eq!(Some(object(&found)), all.remove(&found.key), "{}", found.key);
        }
    }
    assert_eq!(all.keys().collect::<Vec<_>>(), [""; 0], "these were not found");
}

#[test]
fn a_namespace_comes_with_all_that_was_in_it_and_nothing_else() {
    let deleted = expected(&["deleted"]);
    let found = get(db("before.img.zst").as_ref(), &of_namespace("payments")).expect("sound");
    let keys: Vec<&String> = found.iter().map(|one| &one.key).filter(|key| !key.ends_with("/sealed")).collect();
    assert_eq!(keys, deleted.keys().collect::<Vec<_>>());
    assert_eq!(get(db("after.img.zst").as_ref(), &of_namespace("payments")).expect("sound"), []);
}

#[test]
fn what_was_deleted_and_changed_is_told() {
    let read = |image| contents(db(image).as_ref(), &Wanted::default()).expect("sound");
    let differences = diff(read("before.img.zst"), read("after.img.zst"));
    let names = |list: &[_]| list.iter().map(ToString::to_string).collect::<Vec<String>>();
    assert_eq!(names(&differences.changed), ["ConfigMap catalog/kept"]);
    assert_eq!(names(&differences.added), [""; 0]);
    // The ReplicaSet and its Pod belong to the Deployment. The encrypted Secret is gone too.
    assert_eq!(differences.removed.len(), expected(&["deleted"]).len() - 2 + 1, "{:?}", names(&differences.removed));
}

#[test]
fn what_kubectl_applies_has_no_trace_of_the_old_cluster() {
    let wanted = of_namespace("payments");
    let found = get(db("before.img.zst").as_ref(), &wanted).expect("sound");
    let (all, warnings) = list_of(found, &wanted, Form { secrets: true, as_stored: false });
    let kinds: Vec<&str> = all.items.iter().map(|item| item["kind"].as_str().expect("a kind")).collect();
    assert_eq!(kinds[..4], ["Namespace", "ServiceAccount", "Secret", "ConfigMap"]);
    let text = json!(all).to_string();
    for trace in ["uid", "creationTimestamp", "managedFields", "status", "volumeName", "100.64.12.7", "ReplicaSet"] {
        assert!(!text.contains(&format!("\"{trace}\"")), "{trace}: {text}");
    }
    let told: Vec<String> = warnings.iter().map(ToString::to_string).collect();
    for words in
        ["encrypted at rest (kms, key key1)", "PersistentVolumeClaim payments/checkout-data", "ReplicaSet payments/"]
    {
        assert!(told.iter().any(|warning| warning.contains(words)), "{words}: {told:#?}");
    }
}

#[test]
fn kinds_and_namespaces_are_counted() {
    let counts = list(db("before.img.zst").as_ref(), &of_namespace("payments")).expect("sound");
    let objects: u64 = counts.values().map(|count| count.objects).sum();
    assert_eq!(objects, expected(&["deleted"]).len() as u64 + 1, "with the encrypted Secret");
    assert!(counts.iter().all(|((kind, _), count)| !kind.kind.is_empty() && count.bytes > 0), "{counts:?}");
}

/// None of them has an object of Kubernetes, though some values begin like one. Since 3.6, `etcdutl snapshot status`
/// counts the keys that are not deleted.
#[test]
fn the_keys_of_every_etcd_are_read() {
    for fixture in fixtures().into_iter().filter(|fixture| fixture.truth["export"]["revision"].is_number()) {
        let (examined, files) = mount_and_examine(Arc::new(fixture.image()), Depth::Shallow).expect("it can be read");
        let db = Database::open(files.expect("ext4").as_ref(), &examined.data_dir.expect("a data directory"));
        let counts = list(db.expect("a db").into_file().as_ref(), &Wanted::default()).expect("sound");
        assert!(!counts.is_empty() && counts.keys().all(|(kind, _)| kind.api_version.is_empty()), "{}", fixture.name);
        if fixture.text("etcd_version").expect("a version") >= "3.6" {
            let keys = counts.values().map(|count| count.objects).sum();
            assert_eq!(Some(keys), fixture.number("total_keys"), "{}", fixture.name);
        }
    }
}

/// `OBJECTS` is a folder with public round-trip data of kubernetes/api: a `.json` of each object, and `kinds.db`, in which
/// all are stored.
#[test]
#[ignore = "needs Kubernetes' own test data, which are not in the repository"]
fn each_public_object_is_read_as_its_json() {
    let folder = std::env::var_os("OBJECTS").expect("OBJECTS names the folder");
    let bytes = std::fs::read(Path::new(&folder).join("kinds.db")).expect("a db");
    let all = get(&Held(bytes), &Wanted::default()).expect("sound");
    assert!(all.len() >= 127, "{}", all.len());
    for found in all {
        let object = object(&found);
        let text = |name: &str| object[name].as_str().expect("text");
        let group = if text("apiVersion").contains('/') { "" } else { "core." };
        let name = format!("{group}{}.{}.json", text("apiVersion").replace('/', "."), text("kind"));
        let json = std::fs::read(Path::new(&folder).join(&name)).expect(&name);
        assert_eq!(object, serde_json::from_slice::<Value>(&json).expect("JSON"), "{name}");
    }
}

struct Held(Vec<u8>);

impl File for Held {
    fn size(&self) -> u64 {
        self.0.len() as u64
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), files::Fault> {
        let from = usize::try_from(offset).expect("small");
        into.copy_from_slice(&self.0[from..from + into.len()]);
        Ok(())
    }

    fn prefetch(&self, _: &[std::ops::Range<u64>]) {}
}
