//! Member replacement tests with real etcd under write load.

use std::time::Duration;

use futures::future::join_all;
use scenarios::control_plane::Joining;

use super::etcds::{assert_key_counts, back_up_between_writes, launch_real_cluster};
use super::real_survivors::assert_no_writes_lost;
use super::replacement::{REPLACE_FLAG, assert_replaced, recover_from_late_second_loss};
use super::*;

/// How far the account's clock starts behind, and so how many seconds of waiting a test can skip.
const SKIPPABLE_SECS: u8 = 240;

#[derive(Clone, Copy)]
enum Loss {
    DeletedVolume,
    DamagedDatabase,
}

/// Starts and backs up real etcd clusters, and keeps writing to `main` through member `c`.
async fn start_cluster_with_writer<'a>(
    account: &'a LocalAccount,
    members: usize,
    etcd: &[&str],
    joining: Joining,
) -> ControlPlane<'a> {
    // A damaged volume is only retired once it has been attached for half an hour.
    advance_clock(account, -60).await;
    let plane = launch_real_cluster("ETCD", account, members, etcd, &[]).await;
    account.set_clock_lag(SKIPPABLE_SECS).await;
    plane.enable_member_replacement(joining).await;
    for name in etcd {
        plane.write(name, "restarted", 1).await;
    }
    back_up_between_writes(&plane, etcd).await;
    plane
        .start_writing_every(Duration::from_millis(200), "main", "c", "during")
        .await;
    plane
}

/// Awaits `run` while the account's clock catches up, which shortens the waits between snapshots.
async fn with_fast_clock<T>(account: &LocalAccount, run: impl Future<Output = T>) -> T {
    let fast_forward = async {
        for behind in (0..SKIPPABLE_SECS).step_by(4).rev() {
            account.set_clock_lag(behind).await;
            clock::sleep(Duration::from_secs(1)).await;
        }
        std::future::pending().await
    };
    tokio::select! {
        finished = run => finished,
        never = fast_forward => never,
    }
}

async fn assert_member_rejoins(members: usize, etcd: &[&str], loss: Loss) {
    let account = LocalAws::real_time_account();
    let plane = start_cluster_with_writer(&account, members, etcd, Joining::Automatic).await;
    for name in etcd {
        match loss {
            Loss::DeletedVolume => plane.destroy_volumes(name, &["b"]).await,
            Loss::DamagedDatabase => {
                plane.corrupt_database(name, "b").await;
                // Restart the member, which then fails to open its database.
                plane.set_stalled_members(&[&format!("{name}/b")]).await;
                plane.set_stalled_members(&[]).await;
            }
        }
        // Wait for the election, in case the lost member was the leader.
        plane.write(name, "elected", 1).await;
    }

    let shell = plane.cli();
    with_fast_clock(
        &account,
        assert_recover_succeeds(&shell, REPLACE_FLAG, "recovered"),
    )
    .await;

    assert_no_writes_lost(&plane, "main", members, plane.stop_writing().await).await;
    for name in &etcd[1..] {
        assert_key_counts(&plane, name, members, [30, 5, 0]).await;
    }
    assert_replaced(&account, &plane, etcd).await;
    account.close().await;
}

/// The cases mostly wait, so they share one test thread.
#[tokio::test]
#[ignore = "needs etcd"]
async fn replaced_member_rejoins_with_all_writes() {
    join_all(vec![
        assert_member_rejoins(3, &["main"], Loss::DeletedVolume),
        assert_member_rejoins(3, &["main", "events"], Loss::DeletedVolume),
        assert_member_rejoins(3, &["main"], Loss::DamagedDatabase),
        assert_member_rejoins(5, &["main"], Loss::DeletedVolume),
    ])
    .await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn survivor_keeps_all_writes_after_late_second_loss() {
    let account = LocalAws::real_time_account();
    let plane = start_cluster_with_writer(&account, 3, &["main"], Joining::AfterRemoval).await;
    plane.destroy_volumes("main", &["b"]).await;
    plane.write("main", "elected", 1).await;

    let mut acknowledged = 0;
    let stop_writing = async { acknowledged = plane.stop_writing().await };
    let run = recover_from_late_second_loss(&account, &plane, stop_writing);
    with_fast_clock(&account, Box::pin(run)).await;

    assert_no_writes_lost(&plane, "main", 3, acknowledged).await;
    account.close().await;
}
