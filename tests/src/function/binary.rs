//! Finds the program that the tests run.

use std::env;
use std::path::PathBuf;

/// The name of the program that runs all functions.
const PROGRAM: &str = "etcd-backup";

/// The program that has the same profile and target folder as this executable. `TESTED_PROGRAM`
/// names another one, such as a released one with which a new test must fail.
pub(super) fn path() -> PathBuf {
    if let Some(program) = env::var_os("TESTED_PROGRAM") {
        return program.into();
    }
    let path = profile_folder().join(PROGRAM);
    assert!(
        path.exists(),
        "there is no {}; run: make build-program",
        path.display()
    );
    path
}

/// The folder `target/<profile>`. It contains this executable, directly or in `deps`.
pub(crate) fn profile_folder() -> PathBuf {
    let executable = env::current_exe().expect("this executable has a path");
    let folder = executable.parent().expect("an executable is in a folder");
    let folder = if folder.ends_with("deps") {
        folder.parent().unwrap_or(folder)
    } else {
        folder
    };
    folder.to_path_buf()
}
