//! Finds the programs that the tests run.

use std::env;
use std::path::PathBuf;

pub(super) fn bootstrap_path() -> PathBuf {
    path("etcd-backup-bootstrap")
}

/// Returns the path of the CLI under test.
pub(crate) fn cli_path() -> PathBuf {
    path("etcd-backup")
}

/// Returns the path of the binary built with the same profile and target directory as this
/// executable. `TESTED_PROGRAMS` names another folder, e.g. to check that a new test fails with an
/// earlier build.
fn path(name: &str) -> PathBuf {
    let folder = env::var_os("TESTED_PROGRAMS").map_or_else(profile_dir, PathBuf::from);
    let path = folder.join(name);
    assert!(
        path.exists(),
        "there is no {}; run: cargo build",
        path.display()
    );
    path
}

/// Returns the `target/<profile>` directory, which contains this executable directly or in `deps`.
pub(crate) fn profile_dir() -> PathBuf {
    let executable = env::current_exe().expect("the executable should have a path");
    let directory = executable
        .parent()
        .expect("the executable should be in a directory");
    let directory = if directory.ends_with("deps") {
        directory.parent().unwrap_or(directory)
    } else {
        directory
    };
    directory.to_path_buf()
}
