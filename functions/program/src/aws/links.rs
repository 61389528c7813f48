//! Turns the links in answers, errors and notifications into full addresses. The core writes them
//! as paths in the repository.

use std::env;

use etcd_backup_core::console::DOCS_ADDRESS;
use etcd_backup_core::contract::links::with_address;
use serde_json::Value;

/// The fields that have our own messages. All others are data, and stay as they are.
const MESSAGES: [&str; 8] = [
    "error",
    "failure",
    "flaw",
    "message",
    "next_steps",
    "reason",
    "why",
    "words",
];
/// The fields in which others choose the names too: Kubernetes' objects, and tags.
const OF_OTHERS: [&str; 2] = ["list", "tags"];

/// The address of the folder that contains `docs/`. If it is empty, links stay paths.
pub(crate) struct Docs(String);

impl Docs {
    /// Reads `DOCS`.
    #[must_use]
    pub(crate) fn from_env() -> Self {
        Self(env::var("DOCS").unwrap_or_default())
    }

    /// The answer, view or notification with full addresses.
    #[must_use]
    pub(crate) fn linked(&self, mut answer: Value) -> Value {
        match &mut answer {
            Value::String(view) => *view = view.replace(DOCS_ADDRESS, &self.0),
            answer => self.link(answer, false),
        }
        answer
    }

    fn link(&self, value: &mut Value, is_message: bool) {
        match value {
            Value::String(text) if is_message => *text = with_address(&self.0, text),
            Value::Array(list) => list
                .iter_mut()
                .for_each(|entry| self.link(entry, is_message)),
            Value::Object(fields) => {
                let own = fields
                    .iter_mut()
                    .filter(|(name, _)| !OF_OTHERS.contains(&name.as_str()));
                own.for_each(|(name, value)| self.link(value, MESSAGES.contains(&name.as_str())));
            }
            _ => {}
        }
    }

    /// The message with full addresses.
    pub(crate) fn in_message(&self, message: &str) -> String {
        with_address(&self.0, message)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn links_in_answers_and_errors_are_full_addresses_if_one_is_given() {
        let answer = json!({"outcome": "applied", "next_steps": ["Check etcd (docs/restore.md#etcdctl-on-a-master)", 7]});
        assert_eq!(Docs(String::new()).linked(answer.clone()), answer);

        let docs = Docs("https://example.com/v1/".to_owned());
        let link = "Check etcd (https://example.com/v1/docs/restore.md#etcdctl-on-a-master)";
        assert_eq!(
            docs.linked(answer),
            json!({"outcome": "applied", "next_steps": [link, 7]})
        );
        assert_eq!(
            docs.in_message("see docs/restore.md"),
            "see https://example.com/v1/docs/restore.md"
        );
    }

    #[test]
    fn what_others_wrote_gets_no_address() {
        let (docs, text) = (
            Docs("https://example.com/".to_owned()),
            "see docs/security.md",
        );
        let answer = json!({
            "list": {"items": [{"data": {"message": text}}]},
            "steps": [{"tags": {"reason": text}}],
            "apply": {"kms_key": text},
        });
        assert_eq!(docs.linked(answer.clone()), answer);
        let view = docs.linked(json!(format!(
            "<td>{text}</td><p>{DOCS_ADDRESS}docs/restore.md</p>"
        )));
        assert_eq!(
            view,
            format!("<td>{text}</td><p>https://example.com/docs/restore.md</p>")
        );
    }
}
