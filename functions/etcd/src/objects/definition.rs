//! The definitions of custom resources. The API server stores them as `v1beta1`, which is shorter
//! (kubernetes/kubernetes#82292), but since 1.22 accepts only `v1`.

use serde_json::{Map, Value, json};

pub(super) const STORED: &str = "apiextensions.k8s.io/v1beta1";
const ACCEPTED: &str = "apiextensions.k8s.io/v1";

/// What `v1beta1` says once if it is the same for all versions, and its name in each version.
const OF_ALL: [(&str, &str); 4] = [
    ("additionalPrinterColumns", "additionalPrinterColumns"),
    ("selectableFields", "selectableFields"),
    ("subresources", "subresources"),
    ("validation", "schema"),
];
const OF_WEBHOOK: [(&str, &str); 2] =
    [("conversionReviewVersions", "conversionReviewVersions"), ("webhookClientConfig", "clientConfig")];

/// The most bytes that are copied into the versions. The API server takes 3 MB.
const LARGEST: usize = 16 << 20;

/// Converts a stored definition into the form that is accepted, unless that is far too large to be accepted.
pub(super) fn convert(definition: &mut Map<String, Value>) {
    let spec = definition.get("spec").unwrap_or(&Value::Null);
    let bytes: usize = OF_ALL.iter().map(|(name, _)| spec[name].to_string().len()).sum();
    if bytes.saturating_mul(spec["versions"].as_array().map_or(1, Vec::len)) > LARGEST {
        return;
    }
    definition.insert("apiVersion".to_owned(), ACCEPTED.into());
    let Some(Value::Object(spec)) = definition.get_mut("spec") else { return };
    // Before Kubernetes 1.11, a definition had a single version.
    let single = json!([{"name": spec.remove("version"), "served": true, "storage": true}]);
    let of_all = taken(spec, &OF_ALL);
    for version in objects(Some(spec.entry("versions").or_insert(single))) {
        version.extend(of_all.clone());
        for column in objects(version.get_mut("additionalPrinterColumns")) {
            let path = taken(column, &[("JSONPath", "jsonPath")]);
            column.extend(path);
        }
    }
    if let Some(Value::Object(conversion)) = spec.get_mut("conversion") {
        let webhook = taken(conversion, &OF_WEBHOOK);
        if !webhook.is_empty() {
            conversion.insert("webhook".to_owned(), webhook.into());
        }
    }
}

/// Takes these fields out of an object, under their new names.
fn taken(object: &mut Map<String, Value>, names: &[(&str, &str)]) -> Map<String, Value> {
    names.iter().filter_map(|(old, new)| Some(((*new).to_owned(), object.remove(*old)?))).collect()
}

fn objects(list: Option<&mut Value>) -> impl Iterator<Item = &mut Map<String, Value>> {
    list.and_then(Value::as_array_mut).into_iter().flatten().filter_map(Value::as_object_mut)
}
