//! Spawns a function's process and captures its output and exit status.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::future::poll_fn;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::pin::pin;
use std::process::Stdio;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use tokio::process::{Child, Command};

/// A running binary. Dropping this kills it.
pub(super) struct FunctionProcess {
    started: Instant,
    output: File,
    child: Mutex<Child>,
}

impl FunctionProcess {
    pub(super) fn spawn(binary: &Path, env: &BTreeMap<String, String>) -> Self {
        let output = unlinked_temp_file();
        let started = Instant::now();
        let child = Command::new(binary)
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .envs(env)
            .stdin(Stdio::null())
            .stdout(
                output
                    .try_clone()
                    .expect("the file handle should be cloned"),
            )
            .stderr(
                output
                    .try_clone()
                    .expect("the file handle should be cloned"),
            )
            .kill_on_drop(true)
            .spawn()
            .unwrap_or_else(|error| panic!("{} failed to start: {error}", binary.display()));
        Self {
            started,
            output,
            child: Mutex::new(child),
        }
    }

    fn child(&self) -> MutexGuard<'_, Child> {
        self.child.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn started(&self) -> Instant {
        self.started
    }

    pub(super) fn kill(&self) {
        // An error means that the process has already exited.
        let _ = self.child().start_kill();
    }

    /// Waits for the process to exit and returns its exit status.
    pub(super) async fn wait_for_exit(&self) -> String {
        // The lock is held only during each poll, so that the process can be killed meanwhile.
        let status = poll_fn(|context| pin!(self.child().wait()).poll(context)).await;
        status
            .expect("the exit status should be available")
            .to_string()
    }

    /// Returns the output so far. Once a response has arrived, this includes everything written
    /// before it.
    pub(super) fn output(&self) -> String {
        let length = self
            .output
            .metadata()
            .expect("the file should have metadata")
            .len();
        let mut bytes = vec![0; usize::try_from(length).expect("the log should fit in memory")];
        self.output
            .read_exact_at(&mut bytes, 0)
            .expect("the output should be readable");
        String::from_utf8_lossy(&bytes).into_owned()
    }

    pub(super) fn temporary_bytes(&self) -> u64 {
        let output = self
            .output
            .metadata()
            .expect("the file should have metadata")
            .ino();
        let Some(id) = self.child().id() else {
            return 0;
        };
        let open = fs::read_dir(format!("/proc/{id}/fd"));
        open.into_iter()
            .flatten()
            .filter_map(|entry| fs::metadata(entry.ok()?.path()).ok())
            .filter(|file| file.is_file() && file.nlink() == 0 && file.ino() != output)
            .map(|file| file.len())
            .sum()
    }

    pub(super) fn peak_memory(&self) -> Option<u64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child().id()?)).ok()?;
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:"))?;
        let kib: u64 = line.trim().trim_end_matches("kB").trim().parse().ok()?;
        Some(kib * 1024)
    }
}

/// Creates an unlinked temporary file for the output. Unlike a pipe, it never blocks the function,
/// and holds all output by the time the response arrives.
fn unlinked_temp_file() -> File {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let name = format!(
        "scenario-{}-{}",
        std::process::id(),
        COUNT.fetch_add(1, Ordering::Relaxed)
    );
    let path = std::env::temp_dir().join(name);
    let file = File::options()
        .read(true)
        .append(true)
        .create_new(true)
        .open(&path)
        .expect("the file should be created");
    fs::remove_file(path).expect("the file should be removed");
    file
}
