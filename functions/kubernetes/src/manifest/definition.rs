//! The definitions of custom resources. The API server stores them as `v1beta1`, which is shorter
//! (kubernetes/kubernetes#82292), but since 1.22 accepts only `v1`.

use serde_json::{Map, Value, json};

use crate::json::{items, objects_mut};

pub(crate) const STORED: &str = "apiextensions.k8s.io/v1beta1";
const ACCEPTED: &str = "apiextensions.k8s.io/v1";

/// What `v1beta1` says once if it is the same for all versions, and its name in each version.
const OF_ALL: [(&str, &str); 4] = [
    ("additionalPrinterColumns", "additionalPrinterColumns"),
    ("selectableFields", "selectableFields"),
    ("subresources", "subresources"),
    ("validation", "schema"),
];
const OF_WEBHOOK: [(&str, &str); 2] = [
    ("conversionReviewVersions", "conversionReviewVersions"),
    ("webhookClientConfig", "clientConfig"),
];

/// The most bytes that are copied into the versions. The API server takes 3 MB.
const LARGEST: usize = 16 << 20;

/// Converts a stored definition into the form that is accepted, unless that is far too large to be
/// accepted.
pub(crate) fn convert(definition: &mut Map<String, Value>) {
    let spec = definition.get("spec").unwrap_or(&Value::Null);
    let bytes: usize = OF_ALL
        .iter()
        .map(|(name, _)| spec[name].to_string().len())
        .sum();
    if bytes.saturating_mul(spec["versions"].as_array().map_or(1, Vec::len)) > LARGEST {
        return;
    }
    definition.insert("apiVersion".to_owned(), ACCEPTED.into());
    let Some(Value::Object(spec)) = definition.get_mut("spec") else {
        return;
    };
    // Before Kubernetes 1.11, a definition had a single version.
    let single = json!([{"name": spec.remove("version"), "served": true, "storage": true}]);
    let of_all = take_renamed(spec, &OF_ALL);
    for version in objects_mut(Some(spec.entry("versions").or_insert(single))) {
        version.extend(of_all.clone());
        for column in objects_mut(version.get_mut("additionalPrinterColumns")) {
            let path = take_renamed(column, &[("JSONPath", "jsonPath")]);
            column.extend(path);
        }
    }
    if let Some(Value::Object(conversion)) = spec.get_mut("conversion") {
        let webhook = take_renamed(conversion, &OF_WEBHOOK);
        if !webhook.is_empty() {
            conversion.insert("webhook".to_owned(), webhook.into());
        }
    }
}

/// A definition that was first made as `v1beta1` keeps unknown fields everywhere, and needs no
/// schema. `v1` forbids both (`validatePreserveUnknownFields` and `requireOpenAPISchema` in
/// `apiextensions/validation`). So each part of each schema says it instead: otherwise the API
/// server would drop those fields from the objects. Returns whether that was needed.
pub(crate) fn keep_unknown_fields(definition: &mut Map<String, Value>) -> bool {
    let is_accepted = definition
        .get("apiVersion")
        .is_some_and(|version| version == ACCEPTED);
    if !is_accepted {
        return false;
    }
    let Some(Value::Object(spec)) = definition.get_mut("spec") else {
        return false;
    };
    if spec.get("preserveUnknownFields") != Some(&Value::Bool(true)) {
        return false;
    }
    spec.remove("preserveUnknownFields");
    for version in objects_mut(spec.get_mut("versions")) {
        let mut root = take_root_schema(version);
        root.insert("type".to_owned(), "object".into());
        // The API server itself knows the metadata, and a schema may say almost nothing about them.
        if let Some(Value::Object(properties)) = root.get_mut("properties") {
            properties.remove("metadata");
        }
        keep_all(&mut root);
        version.insert("schema".to_owned(), json!({"openAPIV3Schema": root}));
    }
    true
}

/// Takes the schema out of a version. It is empty if the version has none.
fn take_root_schema(version: &mut Map<String, Value>) -> Map<String, Value> {
    let mut schema = version.remove("schema").unwrap_or_default();
    match schema.get_mut("openAPIV3Schema").map(Value::take) {
        Some(Value::Object(root)) => root,
        _ => Map::new(),
    }
}

/// Whether the objects of this version have the subresource `status`, in either form of the
/// definition.
pub(crate) fn has_status(definition: &Value, api_version: &str) -> bool {
    let spec = &definition["spec"];
    let name = api_version.rsplit('/').next();
    let version = items(&spec["versions"])
        .iter()
        .find(|version| version["name"].as_str() == name);
    version
        .into_iter()
        .chain([spec])
        .any(|part| part["subresources"]["status"].is_object())
}

/// Makes a schema and all its parts keep unknown fields. A part without a type must say it too, and
/// a list needs a schema for its items.
fn keep_all(schema: &mut Map<String, Value>) {
    match schema.get("type").and_then(Value::as_str) {
        Some("array") => {
            schema.entry("items").or_insert_with(|| json!({}));
        }
        None if schema.contains_key("x-kubernetes-int-or-string") => {}
        None | Some("object") => {
            schema.insert(
                "x-kubernetes-preserve-unknown-fields".to_owned(),
                true.into(),
            );
        }
        Some(_) => {}
    }
    for (name, part) in schema {
        match (name.as_str(), part) {
            ("properties", Value::Object(parts)) => {
                parts
                    .values_mut()
                    .filter_map(Value::as_object_mut)
                    .for_each(keep_all);
            }
            ("items" | "additionalProperties", Value::Object(part)) => keep_all(part),
            _ => {}
        }
    }
}

/// Takes these fields out of an object, under their new names.
fn take_renamed(object: &mut Map<String, Value>, names: &[(&str, &str)]) -> Map<String, Value> {
    names
        .iter()
        .filter_map(|(old, new)| Some(((*new).to_owned(), object.remove(*old)?)))
        .collect()
}
