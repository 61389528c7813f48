//! The main job in one screen: a kops cluster is backed up, loses its etcd, and gets it back. The program runs as in a
//! person's terminal, on a local AWS.

#![allow(clippy::print_stdout, clippy::print_stderr, reason = "a command line tool prints")]
#![allow(clippy::expect_used, reason = "it fails by panicking, as the harness does")]

use std::panic;
use std::process::ExitCode;

use jiff::{SignedDuration, Timestamp};
use scenarios::terminal::Terminal;
use scenarios::{Account, Disk, Kops, LocalAws};
use serde_json::Value;

const MEMBERS: [&str; 3] = ["a", "b", "c"];

#[tokio::main]
async fn main() -> ExitCode {
    // The harness reports errors by panicking. Viewers do not need the source location.
    panic::set_hook(Box::new(|why| eprintln!("\nThe demo failed: {}", why.payload_as_str().unwrap_or("a panic"))));
    tokio::spawn(demo()).await.map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

async fn demo() {
    let account = LocalAws::account();
    let mut cluster = Kops::cluster("k8s.example.com").etcd(["main"]).create(&account).await;
    let shell = Terminal::of(&account).beside_this();

    println!("A kops cluster on a local AWS. Its etcd has three members, each on a volume of its own.");
    run(&shell, "backup", &["Recovery points"]).await;
    for snapshot in account.snapshots().await {
        let (member, _) = snapshot.tags["etcd-backup/member"].split_once('/').expect("a member and its list");
        account.put_disk(&snapshot.id, &Disk::fixture(&format!("member-{member}")).bytes).await;
    }

    println!("\nCan etcd start from these snapshots? They are read without any volume.");
    run(&shell, "verify --cluster k8s.example.com --etcd-cluster main", &["Members"]).await;

    println!("\nSomebody deletes all three volumes.");
    let mut masters = Vec::new();
    for member in MEMBERS {
        let zone = cluster.get("main", member).zone.clone();
        masters.push((member, cluster.master(&zone).await));
        cluster.lose("main", member).await;
    }
    run(&shell, "plan --cluster k8s.example.com --etcd-cluster main --save plan.json", &["Members", "To do it"]).await;
    let first = run(&shell, "apply plan.json --save plan.applied.json", &["Members", "For the next stage"]).await;

    println!("\nThe masters start with the first two volumes. When these members are healthy, the third one follows.");
    attach(&account, &first, &masters).await;
    let second = run(&shell, "apply plan.applied.json --save second.json", &["Acceptance"]).await;
    let accept = second["acceptance"].as_object().expect("it is checked");
    assert!(accept.values().all(|program| program == "ok"), "the new volumes are not accepted: {accept:?}");
    println!("\nkops, protokube and etcd-manager find the new volumes as if they were the old ones.");
}

/// Runs a command, and shows the parts of its answer that begin so. Returns the whole answer.
async fn run(shell: &Terminal, arguments: &str, parts: &[&str]) -> Value {
    println!("\n$ etcd-backup {arguments}");
    let ran = shell.run(arguments).await;
    assert!(ran.code == 0, "{arguments}: {}{}", ran.out, ran.err);
    for paragraph in ran.out.split("\n\n").filter(|text| parts.iter().any(|part| text.starts_with(part))) {
        println!("{}", paragraph.trim_end());
    }
    let saved = arguments.split_once("--save ").map(|(_, file)| std::fs::read(shell.file(file)).expect("a saved file"));
    saved.map(|saved| serde_json::from_slice(&saved).expect("JSON")).unwrap_or_default()
}

/// Attaches the volumes of the first stage to their masters, as if that had happened two minutes ago.
async fn attach(account: &Account, applied: &Value, masters: &[(&str, String)]) {
    account.clock(&(Timestamp::now() - SignedDuration::from_mins(2)).to_string()).await;
    for member in applied["members"].as_array().expect("members").iter().filter(|member| member["stage"] == 1) {
        let master = masters.iter().find(|(of, _)| member["member"] == *of).expect("a master for each member");
        account.attach(member["new_volume"].as_str().expect("a volume"), &master.1, "/dev/xvdu").await;
    }
    account.real_clock().await;
}
