//! The main job: a kops cluster is backed up, loses its etcd, and gets it back. The program runs as
//! in a person's terminal, on a local AWS.

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command line tool prints"
)]
#![allow(
    clippy::expect_used,
    reason = "it fails by panicking, as the harness does"
)]

use std::panic;
use std::process::ExitCode;

use scenarios::terminal::{Ran, Terminal};
use scenarios::{Kops, LocalAws};
use serde_json::json;

#[tokio::main]
async fn main() -> ExitCode {
    // The harness reports errors by panicking. Viewers do not need the source location.
    panic::set_hook(Box::new(|why| {
        eprintln!(
            "\nThe demo failed: {}",
            why.payload_as_str().unwrap_or("a panic")
        );
    }));
    tokio::spawn(demo())
        .await
        .map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

async fn demo() {
    let account = LocalAws::account();
    let cluster = Kops::cluster("k8s.example.com")
        .etcd(["main"])
        .create(&account)
        .await
        .start()
        .await;
    cluster
        .change_groups("master-", json!({"shutdown_seconds": 2, "boot_seconds": 2}))
        .await;
    let shell = cluster.terminal();

    println!("# A kops cluster on a local AWS. Its etcd has three members, each on a volume.");
    run(&shell, "etcd-backup backup", 0).await;

    println!("\n# Can etcd start from these snapshots? They are read without any volume.");
    run(&shell, "etcd-backup verify", 0).await;

    println!("\n# Somebody deletes two of the three volumes. etcd has lost its quorum.");
    cluster.lose("main", &["a", "b"]).await;
    let lost = run(&shell, "etcd-backup status", 1).await;
    run(&shell, &format!("{} --yes", lost.next_command()), 0).await;
    run(&shell, "etcd-backup status", 0).await;
}

/// Runs a command that must end with this exit code, and shows all that it writes.
async fn run(shell: &Terminal, command: &str, code: i32) -> Ran {
    println!("\n$ {command}");
    let ran = shell.line(&format!("{command} 2>&1")).await;
    print!("{}", ran.out);
    assert!(ran.code == code, "it ended with {}", ran.code);
    ran
}
