//! The processes of the local AWS. A scenario has one to itself, so that they can share a
//! [`clock`]. The next scenario reuses it, because a start takes seconds.

use std::cell::OnceCell;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use crate::{Account, clock, wait};

thread_local! {
    /// Each test has its own thread. All its accounts are in the same process, so that they can
    /// share snapshots.
    static LEASE: OnceCell<Lease> = const { OnceCell::new() };
}

/// A running local AWS. It ends when its standard input closes, and so it also ends if this process
/// is killed.
pub struct LocalAws {
    url: String,
    process: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
}

/// A local AWS that becomes free for another scenario when this is dropped.
struct Lease(Option<LocalAws>);

impl Lease {
    fn take() -> Self {
        let free = free_servers().pop();
        let mut server = free.unwrap_or_else(LocalAws::start);
        server.begin_scenario(&clock::simulate(server.process.id()));
        Self(Some(server))
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        free_servers().extend(self.0.take());
    }
}

fn free_servers() -> MutexGuard<'static, Vec<LocalAws>> {
    static FREE: Mutex<Vec<LocalAws>> = Mutex::new(Vec::new());
    FREE.lock().unwrap_or_else(PoisonError::into_inner)
}

impl LocalAws {
    /// A new account, which is isolated from all others. A scenario's first account starts its
    /// simulated clock.
    pub fn account() -> Account {
        LEASE.with(|lease| {
            let Lease(server) = lease.get_or_init(Lease::take);
            server.as_ref().expect("it is leased").new_account()
        })
    }

    /// A new account on the machine's clock, for benchmarks and for real etcds or Kubernetes.
    pub fn account_in_real_time() -> Account {
        static SHARED: LazyLock<LocalAws> = LazyLock::new(LocalAws::start);
        assert!(
            !clock::is_simulated(),
            "this scenario already has a simulated clock"
        );
        SHARED.new_account()
    }

    fn new_account(&self) -> Account {
        static NEXT_ID: AtomicU64 = AtomicU64::new(111_122_220_001);
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
        Account::new(&self.url, &id.to_string())
    }

    /// Makes the server forget its accounts, and follow the clock in this folder.
    fn begin_scenario(&mut self, clock: &Path) {
        let mut said = String::new();
        writeln!(self.stdin, "{}", clock.display())
            .and_then(|()| {
                wait::blocking("the local AWS is reset", || {
                    self.stdout.read_line(&mut said)
                })
            })
            .expect("the local AWS still runs");
        assert_eq!(said, "ready\n");
    }

    fn start() -> Self {
        let python = python();
        let server = repository().join("tools/local-aws/server.py");
        let mut process = Command::new(&python)
            .arg(&server)
            .args(["--port", "0", "--until-stdin-closes"])
            // glibc would otherwise return the memory of each block to the kernel, and fetch it again.
            .env("MALLOC_ARENA_MAX", "1")
            .env("MALLOC_TOP_PAD_", "67108864")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap_or_else(|error| {
                panic!(
                    "no local AWS: {} does not start ({error}). {HINT}",
                    python.display()
                )
            });

        let stdin = process.stdin.take().expect("standard input is piped");
        let mut stdout = BufReader::new(process.stdout.take().expect("standard output is piped"));
        let mut said = String::new();
        let _ = wait::blocking("the local AWS has started", || stdout.read_line(&mut said));
        let Some(url) = said.trim().strip_prefix("listening on ").map(str::to_owned) else {
            panic!("the local AWS did not start, it said {said:?}. {HINT}");
        };
        Self {
            url,
            process,
            stdin,
            stdout,
        }
    }
}

const HINT: &str =
    "It needs the Python environment that the Makefile makes; run: make test (or make demo)";

/// The folder of the workspace.
pub(crate) fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the package is in the repository")
}

/// The Python that has the local AWS's packages.
pub fn python() -> PathBuf {
    if let Some(python) = std::env::var_os("LOCAL_AWS_PYTHON") {
        return python.into();
    }
    let python = repository().join(".venv/bin/python");
    assert!(
        python.exists(),
        "no local AWS: there is no {}. {HINT}",
        python.display()
    );
    python
}
