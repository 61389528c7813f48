//! Finds the Python environments, and installs them if cargo was started without make.

use std::env;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::LazyLock;

/// Returns the interpreter that make exports in this variable.
pub(crate) fn interpreter(variable: &str) -> PathBuf {
    static INSTALLED: LazyLock<String> = LazyLock::new(install);
    if let Some(path) = env::var_os(variable) {
        return path.into();
    }
    let mut assignments = INSTALLED.lines().filter_map(|line| line.split_once('='));
    let (_, path) = assignments
        .find(|(name, _)| *name == variable)
        .expect("make should print the variable");
    path.into()
}

/// Installs whatever is missing or outdated, and returns a `NAME=path` line for each interpreter.
fn install() -> String {
    let output = Command::new("make")
        .arg("interpreters")
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
        .stderr(Stdio::inherit())
        .output()
        .expect("make should be installed");
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success(),
        "`make interpreters` should succeed: {printed}"
    );
    printed.into_owned()
}
