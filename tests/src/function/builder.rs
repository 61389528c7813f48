//! Selects a function, its account and its environment.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use super::process::Process;
use super::runtime_api::RuntimeApi;
use super::{RunningFunction, binary};
use crate::local_aws::repository;
use crate::{Account, REGION, clock, wait};

/// Names the file with the root certificates.
pub(crate) const CERTIFICATES: &str = "SSL_CERT_FILE";
/// One root certificate. A debug binary takes 30 ms to read this machine's certificates, and the
/// local AWS needs none.
pub(crate) const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/function/root.pem");

const STATE_MACHINE: &str =
    "arn:aws:states:eu-central-1:123456789012:stateMachine:etcd-volume-backup-recover";

/// A function to start.
#[derive(Clone, Debug)]
#[must_use = "a function runs after `start`"]
pub struct Function {
    name: String,
    path: Option<PathBuf>,
    env: BTreeMap<String, String>,
}

impl Function {
    /// `console` in a stack with `Recover=on`.
    pub fn console_beside_recover() -> Self {
        Self::named("console")
            .env("RECOVER_FUNCTION", "etcd-volume-backup-recover")
            .env("STATE_MACHINE", STATE_MACHINE)
    }

    /// The names of all functions: each has a folder in `events`. `plan` is `restore` with fewer
    /// rights.
    pub fn names() -> Vec<String> {
        let folders = std::fs::read_dir(repository().join("events")).expect("the events are here");
        let names = folders.map(|one| {
            one.expect("a folder can be read")
                .file_name()
                .into_string()
                .expect("text")
        });
        names.filter(|name| name != "plan").collect()
    }

    /// Where the program is, unless a test names another one.
    pub fn program() -> PathBuf {
        binary::path()
    }

    /// The function of this name.
    pub fn named(name: &str) -> Self {
        let lambda = [
            ("AWS_LAMBDA_FUNCTION_NAME", name),
            ("_HANDLER", name),
            ("AWS_LAMBDA_FUNCTION_MEMORY_SIZE", "128"),
            ("AWS_LAMBDA_FUNCTION_VERSION", "$LATEST"),
            ("AWS_LAMBDA_LOG_GROUP_NAME", "/aws/lambda/scenario"),
            ("AWS_LAMBDA_LOG_STREAM_NAME", "2026/11/23/[$LATEST]scenario"),
            ("AWS_LAMBDA_INITIALIZATION_TYPE", "on-demand"),
            ("AWS_REGION", REGION),
            ("AWS_DEFAULT_REGION", REGION),
            // The function must never ask this machine for credentials.
            ("AWS_EC2_METADATA_DISABLED", "true"),
            (CERTIFICATES, ROOT),
            // Only `recover` reads it, and it has no default.
            ("STATE_MACHINE", STATE_MACHINE),
            ("DASHBOARD", "https://dashboard.example.com/"),
        ];
        let env = lambda
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect();
        Self {
            name: name.to_owned(),
            path: None,
            env,
        }
    }

    /// The function `plan`: `restore`, but it changes nothing.
    pub fn plan() -> Self {
        Self::named("restore")
            .env("AWS_LAMBDA_FUNCTION_NAME", "plan")
            .env("_HANDLER", "plan")
    }

    /// Its name. `plan` has that of `restore`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Names the function as the stack does, because a function finds the others by its own name.
    pub fn in_stack(self, name: &str) -> Self {
        self.env(
            "AWS_LAMBDA_FUNCTION_NAME",
            &format!("etcd-volume-backup-{name}"),
        )
    }

    /// Uses this program, for a benchmark. It reads all of this machine's certificates, as on
    /// Lambda.
    pub fn at(mut self, path: impl AsRef<Path>) -> Self {
        self.env.remove(CERTIFICATES);
        Self {
            path: Some(path.as_ref().to_owned()),
            ..self
        }
    }

    /// Runs the function in this account.
    pub fn account(self, account: &Account) -> Self {
        self.endpoint(account.url(), account.id())
    }

    /// Sends the function's calls to this endpoint, with this access key.
    pub fn endpoint(self, url: &str, access_key: &str) -> Self {
        self.env("AWS_ENDPOINT_URL", url)
            .env("AWS_ACCESS_KEY_ID", access_key)
            .env("AWS_SECRET_ACCESS_KEY", "local")
    }

    /// Sets an environment variable.
    pub fn env(mut self, name: &str, value: &str) -> Self {
        self.env.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Lets the function begin at this time, instead of the scenario's.
    pub fn back_at(self, time: jiff::Timestamp) -> Self {
        let behind = clock::now().duration_since(time).as_secs();
        self.env("CLOCK_BEHIND", &behind.to_string())
    }

    /// Starts the function, and waits until it polls for its first invocation.
    pub async fn start(self) -> RunningFunction {
        let binary = self.path.clone().unwrap_or_else(binary::path);
        let api = RuntimeApi::serve(&self.env["AWS_LAMBDA_FUNCTION_NAME"]).await;
        let session_token = session_token();
        let mut this = self
            .env("AWS_LAMBDA_RUNTIME_API", api.address())
            .env("AWS_SESSION_TOKEN", &session_token);
        this.env.extend(clock::environment(&binary));
        let process = Process::spawn(&binary, &this.env);
        let name = this.name;
        let started = tokio::select! {
            started = api.started() => started,
            status = process.ended() => Err(format!("it ended at once: {status}")),
            () = tokio::time::sleep(wait::LIMIT) => Err("it never polled".to_owned()),
        };
        let polled = started
            .unwrap_or_else(|why| panic!("{name} did not start: {why}\n{}", process.output()));
        let init_time = polled - process.started();
        RunningFunction {
            name,
            session_token,
            api,
            process,
            init_time,
            run_time: Mutex::default(),
            last_body: Mutex::default(),
        }
    }
}

/// A new session token. It tells the local AWS which process sent a call.
fn session_token() -> String {
    static COUNT: AtomicU64 = AtomicU64::new(1);
    format!(
        "process-{}-{}",
        std::process::id(),
        COUNT.fetch_add(1, Ordering::Relaxed)
    )
}
