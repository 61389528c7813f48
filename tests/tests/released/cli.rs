//! Tests the released CLI behavior that scripts rely on: commands, flags, exit codes, `--json`
//! fields and saved files.

use std::collections::{BTreeMap, BTreeSet};

use regex_lite::Regex;
use scenarios::DiskFixture;
use scenarios::cli::TestShell;
use scenarios::disk::{objects_db_path, objects_volume};

use super::*;
use crate::recover::start_backed_up_cluster;

/// Shell commands that run in order against the same account. `$M` selects the etcd cluster, and
/// `$DB` is a snapshot file. Recordings identify a command by its index, so only append to this
/// list.
const SCRIPT: &[&str] = &[
    "etcd-backup --version",
    "etcd-backup list --json",
    "etcd-backup --json list $M --limit 3 --region eu-central-1",
    "etcd-backup list --cluster no.example.com --json",
    "etcd-backup list --limit few",
    "etcd-backup bakcup",
    "etcd-backup backup --dry-run --json",
    "etcd-backup backup --dry-run --prune --retention keep-last=2 --json",
    "RETENTION=forever etcd-backup backup --dry-run",
    "etcd-backup backup --prune",
    "etcd-backup backup --event '{\"dry_run\": true}' --json",
    "etcd-backup verify $M --recovery-point 2026-11-22T11:00:00Z --json",
    "etcd-backup verify $M --recovery-point 2026-11-22T00:00:00Z --json",
    "etcd-backup objects find --cluster k8s.example.com --kind ns --name payments --before \
     2026-11-22T01:30:00Z --json",
    "etcd-backup objects list $M --recovery-point 2026-11-22T01:00:00Z --json",
    "etcd-backup objects get --db $DB --kind cm --namespace payments --json",
    "etcd-backup objects get --db $DB --name nothing --json",
    "etcd-backup objects get --db $DB --secrets --as-stored --save objects.json && test -s \
     objects.json",
    "etcd-backup objects diff --db $DB --to-db $DB --json",
    "etcd-backup objects list --db nothing.db",
    "etcd-backup export $M --store $STORES --json",
    "STORE=$STORES etcd-backup export --mode list --json",
    "etcd-backup plan $M --json",
    "etcd-backup plan $M --save refused.json",
    "etcd-backup apply refused.json",
    "etcd-backup plan --cluster no.example.com --etcd-cluster main",
    "etcd-backup plan $M --replace --allow-skew --size 30 --save plan.json --json",
    "etcd-backup apply plan.json --save applied.json --json",
    "etcd-backup apply plan.json --save applied.json --json",
    "etcd-backup undo applied.json --json",
    "etcd-backup undo applied.json",
    "etcd-backup apply nothing.json",
    "etcd-backup backup --keep --json",
    "etcd-backup list --invoke",
    "etcd-backup try",
    "etcd-backup objects",
    "etcd-backup status --json",
    "etcd-backup status --cluster no.example.com",
    "etcd-backup plan $M --replace --at 2026-11-22T11:30:00Z --json",
    "etcd-backup plan $M --exit-code",
    "etcd-backup recover --json",
    "etcd-backup recover --undo --replace",
    "etcd-backup undelete --db $DB -n payments --kubeconfig nothing",
];

/// Shell commands for a cluster with a running control plane.
const SCRIPT_WITH_NODES: &[&str] = &[
    "etcd-backup verify --json",
    "etcd-backup status --json",
    "etcd-backup recover --yes --json",
    "etcd-backup recover --undo --yes --json",
    "etcd-backup recover --replace --json",
    "etcd-backup recover --replace --dry-run --json",
    "etcd-backup recover --replace --etcd-cluster main --skip-store-check --yes --json",
    "etcd-backup recover --replace --yes --json",
    "etcd-backup recover --replace --again --dry-run --json",
    "etcd-backup recover --undo --yes --json",
    "etcd-backup recover --replace-member b --dry-run --json",
];

/// Loads the recovery points into the account and returns a shell for it. The oldest point is
/// corrupt, and the next contains Kubernetes objects.
async fn setup_shell(account: &LocalAccount, points: &Value) -> TestShell {
    account.load_state(points).await;
    // The script rolls back to this time, which must not be in the future.
    account.freeze_clock("2026-11-22T11:30:00Z").await;
    account.bucket("backups").await;
    for snapshot in account.snapshots().await {
        let member = snapshot.tags["etcd-backup/member"]
            .split('/')
            .next()
            .unwrap();
        let disk = match &snapshot.tags["etcd-backup/recovery-point"][11..13] {
            "00" => DiskFixture::load("3.7-sent-db-c").blocks,
            "01" => objects_volume("before"),
            "11" => DiskFixture::from_set("3.5-close-0", member).blocks,
            _ => continue,
        };
        account.put_disk(&snapshot.id, &disk).await;
    }
    TestShell::new(account)
        .env("M", "--cluster k8s.example.com --etcd-cluster main")
        .env("DB", objects_db_path().to_str().unwrap())
        .env("STORES", "s3://backups/{cluster}/{etcd_cluster}")
}

/// Collects the path and type of each field in a response, such as `members[].zone: text`.
fn collect_field_types(path: &str, value: &Value, found: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "switch",
        Value::Number(_) => "number",
        Value::String(_) => "text",
        Value::Array(items) => {
            for item in items {
                collect_field_types(&format!("{path}[]"), item, found);
            }
            "list"
        }
        Value::Object(object) => {
            object.iter().for_each(|(name, item)| {
                collect_field_types(&format!("{path}.{name}"), item, found);
            });
            "object"
        }
    };
    found.insert(format!("{path}: {kind}"));
}

/// Runs a command line, and returns its exit code and the fields of its output if that is JSON.
async fn run_line(shell: &TestShell, line: &str) -> (i32, BTreeSet<String>) {
    let (output, mut found) = (shell.run_shell(line).await, BTreeSet::new());
    if let Ok(response) = serde_json::from_str(&output.stdout) {
        collect_field_types("", &response, &mut found);
    }
    (output.code, found)
}

/// Collects the flags of every command from its help text.
async fn collect_flags(shell: &TestShell) -> Vec<Value> {
    let (mut all, mut commands) = (Vec::new(), vec![String::new()]);
    while let Some(command) = commands.pop() {
        let help = shell.run(&format!("{command} --help")).await.stdout;
        let listed = help
            .lines()
            .skip_while(|line| *line != "Commands:")
            .skip(1)
            .take_while(|line| !line.is_empty());
        // Continuation lines of a description are indented further.
        let listed = listed.filter(|line| !line.starts_with("   "));
        let names = listed
            .filter_map(|line| line.split_whitespace().next())
            .filter(|name| *name != "help");
        commands.extend(names.map(|name| format!("{command} {name}").trim().to_owned()));
        for flag in parse_help_flags(&help) {
            all.push(json!({"command": command, "flag": flag}));
        }
    }
    all
}

/// Returns the flags defined in a help text, such as `-n` and `--namespace` for
/// `  -n, --namespace <NAME>`. A description line may also start with a flag, but is skipped
/// because it is indented further.
fn parse_help_flags(help: &str) -> Vec<&str> {
    let definition = Regex::new(r"(?m)^  (?:(-\w), |    )(--[\w-]+)").unwrap();
    let mut flags = Vec::new();
    for found in definition.captures_iter(help) {
        flags.extend(found.iter().skip(1).flatten().map(|flag| flag.as_str()));
    }
    flags
}

/// Records the flags and script results of `program`.
pub(super) async fn record(program: &Path, points: &Value) {
    let account = LocalAws::account();
    let shell = setup_shell(&account, points)
        .await
        .with_binary(program.to_owned());
    cases::add("flags", collect_flags(&shell).await);
    cases::add("script", run_script(&shell, SCRIPT).await);

    let account = LocalAws::account();
    let (_plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let shell = shell.with_binary(program.to_owned());
    cases::add(
        "script-with-nodes",
        run_script(&shell, SCRIPT_WITH_NODES).await,
    );
}

async fn run_script(shell: &TestShell, script: &[&str]) -> Vec<Value> {
    let mut outcomes = Vec::new();
    for (position, line) in script.iter().enumerate() {
        let (code, fields) = run_line(shell, line).await;
        outcomes.push(json!({"position": position, "line": line, "code": code, "fields": fields}));
    }
    outcomes
}

/// Runs a recorded script once. Each line must have the exit code, and at least the fields, that it
/// had in any version.
async fn assert_script_is_compatible(shell: &TestShell, script: &str) {
    let mut lines = cases(script);
    lines.sort_by_key(|line| line["position"].as_u64().unwrap());
    for versions in lines.chunk_by(|case, next| case["position"] == next["position"]) {
        let line = versions[0].text("line");
        let (code, fields) = run_line(shell, line).await;
        for recorded in versions {
            let mut recorded_fields: BTreeSet<String> =
                serde_json::from_value(recorded["fields"].clone()).unwrap();
            // A plan's steps end at its apply, so the later steps' commands are in that response.
            if line.starts_with("etcd-backup plan") {
                recorded_fields.retain(|field| {
                    let is_command = field.contains("[].run") || field.contains(".details[].do");
                    !(field.starts_with(".advice[]") && is_command)
                });
            }
            assert_eq!(
                (line, &json!(code), &recorded_fields - &fields),
                (recorded.text("line"), &recorded["code"], BTreeSet::new()),
                "{}",
                recorded.version
            );
        }
    }
}

#[tokio::test]
async fn released_commands_and_flags_still_exist() {
    let shell = TestShell::new(&LocalAws::account());
    let recorded = cases("flags");
    let mut commands: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for case in &recorded {
        let flags = commands.entry(case.text("command")).or_default();
        flags.push(case.text("flag"));
    }
    for (command, flags) in commands {
        let help = shell.run(&format!("{command} --help")).await;
        assert_eq!(help.code, 0, "{command}: {help:?}");
        let words: BTreeSet<&str> = help
            .stdout
            .split(|c: char| !c.is_alphanumeric() && c != '-')
            .collect();
        for flag in flags {
            assert!(words.contains(flag), "{command} {flag}");
        }
    }
}

#[tokio::test]
async fn script_keeps_exit_codes_and_fields() {
    let account = LocalAws::account();
    let shell = setup_shell(&account, &latest_release_points()["account"]).await;
    assert_script_is_compatible(&shell, "script").await;
}

#[tokio::test]
async fn recovery_script_keeps_exit_codes_and_fields() {
    let account = LocalAws::account();
    let (_plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    assert_script_is_compatible(&shell, "script-with-nodes").await;
}

#[tokio::test]
async fn saved_files_can_be_applied_or_undone() {
    for recorded in cases("saved") {
        for (name, command, outcome) in [
            ("plan", "apply", "applied"),
            ("first", "apply --allow-unattached", "applied"),
            ("first", "undo", "undone"),
            ("second", "undo", "undone"),
        ] {
            let account = load_account_with_volumes(&recorded, &recorded[name]["volumes"]).await;
            let shell = TestShell::new(&account);
            std::fs::write(shell.file(name), recorded[name]["file"].as_str().unwrap()).unwrap();
            let response = shell.run_json(&format!("{command} {name}")).await;
            assert!(
                response["outcome"] == outcome && is_accepted(&response),
                "{command} {name}: {response:#}"
            );
        }
    }
}
