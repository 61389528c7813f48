//! The one program. Lambda runs it for each function of the stack, and says which one it is. Elsewhere it is a command
//! for a terminal.
//!
//! Each function observes, lets the core plan, executes the plan, and reports.

/// Evaluates `$do` with `$F` as the type of the function that has this name. `None` if there is no such function.
macro_rules! with_function {
    ($name:expr, $F:ident => $do:expr) => {
        match $name {
            "backup" => with_function!(crate::backup::Function, $F, $do),
            "console" => with_function!(crate::console::Function, $F, $do),
            "export" => with_function!(crate::export::Exporter, $F, $do),
            "objects" => with_function!(crate::objects::Objects, $F, $do),
            "plan" | "restore" => with_function!(crate::restore::Function, $F, $do),
            "verify" => with_function!(crate::verify::Function, $F, $do),
            _ => None,
        }
    };
    ($type:ty, $F:ident, $do:expr) => {{
        type $F = $type;
        Some($do)
    }};
}

pub mod aws;
mod backup;
mod blocks;
mod console;
mod export;
mod lambda;
mod objects;
mod restore;
mod terminal;
mod verify;

use std::env;
use std::process::ExitCode;

use crate::aws::config::{Configuration as _, InvalidConfiguration, from_env};
use crate::lambda::{Function, serve};
pub use lambda_runtime::Error;

/// Does what Lambda or the arguments say.
// rustc compiles a future in the crate that polls it. If the binary did, it would compile all functions and the SDK's calls
// at its own level, for speed instead of size.
#[inline(never)]
pub fn run() -> Result<ExitCode, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let ended = runtime.block_on(serve_or_answer());
    // After Ctrl-C, a thread may still be reading.
    runtime.shutdown_background();
    ended
}

async fn serve_or_answer() -> Result<ExitCode, Error> {
    if env::var_os("AWS_LAMBDA_RUNTIME_API").is_none() {
        return Ok(terminal::run().await);
    }
    let variable = |name| env::var(name).unwrap_or_default();
    let name = &function(&variable("_HANDLER"), &variable("AWS_LAMBDA_FUNCTION_NAME")).to_owned();
    let settings: fn(&str) -> Option<String> = if name == "plan" { only_looking } else { from_env };
    let served = with_function!(name.as_str(), F => serve::<F>(settings).await);
    served.unwrap_or_else(|| Err(format!("`{name}` is no function of etcd-backup").into())).map(|()| ExitCode::SUCCESS)
}

/// The configuration that a function reads from these variables, as text. `None` if there is no such function.
pub fn configuration(
    function: &str,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<String>, InvalidConfiguration> {
    with_function!(function, F => <F as Function>::Config::read(variable).map(|read| format!("{read:?}"))).transpose()
}

/// The variables of `plan`, which is `restore` without the modes that change something.
fn only_looking(name: &str) -> Option<String> {
    if name == "MODES" { Some("look".to_owned()) } else { from_env(name) }
}

/// The function's name: that of its handler. Up to version 0.2, and while a stack is updated, the handler is
/// `bootstrap`. Then the function's own name ends with it.
fn function<'a>(handler: &'a str, name: &'a str) -> &'a str {
    if handler.is_empty() || handler == "bootstrap" { name.rsplit('-').next().unwrap_or(name) } else { handler }
}

#[cfg(test)]
mod tests {
    use super::function;

    #[test]
    fn the_handler_names_the_function_or_else_its_own_name_does() {
        for (handler, name, expected) in [
            ("plan", "etcd-volume-backup-restore", "plan"),
            ("bootstrap", "etcd-volume-backup-verify", "verify"),
            ("bootstrap", "backup-of-etcd-backup", "backup"),
            ("", "console", "console"),
        ] {
            assert_eq!(function(handler, name), expected);
        }
    }
}
