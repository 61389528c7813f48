//! The README and docs/ must show what the functions really accept and return. `make check-docs` checks the links, names
//! and commands in them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use scenarios::contract::check_answer;
use scenarios::stack::{Request, Role};
use scenarios::{Disk, Function, Kops, LocalAws, Stack, events};
use serde_json::{Value, json};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").canonicalize().unwrap()
}

/// The files in a folder of the repository whose names end like this, as paths in the repository.
fn files(folder: &str, end: &str) -> Vec<String> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(root().join(folder)).unwrap() {
        let entry = entry.unwrap();
        let path = format!("{folder}/{}", entry.file_name().to_str().unwrap());
        if entry.file_type().unwrap().is_dir() {
            found.extend(files(&path, end));
        } else if path.ends_with(end) {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// README.md and every page under docs/, one after the other: the README first, then by path.
pub(crate) fn pages() -> String {
    let pages = std::iter::once("README.md".to_owned()).chain(files("docs", ".md"));
    pages.map(|page| std::fs::read_to_string(root().join(page)).unwrap()).collect()
}

/// The JSON blocks of a text, in order.
fn blocks(text: &str) -> Vec<Value> {
    let blocks = text.split("```json\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    blocks.map(|block| serde_json::from_str(block).unwrap_or_else(|error| panic!("{error}: {block}"))).collect()
}

/// The events and answers that a function's page shows, in order.
fn examples<const N: usize>(function: &str) -> [Value; N] {
    let page = std::fs::read_to_string(root().join(format!("docs/reference/{function}.md"))).unwrap();
    blocks(&page).try_into().unwrap()
}

/// The names of all fields, with the path to them.
fn fields(value: &Value, path: &str, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(object) => {
            // The examples leave out `advice`, which repeats the sentences beside it.
            for (name, value) in object.iter().filter(|(name, _)| *name != "advice") {
                found.insert(format!("{path}/{name}"));
                fields(value, &format!("{path}/{name}"), found);
            }
        }
        Value::Array(list) => list.iter().for_each(|value| fields(value, path, found)),
        _ => {}
    }
}

/// Checks that an example is an answer of this function, with the same fields as a real one.
fn is_like(function: &str, shown: &Value, given: &Value) {
    check_answer(function, shown);
    let (mut of_shown, mut of_given) = (BTreeSet::new(), BTreeSet::new());
    fields(shown, "", &mut of_shown);
    fields(given, "", &mut of_given);
    assert_eq!(of_shown, of_given);
}

#[tokio::test]
async fn the_backups_events_are_accepted_and_its_answer_is_like_a_real_one() {
    let [by_hand, answer] = examples("backup");
    let account = LocalAws::account();
    let cluster = Kops::cluster("k8s.example.com").create(&account).await;
    cluster.past_hours("main", "2026-11-20T02:00:00Z", 2).await;
    let backup = Function::named("backup").account(&account).env("RETENTION", "keep-last=1").start().await;

    account.clock("2026-11-20T03:00:02Z").await;
    assert_eq!(backup.invoke(by_hand).await.unwrap()["outcome"], "planned");
    is_like("backup", &answer, &backup.invoke(events::scheduled("2026-11-20T03:00:00Z")).await.unwrap());
}

/// Checks the events within the sentences of the reference pages, such as `{"only_prune": true}`, and the fields.
#[tokio::test]
async fn each_page_has_events_that_its_function_takes_and_all_their_fields() {
    let account = LocalAws::account();
    account.bucket("state-store").await;
    let cluster = Kops::cluster("k8s.example.com").create(&account).await;
    let snapshot = cluster.past_point("main", "2026-11-23T02:00:00Z").await.remove("a").unwrap();
    account.clock("2026-11-23T03:00:02Z").await;
    let mut sent = 0;
    // `console` answers with HTML, also if it refuses an event.
    for name in Function::names().iter().filter(|name| *name != "console") {
        let store = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}";
        let function = Function::named(name).account(&account).env("STORE", store).start().await;
        let page = std::fs::read_to_string(root().join(format!("docs/reference/{name}.md"))).unwrap();
        for span in page.split('`').filter(|span| span.starts_with("{\"")) {
            let event = span.replace("snap-…", &snapshot).replace("<time>", "2026-11-23T03:00:00Z");
            let event = event.replace("<aws.scheduler.scheduled-time>", "2026-11-23T03:00:00Z");
            let event = serde_json::from_str(&event).unwrap_or_else(|error| panic!("{name}: {error}: {event}"));
            if let Err(error) = function.invoke(event).await {
                assert_ne!(error.error_type, "InvalidRequest", "{name}: {span}: {error}");
            }
            sent += 1;
        }
        let refused = function.invoke(json!({"no_such_field": true})).await.unwrap_err().error_message;
        let (fields, accepted) = refused.split("expected ").nth(1).unwrap().split_once(". ").unwrap();
        for field in fields.trim_start_matches("one of ").split(", ") {
            // `restore` has fields that only the events of its answers contain.
            let is_named = name == "restore" || accepted.contains(field.trim_matches('`'));
            assert!(is_named, "{name}: the refusal does not say what {field} is for: {refused}");
            let is_there = page.contains(field) || page.contains(&field.replace('`', "\""));
            assert!(is_there, "{name}: {field} is not on its page");
        }
    }
    assert!(sent > 5, "{sent} events found: are these all?");
}

#[tokio::test]
async fn the_restores_event_is_accepted_and_its_answer_is_like_a_real_one() {
    let [mut event, answer] = examples("restore");
    let account = LocalAws::account();
    let cluster = Kops::cluster("k8s.example.com").single_master().create(&account).await;
    cluster.past_point("main", "2026-11-23T02:00:00Z").await;
    let restore = Function::named("restore").account(&account).start().await;

    assert_eq!(restore.invoke(event.clone()).await.unwrap()["outcome"], "planned");
    event["replace"] = json!(true);
    let plan = restore.invoke(event).await.unwrap();
    is_like("restore", &answer, &restore.invoke(plan["apply"].clone()).await.unwrap());
}

/// The words of each command in the runbook, without the comment after it.
fn commands() -> Vec<Vec<&'static str>> {
    let runbook = include_str!("../../docs/restore.md");
    let block = runbook.split("  invoke() {").nth(1).unwrap().split("```").next().unwrap();
    let commands = block.lines().map(|line| line.split('#').next().unwrap().split_whitespace().collect::<Vec<_>>());
    commands.filter(|words| matches!(words[..], ["plan" | "restore" | "jq", _, ..])).collect()
}

#[tokio::test]
async fn the_commands_of_the_runbook_restore_a_lost_etcd_cluster_in_stages() {
    let account = LocalAws::account();
    let mut cluster = Kops::cluster("k8s.example.com").etcd(["main"]).create(&account).await;
    cluster.past_point("main", "2026-11-23T02:00:00Z").that_needs_stages().await;
    for member in ["a", "b", "c"] {
        cluster.lose("main", member).await;
    }
    let plan = Function::plan().account(&account).start().await;
    let restore = Function::named("restore").account(&account).start().await;
    let mut files = BTreeMap::new();
    for file in ["events/plan/list.json", "events/plan/plan-lost.json"] {
        let text = std::fs::read_to_string(format!("{}/../{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
        files.insert(file, serde_json::from_str::<Value>(&text).unwrap());
    }
    for command in commands() {
        match command[..] {
            [name @ ("plan" | "restore"), event, ref to @ ..] => {
                if event == "then.json" {
                    let members = files["applied.json"]["members"].as_array().unwrap().iter();
                    let first = members.filter(|member| member["stage"] == 1);
                    let first: Vec<&str> = first.map(|member| member["new_volume"].as_str().unwrap()).collect();
                    account.attached_for(&first, 90).await;
                }
                let function = if name == "plan" { &plan } else { &restore };
                let answer = function.invoke(files[event].clone()).await;
                let answer = answer.unwrap_or_else(|error| panic!("{command:?}: {error}"));
                if let [">", to] = to {
                    files.insert(to, answer);
                }
            }
            ["jq", field, from, ">", to] => {
                let value = files[from][field.trim_start_matches('.')].clone();
                files.insert(to, value);
            }
            // This command reads the error of an interrupted run.
            ["jq", "-r", ".errorMessage", ..] => {}
            _ => panic!("{command:?}"),
        }
    }
    // An instance's own volume was not made from a snapshot.
    for volume in account.volumes().await.into_iter().filter(|volume| volume.snapshot.is_some()) {
        assert!(volume.tags.contains_key("k8s.io/etcd/main"), "all are the members' now: {volume:?}");
        if volume.instance.is_some() {
            account.detach(&volume.id).await;
        }
    }
    assert_eq!(restore.invoke(files["undo.json"].clone()).await.unwrap()["outcome"], "undone");
}

#[test]
fn who_has_the_runbooks_policy_may_look_and_not_restore() {
    let policies =
        blocks(include_str!("../../docs/restore.md")).into_iter().filter(|block| block["Statement"].is_array());
    let [policy] = <[Value; 1]>::try_from(policies.collect::<Vec<_>>()).unwrap();
    let looker = Role::named("on-call", policy);
    for (function, properties) in Stack::by_default().all("AWS::Lambda::Function") {
        let name = properties["FunctionName"].as_str().unwrap();
        let resource = format!("arn:aws:lambda:eu-central-1:123456789012:function:{name}");
        let request = Request { action: "lambda:InvokeFunction".to_owned(), resource, context: json!({}) };
        assert_eq!(looker.allows(&[request]), [function == "PlanFunction"], "{name}");
    }
    assert_eq!(looker.actions(), ["lambda:InvokeFunction".to_owned()].into());
}

#[tokio::test]
async fn verifys_event_is_accepted_and_its_answer_is_like_a_real_one() {
    let [event, answer] = examples("verify");
    let account = LocalAws::account();
    let cluster = Kops::cluster("k8s.example.com").create(&account).await;
    for (member, snapshot) in &cluster.past_point("main", "2026-11-23T02:00:00Z").await {
        account.put_disk(snapshot, &Disk::fixture(&format!("member-{member}")).bytes).await;
    }
    let verify = Function::named("verify").account(&account).start().await;
    is_like("verify", &answer, &verify.invoke(event).await.unwrap());
}

#[tokio::test]
async fn the_exports_events_are_accepted_and_its_answers_are_like_real_ones() {
    let [event, exported, listed, mut restore, planned] = examples("export");
    let account = LocalAws::account();
    let cluster = Kops::cluster("k8s.example.com").create(&account).await;
    for (member, snapshot) in &cluster.past_point("main", "2026-11-23T02:00:00Z").await {
        account.put_disk(snapshot, &Disk::fixture(&format!("member-{member}")).bytes).await;
    }
    let bucket = account.bucket("state-store").await;
    let control = "k8s.example.com/backups/etcd/main/control";
    bucket.put(&format!("{control}/etcd-cluster-spec"), "{\"memberCount\": 3, \"etcdVersion\": \"3.5.30\"}").await;
    bucket.put(&format!("{control}/etcd-cluster-created"), "{\"timestamp\":1795686087022186962}").await;
    let store = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}";
    let export = Function::named("export").account(&account).env("STORE", store).start().await;

    let answer = export.invoke(event).await.unwrap();
    is_like("export", &exported, &answer);
    is_like("export", &listed, &export.invoke(json!({})).await.unwrap());
    restore["backup"] = answer["backup"].clone();
    let plan = export.invoke(restore).await.unwrap();
    is_like("export", &planned, &plan);
    assert_eq!(export.invoke(plan["apply"].clone()).await.unwrap()["outcome"], "commanded");
}

#[test]
fn every_parameter_is_in_the_docs_with_its_default() {
    let pages = pages();
    let table = pages.split("| parameter |").nth(1).unwrap().split("\n\n").next().unwrap();
    let rows: Vec<Vec<&str>> = table.lines().map(|row| row.split('|').map(str::trim).collect()).collect();
    for (name, parameter) in Stack::by_default().template("Parameters").as_object().unwrap() {
        let row = rows.iter().find(|row| row.get(1).is_some_and(|names| names.contains(&format!("`{name}`"))));
        let shown = row.unwrap_or_else(|| panic!("{name} is not in docs/deploy.md"))[2];
        let default = parameter["Default"].as_str().map_or_else(|| parameter["Default"].to_string(), str::to_owned);
        let expected = if default.is_empty() { "none".to_owned() } else { format!("`{default}`") };
        assert!(shown == expected || shown.starts_with("see "), "{name}: {shown}, not {expected}");
    }
}
