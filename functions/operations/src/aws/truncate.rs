//! Serializes results to JSON, truncated to the receiver's size limit.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::notification::Notice;
use etcd_backup_contract::printable;
use etcd_backup_contract::warning::{Warning, WarningType};
use serde::Serialize;
use serde_json::{Value, json};

use crate::aws::links::DocsBaseUrl;

/// Bytes reserved in an event's detail for the `failure` key and its punctuation.
const FAILURE_FIELD_OVERHEAD: usize = 20;

/// Maximum size of a response. Lambda allows 6 MB.
pub const MAX_RESPONSE_BYTES: usize = 6_000_000;

/// Serializes a result as a Lambda response, with absolute documentation URLs, truncated to
/// Lambda's size limit.
#[must_use]
pub fn response_json(result: &impl Serialize) -> Value {
    DocsBaseUrl::from_env().json_with(|| truncated_json(result, MAX_RESPONSE_BYTES))
}

/// Serializes a result to JSON within a size limit. Drops entries from the end of the longest list,
/// and adds a warning with their count.
///
/// # Panics
/// Panics if the result cannot be serialized, which would be a bug in its type. The runtime then
/// reports the invocation as failed.
#[must_use]
pub fn truncated_json(result: &impl Serialize, max_bytes: usize) -> Value {
    let mut result = json!(result);
    if json_len(&result) <= max_bytes {
        return result;
    }
    let mut omitted = 0;
    loop {
        let dropped = halve_longest_list(&mut result);
        omitted += dropped;
        let annotated = with_truncation_warning(&result, omitted);
        if json_len(&annotated) <= max_bytes || dropped == 0 {
            return annotated;
        }
    }
}

/// Builds an event's detail from the result, truncated to the remaining space, and any failure
/// message, so that an EventBridge rule can email it.
#[must_use]
pub(crate) fn event_detail(
    serialize: impl FnOnce(usize) -> Value,
    failure: Option<(&Text, &Notice)>,
    max_bytes: usize,
) -> Value {
    let Some((failure, notice)) = failure else {
        return serialize(max_bytes);
    };
    let message = printable::failure(&failure.for_notification()).to_string();
    let mut detail =
        serialize(max_bytes - message.len() - json_len(&json!(notice)) - FAILURE_FIELD_OVERHEAD);
    detail["failure"] = message.into();
    detail["headline"] = json!(notice.headline);
    detail["cause"] = json!(notice.cause);
    detail
}

fn json_len(json: &Value) -> usize {
    json.to_string().len()
}

/// Returns the result with a warning about the number of omitted entries.
fn with_truncation_warning(result: &Value, omitted: usize) -> Value {
    let mut result = result.clone();
    if let Some(warnings) = result["warnings"].as_array_mut() {
        let message = format!(
            "the result was too long: {omitted} list entries were omitted. Specify one cluster \
             and one etcd cluster to shorten it"
        );
        warnings.push(json!(Warning::new(WarningType::AnswerIncomplete, message)));
    }
    result
}

/// Halves the list that takes the most bytes, and returns the number of removed entries.
fn halve_longest_list(result: &mut Value) -> usize {
    let lists = result
        .as_object_mut()
        .into_iter()
        .flatten()
        .filter_map(|(_, value)| value.as_array_mut());
    let longest = lists.max_by_key(|list| {
        list.iter()
            .map(|entry| entry.to_string().len() + 1)
            .sum::<usize>()
    });
    let Some(longest) = longest else {
        return 0;
    };
    let before = longest.len();
    longest.truncate(before / 2);
    before - longest.len()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn sample_result(entries: usize) -> Value {
        json!({"kept": 87, "pruned": vec!["snap-0123456789abcdef0"; entries], "warnings": ["first"]})
    }

    #[test]
    #[should_panic(expected = "key must be a string")]
    fn unserializable_result_panics() {
        let _ = response_json(&BTreeMap::from([((1, 2), 3)]));
    }

    #[test]
    fn small_result_is_not_truncated() {
        assert_eq!(truncated_json(&sample_result(3), 64_000), sample_result(3));
    }

    #[test]
    fn event_detail_fits_limit_and_sanitizes_failure() {
        let failure_field = |failure: Option<&str>, entries, max_bytes| {
            let failure = failure.map(Text::from);
            let notice = failure.as_ref().map(Notice::backup_failed);
            let both = failure.as_ref().zip(notice.as_ref());
            let detail = event_detail(
                |max_bytes| truncated_json(&sample_result(entries), max_bytes),
                both,
                max_bytes,
            );
            assert!(
                json_len(&detail) <= max_bytes,
                "the output should fit the size limit, got {} bytes",
                json_len(&detail)
            );
            detail["failure"].clone()
        };
        assert_eq!(failure_field(None, 3, 10_000), Value::Null);
        assert_eq!(
            failure_field(Some("EC2 said \"no\"\nand more"), 3, 10_000),
            "EC2 said 'no'?and more"
        );
        for long in ["ö", "\\", "🦀", "\n"] {
            let message = failure_field(Some(&long.repeat(100_000)), 5_000, 30_000);
            assert!(message.as_str().unwrap().ends_with("???..."), "{message}");
        }
    }

    #[test]
    fn large_result_is_truncated_with_warning() {
        let json = truncated_json(&sample_result(50_000), 64_000);
        assert!(json_len(&json) <= 64_000);
        let left = json["pruned"].as_array().unwrap().len();
        let note = json!({"type": "AnswerIncomplete", "message": format!(
            "the result was too long: {} list entries were omitted. Specify one cluster and one \
             etcd cluster to shorten it",
            50_000 - left
        )});
        assert!(left > 0);
        assert_eq!(
            (&json["warnings"], &json["kept"]),
            (&json!(["first", note]), &json!(87))
        );
    }
}
