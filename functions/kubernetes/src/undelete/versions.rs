//! Moves an object into a version that the cluster serves, if it no longer serves the stored one.

use serde_json::{Value, json};

use crate::Kind;
use crate::manifest::remove;
use crate::origin::items;
use crate::rules::Rule;

/// The group that serves this kind today.
pub(super) fn group(kind: &Kind) -> &str {
    match (kind.group(), kind.built_in()) {
        ("extensions", "Ingress") => "networking.k8s.io",
        (group, _) => group,
    }
}

/// Whether a manifest of this kind is always in `v1`.
pub(super) fn is_always_converted(kind: &Kind) -> bool {
    matches!(kind.built_in(), "APIService" | "CustomResourceDefinition")
}

/// Whether [`convert`] keeps all that an object of one of Kubernetes' own kinds says.
pub(super) fn can_convert(kind: &Kind) -> bool {
    kind.is(Rule::Unchanged) || kind.built_in() == "Ingress" || is_always_converted(kind)
}

/// Converts a manifest, as the "Deprecated API Migration Guide" of Kubernetes says.
pub(super) fn convert(manifest: &mut Value, to: &Kind) {
    if manifest["apiVersion"] == *to.api_version {
        return;
    }
    manifest["apiVersion"] = json!(to.api_version);
    match to.built_in() {
        // An empty selector meant no Pod, and now means all. None at all means no Pod in both.
        "PodDisruptionBudget" => {
            let selector = &manifest["spec"]["selector"];
            if selector["matchLabels"].is_null() && items(&selector["matchExpressions"]).is_empty()
            {
                remove(manifest, "/spec", &["selector"]);
            }
        }
        "Ingress" => ingress(manifest),
        _ => {}
    }
}

fn ingress(manifest: &mut Value) {
    let Some(Value::Object(spec)) = manifest.get_mut("spec") else {
        return;
    };
    if let Some(old) = spec.remove("backend") {
        spec.insert("defaultBackend".to_owned(), backend(old));
    }
    for rule in spec
        .get_mut("rules")
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
    {
        let paths = rule
            .pointer_mut("/http/paths")
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten();
        for path in paths.filter_map(Value::as_object_mut) {
            let old = path.remove("backend").unwrap_or_default();
            path.insert("backend".to_owned(), backend(old));
            path.entry("pathType")
                .or_insert_with(|| "ImplementationSpecific".into());
        }
    }
}

fn backend(mut old: Value) -> Value {
    if old["resource"].is_object() {
        return json!({"resource": old["resource"].take()});
    }
    let by = if old["servicePort"].is_string() {
        "name"
    } else {
        "number"
    };
    json!({"service": {"name": old["serviceName"], "port": {by: old["servicePort"]}}})
}
