//! The README and docs/ must show what the functions really accept and return. `make check-docs`
//! checks the links, names and commands in them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use regex_lite::Regex;
use scenarios::stack::{IamRequest, IamRole};
use scenarios::{KopsCluster, LocalAws, TemplateStack, TestFunction};
use serde_json::{Value, json};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("..")
        .canonicalize()
        .unwrap()
}

/// Recursively lists the files in a repository directory that have the given suffix, as
/// repository-relative paths.
fn find_files(directory: &str, suffix: &str) -> Vec<String> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(root().join(directory)).unwrap() {
        let entry = entry.unwrap();
        let path = format!("{directory}/{}", entry.file_name().to_str().unwrap());
        if entry.file_type().unwrap().is_dir() {
            found.extend(find_files(&path, suffix));
        } else if path.ends_with(suffix) {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// Concatenates README.md and every page under docs/, in path order.
pub(crate) fn all_docs() -> String {
    let pages = std::iter::once("README.md".to_owned()).chain(find_files("docs", ".md"));
    pages
        .map(|page| std::fs::read_to_string(root().join(page)).unwrap())
        .collect()
}

/// Parses the JSON code blocks in a Markdown text, in order.
pub(crate) fn json_blocks(text: &str) -> Vec<Value> {
    let blocks = text
        .split("```json\n")
        .skip(1)
        .map(|rest| rest.split("```").next().unwrap());
    blocks
        .map(|block| serde_json::from_str(block).unwrap_or_else(|error| panic!("{error}: {block}")))
        .collect()
}

/// Replaces IDs, times and revisions, which differ between runs, and collapses whitespace.
pub(crate) fn normalize_output(text: &str) -> String {
    let text = Regex::new("(vol|snap|i)-[0-9a-f]{17}")
        .unwrap()
        .replace_all(text, "$1-id");
    let text = Regex::new(r"\d{4}-\d\d-\d\d(\s+[\d:]+\s+UTC|T[\d:]+Z)")
        .unwrap()
        .replace_all(&text, "time");
    let text = Regex::new(r"\((\d+[mhd]\s+ago|just\s+now)\)")
        .unwrap()
        .replace_all(&text, "(age)");
    let text = Regex::new(r"\d+m \d\ds")
        .unwrap()
        .replace_all(&text, "duration");
    let text = Regex::new(r"revision\s+\d+")
        .unwrap()
        .replace_all(&text, "revision");
    // Line wrapping depends on the length of the replaced values.
    Regex::new(r"\s+")
        .unwrap()
        .replace_all(&text, " ")
        .into_owned()
}

/// Asserts that a documented excerpt appears in the real output. `...` matches any lines.
pub(crate) fn assert_excerpt_in(excerpt: &str, printed: &str) {
    let printed = normalize_output(printed);
    let mut rest = printed.as_str();
    for part in normalize_output(excerpt).split("... ") {
        (_, rest) = rest
            .split_once(part)
            .unwrap_or_else(|| panic!("the output should have this part next:\n{part}\n{printed}"));
    }
}

/// Checks each documented example selected by `is_selected` against `printed`, and returns how many
/// there were. An example starts with `$` and a command, or `>` and a function name.
pub(crate) fn check_doc_examples(printed: &str, is_selected: impl Fn(&str) -> bool) -> usize {
    let mut examples = 0;
    for found in Regex::new("(?s)```\n([$>] (.*?))```")
        .unwrap()
        .captures_iter(&all_docs())
    {
        if is_selected(&found[2]) {
            assert_excerpt_in(&found[1], printed);
            examples += 1;
        }
    }
    examples
}

/// Checks that the inline events on each reference page are accepted, and that every event field is
/// documented.
#[tokio::test]
async fn reference_pages_have_valid_events_and_all_fields() {
    let account = LocalAws::account();
    account.bucket("state-store").await;
    let cluster = KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    let snapshot = cluster
        .past_point("main", "2026-11-23T02:00:00Z")
        .await
        .remove("a")
        .unwrap();
    account.freeze_clock("2026-11-23T03:00:02Z").await;
    let mut sent = 0;
    // `console` responds with HTML even when it rejects an event.
    for name in TestFunction::names()
        .iter()
        .filter(|name| *name != "console")
    {
        let store = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}";
        let mut function = TestFunction::named(name).env("STORE", store);
        if name == "copy" {
            function = function.in_standby();
        }
        let function = function.account(&account).start().await;
        let page =
            std::fs::read_to_string(root().join(format!("docs/reference/{name}.md"))).unwrap();
        for span in page.split('`').filter(|span| span.starts_with("{\"")) {
            let event = span
                .replace("snap-…", &snapshot)
                .replace("<time>", "2026-11-23T03:00:00Z");
            let event = event.replace("<aws.scheduler.scheduled-time>", "2026-11-23T03:00:00Z");
            let event = serde_json::from_str(&event)
                .unwrap_or_else(|error| panic!("{name}: {error}: {event}"));
            if let Err(error) = function.invoke(event).await {
                assert_ne!(
                    error.error_type, "InvalidRequest",
                    "{name}: {span}: {error}"
                );
            }
            sent += 1;
        }
        let refused = function
            .invoke(json!({"no_such_field": true}))
            .await
            .unwrap_err()
            .error_message;
        let (_, fields) = refused.split_once("the fields are ").unwrap();
        let fields = fields.split(". ").next().unwrap();
        for field in fields.split(", ") {
            let is_documented =
                page.contains(&format!("`{field}`")) || page.contains(&format!("\"{field}\""));
            assert!(is_documented, "{name}: {field} should be documented");
        }
    }
    assert!(
        sent > 3,
        "the docs should have more than 3 events, found {sent}"
    );
}

/// Returns the runbook's commands, split into words and without trailing comments.
fn runbook_commands() -> Vec<Vec<&'static str>> {
    let runbook = include_str!("../../docs/other-restores.md");
    let block = runbook
        .split("  invoke() {")
        .nth(1)
        .unwrap()
        .split("```")
        .next()
        .unwrap();
    let commands = block.lines().map(|line| {
        line.split('#')
            .next()
            .unwrap()
            .split_whitespace()
            .collect::<Vec<_>>()
    });
    commands
        .filter(|words| matches!(words[..], ["plan" | "restore" | "jq", _, ..]))
        .collect()
}

fn has_etcd_tag(volume: &scenarios::resources::SimulatedVolume) -> bool {
    volume
        .tags
        .keys()
        .any(|key| key.starts_with("k8s.io/etcd/"))
}

#[tokio::test]
async fn runbook_commands_restore_lost_cluster_in_stages() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    for etcd in ["main", "events"] {
        cluster
            .past_point(etcd, "2026-11-23T02:00:00Z")
            .with_staged_start()
            .await;
        for member in ["a", "b", "c"] {
            cluster.destroy_volume(etcd, member).await;
        }
    }
    let plan = TestFunction::plan().account(&account).start().await;
    let restore = TestFunction::named("restore")
        .account(&account)
        .start()
        .await;
    let mut files = BTreeMap::new();
    let event =
        serde_json::from_str::<Value>(include_str!("../../events/plan/plan-lost.json")).unwrap();
    files.insert("events/plan/plan-lost.json", event);
    for command in runbook_commands() {
        match command[..] {
            [name @ ("plan" | "restore"), event, ref to @ ..] => {
                if event == "then.json" {
                    let volumes = account.volumes().await;
                    let first = volumes.iter().filter(|volume| has_etcd_tag(volume));
                    let first: Vec<&str> = first.map(|volume| volume.id.as_str()).collect();
                    account.attach_backdated(&first, 90).await;
                }
                let function = if name == "plan" { &plan } else { &restore };
                let response = function.invoke(files[event].clone()).await;
                let response = response.unwrap_or_else(|error| panic!("{command:?}: {error}"));
                if let [">", to] = to {
                    files.insert(to, response);
                }
            }
            ["jq", field, from, ">", to] => {
                let value = files[from][field.trim_start_matches('.')].clone();
                files.insert(to, value);
            }
            _ => panic!("{command:?}"),
        }
    }
    let mut restored = account.volumes().await;
    restored.retain(has_etcd_tag);
    assert_eq!(restored.len(), 6);
    for volume in restored {
        if volume.instance.is_some() {
            account.detach(&volume.id).await;
        }
    }
    assert_eq!(
        restore.invoke(files["undo.json"].clone()).await.unwrap()["outcome"],
        "undone"
    );
}

#[test]
fn runbook_policy_allows_only_plan_function() {
    let policies = json_blocks(include_str!("../../docs/console.md"))
        .into_iter()
        .filter(|block| block["Statement"].is_array());
    let [policy] = <[Value; 1]>::try_from(policies.collect::<Vec<_>>()).unwrap();
    let on_call = IamRole::named("on-call", policy);
    for (function, properties) in
        TemplateStack::with_defaults().resources_of_type("AWS::Lambda::Function")
    {
        let name = properties["FunctionName"].as_str().unwrap();
        let resource = format!("arn:aws:lambda:eu-central-1:123456789012:function:{name}");
        let request = IamRequest {
            action: "lambda:InvokeFunction".to_owned(),
            resource,
            context: json!({}),
        };
        assert_eq!(
            on_call.allows(&[request]),
            [function == "PlanFunction"],
            "{name}"
        );
    }
    assert_eq!(
        on_call.actions(),
        ["lambda:InvokeFunction".to_owned()].into()
    );
}
