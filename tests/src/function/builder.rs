//! Configures a function's account and environment before it starts.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use super::process::FunctionProcess;
use super::runtime_api::RuntimeApi;
use super::{RunningFunction, binary};
use crate::local_aws::repository;
use crate::{LocalAccount, REGION, STANDBY_REGION, clock, wait};

/// The environment variable that names the root certificate file.
pub(crate) const CERT_FILE_VAR: &str = "SSL_CERT_FILE";
/// Path of a file with a single root certificate. A debug build takes 30 ms to load the system's
/// certificates, and simulated AWS needs none.
pub(crate) const ROOT_CERT_PATH: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/src/function/root.pem");

const STATE_MACHINE: &str =
    "arn:aws:states:eu-central-1:123456789012:stateMachine:etcd-volume-backup-recover";

/// Builder for a Lambda function process.
#[derive(Clone, Debug)]
#[must_use = "a function runs after `start`"]
pub struct TestFunction {
    name: String,
    path: Option<PathBuf>,
    env: BTreeMap<String, String>,
}

impl TestFunction {
    /// Configures the `console` function as in a stack with `Recover=on`.
    pub fn console_with_recover() -> Self {
        Self::named("console")
            .env("RECOVER_FUNCTION", "etcd-volume-backup-recover")
            .env("STATE_MACHINE", STATE_MACHINE)
    }

    /// Lists the function names, from the directories in `events`. Omits `plan`, which is `restore`
    /// with fewer permissions.
    pub fn names() -> Vec<String> {
        let directories =
            std::fs::read_dir(repository().join("events")).expect("the directory should exist");
        let names = directories.map(|entry| {
            entry
                .expect("the entry should be readable")
                .file_name()
                .into_string()
                .expect("the name should be UTF-8")
        });
        names.filter(|name| name != "plan").collect()
    }

    /// Configures the function called `name` with Lambda's default environment.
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
            // Never fetch credentials from the host's instance metadata.
            ("AWS_EC2_METADATA_DISABLED", "true"),
            (CERT_FILE_VAR, ROOT_CERT_PATH),
            // Only `recover` uses this variable, which has no default.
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

    /// Configures the `plan` function, a read-only variant of `restore`.
    pub fn plan() -> Self {
        Self::named("restore")
            .env("AWS_LAMBDA_FUNCTION_NAME", "plan")
            .env("_HANDLER", "plan")
    }

    /// Returns the function as the default stack deploys it, which has no `recover`.
    pub fn in_default_stack(name: &str) -> Self {
        let function = match name {
            "plan" => Self::plan(),
            _ => Self::named(name),
        };
        function
            .with_deployed_name(name)
            .env("RECOVER_FUNCTION", "")
    }

    /// Runs the function in the standby region, in a stack that copies from the default region.
    pub fn in_standby(self) -> Self {
        self.env("AWS_REGION", STANDBY_REGION)
            .env("AWS_DEFAULT_REGION", STANDBY_REGION)
            .env("COPY_FROM_REGION", REGION)
    }

    /// Returns the function's name. The `plan` function reports `restore`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Gives the function its deployed name, from which it derives the names of the other
    /// functions.
    pub fn with_deployed_name(self, name: &str) -> Self {
        self.env(
            "AWS_LAMBDA_FUNCTION_NAME",
            &format!("etcd-volume-backup-{name}"),
        )
    }

    /// Runs the binary at `path`, for benchmarks. It loads all system certificates, as it would on
    /// Lambda.
    pub fn with_binary(mut self, path: impl AsRef<Path>) -> Self {
        self.env.remove(CERT_FILE_VAR);
        Self {
            path: Some(path.as_ref().to_owned()),
            ..self
        }
    }

    /// Runs the function in this account.
    pub fn account(self, account: &LocalAccount) -> Self {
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

    /// Starts the function's clock at `time` instead of the scenario's current time.
    pub fn with_start_time(self, time: jiff::Timestamp) -> Self {
        let behind = clock::now().duration_since(time).as_secs();
        self.env("CLOCK_BEHIND", &behind.to_string())
    }

    /// Starts the function, and waits until it polls for its first invocation.
    pub async fn start(self) -> RunningFunction {
        let binary = self.path.clone().unwrap_or_else(binary::bootstrap_path);
        let api = RuntimeApi::serve(&self.env["AWS_LAMBDA_FUNCTION_NAME"]).await;
        let session_token = session_token();
        let mut this = self
            .env("AWS_LAMBDA_RUNTIME_API", api.address())
            .env("AWS_SESSION_TOKEN", &session_token);
        this.env.extend(clock::environment(&binary));
        let process = FunctionProcess::spawn(&binary, &this.env);
        let (name, env) = (this.name, this.env);
        let endpoint = env
            .get("AWS_ENDPOINT_URL")
            .zip(env.get("AWS_ACCESS_KEY_ID"));
        let started = tokio::select! {
            started = api.wait_for_init() => started,
            status = process.wait_for_exit() => Err(format!("the process exited immediately: {status}")),
            () = tokio::time::sleep(wait::hang_timeout()) => {
                Err("the process never polled for an event".to_owned())
            }
        };
        let polled = started.unwrap_or_else(|reason| {
            panic!("{name} did not start: {reason}\n{}", process.output())
        });
        let init_time = polled - process.started();
        RunningFunction {
            name,
            endpoint: endpoint.map(|(url, id)| (url.clone(), id.clone())),
            session_token,
            api,
            process,
            init_time,
            run_time: Mutex::default(),
            last_body: Mutex::default(),
        }
    }
}

/// Generates a session token, by which simulated AWS identifies the process behind each call.
fn session_token() -> String {
    static COUNT: AtomicU64 = AtomicU64::new(1);
    format!(
        "process-{}-{}",
        std::process::id(),
        COUNT.fetch_add(1, Ordering::Relaxed)
    )
}
