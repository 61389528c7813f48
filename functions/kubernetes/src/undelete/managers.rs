//! The owners and the field managers of an object that has come back. With its old managers, the
//! next `kubectl apply` or `helm upgrade` changes and removes the same fields as it would have
//! before.

use serde_json::{Value, json};

use super::course::Link;
use super::status::with;
use crate::metadata::{CREATOR, MARK, REPLACER};
use crate::origin::items;

/// All owners that the object must have, if it lacks some. It can have only one controller.
pub(super) fn owners(stored: &Value, live: &Value, links: &[Link]) -> Option<Value> {
    let now = items(&live["metadata"]["ownerReferences"]);
    let linked = items(&stored["metadata"]["ownerReferences"])
        .iter()
        .filter_map(|owner| {
            let Link {
                new, api_version, ..
            } = links.iter().find(|link| owner["uid"] == *link.old)?;
            Some(with(
                with(owner.clone(), "uid", json!(new)),
                "apiVersion",
                json!(api_version),
            ))
        });
    let clash = |a: &Value, b: &Value| {
        a["uid"] == b["uid"] || (a["controller"] == true && b["controller"] == true)
    };
    let lacking: Vec<Value> = linked
        .filter(|owner| !now.iter().any(|other| clash(owner, other)))
        .collect();
    (!lacking.is_empty()).then(|| [now, &lacking].concat().into())
}

/// The metadata that give the object its old managers, and so end our mark. Whoever has applied it
/// since keeps her entry.
pub(super) fn restored(stored: &Value, live: &Value, links: &[Link]) -> Value {
    let others = |object| entries(object).iter().filter(|entry| !is_ours(entry));
    let is_same = |a: &Value, b: &Value| {
        ["manager", "operation", "subresource"]
            .iter()
            .all(|part| a[part] == b[part])
    };
    let is_created = entries(live)
        .iter()
        .any(|entry| entry["manager"] == CREATOR);
    let is_newer = |now: &&Value| {
        (is_created && now["operation"] == "Apply")
            || !entries(stored).iter().any(|old| is_same(old, now))
    };
    let newer: Vec<&Value> = others(live).filter(is_newer).collect();
    let old = others(stored).filter(|old| !newer.iter().any(|now| is_same(old, now)));
    let all = old
        .map(|entry| relinked(entry.clone(), links))
        .chain(newer.iter().map(|entry| (*entry).clone()));
    unmarked(live, all.collect())
}

/// The same without the old managers, for an API server that does not take them.
pub(super) fn without_ours(live: &Value) -> Value {
    unmarked(
        live,
        entries(live)
            .iter()
            .filter(|entry| !is_ours(entry))
            .cloned()
            .collect(),
    )
}

/// Whether this run or an earlier one has given the object its status.
pub(super) fn has_our_status(live: &Value) -> bool {
    let has_status = |entry: &Value| {
        entry["subresource"] == "status" || !entry["fieldsV1"]["f:status"].is_null()
    };
    entries(live)
        .iter()
        .any(|entry| is_ours(entry) && has_status(entry))
}

fn unmarked(live: &Value, entries: Vec<Value>) -> Value {
    // An empty list would change nothing ("Clearing managedFields" in Kubernetes' documentation).
    let metadata =
        json!({"managedFields": if entries.is_empty() { vec![json!({})] } else { entries }});
    if live["metadata"]["annotations"][MARK].is_null() {
        metadata
    } else {
        with(metadata, "annotations", json!({MARK: null}))
    }
}

fn entries(object: &Value) -> &[Value] {
    items(&object["metadata"]["managedFields"])
}

fn is_ours(entry: &Value) -> bool {
    entry["manager"] == CREATOR || entry["manager"] == REPLACER
}

/// An entry names each owner that it manages by its id.
fn relinked(mut entry: Value, links: &[Link]) -> Value {
    if let Some(Value::Object(owners)) = entry.pointer_mut("/fieldsV1/f:metadata/f:ownerReferences")
    {
        let key = |uid: &str| format!("k:{}", json!({"uid": uid}));
        for Link { old, new, .. } in links {
            let moved = owners.remove(&key(old));
            owners.extend(moved.map(|fields| (key(new), fields)));
        }
    }
    entry
}
