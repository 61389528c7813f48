//! Cargo builds a package's binary for its integration tests. This one shares its name with the
//! end-to-end scenarios, so that `cargo test --test scenarios` never runs an outdated binary.

use std::process::Command;

#[test]
fn start_outside_lambda_fails_without_a_panic() {
    let output = Command::new(env!("CARGO_BIN_EXE_etcd-backup-bootstrap"))
        .env_clear()
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("AWS_LAMBDA_RUNTIME_API"));
}

#[test]
fn dependencies_exclude_the_cli() {
    let output = Command::new(env!("CARGO"))
        .args([
            "tree",
            "--frozen",
            "--edges=normal",
            "--prefix=none",
            "--package",
            env!("CARGO_PKG_NAME"),
        ])
        .output()
        .unwrap();
    let tree = String::from_utf8_lossy(&output.stdout);
    let depends_on = |name| tree.lines().any(|line| line.starts_with(name));

    assert!(depends_on("aws-sdk-ec2"), "{output:?}");
    for name in [
        "etcd-backup-terminal",
        "kube",
        "clap",
        "aws-sdk-cloudwatch",
        "aws-sdk-lambda",
        "aws-sdk-signin",
        "aws-sdk-sso",
    ] {
        assert!(!depends_on(name), "only the CLI should depend on {name}");
    }
}
