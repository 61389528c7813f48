//! Reads the functions' dashboard views, and clicks their buttons as CloudWatch would.

use std::collections::BTreeMap;

pub use dashboard_buttons::Button;
use regex_lite::Regex;
use serde_json::{Value, json};

use crate::{LocalAccount, RunningFunction, TestFunction};

/// The functions that the buttons of a default stack invoke.
const FUNCTIONS: [&str; 4] = ["console", "plan", "restore", "verify"];

/// The HTML that a function returns to a dashboard.
#[derive(Debug, Clone)]
pub struct View(pub String);

impl View {
    /// Returns the view's buttons, in order.
    pub fn buttons(&self) -> Vec<Button> {
        dashboard_buttons::buttons(&self.0)
    }

    /// Returns the first button with this label.
    pub fn button(&self, label: &str) -> Option<Button> {
        self.buttons().into_iter().find(|it| it.label == label)
    }

    /// Returns the first button whose label starts with these words.
    pub fn button_starting_with(&self, words: &str) -> Option<Button> {
        self.buttons()
            .into_iter()
            .find(|it| it.label.starts_with(words))
    }

    /// Returns the visible text. `[[Label]]` is a prominent button, `[Label]` an ordinary one, and
    /// `<Label>` a link.
    pub fn text(&self) -> String {
        let replacements = [
            (
                r"(?s)<(style|svg|cwdb-action)\b.*?</(style|svg|cwdb-action)>",
                "",
            ),
            (
                r"(?s)<details><summary>(.*?)</summary>.*?</details>",
                "\n(collapsed: $1)\n",
            ),
            (r#"<button [^>]*"btn primary">(.*?)</button>"#, " [[$1]] "),
            (r#"<button [^>]*"btn">(.*?)</button>"#, " [$1] "),
            (r#"<button [^>]*"name">(.*?)</button>"#, "&lt;$1&gt;"),
            (r#"<code class="command">(.*?)</code>"#, "\n$$ $1\n"),
            (r"</?code>", "`"),
            (r"<h[23]>", "\n## "),
            (r"<li>(<input[^>]*>)?(<div>|<p>)?", "\n- "),
            (r"</t[dh]>", " | "),
            (r"</dt>", ": "),
            (
                r#"</?(div|p|tr|pre|ol|ul|dl)\b[^>]*>|<span class="more">"#,
                "\n",
            ),
            (r"</span><span", " <span"),
            (r"<[^>]*>", ""),
            (r"\n+ ?\|", " |"),
            (r" +", " "),
            ("&lt;", "<"),
            ("&gt;", ">"),
            ("&quot;", "\""),
            ("&amp;", "&"),
        ];
        let mut text = self.0.clone();
        for (pattern, replacement) in replacements {
            let pattern = Regex::new(pattern).expect("the pattern should be valid");
            text = pattern.replace_all(&text, replacement).into_owned();
        }
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        lines.collect::<Vec<_>>().join("\n")
    }
}

/// The dashboard of a default stack.
pub struct Dashboard {
    functions: BTreeMap<&'static str, RunningFunction>,
}

impl Dashboard {
    /// Starts the functions behind the dashboard.
    pub async fn start(account: &LocalAccount) -> Self {
        let mut functions = BTreeMap::new();
        for name in FUNCTIONS {
            let function = TestFunction::in_default_stack(name).account(account);
            functions.insert(name, function.start().await);
        }
        Self { functions }
    }

    /// Opens an etcd cluster's page.
    pub async fn open(&self, cluster: &str, etcd: &str) -> View {
        let event = json!({"cluster": cluster, "etcd_cluster": etcd});
        self.invoke("console", &event).await
    }

    /// Clicks the first button with this label, and returns the next view.
    pub async fn click(&self, view: &View, label: &str) -> View {
        let button = view.button(label);
        let button = button.unwrap_or_else(|| panic!("no `{label}` button in {}", view.0));
        self.invoke(&button.function, &button.event).await
    }

    /// Invokes a function as a widget does.
    pub async fn invoke(&self, function: &str, event: &Value) -> View {
        let mut event = event.clone();
        event["widgetContext"] = json!({"params": {}});
        let view = self.functions[function].invoke(event).await;
        let view = view.expect("a widget should get a view, even on an error");
        View(view.as_str().expect("a view should be a string").to_owned())
    }
}
