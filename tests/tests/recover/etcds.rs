//! Recovery tests with real etcd running on the volumes. `make test-etcd` installs etcd and runs
//! them.

use std::path::PathBuf;

use super::*;

pub(super) const MEMBER_NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

/// Starts real etcd clusters, writes 30 keys to each, creates a recovery point, and then writes 5
/// more keys.
pub(super) async fn start_real_cluster<'a>(
    account: &'a LocalAccount,
    members: usize,
    etcd: &[&str],
) -> (ControlPlane<'a>, TestShell) {
    start_real_cluster_with_flags(account, members, etcd, &[]).await
}

/// Starts, populates and backs up real etcd clusters that run with the given etcd `flags`.
pub(super) async fn start_real_cluster_with_flags<'a>(
    account: &'a LocalAccount,
    members: usize,
    etcd: &[&str],
    flags: &[&str],
) -> (ControlPlane<'a>, TestShell) {
    start_real_cluster_with_binary("ETCD", account, members, etcd, flags).await
}

/// Starts, populates and backs up real etcd clusters, using the etcd binary that the environment
/// variable `variable` names.
pub(super) async fn start_real_cluster_with_binary<'a>(
    variable: &str,
    account: &'a LocalAccount,
    members: usize,
    etcd: &[&str],
    flags: &[&str],
) -> (ControlPlane<'a>, TestShell) {
    let plane = launch_real_cluster(variable, account, members, etcd, flags).await;
    let shell = back_up_between_writes(&plane, etcd).await;
    (plane, shell)
}

/// Starts real etcd clusters, and writes 30 keys to each.
pub(crate) async fn launch_real_cluster<'a>(
    variable: &str,
    account: &'a LocalAccount,
    members: usize,
    etcd: &[&str],
    flags: &[&str],
) -> ControlPlane<'a> {
    let program = PathBuf::from(
        std::env::var_os(variable).expect("`make test-etcd` should set the etcd path"),
    );
    let version = std::process::Command::new(&program)
        .arg("--version")
        .output()
        .unwrap()
        .stdout;
    let version = String::from_utf8(version)
        .unwrap()
        .split_whitespace()
        .nth(2)
        .unwrap()
        .to_owned();
    let kops = KopsCluster::builder(CLUSTER)
        .etcd(etcd.iter().copied())
        .members(MEMBER_NAMES[..members].iter().copied());
    let plane = kops
        .create(account)
        .await
        .start_real(&program, &version, flags)
        .await;
    plane
        .change_groups("master-", json!({"shutdown_seconds": 1}))
        .await;
    for name in etcd {
        plane.write(name, "before", 30).await;
        plane.etcd_state(name, &[]).await;
    }
    plane
}

/// Creates a recovery point, and then writes 5 more keys to each etcd cluster.
pub(super) async fn back_up_between_writes(plane: &ControlPlane<'_>, etcd: &[&str]) -> TestShell {
    let shell = plane.cli();
    // Keep writing while the members are snapshotted in turn, so that their logs differ.
    tokio::join!(
        shell.run_json("backup"),
        plane.write(etcd[0], "meanwhile", 100)
    );
    for name in etcd {
        plane.write(name, "after", 5).await;
    }
    shell
}

/// Asserts that every member accepts a write and has the same `hashkv`. `keys` holds the expected
/// numbers of keys written before the recovery point, after it, and since the recovery.
pub(super) async fn assert_key_counts(
    plane: &ControlPlane<'_>,
    etcd: &str,
    members: usize,
    keys: [u32; 3],
) {
    let state = plane.etcd_state(etcd, &["before", "after", "since"]).await;
    for member in &MEMBER_NAMES[..members] {
        assert_eq!(state["keys"][member], json!(keys), "{etcd}: {state}");
        assert!(
            state["hashes"][member].is_number() && state["hashes"][member] == state["hashes"]["a"],
            "{etcd}: {state}"
        );
    }
}

/// Waits for the next second, because another backup in the same second would not create a new
/// recovery point.
pub(crate) async fn wait_for_new_slot(account: &LocalAccount) {
    let snapshots = account.snapshots().await;
    let last = snapshots.iter().map(|it| it.start_time.as_second()).max();
    wait::until("the next second has started", async || {
        Some(clock::now().as_second()) > last
    })
    .await;
}

async fn assert_recovers_from_total_loss(members: usize, etcd: &[&str]) {
    let account = LocalAws::real_time_account();
    let (plane, shell) = start_real_cluster(&account, members, etcd).await;
    for name in etcd {
        plane.destroy_volumes(name, &MEMBER_NAMES[..members]).await;
    }
    assert_recover_succeeds(&shell, "", "recovered").await;
    for name in etcd {
        assert_key_counts(&plane, name, members, [30, 0, 0]).await;
    }
    assert_eq!(check_final_state(&account, &plane).await, 1);
    account.close().await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn single_member_recovers_from_total_loss() {
    assert_recovers_from_total_loss(1, &["main", "events"]).await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn three_members_recover_from_total_loss() {
    assert_recovers_from_total_loss(3, &["main", "events"]).await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn five_members_recover_from_total_loss() {
    assert_recovers_from_total_loss(5, &["main"]).await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn blank_volumes_from_kops_are_replaced() {
    let account = LocalAws::real_time_account();
    let (plane, shell) = start_real_cluster(&account, 3, &["main"]).await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    plane.kops_update().await;
    plane
        .change_groups(
            "master-",
            json!({"min": 0, "desired": 0, "hook_seconds": 0, "shutdown_seconds": 0}),
        )
        .await;
    plane.kops_update().await;
    wait_for_new_slot(&account).await;
    shell.run_json("backup").await;
    assert_eq!(account.snapshots().await.len(), 2 * ALL_MEMBERS.len());
    assert_recover_succeeds(&shell, "", "recovered").await;
    assert_key_counts(&plane, "main", 3, [30, 0, 0]).await;
    assert_eq!(check_final_state(&account, &plane).await, 2);
    account.close().await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn rollback_and_undo_restore_expected_keys() {
    let account = LocalAws::real_time_account();
    let (plane, shell) = start_real_cluster(&account, 3, &["main", "events"]).await;
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    plane.write("main", "since", 7).await;
    assert_key_counts(&plane, "main", 3, [30, 0, 7]).await;
    assert_key_counts(&plane, "events", 3, [30, 5, 0]).await;
    assert_recover_succeeds(&shell, "--undo", "undone").await;
    for name in ["main", "events"] {
        assert_key_counts(&plane, name, 3, [30, 5, 0]).await;
    }
    assert_eq!(check_final_state(&account, &plane).await, 2);
    account.close().await;
}

/// One first-stage member runs alone for 15 s, raising its term with every failed election.
#[tokio::test]
#[ignore = "needs etcd"]
async fn late_member_delays_second_stage_and_absent_one_is_reported() {
    let account = LocalAws::real_time_account();
    let (plane, shell) = start_real_cluster(&account, 3, &["main"]).await;
    // Create a recovery point in which a has the shortest log and c the longest.
    wait_for_new_slot(&account).await;
    let slot = Timestamp::now().strftime("%FT%TZ").to_string();
    for (member, snapshot) in plane.kops.past_point("main", &slot).await {
        plane
            .capture(plane.kops.volume("main", &member), &snapshot)
            .await;
        plane.write("main", &format!("past-{member}"), 20).await;
    }
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    plane.set_stalled_members(&["main/a", "main/c"]).await;
    account.clear_calls().await;
    let (output, ()) = tokio::join!(shell.run("recover --yes"), async {
        account.wait_for_calls("ListSnapshotBlocks", 3 + 4).await;
        assert_eq!(plane.live_volume("main", "a").await, None);
        plane.set_stalled_members(&["main/a"]).await;
        wait::until_some("member a has a volume", || plane.live_volume("main", "a")).await;
        wait_for_attachments(&account, &plane).await;
        advance_clock(&account, 21).await;
    });
    assert!(
        output.code == 1
            && output
                .text()
                .contains("member a of main has not joined the others"),
        "{output:?}"
    );
    plane.set_stalled_members(&[]).await;
    assert_key_counts(&plane, "main", 3, [30, 5, 0]).await;
    advance_clock(&account, 22).await;
    assert_recover_succeeds(&shell, "", "recovered").await;
    assert_eq!(check_final_state(&account, &plane).await, 1);
    account.close().await;
}
