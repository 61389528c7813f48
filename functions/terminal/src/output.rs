//! Command output types, and helpers for printing and prompting.

use std::env;
use std::io::{self, IsTerminal, Write};

use etcd_backup_contract::warning::Warning;
use etcd_backup_kubernetes::JsonObject;
use etcd_backup_operations::objects;
use serde_json::Value;

use super::screen::{ColorMode, Screen};
use super::session::CliSession;

/// The output of a command that ran to completion.
pub(super) enum CliOutput {
    /// A result in both human-readable and JSON form. The exit code is 1 if `has_problem` is set.
    Result {
        screen: Screen,
        json: Value,
        has_problem: bool,
    },
    /// Kubernetes objects for kubectl. With `fail_if_empty`, the exit code is 1 if there are none.
    Objects {
        stream: ObjectStream,
        fail_if_empty: bool,
    },
    /// A shell script, written to stdout as is.
    Script(Vec<u8>),
}

/// A function that passes each object to a callback, and returns any warnings.
pub(super) type ObjectStream =
    Box<dyn FnOnce(ObjectCallback<'_>) -> Result<Vec<Warning>, objects::ObjectsError> + Send>;
type ObjectCallback<'t> = &'t mut dyn FnMut(JsonObject) -> Result<(), objects::ObjectsError>;

/// Prints a screen, in color on a terminal (<https://no-color.org>).
pub(super) fn print(
    out: &mut (impl Write + IsTerminal),
    screen: &Screen,
    session: &CliSession,
) -> io::Result<()> {
    let is_plain = env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let is_dumb = env::var_os("TERM").is_some_and(|term| term == "dumb");
    let colors = if out.is_terminal() && !is_plain && !is_dumb {
        ColorMode::On
    } else {
        ColorMode::Off
    };
    out.write_all(screen.render(&session.suggester(), colors).as_bytes())
}

/// Prints a screen to stderr.
pub(super) fn print_to_stderr(screen: &Screen, session: &CliSession) {
    if screen.is_empty() {
        return;
    }
    session.spinner.clear();
    let printed = print(&mut io::stderr(), screen, session);
    drop(printed.and_then(|()| writeln!(io::stderr())));
}

/// Prompts the user and returns the trimmed input.
pub(super) async fn prompt(message: &str) -> String {
    // Read the input even if the prompt cannot be written.
    drop(write!(io::stderr(), "{message}"));
    let input = tokio::task::spawn_blocking(|| io::stdin().lines().next()?.ok())
        .await
        .ok()
        .flatten();
    drop(writeln!(io::stderr()));
    input.unwrap_or_default().trim().to_owned()
}
