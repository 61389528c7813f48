//! `make demo` must work, and print the screens that the README and the pages show.

use tokio::process::Command;

/// Runs a program of the harness, and returns what it prints.
async fn printed(program: &str) -> String {
    let output = Command::new(program)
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
async fn the_demo_prints_what_the_pages_show() {
    let printed = printed(env!("CARGO_BIN_EXE_demo")).await;
    assert_eq!(
        crate::readme::screens_are_in(&printed, |screen| !screen
            .starts_with("etcd-backup undelete")),
        4
    );
}
