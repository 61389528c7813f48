//! What is sent to create or to replace an object.

use serde_json::{Value, json};

use super::status;
use crate::decoding::metadata::UNFINISHED_ANNOTATION;
use crate::json::{items, objects_mut, remove, retain, set};
use crate::kinds::identity::Kind;
use crate::manifest::addresses::Allocated;
use crate::manifest::clean::{Keep, manifest};
use crate::undelete::api::ErrorResponse;
use crate::undelete::outcome::Obstacle;
use crate::undelete::replacement::{Version, names_owner};
use crate::undelete::write::PlannedWrite;
use crate::undelete::{versions, volume_snapshots};

/// The new object. `hold` are fields of its spec that keep its controller still.
pub(super) fn for_create(write: &PlannedWrite, stored: &Value, hold: Option<&Value>) -> Value {
    let kind = &write.identity.kind;
    let keep = Keep {
        status: false,
        volume: write.keeps_volume,
        numbers: true,
    };
    let mut body = manifest(kind, stored.clone(), keep).object;
    versions::convert(&mut body, &write.address.collection.resource.kind);
    let content = write
        .volume
        .as_ref()
        .map(|content| content.address.name.as_str());
    volume_snapshots::make_import(&mut body, &write.identity, content, stored);
    // Without the subresource this is the only way, and a schema may demand it.
    if kind.keeps_custom_status() && !stored["status"].is_null() {
        body["status"] = status::of_custom(stored, status::FIRST_GENERATION);
    }
    if let Some(Value::Object(held_fields)) = hold {
        for (field, value) in held_fields {
            set(&mut body["spec"], field, value.clone());
        }
    }
    // An annotation for all objects would not do: a Deployment copies its own to its ReplicaSet.
    if may_get_no_manager(kind, &body) {
        set(
            &mut body["metadata"],
            "annotations",
            json!({UNFINISHED_ANNOTATION: "true"}),
        );
    }
    body
}

/// Whether the object may be left without our mark: the API server notes no manager for a name, or
/// for what it drops.
fn may_get_no_manager(kind: &Kind, body: &Value) -> bool {
    let metadata = &body["metadata"];
    if !metadata["annotations"].is_null() || !metadata["labels"].is_null() {
        return false;
    }
    let mut fields = body.as_object().into_iter().flatten();
    let has_contents =
        fields.any(|(name, _)| !matches!(name.as_str(), "apiVersion" | "kind" | "metadata"));
    !has_contents || kind.built_in() == "Namespace"
}

/// The object that takes the place of the one in the cluster, unless they are the same. It keeps
/// all that the cluster has given that one, because much of it cannot change: the node of a Pod,
/// the selector of a Job, the addresses of a Service. Among that is the `resourceVersion`, with
/// which the call is refused if the object has changed since it was read.
pub(super) fn for_replace(
    write: &PlannedWrite,
    stored: &Value,
    live: &Value,
) -> Result<Option<Value>, Obstacle> {
    let served = &write.address.collection.resource.kind;
    let mut now = Version::new(served, served, live.clone()).fields();
    let fields = match &write.replacement {
        Some(replacement) => replacement.onto(&now, &write.identity)?,
        None => Version::new(&write.identity.kind, served, stored.clone()).fields(),
    };
    let mut body = fields.clone();
    // The owners that it lacks come in a later step, with their new uids.
    remove(&mut body, "/metadata", &["ownerReferences"]);
    remove(&mut now, "/metadata", &["ownerReferences"]);
    keep_what_cluster_has_set(&mut body, &now, live);
    // The deletion of an owner that the bad change has added would take the object along.
    retain(&mut body, "/metadata/ownerReferences", |owner| {
        names_owner(&fields, owner)
    });
    if body == *live {
        return Ok(None);
    }
    if served.built_in() == "Service" {
        ask_for_old_ports(&mut body, stored);
    }
    Ok(Some(body))
}

/// A Service that gets its type back would get random node ports, but something outside the cluster
/// may point to the old ones (istio/istio#24245).
fn ask_for_old_ports(body: &mut Value, stored: &Value) {
    let (old, spec) = (&stored["spec"], &mut body["spec"]);
    let settings = ["type", "allocateLoadBalancerNodePorts"];
    if settings.iter().any(|field| spec[field] != old[field]) {
        return;
    }
    if spec["externalTrafficPolicy"] == "Local"
        && spec["healthCheckNodePort"].is_null()
        && let Some(port) = old.get("healthCheckNodePort")
    {
        set(spec, "healthCheckNodePort", port.clone());
    }
    for port in objects_mut(spec.get_mut("ports")) {
        let is_same = |old: &&Value| {
            ["name", "port", "protocol"]
                .iter()
                .all(|field| old.get(field) == port.get(*field))
        };
        if let Some(old) = items(&old["ports"]).iter().find(is_same)
            && let Some(number) = old.get("nodePort")
        {
            port.entry("nodePort").or_insert_with(|| number.clone());
        }
    }
}

/// Adds to a part of the body what the same part of the live object has beyond what people have
/// written.
fn keep_what_cluster_has_set(body: &mut Value, written: &Value, live: &Value) {
    if body == written {
        body.clone_from(live);
        return;
    }
    // Without this, a part that only the live object has would be kept as an empty one.
    if written == live {
        return;
    }
    if body.is_null() && live.is_object() {
        *body = json!({});
    }
    match (body, live) {
        (Value::Object(body), Value::Object(live)) => {
            for (name, live_part) in live {
                let had_field = body.contains_key(name);
                let mut part = body.remove(name).unwrap_or_default();
                keep_what_cluster_has_set(&mut part, &written[name], live_part);
                if had_field || !part.is_null() {
                    body.insert(name.clone(), part);
                }
            }
        }
        (Value::Array(body), Value::Array(live)) => {
            for (index, item) in body.iter_mut().enumerate() {
                if let Some(written) = counterpart(item, index, items(written))
                    && let Some(live) = counterpart(item, index, live)
                {
                    keep_what_cluster_has_set(item, written, live);
                }
            }
        }
        _ => {}
    }
}

/// The item of another version of a list that stands for this one, which is at `index`. Ports and
/// containers go by their names, because their order may have changed.
fn counterpart<'l>(item: &Value, index: usize, list: &'l [Value]) -> Option<&'l Value> {
    let has_same_name = |other: &&Value| other["name"] == item["name"];
    if let Some(at_same_place) = list.get(index).filter(has_same_name) {
        return Some(at_same_place);
    }
    if item["name"].is_null() {
        return None;
    }
    list.iter().find(has_same_name)
}

/// Gives up the addresses of a Service that the API server has refused, unless a person chose one
/// of them. Returns whether it has.
pub(super) fn give_up_taken_addresses(
    body: &mut Value,
    stored: &Value,
    refused: &ErrorResponse,
) -> bool {
    let mut taken = Allocated::all(body);
    let named = taken
        .iter()
        .filter(|allocated| is_about(refused, **allocated));
    let refused_values: Vec<&Value> = named.map(|allocated| allocated.value(body)).collect();
    // TCP and UDP may share a node port. The API server names only the first of them, and would
    // give it the port of the other again (`initNodePorts`).
    taken.retain(|allocated| refused_values.contains(&allocated.value(body)));
    if taken.is_empty() || taken.iter().any(|allocated| allocated.is_fixed(stored)) {
        return false;
    }
    for allocated in taken {
        allocated.give_up(body);
    }
    true
}

fn is_about(refused: &ErrorResponse, allocated: Allocated) -> bool {
    let names = |field: &str| refused.fields.iter().any(|named| named.starts_with(field));
    match allocated {
        Allocated::ClusterIp => names("spec.clusterIP"),
        Allocated::NodePort(index) => names(&format!("spec.ports[{index}].nodePort")),
        // This refusal names no field (`allocHealthCheckNodePort`).
        Allocated::HealthCheckPort => refused.message.contains("HealthCheck NodePort"),
    }
}

/// The bytes to send. The API server keeps the `data` of a `ControllerRevision` byte for byte, and
/// refuses each later patch unless Go would write them the same way.
pub(super) fn encoded(kind: &Kind, body: &Value) -> Vec<u8> {
    const ESCAPED_BY_GO: [char; 5] = ['<', '>', '&', '\u{2028}', '\u{2029}'];
    let mut json = body.to_string();
    if kind.built_in() == "ControllerRevision" {
        for character in ESCAPED_BY_GO {
            json = json.replace(character, &format!("\\u{:04x}", u32::from(character)));
        }
    }
    json.into_bytes()
}
