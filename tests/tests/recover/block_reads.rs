//! Tests which snapshot blocks a recovery fetches and when, including over slow or unreliable
//! connections.

use std::collections::BTreeSet;
use std::time::Duration;

use scenarios::link::ThrottledLink;

use super::survivors::setup_single_survivor;
use super::*;

const GET_BLOCK: &str = "GetSnapshotBlock";
const FAST_LINK_BITS_PER_SEC: u32 = 100_000_000;

/// Counts the distinct snapshots, or snapshot blocks, for which `action` was called.
async fn count_distinct_calls(account: &LocalAccount, action: &str) -> usize {
    let calls = account.calls(action).await;
    let distinct: BTreeSet<_> = calls
        .iter()
        .map(|call| (call.param("SnapshotId"), call.param("BlockIndex")))
        .collect();
    distinct.len()
}

async fn count_repeated_calls(account: &LocalAccount, action: &str) -> usize {
    account.calls(action).await.len() - count_distinct_calls(account, action).await
}

fn assert_rebuilt_from_c(output: &CommandOutput) {
    let response = expect_outcome(output, "recovered");
    assert_eq!(response["etcd_clusters"][0]["continued_from"], json!(["c"]));
}

/// Performs a dry run, which reads the recovery point's three snapshots over `link`, one call at a
/// time.
async fn dry_run_over_link(link: &ThrottledLink, shell: TestShell) -> CommandOutput {
    let shell = shell.env("AWS_ENDPOINT_URL_EBS", link.url());
    shell
        .env("CONCURRENCY", "1")
        .run("recover --dry-run --json")
        .await
}

#[tokio::test]
async fn slow_blocks_are_fetched_once_while_temp_snapshot_is_pending() {
    let account = LocalAws::account();
    let (_plane, shell, _) = setup_single_survivor(&account).await;
    account.keep_snapshots_pending().await;
    account.clear_calls().await;
    let complete_snapshots = async {
        account.wait_for_calls("ListSnapshotBlocks", 3).await;
        loop {
            account.settle_snapshots().await;
            clock::sleep(Duration::from_millis(200)).await;
        }
    };
    let output = tokio::select! {
        output = shell.run("recover --yes --json") => output,
        never = complete_snapshots => never,
    };
    assert_rebuilt_from_c(&output);
    let first_write = &account.writes().await[0];
    assert_eq!(first_write.action, "CreateSnapshot");
    assert!(first_write.started < account.calls(GET_BLOCK).await[0].started);
    assert_eq!(count_repeated_calls(&account, GET_BLOCK).await, 0);
    assert_eq!(
        count_repeated_calls(&account, "ListSnapshotBlocks").await,
        0
    );
}

#[tokio::test]
async fn slow_missing_or_full_disk_only_causes_refetches() {
    // With this file size limit, writes fail after one or two blocks.
    for disk in ["export TMPDIR=missing", "trap '' XFSZ; ulimit -f 1500"] {
        let account = LocalAws::account();
        let (_plane, shell, _) = setup_single_survivor(&account).await;
        let line = format!("{disk}; etcd-backup recover --yes --json");
        assert_rebuilt_from_c(&shell.run_shell(&line).await);
        assert!(
            count_repeated_calls(&account, GET_BLOCK).await > 0,
            "{disk}"
        );
    }
}

#[tokio::test]
async fn slow_killed_command_leaves_no_cached_blocks() {
    let account = LocalAws::account();
    let (_plane, shell, _) = setup_single_survivor(&account).await;
    let temp_dir = shell.file("temporary");
    std::fs::create_dir(&temp_dir).unwrap();
    let shell = shell.env("TMPDIR", temp_dir.to_str().unwrap());
    shell
        .run_and_kill("recover --yes", wait_for_milestone(&account, "intent"))
        .await;
    assert_eq!(temp_dir.read_dir().unwrap().count(), 0);
}

#[tokio::test]
async fn slow_aborted_read_leaves_no_blocks_or_background_calls() {
    let account = LocalAws::account();
    let (plane, ..) = setup_single_survivor(&account).await;
    let function = plane.recover_function().start().await;
    account.fail_next(GET_BLOCK).after(3).always().await;
    let mut plan = Box::pin(function.invoke(json!({"cluster": CLUSTER, "dry_run": true})));
    tokio::select! {
        () = wait::until("a block is on the disk", async || function.temporary_bytes() > 0) => {}
        ended = &mut plan => panic!("the plan should cache a block on disk: {ended:?}"),
    }
    assert_eq!(plan.await.unwrap()["outcome"], "refused");
    assert_eq!(function.temporary_bytes(), 0);

    // Check that no read is still running: with the faults cleared, it would fetch more blocks.
    account.clear_faults().await;
    let before = count_distinct_calls(&account, GET_BLOCK).await;
    clock::sleep(Duration::from_secs(20)).await;
    assert_eq!(count_distinct_calls(&account, GET_BLOCK).await, before);
}

#[tokio::test]
async fn slow_read_survives_repeated_two_minute_outages() {
    let account = LocalAws::account();
    let (_plane, shell, _) = setup_single_survivor(&account).await;
    let link = ThrottledLink::start(account.url(), 4_000_000).await;
    let drop_twice = async {
        for blocks in [1, 15] {
            account.wait_for_calls(GET_BLOCK, blocks).await;
            link.simulate_outage(Duration::from_mins(2)).await;
        }
    };
    let (output, ()) = tokio::join!(dry_run_over_link(&link, shell), drop_twice);
    expect_outcome(&output, "planned");
}

#[tokio::test]
async fn slow_long_read_may_exceed_fifteen_minutes() {
    const BITS_PER_SEC: u32 = 100_000;
    let account = LocalAws::account();
    let (_plane, shell, _) = setup_single_survivor(&account).await;
    let link = ThrottledLink::start(account.url(), BITS_PER_SEC).await;
    expect_outcome(&dry_run_over_link(&link, shell).await, "planned");
    let blocks = count_distinct_calls(&account, GET_BLOCK).await;
    let transfer_seconds = blocks * scenarios::disk::BLOCK_SIZE * 8 / BITS_PER_SEC as usize;
    assert!(
        transfer_seconds > 15 * 60,
        "transferring {blocks} blocks should take more than 15 minutes"
    );
}

#[tokio::test]
async fn slow_stalled_read_times_out() {
    let account = LocalAws::account();
    let (_plane, shell, _) = setup_single_survivor(&account).await;
    let link = ThrottledLink::start(account.url(), FAST_LINK_BITS_PER_SEC).await;
    let started = clock::now();
    link.stall(usize::MAX);
    let output = dry_run_over_link(&link, shell).await;
    assert!(clock::now().duration_since(started).as_mins() < 15);
    assert!(
        output.code == 1 && output.text().contains(GET_BLOCK),
        "{output:?}"
    );
}
