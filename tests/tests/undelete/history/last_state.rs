//! Without a point in time, `undelete` restores the last state, or nothing.

use jiff::Timestamp;
use scenarios::KopsCluster;
use scenarios::kubernetes::TOKENS;

use super::cli::{suggestions, undelete_ok};
use super::config_maps::{config_map_with_mode, live_modes};
use super::end_to_end::{back_up, run_with_disks, three_member_cluster};
use super::*;
use crate::undelete::crashes::kill_after_writes;

async fn set_mode(ns: &TestNamespace<'_>, mode: &str) -> Value {
    ns.patch("configmaps/login", config_map_with_mode("login", mode))
        .await
}

async fn undelete_namespace(ns: &TestNamespace<'_>) -> CommandOutput {
    let undelete = format!("undelete -n {} --yes", ns.name);
    ns.with_current_disks(ns.shell.run(&undelete)).await
}

/// Runs the first suggested command that has this flag.
async fn follow(ns: &TestNamespace<'_>, screen: &CommandOutput, flag: &str) {
    let mut commands = suggestions(screen).into_iter();
    let command = commands.find(|command| command.contains(flag));
    let command = command.unwrap_or_else(|| panic!("{flag} is not offered: {screen:?}"));
    ns.sh(&format!("{command} --yes")).await;
}

/// Backs up `login`, and then changes and deletes it. Returns the revision of the change.
async fn rotate_and_delete(ns: &TestNamespace<'_>, kops: &KopsCluster<'_>) -> i64 {
    ns.create(config_map_with_mode("login", "old")).await;
    back_up(ns, kops).await;
    let changed = set_mode(ns, "rotated").await;
    ns.delete("configmaps/login").await;
    object_revision(&changed)
}

async fn delete_again_after_rotation() -> Vec<String> {
    let ns = create_namespace("rotated").await;
    let kops = three_member_cluster(&ns.account).await;
    rotate_and_delete(&ns, &kops).await;
    let deleted = Timestamp::now();
    undelete_namespace(&ns).await;
    set_mode(&ns, "last").await;
    clock::wait_for_incident_gap(ns.cluster, deleted).await;
    ns.delete("configmaps/login").await;

    undelete_namespace(&ns).await;
    live_modes(&ns).await
}

async fn delete_new_object_after_intended_deletion() -> Vec<String> {
    let ns = create_namespace("intended").await;
    let kops = three_member_cluster(&ns.account).await;
    ns.create(config_map_with_mode("on-purpose", "old")).await;
    back_up(&ns, &kops).await;
    ns.delete("configmaps/on-purpose").await;
    let deleted = Timestamp::now();
    back_up(&ns, &kops).await;
    ns.create(config_map_with_mode("login", "last")).await;
    clock::wait_for_incident_gap(ns.cluster, deleted).await;
    ns.delete("configmaps/login").await;

    undelete_namespace(&ns).await;
    live_modes(&ns).await
}

/// Kills a run after its first write, deletes an unrelated object, and repeats the run.
async fn repeat_after_unrelated_deletion(ns: &TestNamespace<'_>, path: &str) -> CommandOutput {
    let kops = three_member_cluster(&ns.account).await;
    let owner = ns.create(config_map_with_mode("owner", "last")).await;
    ns.create(with_owner(config_map_with_mode("owned", "last"), &owner))
        .await;
    back_up(ns, &kops).await;
    ns.delete(path).await;
    ns.wait_for("configmaps/owned", Value::is_null).await;
    let deleted = Timestamp::now();
    let undelete = format!("undelete -n {} --yes", ns.name);
    let is_killed = kill_after_writes(ns, &undelete, 1);
    assert!(ns.with_current_disks(is_killed).await);
    ns.create(object("ConfigMap", "unrelated", json!({}))).await;
    clock::wait_for_incident_gap(ns.cluster, deleted).await;
    ns.delete("configmaps/unrelated").await;

    undelete_namespace(ns).await
}

/// Asserts that the repeated run has named what is left, with a command that finishes it.
async fn assert_rest_is_offered(ns: &TestNamespace<'_>, repeated: &CommandOutput) {
    for name in ["owned", "owner"] {
        let object = format!("{}/{name}", ns.name);
        assert!(repeated.text().contains(&object), "{repeated:?}");
    }
    follow(ns, repeated, "--since-revision").await;

    assert_eq!(live_modes(ns).await, ["owned last", "owner last"]);
    let dependent = ns.get("configmaps/owned").await;
    let owner = ns.get("configmaps/owner").await;
    assert_eq!(
        dependent["metadata"]["ownerReferences"][0]["uid"],
        owner["metadata"]["uid"]
    );
    let namespace = ns.get(&ns.namespace_path()).await;
    let objects = json!([dependent, owner, namespace]).to_string();
    assert!(!objects.contains("etcd-backup"), "{objects}");
}

/// These cases share a test, because each waits a minute between two deletions.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn earlier_deletion_neither_hides_the_last_one_nor_is_forgotten() {
    let resumed = create_namespace("resumed").await;
    let left = create_namespace("left").await;
    let namespace = resumed.namespace_path();
    let (rotated, intended, after_namespace, after_owner, ..) = tokio::join!(
        Box::pin(delete_again_after_rotation()),
        Box::pin(delete_new_object_after_intended_deletion()),
        Box::pin(repeat_after_unrelated_deletion(&resumed, &namespace)),
        Box::pin(repeat_after_unrelated_deletion(&left, "configmaps/owner")),
        Box::pin(versions::assert_regenerated_secret_is_asked_about()),
        Box::pin(versions::assert_older_answer_restores_nothing_in_between(
            "between-1",
            ""
        )),
        Box::pin(versions::assert_older_answer_restores_nothing_in_between(
            "between-2",
            "--overwrite"
        )),
        Box::pin(versions::assert_oldest_answer_restores_every_original()),
        Box::pin(versions::assert_hours_since_a_creation_are_not_needed()),
    );
    assert_eq!([rotated, intended], [["login last"], ["login last"]]);
    let half_restored = resumed.get(&namespace).await.to_string();
    assert!(half_restored.contains("etcd-backup"), "{half_restored}");
    assert_rest_is_offered(&resumed, &after_namespace).await;
    assert!(after_owner.text().contains("unfinished"), "{after_owner:?}");
    assert_rest_is_offered(&left, &after_owner).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn undelete_that_find_suggests_restores_the_last_state() {
    let ns = create_namespace("found").await;
    let kops = three_member_cluster(&ns.account).await;
    rotate_and_delete(&ns, &kops).await;
    back_up(&ns, &kops).await;

    let find = "objects find -n found --kind cm --name login";
    let found = ns.shell.run(find).await;
    ns.with_current_disks(follow(&ns, &found, "undelete")).await;

    assert_eq!(live_modes(&ns).await, ["login rotated"]);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn open_time_range_needs_a_snapshot_or_an_end() {
    let ns = create_namespace("ranged").await;
    let kops = three_member_cluster(&ns.account).await;
    let changed = rotate_and_delete(&ns, &kops).await;
    ns.create(config_map_with_mode("later", "old")).await;
    back_up(&ns, &kops).await;
    ns.delete("configmaps/later").await;
    let snapshots = ns.account.fail_next("CreateSnapshot").always();
    snapshots.with_error("UnauthorizedOperation", 403).await;

    let undelete = format!("undelete -n ranged --since-revision {changed} --yes");
    let refused = ns.shell.run(&undelete).await;
    assert_eq!(refused.code, 1, "{refused:?}");
    assert_eq!(live_modes(&ns).await, [""; 0]);

    follow(&ns, &refused, "--until-revision").await;
    follow(&ns, &refused, "--revision").await;
    assert_eq!(live_modes(&ns).await, ["later old", "login rotated"]);
}

/// The only member with a snapshot has stopped since the last backup, which nothing shows.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn point_without_a_quorum_is_only_offered() {
    let ns = create_namespace("minority").await;
    let kops = three_member_cluster(&ns.account).await;
    ns.create(config_map_with_mode("login", "old")).await;
    back_up(&ns, &kops).await;
    for member in ["b", "c"] {
        let snapshots = ns.account.fail_next("CreateSnapshot");
        let snapshots = snapshots.on_volume(kops.volume("main", member)).always();
        snapshots.with_error("UnauthorizedOperation", 403).await;
    }

    let incident = async {
        set_mode(&ns, "rotated").await;
        ns.delete("configmaps/login").await;
        ns.shell.run("undelete -n minority --yes").await
    };
    let refused = ns.with_current_disks(Box::pin(incident)).await;
    assert_eq!(live_modes(&ns).await, [""; 0], "{refused:?}");

    follow(&ns, &refused, "undelete").await;
    assert_eq!(live_modes(&ns).await, ["login old"]);
}

/// After the compaction, only a replay from the denied point has the last state.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn state_before_a_denied_point_is_only_offered() {
    let ns = create_namespace("withheld").await;
    let kops = three_member_cluster(&ns.account).await;
    rotate_and_delete(&ns, &kops).await;
    let earlier = ns.account.snapshots().await;
    wait_for_compaction(ns.cluster).await;
    back_up(&ns, &kops).await;
    for snapshot in earlier {
        let denied = ns.account.fail_next("ListSnapshotBlocks");
        let denied = denied.on_snapshot(&snapshot.id).always();
        denied.with_error("AccessDeniedException", 403).await;
    }

    let refused = undelete_namespace(&ns).await;
    assert_eq!(refused.code, 1, "{refused:?}");
    assert!(refused.text().contains("AccessDenied"), "{refused:?}");
    assert_eq!(live_modes(&ns).await, [""; 0]);
}

/// The other control plane stands in for the cluster before etcd was wiped.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn objects_from_before_a_wipe_need_other_cluster() {
    let earlier = TestNamespace::new("wiped").await;
    earlier.create(config_map_with_mode("login", "old")).await;
    let disk = earlier.cluster.volume().await;
    let ns = open_namespace("wiped").await;
    let (account, kops) = (&ns.account, three_member_cluster(&ns.account).await);
    run_with_disks(account, &kops, [&disk; 3], ns.sh("etcd-backup backup")).await;

    account.clear_calls().await;
    let refused = ns.shell.run("undelete -n wiped --yes").await;
    assert_eq!(refused.code, 1, "{refused:?}");
    assert!(account.writes().await.is_empty());

    // The new point has only the new etcd, so the search must go on to the earlier one.
    let fresh = ns.shell.run_shell(refused.next_command());
    let refused = ns.with_current_disks(fresh).await;
    assert_eq!(refused.code, 1, "{refused:?}");
    follow(&ns, &refused, "--other-cluster").await;
    assert_eq!(live_modes(&ns).await, ["login old"]);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn first_point_is_created_but_none_without_permissions() {
    let ns = create_namespace("first").await;
    three_member_cluster(&ns.account).await;
    ns.create(config_map_with_mode("login", "old")).await;
    ns.with_current_disks(ns.shell.run("undelete -n first --yes"))
        .await;
    set_mode(&ns, "rotated").await;
    ns.delete("configmaps/login").await;

    let mut guest = ns.cluster.kubeconfig("first");
    guest["users"][0]["user"] = json!({"token": TOKENS[1]});
    ns.write("guest", &guest.to_string());
    ns.account.clear_calls().await;
    let refused = ns
        .shell
        .run("undelete -n first --kubeconfig guest --yes")
        .await;
    assert_eq!(refused.code, 1, "{refused:?}");
    assert!(ns.account.writes().await.is_empty());

    ns.with_current_disks(undelete_ok(&ns, "-n first")).await;
    assert_eq!(live_modes(&ns).await, ["login rotated"]);
}
