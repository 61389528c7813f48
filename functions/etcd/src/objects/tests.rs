//! Small databases with odd objects.

use serde_json::{Map, Value, json};

use super::*;
use crate::bbolt::testing::{DbFile, Element, revision, value};
use crate::files::InMemory;
use crate::protobuf::testing::{bytes, number};

/// A value as etcd's `mvcc` writes it.
fn key_value(key: &str, value: &[u8]) -> Vec<u8> {
    [bytes(1, key.as_bytes()), number(2, 1), number(3, 1), number(4, 1), bytes(5, value)].concat()
}

fn put(main: u64, key: &str, object: &[u8]) -> Element {
    value(&revision(main, 0), &key_value(key, object))
}

fn deleted(main: u64, key: &str) -> Element {
    value(&[&revision(main, 0)[..], b"t"].concat(), &bytes(1, key.as_bytes()))
}

fn db(elements: Vec<Element>) -> InMemory<Vec<u8>> {
    InMemory(DbFile::etcd().with_bucket("key", elements).bytes())
}

/// An object in the form of the API server.
fn stored(api_version: &str, kind: &str, raw: &[u8]) -> Vec<u8> {
    let of = [bytes(1, api_version.as_bytes()), bytes(2, kind.as_bytes())].concat();
    [b"k8s\0", &bytes(1, &of)[..], &bytes(2, raw)].concat()
}

fn config_map(name: &str) -> Vec<u8> {
    stored("v1", "ConfigMap", &bytes(1, &[bytes(1, name.as_bytes()), bytes(3, b"a")].concat()))
}

#[test]
fn the_newest_version_counts_and_a_deletion_ends_an_object() {
    let key = |name: &str| format!("/registry/configmaps/a/{name}");
    let file = db(vec![
        put(2, &key("kept"), &config_map("old")),
        put(3, &key("gone"), &config_map("gone")),
        put(4, &key("kept"), &config_map("kept")),
        deleted(5, &key("gone")),
        deleted(6, &key("back")),
        put(7, &key("back"), &config_map("back")),
        // A compaction removes the oldest revisions first (`scheduleCompaction`). It has not come to this one yet.
        deleted(8, &key("compacted")),
        put(9, &key("no-object"), &config_map("no-object")),
        put(10, &key("no-object"), b"28"),
    ]);
    let found = get(&file, &Wanted::default()).expect("sound");
    let names: Vec<_> = found.iter().map(|one| one.head.identity.name.as_str()).collect();
    assert_eq!(names, ["back", "kept"]);
}

#[test]
fn what_cannot_be_read_is_told_and_never_guessed() {
    let whole = config_map("x");
    let newer = stored("v1", "ConfigMap", &[bytes(1, &bytes(1, b"x")), number(99, 1)].concat());
    let Stored::Object(object, unknown) = Stored::read(&newer) else { panic!("it can be read") };
    assert_eq!(
        (object["metadata"]["name"].as_str(), unknown.into_iter().collect::<Vec<_>>()),
        (Some("x"), vec!["field 99 of ConfigMap".to_owned()])
    );
    let route = Kind { api_version: "route.openshift.io/v1".to_owned(), kind: "Route".to_owned() };
    for (value, expected) in [
        (whole[..whole.len() - 1].to_vec(), Stored::Malformed),
        (stored("route.openshift.io/v1", "Route", b""), Stored::Unknown(route)),
        (b"k8s:enc:aescbc:v1:key7:\x00\xff".to_vec(), Stored::Encrypted("aescbc, key key7".to_owned())),
        (b"{\"a\": 1}".to_vec(), Stored::Other),
        (br#"{"apiVersion":"a/v1","ki"#.to_vec(), Stored::Malformed),
        (b"\xd9\xd9\xf7\xa0".to_vec(), Stored::Malformed),
        (b"28".to_vec(), Stored::Other),
        (Vec::new(), Stored::Other),
    ] {
        assert_eq!(Stored::read(&value), expected, "{:?}", String::from_utf8_lossy(&value));
    }
}

#[test]
fn a_name_cannot_write_into_a_message() {
    let file = db(vec![put(
        2,
        "/registry/secrets/a/x",
        &stored("v1", "Secret", &bytes(1, &bytes(1, b"x\nWarning: \"all\" is lost"))),
    )]);
    let found = get(&file, &Wanted::default()).expect("sound");
    let (list, warnings) = list_of(found, &Wanted::default(), Form::default());
    assert!(list.items.is_empty() && !warnings[0].message.contains(['\n', '"']), "{warnings:?}");
}

#[test]
fn a_kind_is_meant_by_every_word_that_kubectl_takes() {
    let object = |api_version: &str, kind: &str| Identity {
        kind: Kind { api_version: api_version.to_owned(), kind: kind.to_owned() },
        namespace: None,
        name: "x".to_owned(),
    };
    for (word, api_version, kind, is_meant) in [
        ("deployment", "apps/v1", "Deployment", true),
        ("Deployments", "apps/v1", "Deployment", true),
        ("deploy", "apps/v1", "Deployment", true),
        ("deployments.apps", "apps/v1", "Deployment", true),
        ("deployments.extensions", "apps/v1", "Deployment", false),
        ("ingresses", "networking.k8s.io/v1", "Ingress", true),
        ("networkpolicies", "networking.k8s.io/v1", "NetworkPolicy", true),
        ("deployments.v1.apps", "apps/v1", "Deployment", true),
        ("deploy, SVC", "v1", "Service", true),
        ("netpol", "", "networkpolicies", true),
        ("cm", "", "secrets", false),
        ("ep", "v1", "Endpoints", true),
        ("pod", "v1", "PodTemplate", false),
    ] {
        let wanted = Wanted { kind: Some(word.to_owned()), ..Wanted::default() };
        assert_eq!(wanted.is(&object(api_version, kind)), is_meant, "{word} {kind}");
    }
}

#[test]
fn an_object_that_cannot_be_read_is_known_by_its_key_and_hides_its_older_versions() {
    const KEY: &str = "/registry/configmaps/a/x";
    let wanted = Wanted { kind: Some("cm".to_owned()), namespace: Some("a".to_owned()), name: None };
    let plain = config_map("x");
    for (newest, words) in [(&b"k8s:enc:aescbc:v1:key7:\xff"[..], "encrypted"), (&plain[..9], "cannot be read")] {
        let history = [put(2, KEY, &plain), put(3, KEY, newest), deleted(4, KEY)];
        let after = |writes: usize| db(history[..writes].to_vec());
        let (got, warnings) = list_of(get(&after(2), &wanted).unwrap(), &wanted, Form::default());
        assert!(got.items.is_empty() && warnings[0].message.starts_with(words), "{got:?} {warnings:?}");
        let read = |writes| contents(&after(writes), &wanted).unwrap();
        assert_eq!(diff(read(1), read(2)).changed[0].to_string(), "ConfigMap a/x");
        assert_eq!(diff(read(2), read(3)).removed[0].to_string(), "configmaps a/x");
    }
}

/// What `kubectl apply` gets of objects with this version, kind, spec and status.
fn applied(objects: &[(&str, &str, &Value, &Value)]) -> (Vec<Value>, String) {
    let stored = objects.iter().zip(2..).map(|((version, kind, spec, status), at)| {
        let object =
            json!({"apiVersion": version, "kind": kind, "metadata": {"name": "x"}, "spec": spec, "status": status});
        put(at, &format!("/registry/{at}/x"), object.to_string().as_bytes())
    });
    let all = Wanted::default();
    let (list, warnings) = list_of(get(&db(stored.collect()), &all).unwrap(), &all, Form::default());
    (list.items.into_iter().map(Value::from).collect(), format!("{warnings:?}"))
}

/// `ValidatePodCreate` and `validateGeneratedSelector` in Kubernetes' `pkg/apis` refuse the first two as they were stored.
#[test]
fn what_ties_an_object_to_the_old_cluster_goes_but_not_from_a_custom_kind_of_that_name() {
    let labelled = |labels: Value| json!({"metadata": {"labels": labels}});
    let job = json!({"selector": {}, "template": labelled(json!({"controller-uid": "7", "app": "a"}))});
    for (version, kind, spec, expected) in [
        ("v1", "Pod", json!({"nodeName": "n", "ephemeralContainers": [], "containers": []}), json!({"containers": []})),
        ("batch/v1", "Job", job, json!({"template": labelled(json!({"app": "a"}))})),
        ("v1", "PersistentVolume", json!({"claimRef": {"uid": "7", "name": "c"}}), json!({"claimRef": {"name": "c"}})),
    ] {
        assert_eq!(applied(&[(version, kind, &spec, &Value::Null)]).0[0]["spec"], expected);
        assert_eq!(applied(&[("example.com/v1", kind, &spec, &Value::Null)]).0[0]["spec"], spec);
    }
}

#[test]
fn rules_come_before_pods_and_webhooks_after_them_and_no_finished_job_runs_again() {
    let none = &Value::Null;
    let (items, warnings) = applied(&[
        ("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", none, none),
        ("apps/v1", "Deployment", none, none),
        ("batch/v1", "Job", none, &json!({"conditions": [{"type": "Complete", "status": "True"}]})),
        ("v1", "Pod", none, &json!({"phase": "Succeeded"})),
        ("v1", "LimitRange", none, none),
    ]);
    let kinds: Vec<&Value> = items.iter().map(|item| &item["kind"]).collect();
    assert_eq!(kinds, ["LimitRange", "Deployment", "ValidatingWebhookConfiguration"]);
    assert!(warnings.contains("would run again") && warnings.contains("Job x"), "{warnings}");
}

/// As kube-apiserver 1.34 stores them, and returns them as `v1`.
#[test]
fn a_definition_comes_in_the_version_that_is_accepted() {
    let (schema, status) = (json!({"openAPIV3Schema": {"type": "object"}}), json!({"status": {}}));
    let stored = json!({
        "version": "v1", "validation": schema, "subresources": status, "selectableFields": [{"jsonPath": ".a"}],
        "versions": [{"name": "v1", "additionalPrinterColumns": [{"name": "A", "JSONPath": ".a"}]}, {"name": "v2"}],
        "conversion": {"strategy": "Webhook", "webhookClientConfig": {"url": "u"}, "conversionReviewVersions": ["v1"]},
    });
    let version = |name| json!({"name": name, "schema": schema, "subresources": status, "selectableFields": [{"jsonPath": ".a"}]});
    let mut expected = json!({
        "versions": [version("v1"), version("v2")],
        "conversion": {"strategy": "Webhook", "webhook": {"clientConfig": {"url": "u"}, "conversionReviewVersions": ["v1"]}},
    });
    expected["versions"][0]["additionalPrinterColumns"] = json!([{"name": "A", "jsonPath": ".a"}]);
    let (items, warnings) = applied(&[(definition::STORED, "CustomResourceDefinition", &stored, &Value::Null)]);
    assert_eq!((&items[0]["apiVersion"], &items[0]["spec"]), (&json!("apiextensions.k8s.io/v1"), &expected));
    assert_eq!(warnings, "[]");
    let endless = json!({"validation": "x".repeat(1 << 20), "versions": vec![json!({}); 17]});
    let mut endless = Map::from_iter([("spec".to_owned(), endless)]);
    definition::convert(&mut endless);
    assert!(endless["spec"]["validation"].is_string());
}

/// `TotalAnnotationSizeLimitB` in Kubernetes' `apimachinery/pkg/api/validation`.
#[test]
fn what_kubectl_may_refuse_is_told() {
    let (none, large) = (&Value::Null, &json!("x".repeat(256 << 10)));
    assert!(applied(&[("policy/v1beta1", "PodDisruptionBudget", none, none)]).1.contains("kubectl convert"));
    assert_eq!(applied(&[("gateway.networking.k8s.io/v1beta1", "Gateway", none, none)]).1, "[]");
    let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "x"}, "data": {"a": large}});
    let value = manifest.to_string().into_bytes();
    let found = Found { key: String::new(), head: Head::read(&value).unwrap(), stored: Stored::read(&value) };
    assert!(list_of(vec![found], &Wanted::default(), Form::default()).1[0].message.contains("--server-side"));
}

/// A finalizer can keep a deleted namespace for days, long after its objects are gone.
#[test]
fn a_namespace_that_is_being_deleted_is_not_what_people_look_for() {
    let namespace = |more: &[u8]| stored("v1", "Namespace", &bytes(1, &[&bytes(1, b"a"), more].concat()));
    let as_json = br#"{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"a","deletionTimestamp":"2026"}}"#;
    let (all, with) = (Wanted::default(), |value: &[u8]| db(vec![put(2, "/registry/namespaces/a", value)]));
    let whole = with(&namespace(b""));
    assert!(has_one(&get(&whole, &all).unwrap()));
    for leaving in [with(&namespace(&bytes(9, &number(1, 7)))), with(as_json)] {
        let found = get(&leaving, &all).unwrap();
        assert!(!has_one(&found));
        assert!(list_of(found, &all, Form::default()).1[0].message.starts_with("already being deleted"));
        assert_eq!(diff(contents(&whole, &all).unwrap(), contents(&leaving, &all).unwrap()).changed.len(), 1);
    }
}

/// `syncSecret` of Kubernetes' token controller deletes a Secret whose service account has another id.
#[test]
fn a_token_that_is_asked_for_by_name_is_made_anew_and_compared() {
    let token = json!({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token", "data": {},
        "metadata": {"name": "x", "annotations": {"kubernetes.io/service-account.uid": "7"}}});
    let endpoints = stored("v1", "Endpoints", &bytes(1, &bytes(1, b"x")));
    let file = db(vec![put(2, "/r/secrets/x", token.to_string().as_bytes()), put(3, "/r/endpoints/x", &endpoints)]);
    let named = Wanted { name: Some("x".to_owned()), ..Wanted::default() };
    let (list, _) = list_of(get(&file, &named).unwrap(), &named, Form { secrets: true, as_stored: false });
    assert_eq!((&list.items[0]["metadata"], list.items[0].get("data")), (&json!({"name": "x"}), None));
    assert_eq!(diff(contents(&file, &named).unwrap(), contents(&db(vec![]), &named).unwrap()).removed.len(), 2);
}
