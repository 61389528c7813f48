//! The simulated clock, on which all scenarios about deadlines and retries rely.

use std::time::Duration;

use scenarios::cli::TestShell;
use scenarios::{KopsCluster, LocalAws, TestFunction, clock};
use serde_json::json;

use crate::etcds::CLUSTER;

/// Asserts that the simulated clock does not advance while `work` runs.
async fn assert_clock_is_paused(work: impl Future) {
    tokio::select! {
        biased;
        () = clock::sleep(Duration::from_millis(1)) => panic!("the clock should stay paused"),
        _ = work => {}
    }
}

#[tokio::test]
async fn clock_pauses_while_grandchild_process_computes() {
    let shell = TestShell::new(&LocalAws::account());
    let count = "(n=0; while [ $n -lt 200000 ]; do n=$((n + 1)); done) | cat";
    assert_clock_is_paused(shell.run_shell(count)).await;
}

#[tokio::test]
async fn clock_pauses_while_test_thread_blocks() {
    let account = LocalAws::account();
    assert_clock_is_paused(async {
        // The timer is set during this call.
        account.volumes().await;
        std::thread::sleep(Duration::from_millis(200));
    })
    .await;
}

#[tokio::test]
async fn function_and_aws_share_simulated_time() {
    let account = LocalAws::account();
    KopsCluster::builder(CLUSTER).create(&account).await;
    let listing = account.on_next("DescribeVolumes");
    listing.delay_response(Duration::from_secs(14)).await;
    let backup = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;

    backup.invoke(json!({})).await.unwrap();

    assert_eq!(backup.run_time().as_secs(), 14);
    let logged = backup.metrics()[0]["_aws"]["Timestamp"].as_i64().unwrap();
    let taken = account.snapshots().await[0].start_time;
    let now = clock::now().as_second();
    assert_eq!([logged / 1000, taken.as_second()], [now; 2]);
}

#[tokio::test]
async fn scenario_reacts_before_next_aws_call() {
    let account = LocalAws::account();
    KopsCluster::builder(CLUSTER).create(&account).await;
    let shell = TestShell::new(&account).env("CONCURRENCY", "1");
    let slow_to_react = async {
        account.wait_for_calls("CreateSnapshot", 2).await;
        std::thread::sleep(Duration::from_millis(200));
    };

    shell.run_and_kill("backup", slow_to_react).await;

    assert_eq!(account.snapshots().await.len(), 2);
}

/// The CLI's spinner ticks in `Condvar::wait_timeout_while`, which waits again for zero time until
/// its deadline has passed. That must not keep the clock from advancing.
#[tokio::test]
async fn clock_advances_from_exact_deadline_of_timed_wait() {
    const SPINNER_INTERVAL: Duration = Duration::from_millis(250);
    let account = LocalAws::account();
    KopsCluster::builder(CLUSTER).create(&account).await;
    // The spinner starts before this first call, while the clock is still at its start time.
    let first_call = account.on_next("DescribeVolumes");
    first_call.delay_response(Duration::from_secs(1)).await;
    let pause_at_deadline = async {
        clock::sleep(SPINNER_INTERVAL).await;
        // The spinner's thread wakes in real time.
        std::thread::sleep(SPINNER_INTERVAL * 2);
    };

    let shell = TestShell::new(&account);
    tokio::join!(pause_at_deadline, shell.run_json("backup"));

    assert_eq!(
        account.snapshots().await.len(),
        account.volumes().await.len()
    );
}
