//! The main job: a kops cluster is backed up, loses its etcd, and gets it back. The program runs as in a
//! person's terminal, on a local AWS.

#![allow(clippy::print_stdout, clippy::print_stderr, reason = "a command line tool prints")]
#![allow(clippy::expect_used, reason = "it fails by panicking, as the harness does")]

use std::panic;
use std::process::ExitCode;

use jiff::{SignedDuration, Timestamp};
use scenarios::terminal::{Ran, Terminal};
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

    println!("# A kops cluster on a local AWS. Its etcd has three members, each on a volume.");
    run(&shell, "etcd-backup backup", 0).await;
    for snapshot in account.snapshots().await {
        let (member, _) = snapshot.tags["etcd-backup/member"].split_once('/').expect("a member and its list");
        account.put_disk(&snapshot.id, &Disk::fixture(&format!("member-{member}")).bytes).await;
    }

    println!("\n# Can etcd start from these snapshots? They are read without any volume.");
    run(&shell, "etcd-backup verify", 0).await;

    println!("\n# Somebody deletes all three volumes. Each screen names the next command.");
    let mut masters = Vec::new();
    for member in MEMBERS {
        let zone = cluster.get("main", member).zone.clone();
        masters.push((member, cluster.master(&zone).await));
        cluster.lose("main", member).await;
    }
    let lost = run(&shell, "etcd-backup status", 1).await;
    let plan = run(&shell, lost.next_command(), 0).await;
    println!("\n# The control-plane nodes are stopped.");
    let first = run(&shell, plan.next_command(), 0).await;

    println!("\n# The nodes start with the first two volumes, and these members get healthy.");
    let applied =
        std::fs::read(shell.file("plan-main-k8s.example.com.applied.json")).expect("the apply has saved its result");
    attach(&account, &serde_json::from_slice(&applied).expect("JSON"), &masters).await;
    let second = run(&shell, first.next_command(), 0).await;
    run(&shell, second.next_command(), 0).await;
}

/// Runs a command that must end with this exit code, and shows all that it writes.
async fn run(shell: &Terminal, command: &str, code: i32) -> Ran {
    println!("\n$ {command}");
    let ran = shell.line(command).await;
    print!("{}{}", ran.out, ran.err);
    assert!(ran.code == code, "it ended with {}", ran.code);
    ran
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
