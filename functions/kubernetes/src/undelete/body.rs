//! What is sent to create or to replace an object.

use serde_json::{Value, json};

use super::api::Refused;
use super::status::{self, with};
use super::task::{Task, as_written};
use super::versions;
use crate::Kind;
use crate::addresses::Allocated;
use crate::manifest::{Keep, manifest};
use crate::metadata::MARK;

/// The new object. `hold` are fields of its spec that keep its controller still.
pub(super) fn new(task: &Task, stored: &Value, hold: Option<&Value>) -> Value {
    let kind = &task.identity.kind;
    let (mut body, _) = manifest(
        kind,
        stored.clone(),
        Keep {
            status: false,
            volume: task.keeps_volume,
            numbers: true,
        },
    );
    versions::convert(&mut body, &task.address.collection.resource.kind);
    // Without the subresource this is the only way, and a schema may demand it.
    if kind.is_custom() && !stored["status"].is_null() {
        body["status"] = status::of_custom(stored, 1);
    }
    for (field, value) in hold.and_then(Value::as_object).into_iter().flatten() {
        body["spec"] = with(body["spec"].take(), field, value.clone());
    }
    if may_name_no_manager(kind, &body) {
        body["metadata"] = with(
            body["metadata"].take(),
            "annotations",
            json!({MARK: "true"}),
        );
    }
    body
}

/// The API server notes no manager for a name, or for what it drops. An annotation for all objects
/// would not do: a Deployment copies its own to its ReplicaSet.
fn may_name_no_manager(kind: &Kind, body: &Value) -> bool {
    let is_content =
        |(name, _): (&String, _)| !["apiVersion", "kind", "metadata"].contains(&name.as_str());
    let has_content = body
        .as_object()
        .is_some_and(|fields| fields.iter().any(is_content));
    let is_bare = ["annotations", "labels"]
        .iter()
        .all(|part| body["metadata"][part].is_null());
    is_bare && (!has_content || kind.built_in() == "Namespace")
}

/// The object that takes the place of the one in the cluster, unless they are the same. It keeps
/// what the cluster has given that one: its status, its owners, its finalizers, and the addresses
/// of a Service.
pub(super) fn replacement(task: &Task, stored: &Value, live: &Value) -> Option<Value> {
    let served = &task.address.collection.resource.kind;
    let (mut body, now) = (
        as_written(&task.identity.kind, served, stored.clone()),
        as_written(served, served, live.clone()),
    );
    if body == now {
        return None;
    }
    let is_same_spec = body["spec"] == now["spec"];
    for part in ["spec", "status"]
        .into_iter()
        .filter(|part| !live[part].is_null() && (is_same_spec || *part == "status"))
    {
        body[part] = live[part].clone();
    }
    let addresses = ["clusterIP", "clusterIPs"].map(|field| ("spec", field));
    let addresses = addresses
        .into_iter()
        .filter(|_| served.built_in() == "Service" && body["spec"]["type"] != "ExternalName");
    let lacking: Vec<_> = addresses
        .filter(|(part, field)| body[part][field].is_null())
        .collect();
    let given = ["finalizers", "ownerReferences", "resourceVersion", "uid"]
        .map(|field| ("metadata", field));
    for (part, field) in given.into_iter().chain(lacking) {
        body[part] = with(body[part].take(), field, live[part][field].clone());
    }
    Some(body)
}

/// Gives up the addresses of a Service that the API server has refused, unless a person chose one.
/// Returns whether it has.
pub(super) fn give_up_addresses(body: &mut Value, stored: &Value, refused: &Refused) -> bool {
    let is_named = |field: &str| refused.fields.iter().any(|named| named.starts_with(field));
    let is_taken = |one: &Allocated| match one {
        Allocated::ClusterIp => is_named("spec.clusterIP"),
        Allocated::NodePort(index) => is_named(&format!("spec.ports[{index}].nodePort")),
        // This refusal names no field (`allocHealthCheckNodePort`).
        Allocated::HealthCheckPort => refused.message.contains("HealthCheck NodePort"),
    };
    let taken: Vec<Allocated> = Allocated::all(body).into_iter().filter(is_taken).collect();
    let may = !taken.is_empty() && !taken.iter().any(|one| one.is_fixed(stored));
    taken
        .into_iter()
        .filter(|_| may)
        .for_each(|one| one.give_up(body));
    may
}

/// The bytes to send. The API server keeps the `data` of a `ControllerRevision` byte for byte, and
/// refuses each later patch unless Go would write them the same way.
pub(super) fn encoded(kind: &Kind, body: &Value) -> Vec<u8> {
    let json = body.to_string();
    if kind.built_in() != "ControllerRevision" {
        return json.into_bytes();
    }
    let escape = |json: String, it: char| json.replace(it, &format!("\\u{:04x}", u32::from(it)));
    ['<', '>', '&', '\u{2028}', '\u{2029}']
        .into_iter()
        .fold(json, escape)
        .into_bytes()
}
