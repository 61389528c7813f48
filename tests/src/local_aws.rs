//! The local AWS. All tests of an executable share its processes, and each test has its own
//! account.

use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::thread;

use crate::Account;

/// A Python process uses one core, and the local AWS needs most of the tests' processor time.
static SHARED: [OnceLock<LocalAws>; 2] = [const { OnceLock::new() }; 2];
static ACCOUNTS: AtomicU64 = AtomicU64::new(111_122_220_001);
static THREADS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// Each test has its own thread. All its accounts are in the same process, so that they can
    /// share snapshots.
    static PROCESS: usize = THREADS.fetch_add(1, Ordering::Relaxed) % SHARED.len();
}

/// A running local AWS. It ends when its standard input closes, and so it also ends if this process
/// is killed.
pub struct LocalAws {
    url: String,
    _process: Child,
    _stdin: ChildStdin,
}

impl LocalAws {
    /// A new account, which is isolated from all others.
    pub fn account() -> Account {
        let id = ACCOUNTS.fetch_add(1, Ordering::Relaxed);
        let process = &SHARED[PROCESS.with(|process| *process)];
        Account::new(&process.get_or_init(Self::start).url, &id.to_string())
    }

    fn start() -> Self {
        let python = python();
        let server = repository().join("tools/local-aws/server.py");
        let mut process = Command::new(&python)
            .arg(&server)
            .args(["--port", "0", "--until-stdin-closes"])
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
        let _ = stdout.read_line(&mut said);
        let Some(url) = said.trim().strip_prefix("listening on ").map(str::to_owned) else {
            panic!("the local AWS did not start, it said {said:?}. {HINT}");
        };
        // A full pipe would stop the server.
        thread::spawn(move || io::copy(&mut stdout, &mut io::sink()));
        Self {
            url,
            _process: process,
            _stdin: stdin,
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
