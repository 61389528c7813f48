//! Simulates a CLI user and records the session. Every suggested command must be run: read-only
//! commands run automatically, and the test runs the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::os::unix::fs::PermissionsExt;
use std::sync::{Arc, Mutex};

use regex_lite::{Captures, Regex};
use scenarios::LocalAccount;
use scenarios::cli::{CommandOutput, TestShell};
use scenarios::control_plane::STATE_BUCKET;

/// Prefixes that identify an output line as a suggested command.
const COMMAND_PREFIXES: [&str; 5] = [
    "etcd-backup ",
    "aws ",
    "kops ",
    "terraform ",
    "AWS_PROFILE=",
];

pub(super) struct Transcript {
    pub(super) shell: TestShell,
    text: String,
    /// The commands from the most recent output that suggested any.
    suggested: Vec<String>,
    /// Suggested mutating commands that have not been run yet.
    pending: BTreeSet<String>,
    /// The requests that the AWS CLI has sent to the Auto Scaling stub.
    scaling_calls: Arc<Mutex<Vec<String>>>,
}

impl Transcript {
    /// Starts a session in which `aws` is the real AWS CLI, and `kops` and `terraform` are stubs
    /// that print their arguments.
    pub(super) async fn new(account: &LocalAccount) -> Self {
        let scaling_calls = Arc::<Mutex<Vec<String>>>::default();
        let (shell, stub) = (
            TestShell::new(account),
            start_auto_scaling_stub(Arc::clone(&scaling_calls)).await,
        );
        let (bin, aws) = (
            shell.file("bin"),
            scenarios::stack::python().with_file_name("aws"),
        );
        std::fs::create_dir_all(&bin).unwrap();
        std::fs::create_dir_all(shell.file("aside")).unwrap();
        let echo_script = r#"printf '(%s, with the profile "%s", gets:' "${0##*/}" "$AWS_PROFILE"; printf ' [%s]' "$@"; echo ')'"#;
        let real = format!(
            "AWS_ENDPOINT_URL_AUTO_SCALING=${{GROUPS_AT:-{stub}}} exec '{}' \"$@\"",
            aws.display()
        );
        for (name, script) in [
            ("aws", real),
            ("kops", echo_script.into()),
            ("terraform", echo_script.into()),
        ] {
            std::fs::write(bin.join(name), format!("#!/bin/sh\n{script}\n")).unwrap();
            std::fs::set_permissions(bin.join(name), std::fs::Permissions::from_mode(0o755))
                .unwrap();
        }
        let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap());
        let shell = shell
            .env("PATH", &path)
            .env("TZ", "UTC0")
            .env("AWS_DEFAULT_REGION", scenarios::REGION);
        Self {
            shell,
            text: String::new(),
            suggested: Vec::new(),
            pending: BTreeSet::new(),
            scaling_calls,
        }
    }

    /// Starts a session for a running cluster, whose simulated groups receive the Auto Scaling
    /// calls instead of the stub.
    pub(super) async fn for_running_cluster(account: &LocalAccount) -> Self {
        let mut user = Self::new(account).await;
        user.shell = user
            .shell
            .env("GROUPS_AT", account.url())
            .env("KOPS_STATE_STORE", &format!("s3://{STATE_BUCKET}"));
        user
    }

    /// Adds a comment to the transcript about an event outside the terminal.
    pub(super) fn note(&mut self, text: &str) {
        writeln!(self.text, "# {text}").unwrap();
    }

    /// Runs `etcd-backup` with these arguments.
    pub(super) async fn run(&mut self, arguments: &str) -> CommandOutput {
        self.run_shell(&format!("etcd-backup {arguments}")).await
    }

    /// Runs the last suggested command.
    pub(super) async fn run_last_suggestion(&mut self) -> CommandOutput {
        let last = self
            .suggested
            .last()
            .expect("the output should suggest a command")
            .clone();
        self.run_shell(&last).await
    }

    /// Runs each current suggestion that contains the given text, and asserts that it succeeds.
    pub(super) async fn run_suggestions(&mut self, needle: &str) {
        let (suggested, mut any) = (self.suggested.clone(), false);
        for command in suggested.iter().filter(|command| command.contains(needle)) {
            let output = self.run_shell(command).await;
            assert_eq!(output.code, 0, "{command}: {output:?}");
            any = true;
        }
        assert!(
            any,
            "a suggested command should contain {needle:?}: {}",
            self.text
        );
        if self.suggested == suggested
            || suggested.last().is_some_and(|last| !last.contains(needle))
        {
            self.suggested = suggested;
        }
    }

    /// Returns the first current suggestion that contains the given text.
    pub(super) fn find_suggestion(&self, needle: &str) -> String {
        self.suggested
            .iter()
            .find(|command| command.contains(needle))
            .unwrap_or_else(|| panic!("{}", self.text))
            .clone()
    }

    /// Skips the pending suggestions that contain the given text, because another test covers them.
    pub(super) fn skip_suggestions(&mut self, needle: &str) {
        self.pending.retain(|command| !command.contains(needle));
    }

    pub(super) async fn run_shell(&mut self, line: &str) -> CommandOutput {
        let output = self.shell.run_shell(line).await;
        self.pending.remove(line);
        let errors: String = output
            .stderr
            .lines()
            .map(|line| format!("! {line}").trim_end().to_owned() + "\n")
            .collect();
        let sent: String = self
            .scaling_calls
            .lock()
            .unwrap()
            .drain(..)
            .map(|sent| sent + "\n")
            .collect();
        let code = if output.code == 0 {
            String::new()
        } else {
            format!("[exit {}]\n", output.code)
        };
        writeln!(self.text, "$ {line}\n{}{errors}{sent}{code}", output.stdout).unwrap();
        let is_help = line.ends_with(" -h") || line.ends_with(" --help") || line == "etcd-backup ";
        let lines = output.stdout.lines().chain(output.stderr.lines());
        let is_command = |line: &&str| {
            !is_help
                && COMMAND_PREFIXES
                    .iter()
                    .any(|program| line.trim_start().starts_with(program))
        };
        let (mut commands, prose): (Vec<&str>, Vec<&str>) = lines.partition(is_command);
        // The operator must fill in this command's placeholder. tools/docs checks it with the CLI's
        // parser.
        commands.retain(|command| !command.contains("s3://STORE/"));
        for text in prose
            .iter()
            .filter(|_| line.starts_with("etcd-backup") && !line.contains("objects get"))
        {
            // A table, a single long word or code span, and the first line of clap's errors are not
            // wrapped.
            let outside_code: String = text.trim().split('`').step_by(2).collect();
            let is_unwrappable = text.trim().contains("  ")
                || !outside_code.contains(' ')
                || text.starts_with("error: ");
            assert!(
                text.chars().count() <= 80 || is_unwrappable,
                "the line should fit in 80 columns: {text}"
            );
        }
        if !commands.is_empty() {
            self.suggested = commands
                .iter()
                .map(|command| command.trim().to_owned())
                .collect();
        }
        for command in commands.into_iter().map(str::trim) {
            self.check_suggestion(command).await;
        }
        output
    }

    /// Runs a read-only command in a separate directory, so that its `--save` moves no file aside.
    /// A mutating command is recorded as pending instead.
    async fn check_suggestion(&mut self, command: &str) {
        let is_mutating = ["apply ", "undo ", "verify ", "try "]
            .iter()
            .any(|name| command.starts_with(&format!("etcd-backup {name}")))
            || (command.starts_with("etcd-backup backup") && !command.contains("--dry-run"))
            || (command.starts_with("etcd-backup export") && !command.contains("--mode"))
            || (command.starts_with("etcd-backup recover") && command.contains("--yes"))
            || command.starts_with("aws ")
            || command.starts_with("etcd-backup backup") && command.ends_with("--invoke");
        if is_mutating && !command.ends_with("--help") {
            self.pending.insert(command.to_owned());
            return;
        }
        let output = self
            .shell
            .run_shell(&format!("cd aside && {command}"))
            .await;
        // These tests have no Kubernetes cluster. The `undelete` scenarios run such commands to
        // completion.
        let needs_cluster = output.stderr.starts_with("Failed: there is no kubeconfig");
        let is_valid = output.code == 0
            || (output.code == 1 && (needs_cluster || !output.stderr.starts_with("Failed")));
        assert!(is_valid, "{command}: {output:?}\n{}", self.text);
    }

    /// Returns the transcript with nondeterministic values masked. Panics if a suggested command
    /// was neither run nor skipped.
    pub(super) fn finish(self) -> String {
        assert!(
            self.pending.is_empty(),
            "the test should run every suggested command: {:#?}\n{}",
            self.pending,
            self.text
        );
        let mut numbers = BTreeMap::new();
        let text = Regex::new(r"\b(vol|snap|i)-[0-9a-f]{17}\b")
            .unwrap()
            .replace_all(&self.text, |id: &Captures<'_>| {
                let next = numbers.len() + 1;
                format!(
                    "{}-{:017}",
                    &id[1],
                    numbers.entry(id[0].to_owned()).or_insert(next)
                )
            });
        // Mask lists of IDs completely, because the IDs are random and EC2 returns them in any
        // order.
        let lists =
            Regex::new(r#"(?:vol|snap)-\d{17}(?:(?:,? |","|,\n[! ]*)(?:vol|snap)-\d{17})+"#)
                .unwrap();
        let text = lists.replace_all(&text, |list: &Captures<'_>| {
            Regex::new(r"\d")
                .unwrap()
                .replace_all(&list[0], "x")
                .into_owned()
        });
        [
            (
                r"\d{8}T\d{6}\.\d{3}Z-[0-9a-f]{8}",
                "20261123T023010.000Z-xxxxxxxx",
            ),
            (r"02:30:[1-5]\d(\.\d+)?", "02:30:xx"),
            (
                r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b",
                "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx",
            ),
            (r"\dm \d\ds", "xm xxs"),
            (r"\b[1-9]\d{11}\b", "123456789012"),
            (r"(Z-)[0-9a-z]*[a-z][0-9a-z]{5,}", "${1}xxxxxx"),
            (r"(etcd-volume-backup-\S+?Z-)\d{6}", "${1}xxxxxx"),
            (r#"("plan":")[^"]+"#, "${1}xxxxxx"),
            (r"/\S*/(before\.db)", "$1"),
        ]
        .into_iter()
        .fold(text.into_owned(), |text, (pattern, replacement)| {
            Regex::new(pattern)
                .unwrap()
                .replace_all(&text, replacement)
                .into_owned()
        })
    }
}

/// Starts a stub server that accepts and records every Auto Scaling call, and returns its URL.
async fn start_auto_scaling_stub(calls: Arc<Mutex<Vec<String>>>) -> String {
    let handler = async move |call: String| {
        calls
            .lock()
            .unwrap()
            .push(format!("(Auto Scaling gets: {call})"));
        "<UpdateAutoScalingGroupResponse/>"
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, axum::Router::new().fallback(handler)).await });
    url
}
