//! Runs a script of `tools/browser`, which controls a browser.

use std::path::PathBuf;

use tokio::process::Command;

use crate::local_aws::repository;
use crate::{stack, wait};

/// The folder with the scripts and their dependencies.
pub fn folder() -> PathBuf {
    repository().join("tools/browser")
}

/// Runs a script to its end.
///
/// # Errors
/// If the script fails. It has printed the reason.
pub async fn run(script: &str, arguments: &[&str]) -> Result<(), String> {
    let mut command = Command::new(stack::python());
    let command = command
        .args(["-m", "nodejs_wheel"])
        .arg(folder().join(script))
        .args(arguments);
    let ended = wait::limited(
        &format!("{script} ends"),
        command.kill_on_drop(true).status(),
    )
    .await
    .map_err(|error| format!("no node: {error}"))?;
    if ended.success() {
        Ok(())
    } else {
        Err(format!("{script} ended with {ended}"))
    }
}
