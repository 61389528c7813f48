//! Two of three databases are damaged. Of the simulated members, c has the longest log.

use std::time::Duration;

use scenarios::DiskFixture;

use super::*;

/// How many seconds of waiting a test can skip.
const SKIPPABLE_SECS: u8 = 200;

/// Sets the account's clock back, so that it can jump forward while `recover` waits between two
/// rounds of temporary snapshots.
pub(super) async fn prepare_clock_for_recheck(account: &LocalAccount) {
    account.set_clock_lag(SKIPPABLE_SECS + 10).await;
}

async fn wait_for_temp_snapshots(account: &LocalAccount) {
    let is_temporary =
        |snapshot: &&SimulatedSnapshot| snapshot.tags.contains_key("etcd-backup/probe");
    wait::until("each member has a temporary snapshot", async || {
        account
            .snapshots()
            .await
            .iter()
            .filter(is_temporary)
            .count()
            >= ALL_MEMBERS.len()
    })
    .await;
}

/// Awaits a `recover` run, skipping the wait between its two rounds of temporary snapshots.
pub(super) async fn skip_recheck_delay<T>(
    account: &LocalAccount,
    run: impl Future<Output = T>,
) -> T {
    between_temp_snapshots(account, run, async {}).await
}

/// Awaits a `recover` run. After its first temporary snapshots, runs `meanwhile` and skips the wait
/// for the second round.
pub(super) async fn between_temp_snapshots<T>(
    account: &LocalAccount,
    run: impl Future<Output = T>,
    meanwhile: impl Future,
) -> T {
    let fast_forward = async {
        wait_for_temp_snapshots(account).await;
        meanwhile.await;
        for behind in (0..SKIPPABLE_SECS).step_by(20).rev() {
            account.set_clock_lag(behind).await;
            clock::sleep(Duration::from_secs(2)).await;
        }
        std::future::pending().await
    };
    tokio::select! {
        finished = run => finished,
        never = fast_forward => never,
    }
}

/// Creates and verifies a pinned recovery point, then asserts that `status` reports an outage
/// caused by damage to `members`.
pub(super) async fn assert_damage_detected(
    account: &LocalAccount,
    shell: &TestShell,
    members: &[&str],
) {
    // This point must not fall in the same second as the intact one.
    account.set_clock_lag(SKIPPABLE_SECS).await;
    shell.run_json("backup --keep").await;
    shell.run_json("verify").await;
    let output = shell.run("status --json").await;
    let status: Value = serde_json::from_str(&output.stdout).unwrap();
    let main = &status["etcd_clusters"][0];
    assert_eq!(
        (output.code, &main["need"]),
        (1, &json!("outage")),
        "{status}"
    );
    let problem = |member| json!({"member": member, "zone": format!("eu-central-1{member}"), "trouble": "damaged"});
    assert_eq!(
        main["troubles"],
        members.iter().map(problem).collect::<Value>()
    );
}

/// Starts a cluster with an intact recovery point, and a later one that shows a and b as damaged.
pub(super) async fn start_damaged_cluster(account: &LocalAccount) -> (ControlPlane<'_>, TestShell) {
    let members = ["a", "b"];
    prepare_clock_for_recheck(account).await;
    let (plane, shell) = start_backed_up_cluster(account, &["main"]).await;
    shell.run_json("verify").await;
    for member in members {
        let disk = DiskFixture::for_member(member).without_meta_pages();
        plane
            .overwrite(plane.kops.volume("main", member), &disk.blocks)
            .await;
    }
    assert_damage_detected(account, &shell, &members).await;
    (plane, shell)
}

/// Asserts that the run was refused with type `refusal`, and only created and deleted temporary
/// snapshots.
pub(super) async fn assert_refused_after_inspection(
    account: &LocalAccount,
    output: &CommandOutput,
    refusal: &str,
) {
    let response = expect_outcome(output, "refused");
    assert_eq!(response["refusals"][0]["type"], refusal, "{response}");
    assert_eq!(output.code, 1);
    let writes = account.writes().await;
    let actions: Vec<_> = writes.iter().map(|call| call.action.as_str()).collect();
    assert_eq!(
        actions,
        [["CreateSnapshot"; 6], ["DeleteSnapshot"; 6]].concat()
    );
}

#[tokio::test]
async fn refuses_when_damaged_member_is_ahead_of_survivor() {
    let account = LocalAws::account();
    let (plane, shell) = start_damaged_cluster(&account).await;
    // a and b elect a leader without c.
    plane.set_stalled_members(&["main/a", "main/c"]).await;
    plane.set_stalled_members(&["main/c"]).await;
    account.clear_calls().await;
    let output = skip_recheck_delay(&account, shell.run("recover --yes --json")).await;
    assert_refused_after_inspection(&account, &output, "WritesAtRisk").await;
}

/// EC2 rejects a snapshot within 15 s of the volume's previous one, which may be the hourly backup.
#[tokio::test]
async fn rebuild_waits_out_the_snapshot_rate_limit_each_time() {
    let account = LocalAws::account();
    let (plane, shell) = start_damaged_cluster(&account).await;
    let damaged = plane.kops.volume("main", "a");
    for description in ["survivor", "stopped"] {
        let snapshots = account.fail_next("CreateSnapshot").on_volume(damaged);
        let snapshots = snapshots.body_contains(description).body_lacks("DryRun");
        let rejected = snapshots.with_error("SnapshotCreationPerVolumeRateExceeded", 400);
        rejected.times(2).await;
    }

    let output = shell.run("recover --yes --json").await;

    expect_outcome(&output, "recovered");
}
