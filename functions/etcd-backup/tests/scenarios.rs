//! Cargo builds a package's binary for its integration tests. This one shares its name with the
//! end-to-end scenarios, so that `cargo test --test scenarios` never runs an outdated binary.

use std::process::Command;

#[test]
fn version_flag_prints_the_version() {
    let output = Command::new(env!("CARGO_BIN_EXE_etcd-backup"))
        .arg("--version")
        .env_clear()
        .output()
        .unwrap();
    assert!(output.status.success());
    assert!(String::from_utf8_lossy(&output.stdout).contains(env!("CARGO_PKG_VERSION")));
}
