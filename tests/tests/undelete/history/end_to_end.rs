//! End-to-end tests that restore objects from the history between recovery points.
//!
//! A single etcd stands in for all three members: each snapshot gets a copy of its data directory.

use jiff::{SignedDuration, Timestamp};
use scenarios::disk::SparseBlocks;
use scenarios::{KopsCluster, TestFunction, wait};

use super::cli::{assert_not_in_history, stored_modes, suggestions, undelete_ok};
use super::config_maps::{assert_pre_incident_state, config_map_with_mode};
use super::*;
use crate::readme::check_doc_examples;

const MEMBERS: [&str; 3] = ["a", "b", "c"];

/// A command that makes the WAL start long after the earlier snapshot, as if etcd had purged its
/// first segments. A segment's name contains its sequence number and first index (`walName` in
/// etcd's `server/storage/wal/util.go`).
pub(super) const CREATE_WAL_GAP: &str =
    "mv member/wal/*.wal member/wal/0000000000000001-0000000000100000.wal";

pub(super) async fn three_member_cluster(account: &LocalAccount) -> KopsCluster<'_> {
    let new_cluster = KopsCluster::builder("k8s.example.com").etcd(["main"]);
    new_cluster.create(account).await
}

/// Runs a command that creates a recovery point, and completes each member's snapshot with the
/// given disk contents.
pub(super) async fn run_with_disks<T>(
    account: &LocalAccount,
    kops: &KopsCluster<'_>,
    disks: [&SparseBlocks; 3],
    command: impl Future<Output = T>,
) -> T {
    account.keep_snapshots_pending().await;
    let pending = async || {
        let mut snapshots = account.snapshots().await;
        snapshots.retain(|snapshot| snapshot.state == "pending");
        snapshots
    };
    let complete = async {
        poll_until("each member has a new snapshot", async || {
            pending().await.len() == MEMBERS.len()
        })
        .await;
        let snapshots = pending().await;
        for (member, disk) in MEMBERS.into_iter().zip(disks) {
            let volume = kops.volume("main", member);
            let snapshot = snapshots.iter().find(|snapshot| snapshot.volume == volume);
            account.put_disk(&snapshot.unwrap().id, disk).await;
        }
        account.settle_snapshots().await;
    };
    let (response, ()) = tokio::join!(command, complete);
    response
}

pub(super) async fn back_up(ns: &TestNamespace<'_>, kops: &KopsCluster<'_>) {
    let disk = ns.cluster.volume().await;
    let backup = ns.sh("etcd-backup backup");
    run_with_disks(&ns.account, kops, [&disk; 3], backup).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn fresh_point_restores_from_only_complete_wal() {
    let ns = create_namespace("billing").await;
    let account = &ns.account;
    let kops = three_member_cluster(account).await;
    config_maps::create(&ns).await;
    back_up(&ns, &kops).await;
    config_maps::change(&ns).await;
    ns.delete(&ns.namespace_path()).await;
    wait_for_compaction(ns.cluster).await;

    let stale = ns.shell.run("undelete -n billing --dry-run").await;
    assert_eq!(stale.code, 0, "{stale:?}");
    assert_eq!(account.snapshots().await.len(), MEMBERS.len());
    assert_eq!(
        stale.next_command(),
        "etcd-backup undelete --cluster k8s.example.com --namespace billing"
    );

    // The CLI tries the most advanced member first. Copy the intact volume before the damaged ones,
    // so that the intact member is not ahead of the damaged members.
    let intact = ns.cluster.volume().await;
    let with_gap = ns.cluster.modified_volume(CREATE_WAL_GAP).await;
    let without_wal = ns.cluster.modified_volume("rm -r member/wal").await;
    let disks = [&without_wal, &with_gap, &intact];
    // Only the namespace deletion is reverted, so `on-purpose` is not restored although it was
    // deleted just seconds earlier.
    let command = "etcd-backup undelete -n billing --yes";
    let line = format!("{command} 2>&1");
    let screen = run_with_disks(account, &kops, disks, ns.sh(&line)).await;
    assert_pre_incident_state(&ns).await;
    assert_eq!(account.snapshots().await.len(), 2 * MEMBERS.len());
    let is_undelete = |screen: &str| screen.starts_with("etcd-backup undelete");
    assert_eq!(
        check_doc_examples(&format!("$ {command}\n{screen}\n"), is_undelete),
        1
    );

    let intact = ns.cluster.volume().await;
    let second = undelete_ok(&ns, "-n billing");
    let second = run_with_disks(account, &kops, [&intact; 3], second).await;
    assert_eq!(second["created"], json!([]));
    let same_revision = format!("before revision {},", second["last_revision"]);
    assert!(screen.contains(&same_revision), "{second} {screen}");

    let preview = ns.sh("etcd-backup undelete -n billing --dry-run --fresh");
    run_with_disks(account, &kops, [&intact; 3], preview).await;
}

/// Creates a namespace whose objects have changed since the last backup, and then deletes it.
async fn delete_after_changes(ns: &TestNamespace<'_>, kops: &KopsCluster<'_>) {
    config_maps::create(ns).await;
    back_up(ns, kops).await;
    config_maps::change(ns).await;
    ns.delete(&ns.namespace_path()).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn history_that_shows_a_deletion_does_not_replace_the_snapshot() {
    let ns = create_namespace("shown").await;
    let kops = three_member_cluster(&ns.account).await;
    delete_after_changes(&ns, &kops).await;
    back_up(&ns, &kops).await;

    ns.with_current_disks(undelete_ok(&ns, "-n shown")).await;

    assert_pre_incident_state(&ns).await;
    assert_eq!(ns.account.snapshots().await.len(), 3 * MEMBERS.len());
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn older_deletion_of_another_object_does_not_replace_the_snapshot() {
    let ns = create_namespace("older").await;
    let kops = three_member_cluster(&ns.account).await;
    config_maps::create(&ns).await;
    back_up(&ns, &kops).await;
    ns.delete("configmaps/on-purpose").await;
    back_up(&ns, &kops).await;
    ns.patch("configmaps/changed", json!({"data": {"mode": "second"}}))
        .await;
    ns.delete("configmaps/changed").await;

    let disk = ns.cluster.volume().await;
    run_with_disks(&ns.account, &kops, [&disk; 3], undelete_ok(&ns, "-n older")).await;

    assert_eq!(ns.get("configmaps/changed").await["data"]["mode"], "second");
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn run_that_is_interrupted_while_it_waits_resumes_with_a_new_point() {
    let ns = create_namespace("waiting").await;
    let account = &ns.account;
    let kops = three_member_cluster(account).await;
    delete_after_changes(&ns, &kops).await;
    account.keep_snapshots_pending().await;
    let has_new_point = async || account.snapshots().await.len() == 2 * MEMBERS.len();
    tokio::select! {
        output = ns.shell.run("undelete -n waiting --yes") => panic!("{output:?}"),
        () = poll_until("the run has created its point", has_new_point) => {}
    }

    ns.with_current_disks(undelete_ok(&ns, "-n waiting")).await;

    assert_pre_incident_state(&ns).await;
    assert_eq!(account.snapshots().await.len(), 3 * MEMBERS.len());
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn older_state_is_only_offered_if_no_snapshot_can_be_taken() {
    let ns = create_namespace("denied").await;
    let kops = three_member_cluster(&ns.account).await;
    delete_after_changes(&ns, &kops).await;
    let snapshots = ns.account.fail_next("CreateSnapshot").always();
    snapshots.with_error("UnauthorizedOperation", 403).await;

    let refused = ns.shell.run("undelete -n denied --yes").await;
    assert_eq!(refused.code, 1, "{refused:?}");
    assert_eq!(ns.get(&ns.namespace_path()).await, Value::Null);

    ns.sh(&format!("{} --yes", suggestions(&refused).pop().unwrap()))
        .await;
    let modes = config_maps::live_modes(&ns).await;
    assert_eq!(modes, ["changed first", "old first", "on-purpose first"]);
}

/// A fresh recovery point is unverified, so no tag shows that the first member is lagging.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn fresh_point_is_not_read_from_stopped_member() {
    let ns = create_namespace("payroll").await;
    let kops = three_member_cluster(&ns.account).await;
    config_maps::create(&ns).await;
    back_up(&ns, &kops).await;
    let stopped = ns.cluster.volume().await;
    config_maps::change(&ns).await;
    ns.delete(&ns.namespace_path()).await;

    let running = ns.cluster.volume().await;
    let undelete = ns.sh("etcd-backup undelete -n payroll --fresh --yes");
    run_with_disks(&ns.account, &kops, [&stopped, &running, &running], undelete).await;
    assert_pre_incident_state(&ns).await;
}

/// The volume of a stopped member has no changes, so its snapshot completes first.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn member_lagging_behind_previous_point_is_ignored() {
    let ns = create_namespace("pensions").await;
    let (account, kops) = (&ns.account, three_member_cluster(&ns.account).await);
    ns.create(config_map_with_mode("page", "old")).await;
    let stopped = ns.cluster.volume().await;
    ns.patch("configmaps/page", config_map_with_mode("page", "new"))
        .await;

    let running = ns.cluster.volume().await;
    let backup = ns.sh("etcd-backup backup");
    run_with_disks(account, &kops, [&stopped, &running, &running], backup).await;

    let later = format!("{:.0}", Timestamp::now() + SignedDuration::from_mins(10));
    account.freeze_clock(&later).await;
    let pending = kops.past_point("main", &later).with_state("b", "pending");
    let snapshots = pending.with_state("c", "pending").await;
    account.put_disk(&snapshots["a"], &stopped).await;
    ns.delete("configmaps/page").await;

    // With `--other-cluster`, the command does not wait for the pending snapshots.
    ns.sh("etcd-backup undelete -n pensions --other-cluster --yes")
        .await;
    assert_eq!(config_maps::live_modes(&ns).await, ["page new"]);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn overwrite_uses_latest_point_without_recent_deletion() {
    let ns = create_namespace("rates").await;
    let kops = three_member_cluster(&ns.account).await;
    let back_up_after = async |hours| {
        let time = Timestamp::now() + SignedDuration::from_hours(hours);
        ns.account.freeze_clock(&format!("{time:.0}")).await;
        back_up(&ns, &kops).await;
    };
    ns.create(config_map_with_mode("page", "old")).await;
    // The oldest point serves only as the base of a replay, and is not compared with the cluster.
    back_up_after(0).await;
    back_up_after(1).await;
    ns.patch("configmaps/page", config_map_with_mode("page", "good"))
        .await;
    back_up_after(48).await;
    ns.patch("configmaps/page", config_map_with_mode("page", "bad"))
        .await;

    // With `--other-cluster`, no point is created. The second run must not fall back to an older one.
    for _ in 0..2 {
        ns.sh("etcd-backup undelete -n rates --overwrite --other-cluster --yes")
            .await;
        assert_eq!(config_maps::live_modes(&ns).await, ["page good"]);
    }
}

/// The data is continuous across the volume replacement, so a WAL replay across it would pass the
/// consistency check. The CLI must still refuse that replay.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn replay_does_not_cross_restore() {
    let ns = create_namespace("ledger").await;
    let mut kops = three_member_cluster(&ns.account).await;
    // Set the `ConfigMap`'s `mode` value, then overwrite it and wait for a compaction before the
    // next recovery point. Only a WAL replay can then find that value.
    let set_mode_briefly = async |mode: &str| {
        ns.patch("configmaps/page", config_map_with_mode("page", mode))
            .await;
        let second = clock::mark_time(ns.cluster).await;
        ns.patch("configmaps/page", config_map_with_mode("page", "usual"))
            .await;
        wait_for_compaction(ns.cluster).await;
        format!("--as-of {second}")
    };
    ns.create(config_map_with_mode("page", "usual")).await;
    back_up(&ns, &kops).await;

    let same_volumes = set_mode_briefly("seen").await;
    back_up(&ns, &kops).await;
    assert_eq!(stored_modes(&ns, &same_volumes).await, ["page seen"]);

    let across_restore = set_mode_briefly("unseen").await;
    for member in MEMBERS {
        kops.replace("main", member).await;
    }
    back_up(&ns, &kops).await;
    assert_not_in_history(&ns, &across_restore).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn function_lists_deletion_and_returns_prior_objects() {
    let ns = create_namespace("invoices").await;
    let kops = three_member_cluster(&ns.account).await;
    config_maps::create(&ns).await;
    back_up(&ns, &kops).await;
    config_maps::change(&ns).await;
    wait_for_compaction(ns.cluster).await;
    back_up(&ns, &kops).await;
    let objects = TestFunction::named("objects")
        .account(&ns.account)
        .start()
        .await;

    let log = json!({"mode": "log", "cluster": "k8s.example.com", "namespace": "invoices"});
    let log = objects.invoke(log).await.unwrap();
    let deletion = &log["deletions"][0];
    assert_eq!(deletion["objects"][0]["name"], "on-purpose", "{log}");

    let get = json!({
        "mode": "get",
        "cluster": "k8s.example.com",
        "revision": deletion["revision"],
        "namespaces": ["invoices", "default"],
        "kind": "cm",
        "exclude": ["cm/old"],
    });
    let got = objects.invoke(get).await.unwrap();
    assert_eq!(
        config_maps::modes(got["list"]["items"].as_array().unwrap()),
        ["changed second", "new second", "on-purpose first"]
    );
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn suggestions_lead_to_harmful_change() {
    let ns = create_namespace("tariffs").await;
    let kops = three_member_cluster(&ns.account).await;
    ns.create(config_map_with_mode("page", "good")).await;
    ns.patch("configmaps/page", config_map_with_mode("page", "bad"))
        .await;
    let note = json!({"metadata": {"annotations": {"seen": "yes"}}});
    ns.patch("configmaps/page", note).await;
    back_up(&ns, &kops).await;

    let selection = "undelete -n tariffs --kind configmap --name page --dry-run";
    let without_overwrite = ns.shell.run(selection).await;
    let plan = ns.shell.run_shell(without_overwrite.next_command()).await;
    assert!(
        plan.text()
            .contains("these fields change: metadata.annotations.seen."),
        "{plan:?}"
    );
    let older = suggestions(&plan)[0];
    ns.sh(&format!("{older} --yes")).await;
    assert_eq!(config_maps::live_modes(&ns).await, ["page good"]);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn revision_in_pending_point_is_refused_with_reason() {
    let ns = create_namespace("refunds").await;
    let kops = three_member_cluster(&ns.account).await;
    back_up(&ns, &kops).await;
    let later = Timestamp::now() + SignedDuration::from_mins(10);
    ns.account.freeze_clock(&format!("{later:.0}")).await;
    ns.account.keep_snapshots_pending().await;
    ns.sh("etcd-backup backup").await;

    let output = ns.shell.run("objects get --revision 99999999").await;
    assert_eq!(output.code, 1, "{output:?}");
    let reason = "a newer recovery point was skipped";
    assert!(output.text().contains(reason), "{output:?}");
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn revision_after_latest_point_needs_fresh_point() {
    let ns = create_namespace("receipts").await;
    let kops = three_member_cluster(&ns.account).await;
    ns.create(config_map_with_mode("page", "first")).await;
    back_up(&ns, &kops).await;
    let changed = ns
        .patch("configmaps/page", config_map_with_mode("page", "second"))
        .await;
    let disk = ns.cluster.volume().await;

    let get = format!(
        "objects get -n receipts --revision {}",
        object_revision(&changed)
    );
    let refused = ns.shell.run(&get).await;
    assert_eq!(refused.code, 1, "{refused:?}");
    let fresh = ns.sh(refused.next_command());
    let objects = run_with_disks(&ns.account, &kops, [&disk; 3], fresh).await;
    assert!(objects.contains("mode: second"), "{objects}");

    let before = object_revision(&changed) - 1;
    let diff = format!("etcd-backup objects diff -n receipts --revision {before} --fresh");
    let diff = run_with_disks(&ns.account, &kops, [&disk; 3], ns.sh(&diff)).await;
    assert!(diff.contains("data.mode"), "{diff}");
}

#[tokio::test]
async fn failed_fresh_snapshots_report_their_reason() {
    let account = LocalAws::account();
    three_member_cluster(&account).await;
    account.keep_snapshots_pending().await;
    let fail = async {
        wait::until("each member has a snapshot", async || {
            account.snapshots().await.len() == MEMBERS.len()
        })
        .await;
        for snapshot in account.snapshots().await {
            let change = account.change_snapshots(&snapshot.id);
            change.state("error").state_message("out of luck").await;
        }
    };
    let shell = TestShell::new(&account);
    let (output, ()) = tokio::join!(shell.run("objects log --fresh"), fail);
    assert_eq!(output.code, 1, "{output:?}");
    assert!(output.text().contains("out of luck"), "{output:?}");
}
