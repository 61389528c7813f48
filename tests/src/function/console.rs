//! Pretty-prints JSON in its original field order, which `serde_json::Value` would not preserve.

use std::io::Write;
use std::process::{Command, Stdio};

pub(super) fn pretty_print(json: &[u8]) -> String {
    let mut python = Command::new("python3")
        .args([
            "-X",
            "utf8",
            "-m",
            "json.tool",
            "--indent=2",
            "--no-ensure-ascii",
        ])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("Python should start");
    let input = python.stdin.as_mut().expect("stdin should be piped");
    input.write_all(json).expect("Python should read its input");
    let output = python.wait_with_output().expect("Python should exit");
    assert!(output.status.success(), "the response should be JSON");
    String::from_utf8(output.stdout).expect("the output should be UTF-8")
}
