//! `--at` without seconds does not silently skip a point that was taken later in that minute.

use jiff::{SignedDuration, Timestamp};
use scenarios::disk::SparseBlocks;
use scenarios::{DiskFixture, KopsCluster};

use super::cli::suggestions;
use super::config_maps::{config_map_with_mode, live_modes};
use super::*;

/// Adds a point on the hour, and one at 12:37 past. Returns the latter, and the flag that an
/// operator types for it.
async fn add_points(
    account: &LocalAccount,
    now: Timestamp,
    disks: [&SparseBlocks; 2],
) -> (Timestamp, String) {
    let kops = KopsCluster::builder("k8s.example.com").etcd(["main"]);
    let kops = kops.single_node().create(account).await;
    let hour = Timestamp::from_second((now.as_second() / 3600 - 2) * 3600).unwrap();
    let pinned = hour + SignedDuration::from_secs(12 * 60 + 37);
    for (slot, disk) in [hour, pinned].into_iter().zip(disks) {
        let snapshots = kops.past_point("main", &slot.to_string()).await;
        account.put_disk(&snapshots["a"], disk).await;
    }
    (pinned, pinned.strftime("--at %FT%RZ").to_string())
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn undelete_asks_which_point_is_meant() {
    let ns = create_namespace("minute").await;
    ns.create(config_map_with_mode("page", "hourly")).await;
    let hourly = ns.cluster.volume().await;
    ns.patch("configmaps/page", config_map_with_mode("page", "pinned"))
        .await;
    let pinned = ns.cluster.volume().await;
    let (_, at) = add_points(&ns.account, Timestamp::now(), [&hourly, &pinned]).await;
    ns.delete("configmaps/page").await;

    let undelete = format!("undelete -n minute --kind cm {at} --yes");
    let asked = ns.shell.run(&undelete).await;
    assert_eq!(live_modes(&ns).await, [""; 0], "{asked:?}");
    assert_eq!(asked.code, 1, "{asked:?}");

    ns.sh(&format!("{} --yes", suggestions(&asked)[0])).await;
    assert_eq!(live_modes(&ns).await, ["page pinned"]);
}

#[tokio::test]
async fn export_asks_and_commands_that_read_name_the_point() {
    let account = LocalAws::account();
    let disk = DiskFixture::load("clean-3.5").blocks;
    let (pinned, at) = add_points(&account, scenarios::clock::now(), [&disk; 2]).await;
    let bucket = account.bucket("backups").await;
    let shell = TestShell::new(&account).env("STORE", "s3://backups/{cluster}/{etcd_cluster}");

    let asked = shell.run(&format!("export {at}")).await;
    assert_eq!((asked.code, bucket.keys().await.len()), (1, 0), "{asked:?}");
    let answer = format!("{} --json", suggestions(&asked)[0]);
    let exported = shell.run_shell(&answer).await;
    let result: Value = serde_json::from_str(&exported.stdout).unwrap();
    assert_eq!(result["recovery_point"], pinned.to_string(), "{exported:?}");

    let exact = format!("--at {pinned}");
    let listed = shell.run(&format!("objects list {at}")).await;
    assert!(listed.stderr.contains(&exact), "{listed:?}");
    let verified = shell.run(&format!("verify {at}")).await;
    assert!(verified.stderr.contains(&exact), "{verified:?}");
    assert!(verified.next_command().contains(&at), "{verified:?}");
}
