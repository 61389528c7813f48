//! Checks that `make demo` works, and that the output shown in the README and docs is real.

use scenarios::{LocalAws, local_aws, wait};
use tokio::process::Command;

use crate::readme::check_doc_examples;
use crate::recover::start_backed_up_cluster;

/// Runs the demo and returns its standard output.
async fn run_demo() -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_demo"))
        .arg("--simulated-clock")
        .env("LOCAL_AWS_PYTHON", local_aws::python())
        .kill_on_drop(true)
        .output()
        .await
        .unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(
        output.status.success(),
        "{printed}\n{}",
        String::from_utf8_lossy(&output.stderr)
    );
    printed
}

#[tokio::test]
async fn demo_output_matches_docs() {
    let printed = wait::with_timeout("the demo ends", run_demo()).await;
    let is_lambda_example = |screen: &str| !screen.starts_with("etcd-backup");
    assert_eq!(check_doc_examples(&printed, is_lambda_example), 1);
}

#[tokio::test]
async fn status_output_after_recovery_matches_docs() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    shell.run_json("verify").await;
    plane.destroy_volumes("main", &["a", "b"]).await;
    let recover = format!("{} --yes", shell.run("status").await.next_command());
    let mut screens = Vec::new();
    for command in [&recover, "etcd-backup status"] {
        let output = shell.run_shell(&format!("{command} 2>&1")).await;
        assert_eq!(output.code, 0, "{output:?}");
        screens.push(format!("$ {command}\n{}", output.stdout));
    }
    let is_cli_example = |screen: &str| {
        screen.starts_with("etcd-backup") && !screen.starts_with("etcd-backup undelete")
    };
    assert_eq!(check_doc_examples(&screens.concat(), is_cli_example), 1);
}
