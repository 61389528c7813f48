//! Runs the CLI as an operator does, either on its own or with a deployed stack whose functions it
//! can invoke.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path as UrlPath, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::process::Command;

use crate::function::{CERT_FILE_VAR, ROOT_CERT_PATH, cli_path};
use crate::{LocalAccount, REGION, RunningFunction, clock, scratch, wait};

impl CommandOutput {
    /// Returns stdout and stderr as a single line, so that assertions do not depend on line
    /// wrapping.
    #[must_use]
    pub fn text(&self) -> String {
        self.stdout
            .split_whitespace()
            .chain(self.stderr.split_whitespace())
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// Returns the suggested command on the last line of the output.
    #[must_use]
    pub fn next_command(&self) -> &str {
        let screen = if self.stdout.is_empty() {
            &self.stderr
        } else {
            &self.stdout
        };
        let last = screen.lines().last().unwrap_or_default().trim();
        assert!(
            last.starts_with("etcd-backup "),
            "the output should end with a command: {self:?}"
        );
        last
    }
}

/// A shell environment in which to run the CLI.
#[derive(Clone, Debug)]
pub struct TestShell {
    program: Option<PathBuf>,
    directory: PathBuf,
    env: BTreeMap<String, String>,
}

/// A command's output and exit code.
#[derive(Debug)]
pub struct CommandOutput {
    /// The exit code.
    pub code: i32,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

impl From<Output> for CommandOutput {
    fn from(
        Output {
            status,
            stdout,
            stderr,
        }: Output,
    ) -> Self {
        let text = |bytes| String::from_utf8(bytes).expect("the output should be UTF-8");
        Self {
            code: status
                .code()
                .expect("the program should not be killed by a signal"),
            stdout: text(stdout),
            stderr: text(stderr),
        }
    }
}

impl TestShell {
    /// Creates a shell with the credentials of `account`, in its own empty working directory.
    #[must_use]
    pub fn new(account: &LocalAccount) -> Self {
        let directory = scratch::directory().join(account.id());
        std::fs::create_dir_all(&directory).expect("the directory should be created");
        let home = directory
            .to_str()
            .expect("the path should be UTF-8")
            .to_owned();
        let env = [
            ("HOME", home.as_str()),
            (CERT_FILE_VAR, ROOT_CERT_PATH),
            ("AWS_ENDPOINT_URL", account.url()),
            ("AWS_ACCESS_KEY_ID", account.id()),
            ("AWS_SECRET_ACCESS_KEY", "local"),
            ("AWS_REGION", REGION),
            ("AWS_EC2_METADATA_DISABLED", "true"),
        ];
        Self {
            program: None,
            directory,
            env: env
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
        }
    }

    /// Uses the binary at `program`. It loads all system certificates, as it would in real use.
    #[must_use]
    pub fn with_binary(mut self, program: PathBuf) -> Self {
        self.env.remove(CERT_FILE_VAR);
        self.program = Some(program);
        self
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn env(mut self, name: &str, value: &str) -> Self {
        self.env.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Removes the environment variables whose names start with `prefix`.
    #[must_use]
    pub fn without_env(mut self, prefix: &str) -> Self {
        self.env.retain(|name, _| !name.starts_with(prefix));
        self
    }

    /// Returns the path of a file in the working directory.
    #[must_use]
    pub fn file(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    fn program(&self) -> PathBuf {
        self.program.clone().unwrap_or_else(cli_path)
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = self.base_command(&self.program());
        command.args(arguments.split_whitespace());
        command
    }

    fn base_command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command
            .current_dir(&self.directory)
            .env_clear()
            .envs(&self.env)
            .envs(clock::environment(&self.program()))
            .stdin(Stdio::null())
            .kill_on_drop(true);
        command
    }

    /// Runs a shell command line, which may use quotes and pipes. The CLI is on the `PATH` as
    /// `etcd-backup`.
    pub async fn run_shell(&self, line: &str) -> CommandOutput {
        let program = self.program();
        let directory = program
            .parent()
            .expect("the executable should be in a directory")
            .display();
        let path = self
            .env
            .get("PATH")
            .cloned()
            .or_else(|| std::env::var("PATH").ok());
        let path = format!("{directory}:{}", path.unwrap_or_default());
        let mut shell = self.base_command(Path::new("/bin/sh"));
        shell.env("PATH", path).args(["-c", line]);
        let output = wait::with_timeout(&format!("`{line}` ends"), shell.output()).await;
        output.expect("the shell should start").into()
    }

    /// Runs the CLI and kills it when `until` resolves, unless it has already exited.
    pub async fn run_and_kill(&self, arguments: &str, until: impl Future) {
        let mut command = self.command(arguments);
        let mut process = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("the program should start");
        let label = format!("`{arguments}` ends");
        tokio::select! {
            _ = until => process.kill().await.expect("the kill should succeed"),
            _ = wait::with_timeout(&label, process.wait()) => {}
        }
    }

    /// Runs the CLI with space-separated `arguments`.
    pub async fn run(&self, arguments: &str) -> CommandOutput {
        self.run_and_interrupt(arguments, std::future::pending::<()>())
            .await
    }

    /// Runs the CLI and sends it Ctrl-C when `until` resolves.
    pub async fn run_and_interrupt(&self, arguments: &str, until: impl Future) -> CommandOutput {
        let mut command = self.command(arguments);
        let process = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the program should start");
        let ctrl_c = format!(
            "kill -INT {}",
            process.id().expect("the program should be running")
        );
        let interrupt = async {
            until.await;
            Command::new("sh")
                .args(["-c", &ctrl_c])
                .status()
                .await
                .expect("the shell should start");
            std::future::pending().await
        };
        let label = format!("`{arguments}` ends");
        let exit = wait::with_timeout(&label, process.wait_with_output());
        let output = tokio::select! {
            output = exit => output.expect("the output should be readable"),
            never = interrupt => never,
        };
        output.into()
    }

    /// Runs the CLI with `--json`, asserts that it succeeds, and returns the parsed output.
    pub async fn run_json(&self, arguments: &str) -> Value {
        let output = self.run(&format!("{arguments} --json")).await;
        assert_eq!(
            (output.code, output.stderr.as_str()),
            (0, ""),
            "{arguments}: {}",
            output.stdout
        );
        serde_json::from_str(&output.stdout)
            .unwrap_or_else(|error| panic!("{arguments}: {error}: {}", output.stdout))
    }
}

/// A stub of the Lambda and CloudWatch APIs, through which the CLI reaches a deployed stack's
/// functions.
#[derive(Debug)]
pub struct LambdaApiStub {
    /// The stub's endpoint URL.
    pub url: String,
}

type LambdaApiState = Arc<(BTreeMap<String, RunningFunction>, Value)>;

impl LambdaApiStub {
    /// Serves `functions`, reporting `variables` as the environment of each.
    pub async fn serve(
        functions: impl IntoIterator<Item = (&str, RunningFunction)>,
        variables: Value,
    ) -> Self {
        let functions = functions
            .into_iter()
            .map(|(name, running)| (name.to_owned(), running))
            .collect();
        let router = Router::new()
            .route("/2015-03-31/functions/{name}/invocations", post(invoke))
            .route(
                "/2015-03-31/functions/{name}/configuration",
                get(configuration),
            )
            .route(
                "/service/{name}/operation/GetMetricStatistics",
                post(statistics),
            )
            .with_state(Arc::new((functions, variables)));
        Self::listen(router).await
    }

    /// Answers every invocation with `response`.
    pub async fn with_response(response: Value) -> Self {
        let respond = move || std::future::ready(Json(response));
        Self::listen(
            Router::new()
                .route("/2015-03-31/functions/{name}/invocations", post(respond))
                .fallback(async || not_found()),
        )
        .await
    }

    async fn listen(router: Router) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port should be free");
        let url = format!(
            "http://{}",
            listener.local_addr().expect("the socket should be bound")
        );
        tokio::spawn(async move {
            axum::serve(listener, router)
                .await
                .expect("the server should keep running");
        });
        Self { url }
    }
}

/// Handles `Invoke`. Like Lambda, it decodes the client context and passes it to the runtime (see
/// `Invoke` and the runtime API in the Lambda developer guide).
async fn invoke(
    State(functions): State<LambdaApiState>,
    UrlPath(name): UrlPath<String>,
    headers: HeaderMap,
    event: String,
) -> Response {
    let client = headers.get("X-Amz-Client-Context").map(|context| {
        let decoded = aws_smithy_types::base64::decode(
            context.to_str().expect("the context should be ASCII"),
        )
        .expect("the context should be base64");
        String::from_utf8(decoded).expect("the context should be UTF-8")
    });
    let event = serde_json::from_str(&event).expect("the event should be JSON");
    let Some(function) = functions.0.get(&name) else {
        return not_found();
    };
    match function.invoke_with_context(client, event).await {
        Ok(response) => Json(response).into_response(),
        Err(error) => {
            let failed =
                json!({"errorType": error.error_type, "errorMessage": error.error_message});
            ([("X-Amz-Function-Error", "Unhandled")], Json(failed)).into_response()
        }
    }
}

async fn configuration(
    State(functions): State<LambdaApiState>,
    UrlPath(name): UrlPath<String>,
) -> Response {
    if functions.0.contains_key(&name) {
        return Json(json!({"Environment": {"Variables": functions.1}})).into_response();
    }
    not_found()
}

fn not_found() -> Response {
    (
        StatusCode::NOT_FOUND,
        [("X-Amzn-ErrorType", "ResourceNotFoundException")],
        Json(json!({})),
    )
        .into_response()
}

/// Handles `GetMetricStatistics` in CloudWatch's CBOR protocol. Returns a data point if a function
/// has logged the requested metric.
async fn statistics(State(functions): State<LambdaApiState>, request: Bytes) -> Response {
    let request = String::from_utf8_lossy(&request);
    let is_requested = |name: &Value| name.as_str().is_some_and(|name| request.contains(name));
    let is_logged = functions
        .0
        .values()
        .flat_map(RunningFunction::metrics)
        .any(|line| {
            let logged = &line["_aws"]["CloudWatchMetrics"][0];
            is_requested(&logged["Namespace"]) && is_requested(&logged["Metrics"][0]["Name"])
        });
    let response: &[u8] = if is_logged {
        b"\xa1\x6aDatapoints\x81\xa0"
    } else {
        b"\xa0"
    };
    (
        [
            ("smithy-protocol", "rpc-v2-cbor"),
            ("content-type", "application/cbor"),
        ],
        response,
    )
        .into_response()
}

/// Writes `text` to a file with the given encoder, to simulate different editors and shells.
pub fn save(path: &Path, text: &str, encode: fn(&str) -> Vec<u8>) {
    std::fs::write(path, encode(text)).expect("the file should be writable");
}
