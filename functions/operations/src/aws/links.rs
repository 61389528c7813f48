//! Expands documentation links in responses, errors and notifications to absolute URLs. The core
//! crate only has repository-relative paths.

use std::env;

use etcd_backup_contract::advice::{Text, with_docs_url};
use etcd_backup_contract::variable;
use etcd_backup_core::console::DOCS_URL_PLACEHOLDER;
use serde::Serialize;
use serde_json::{Value, json};

/// The URL of the directory that contains `docs/`. If empty, links remain relative paths.
pub struct DocsBaseUrl(String);

impl DocsBaseUrl {
    /// Reads the base URL from the `DOCS` environment variable.
    #[must_use]
    pub fn from_env() -> Self {
        Self(env::var(variable::DOCS.name).unwrap_or_default())
    }

    /// Serializes a response or notification to JSON with absolute links.
    #[must_use]
    pub fn json(&self, result: &impl Serialize) -> Value {
        self.json_with(|| json!(result))
    }

    /// Runs `serialize` with the base URL in effect, so that the links it serializes are absolute.
    #[must_use]
    pub fn json_with(&self, serialize: impl FnOnce() -> Value) -> Value {
        with_docs_url(&self.0, serialize)
    }

    /// Makes the links in a dashboard view absolute.
    #[must_use]
    pub fn resolve_view_links(&self, view: &str) -> String {
        view.replace(DOCS_URL_PLACEHOLDER, &self.0)
    }

    /// Renders a message with absolute links.
    #[must_use]
    pub fn render_message(&self, message: &Text) -> String {
        message.with_base_url(&self.0).as_str().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use etcd_backup_contract::advice::{Step, Steps};
    use etcd_backup_contract::{links, text};

    use super::*;

    #[test]
    fn links_are_absolute_when_base_url_is_set() {
        let step = Step::new(text!["Check etcd (", links::ETCDCTL_ON_NODE, ")"]);
        let steps: Steps = [step].into_iter().collect();
        let path = "Check etcd (docs/repairs.md#run-etcdctl)";
        assert_eq!(
            DocsBaseUrl(String::new()).json(&steps),
            json!({"next_steps": [path]})
        );

        let docs = DocsBaseUrl("https://example.com/v1/".to_owned());
        let link = "Check etcd (https://example.com/v1/docs/repairs.md#run-etcdctl)";
        assert_eq!(docs.json(&steps), json!({"next_steps": [link]}));
        assert_eq!(
            docs.render_message(&text!["see ", links::RESTORE]),
            "see https://example.com/v1/docs/restore.md"
        );
    }

    #[test]
    fn paths_in_user_data_are_not_expanded() {
        let docs = DocsBaseUrl("https://example.com/".to_owned());
        let text = "see docs/security.md";
        let response = json!({
            "list": {"items": [{"data": {"message": text}}]},
            "steps": [{"tags": {"reason": text}}],
            "apply": {"kms_key": text},
        });
        assert_eq!(docs.json(&response), response);
        let view = docs.resolve_view_links(&format!(
            "<td>{text}</td><p>{DOCS_URL_PLACEHOLDER}docs/restore.md</p>"
        ));
        assert_eq!(
            view,
            format!("<td>{text}</td><p>https://example.com/docs/restore.md</p>")
        );
    }
}
