//! Manages the simulated AWS processes. Each scenario has exclusive use of one process, so that the
//! scenario and the process can share a [`clock`]. Processes are reused between scenarios, because
//! startup takes seconds.

use std::cell::OnceCell;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use crate::python::interpreter;
use crate::{LocalAccount, clock, wait};

thread_local! {
    /// The server leased by this test's thread. All of a test's accounts use the same server, so
    /// that they can share snapshots.
    static LEASE: OnceCell<ServerLease> = const { OnceCell::new() };
}

/// A simulated AWS server. It exits when its standard input closes, so it does not outlive a killed
/// test.
pub struct LocalAws {
    url: String,
    process: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
}

/// A leased simulated AWS server, which returns to the pool on drop.
struct ServerLease(Option<LocalAws>);

impl ServerLease {
    fn acquire() -> Self {
        let free = free_servers().pop();
        let mut server = free.unwrap_or_else(LocalAws::start);
        server.start_scenario(&clock::simulate(server.process.id()));
        Self(Some(server))
    }
}

impl Drop for ServerLease {
    fn drop(&mut self) {
        free_servers().extend(self.0.take());
    }
}

fn free_servers() -> MutexGuard<'static, Vec<LocalAws>> {
    static POOL: Mutex<Vec<LocalAws>> = Mutex::new(Vec::new());
    POOL.lock().unwrap_or_else(PoisonError::into_inner)
}

impl LocalAws {
    /// Creates an isolated account. A scenario's first account starts its simulated clock.
    pub fn account() -> LocalAccount {
        LEASE.with(|lease| {
            let ServerLease(server) = lease.get_or_init(ServerLease::acquire);
            server
                .as_ref()
                .expect("the server should be leased")
                .new_account()
        })
    }

    /// Creates an account that uses the system clock, for benchmarks and tests with real etcd or
    /// Kubernetes.
    pub fn real_time_account() -> LocalAccount {
        static SHARED: LazyLock<LocalAws> = LazyLock::new(LocalAws::start);
        assert!(
            !clock::is_simulated(),
            "this scenario already has a simulated clock"
        );
        SHARED.new_account()
    }

    fn new_account(&self) -> LocalAccount {
        static NEXT_ID: AtomicU64 = AtomicU64::new(111_122_220_001);
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
        LocalAccount::new(&self.url, &id.to_string())
    }

    /// Clears the server's accounts and attaches it to the simulated clock in the directory
    /// `clock`.
    fn start_scenario(&mut self, clock: &Path) {
        let mut reply = String::new();
        writeln!(self.stdin, "{}", clock.display())
            .and_then(|()| {
                wait::blocking("the AWS simulator is reset", || {
                    self.stdout.read_line(&mut reply)
                })
            })
            .expect("the AWS simulator should still be running");
        assert_eq!(reply, "ready\n");
    }

    fn start() -> Self {
        let python = python();
        let server = repository().join("tools/local-aws/server.py");
        let mut process = Command::new(&python)
            .arg(&server)
            .args(["--port", "0", "--until-stdin-closes"])
            // Stop glibc from returning each block's memory to the kernel only to request it again.
            .env("MALLOC_ARENA_MAX", "1")
            .env("MALLOC_TOP_PAD_", "67108864")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap_or_else(|error| {
                panic!(
                    "cannot start the AWS simulator with {} ({error}). {SETUP_HINT}",
                    python.display()
                )
            });

        let stdin = process.stdin.take().expect("stdin should be piped");
        let mut stdout = BufReader::new(process.stdout.take().expect("stdout should be piped"));
        let mut reply = String::new();
        let _ = wait::blocking("the AWS simulator has started", || {
            stdout.read_line(&mut reply)
        });
        let Some(url) = reply
            .trim()
            .strip_prefix("listening on ")
            .map(str::to_owned)
        else {
            panic!("the AWS simulator failed to start and printed {reply:?}. {SETUP_HINT}");
        };
        Self {
            url,
            process,
            stdin,
            stdout,
        }
    }
}

const SETUP_HINT: &str = "To install it, run: make local-aws";

/// Returns the workspace root directory.
pub(crate) fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the package should be in the repository")
}

/// Returns the Python interpreter that has the dependencies of simulated AWS.
pub fn python() -> PathBuf {
    interpreter("LOCAL_AWS_PYTHON")
}
