//! Finds the program. It has the same profile and target folder as this executable, and is up to
//! date.

use std::env;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use crate::local_aws::repository;

/// The name of the program that runs all functions.
pub(super) const PROGRAM: &str = "etcd-backup";

static BUILT: Mutex<Option<PathBuf>> = Mutex::new(None);

/// Builds the program once per process, so that a single test never runs an old one.
/// `TESTED_PROGRAM` names another program, such as a released one with which a new test must fail.
pub(super) fn built() -> PathBuf {
    if let Some(program) = env::var_os("TESTED_PROGRAM") {
        return program.into();
    }
    // If the build fails for one test, the next test repeats it, and so also gets the error
    // message.
    let mut built = BUILT.lock().unwrap_or_else(PoisonError::into_inner);
    built.get_or_insert_with(build).clone()
}

fn build() -> PathBuf {
    let profile = profile_folder();
    let target = profile
        .parent()
        .expect("a profile's folder is in a target folder");
    let profile_name = match profile
        .file_name()
        .and_then(|name| name.to_str())
        .expect("a profile has a name")
    {
        // cargo's folder for the profile `dev` has another name.
        "debug" => "dev",
        other => other,
    };
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // cargo describes the package of these tests in variables. `ring` would be compiled again
    // because of them, and later once more without them.
    for (name, _) in env::vars_os() {
        if ["CARGO_PKG_", "CARGO_MANIFEST_"]
            .iter()
            .any(|of_tests| name.to_string_lossy().starts_with(of_tests))
        {
            cargo.env_remove(name);
        }
    }
    let output = cargo
        .current_dir(repository())
        // The tests may have been compiled by clippy, which optimises less.
        .env_remove("RUSTC_WORKSPACE_WRAPPER")
        // We build the whole workspace. With fewer packages the features would differ, and cargo
        // would compile the SDK again.
        .args([
            "build",
            "--quiet",
            "--workspace",
            "--bin",
            PROGRAM,
            "--profile",
            profile_name,
            "--target-dir",
        ])
        .arg(target)
        .output()
        .expect("cargo starts");
    assert!(
        output.status.success(),
        "{PROGRAM} does not build:\n{}",
        String::from_utf8_lossy(&output.stderr)
    );
    profile.join(PROGRAM)
}

/// The folder `target/<profile>`. It contains this executable, directly or in `deps`.
pub(super) fn profile_folder() -> PathBuf {
    let executable = env::current_exe().expect("this executable has a path");
    let folder = executable.parent().expect("an executable is in a folder");
    let folder = if folder.ends_with("deps") {
        folder.parent().unwrap_or(folder)
    } else {
        folder
    };
    folder.to_path_buf()
}
