//! A scenario that hangs must fail with its name.

use std::process::Command;
use std::time::Duration;

use scenarios::{LocalAws, wait};

const HANGING_TEST: &str = "hang_detection::hangs";

#[test]
fn hang_outside_any_wait_ends_the_run_with_the_name_of_the_scenario() {
    let mut tests = Command::new(std::env::current_exe().unwrap());
    tests.args(["--ignored", "--exact", HANGING_TEST]);

    let output = wait::blocking("the hang is detected", || tests.output()).unwrap();

    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success(), "{output:?}");
    assert!(errors.contains(HANGING_TEST), "{output:?}");
}

#[tokio::test]
#[ignore = "the test above starts it"]
async fn hangs() {
    // The first account starts simulated AWS, which takes longer than the short timeout.
    LocalAws::account();
    wait::set_hang_timeout(Duration::from_millis(10));
    LocalAws::account();
    std::future::pending::<()>().await;
}
