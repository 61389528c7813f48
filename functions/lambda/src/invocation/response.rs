//! Handler responses, and their field order for the Lambda console, which displays fields as they
//! are serialized.

use etcd_backup_contract::summary::{READ_WARNINGS, Summary};
use etcd_backup_operations::aws::links::DocsBaseUrl;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

/// The fields that an operator needs first, in order. Events precede refusals, which can be long.
const LEADING_FIELDS: &[&str] = &[
    "summary",
    "outcome",
    "apply",
    "then",
    "undo",
    "recover",
    "verify",
    "plan",
    "problems",
    "missed",
    "refusals",
    "stopped",
    "execution",
    "phase",
    "next_steps",
    "warnings",
];
/// The user-facing lists, whose entries start with the fields in `LEADING_ENTRY_FIELDS`.
const USER_FACING_LISTS: &[&str] = &[
    "problems",
    "refusals",
    "warnings",
    "etcd_clusters",
    "recovery_points",
];
const LEADING_ENTRY_FIELDS: &[&str] = &[
    "type",
    "message",
    "cluster",
    "etcd_cluster",
    "need",
    "recovery_point",
    "state",
    "verified",
];
/// The keys of the events that may have several parts, and the fields that say whose each part is.
const JOINT_EVENTS: &[&str] = &["apply", "then", "undo", "plan", "also"];
const LEADING_EVENT_FIELDS: &[&str] = &["cluster", "etcd_cluster"];
/// The fields that are serialized last. `advice` only repeats messages in machine-readable form.
const TRAILING_FIELDS: [&str; 2] = ["also", "advice"];

/// A handler's response to an event.
pub(crate) enum HandlerResponse {
    /// A JSON result.
    Json(Value),
    /// The markup of a dashboard view.
    View(String),
}

impl HandlerResponse {
    /// Returns the payload for Lambda. A dashboard expects a view as a JSON string.
    pub(super) fn into_payload(self, docs: &DocsBaseUrl) -> Value {
        match self {
            Self::Json(json) => json,
            Self::View(view) => Value::String(docs.resolve_view_links(&view)),
        }
    }
}

/// Adds the summary to a response.
pub(crate) fn with_summary(mut response: Value, mut summary: Summary) -> Value {
    let warnings = response["warnings"].as_array();
    if warnings.is_some_and(|warnings| !warnings.is_empty()) {
        summary = summary.with_sentence(READ_WARNINGS);
    }
    if let (Value::Object(response), Value::Object(summary)) = (&mut response, json!(summary)) {
        response.extend(summary);
    }
    response
}

/// A response that serializes its most important fields first. The `preserve_order` feature of
/// `serde_json` is not used, because it would also change the field order in users' objects.
pub(crate) struct OrderedResponse(pub(crate) Value);

impl Serialize for OrderedResponse {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let response = OrderedValue {
            value: &self.0,
            leading: LEADING_FIELDS,
        };
        response.serialize(serializer)
    }
}

/// A JSON object, or array of objects, that serializes the given fields first.
struct OrderedValue<'a> {
    value: &'a Value,
    /// The fields to serialize first. If empty, the value is serialized unchanged.
    leading: &'static [&'static str],
}

impl Serialize for OrderedValue<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let leading = self.leading;
        match self.value {
            Value::Array(entries) if !leading.is_empty() => {
                serializer.collect_seq(entries.iter().map(|value| OrderedValue { value, leading }))
            }
            Value::Object(object) if !leading.is_empty() => {
                let mut fields = Vec::new();
                for (name, value) in object {
                    let leading = if USER_FACING_LISTS.contains(&name.as_str()) {
                        LEADING_ENTRY_FIELDS
                    } else if JOINT_EVENTS.contains(&name.as_str()) {
                        LEADING_EVENT_FIELDS
                    } else {
                        &[]
                    };
                    fields.push((name.as_str(), OrderedValue { value, leading }));
                }
                fields.sort_by_key(|(name, _)| {
                    let index = leading.iter().position(|other| other == name);
                    let trailing = TRAILING_FIELDS.iter().position(|other| other == name);
                    (index.unwrap_or(leading.len()), trailing)
                });
                serializer.collect_map(fields)
            }
            value => value.serialize(serializer),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reorders_response_fields_but_not_user_objects() {
        let expected = concat!(
            r#"{"summary":"s","outcome":"o","apply":{"id":"i","plan":"p","also":[]},"#,
            r#""warnings":[{"type":"t","message":"m","member":"a","advice":[]}],"#,
            r#""list":{"advice":1,"summary":2,"warnings":[{"a":1,"type":2}]},"advice":[]}"#
        );
        let response = OrderedResponse(serde_json::from_str(expected).unwrap());
        assert_eq!(serde_json::to_string(&response).unwrap(), expected);
    }
}
