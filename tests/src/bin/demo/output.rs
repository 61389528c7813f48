//! Invokes a function, and prints the event and the top of the response.

use scenarios::{LocalAccount, RunningFunction, TestFunction};
use serde_json::Value;

/// Number of response lines to print: the opening brace, the summary, the outcome and the next
/// event's key.
const RESPONSE_LINES: usize = 4;
const COLUMNS: usize = 96;

pub(crate) struct DemoFunction {
    name: &'static str,
    pub(crate) function: RunningFunction,
}

impl DemoFunction {
    pub(crate) async fn start(
        name: &'static str,
        function: TestFunction,
        account: &LocalAccount,
    ) -> Self {
        let function = function.account(account).start().await;
        Self { name, function }
    }

    pub(crate) async fn send(&self, event: Value) -> Value {
        self.send_labeled(&event.to_string(), event).await
    }

    /// Sends the event under `key`, which the response's summary must name for this function.
    pub(crate) async fn follow(&self, response: &Value, key: &str) -> Value {
        let summary = response["summary"].as_str().unwrap_or_default();
        let advice = format!("the event under `{key}` to the `{}` function", self.name);
        assert!(
            summary.contains(&advice),
            "the summary should name {advice}"
        );
        let label = format!("(the event under `{key}`)");
        self.send_labeled(&label, response[key].clone()).await
    }

    /// Invokes the function, printing a short label instead of the event.
    pub(crate) async fn send_labeled(&self, label: &str, event: Value) -> Value {
        println!("\n> {} {label}", self.name);
        let response = self.function.invoke(event).await;
        let response = response.unwrap_or_else(|error| panic!("{error}"));
        let wrapping = textwrap::Options::new(COLUMNS)
            .word_splitter(textwrap::WordSplitter::NoHyphenation)
            .subsequent_indent("    ");
        for line in self.function.console_output().lines().take(RESPONSE_LINES) {
            println!("{}", textwrap::fill(line, &wrapping));
        }
        println!("  ...");
        response
    }
}

pub(crate) fn print_email(email: &Value) {
    let subject = email["subject"]
        .as_str()
        .expect("the email should have a subject");
    println!("\n  Email: {subject}");
}
