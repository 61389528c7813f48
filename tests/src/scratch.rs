//! A temporary directory that lasts as long as the test process.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;

use tempfile::TempDir;

/// Returns this process's temporary directory.
///
/// Fixtures in statics share files between tests, and are never dropped. So a shell removes the
/// directory when its standard input closes, which also happens if this process is killed.
pub(crate) fn directory() -> &'static Path {
    static SCRATCH: LazyLock<(PathBuf, Child)> = LazyLock::new(|| {
        let path = TempDir::with_prefix("scenarios-")
            .expect("the directory should be created")
            .keep();
        let remover = Command::new("/bin/sh")
            .args(["-c", r#"trap '' HUP INT QUIT TERM; read -r _; rm -rf "$0""#])
            .arg(&path)
            .stdin(Stdio::piped())
            .spawn()
            .expect("the shell should start");
        (path, remover)
    });
    let (path, _remover) = &*SCRATCH;
    path
}
