//! Tests reverting a time range using only the commands that the CLI suggests, starting from
//! `objects log`.

use std::collections::BTreeSet;
use std::path::Path;

use jiff::{SignedDuration, Timestamp};

use super::cli::{assert_suggestions_work, run_json, suggestions};
use super::config_maps::{config_map_with_mode, live_modes};
use super::*;

/// The flags for the history from an earlier data directory up to now.
pub(super) async fn history_flags(ns: &TestNamespace<'_>, earlier: &Path) -> String {
    clock::mark_time(ns.cluster).await;
    let later = ns.cluster.copy_data_directory().await;
    let (later, earlier) = (later.display(), earlier.display());
    format!("--db {later} --earlier-db {earlier} --encryption-config keys")
}

async fn set_mode(ns: &TestNamespace<'_>, name: &str, mode: &str) {
    let patch = json!({"data": {"mode": mode}});
    ns.sh(&format!(
        "kubectl patch configmap {name} --field-manager=night-job -p '{patch}'"
    ))
    .await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn last_log_suggestion_reverts_whole_range() {
    let ns = create_namespace("broken").await;
    ns.create(config_map_with_mode("route", "first")).await;
    ns.create(secret("login", "right-password")).await;
    ns.create(workload("Deployment", "web", 2)).await;
    let earlier = ns.cluster.copy_data_directory().await;
    set_mode(&ns, "route", "good").await;
    ns.create(config_map_with_mode("page", "good")).await;
    let last_good_time = clock::mark_time(ns.cluster).await;
    set_mode(&ns, "route", "bad").await;
    ns.patch("secrets/login", secret("login", "wrong-password"))
        .await;
    ns.sh("kubectl scale deployment web --replicas=5").await;
    ns.delete("configmaps/page").await;
    let files = history_flags(&ns, &earlier).await;

    let log = format!("objects log -n broken --since {last_good_time} {files}");
    let changes = run_json(&ns, &log).await["changes"].clone();
    let summary = |index: usize| json!([changes[index]["fields"], changes[index]["manager"]]);
    assert_eq!(
        summary(0),
        json!([["spec.replicas"], "kubectl"]),
        "{changes}"
    );
    assert_eq!(summary(2), json!([["data.mode"], "night-job"]), "{changes}");
    assert_suggestions_work(&ns, &log).await;
    let in_berlin = ns.shell.clone().env("TZ", "CET-1").run(&log).await;
    assert!(
        in_berlin.stdout.contains(" CET local time"),
        "{in_berlin:?}"
    );

    let only_deletions = format!("undelete -n broken --since {last_good_time} {files} --dry-run");
    let screen = ns.shell.run(&only_deletions).await.text();
    assert!(
        screen.contains("only changed stay as they are") && screen.contains("--overwrite"),
        "{screen}"
    );

    let revert = format!("{} --yes", ns.shell.run(&log).await.next_command());
    ns.sh(&revert).await;
    assert_eq!(live_modes(&ns).await, ["page good", "route good"]);
    assert_eq!(ns.get("deployments/web").await["spec"]["replicas"], 2);
    assert!(ns.sh(&revert).await.starts_with("Nothing to do"));

    let last = &changes[0]["revision"];
    let diff =
        format!("objects diff -n broken --as-of {last_good_time} --to-revision {last} -v {files}");
    let diff = ns.shell.run(&diff).await.stdout;
    assert!(
        diff.contains("  data.mode\n- \"good\"\n+ \"bad\"\n"),
        "{diff}"
    );
    assert!(
        diff.contains("data.password") && !diff.contains("  data.password\n-"),
        "{diff}"
    );
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn overwriting_later_change_requires_separate_command() {
    let ns = create_namespace("mended").await;
    for name in ["route", "page", "other"] {
        ns.create(config_map_with_mode(name, "good")).await;
    }
    let earlier = ns.cluster.copy_data_directory().await;
    set_mode(&ns, "route", "bad").await;
    ns.delete("configmaps/page").await;
    let files = history_flags(&ns, &earlier).await;
    set_mode(&ns, "route", "by-hand").await;
    set_mode(&ns, "other", "released").await;

    let ambiguous = ns
        .shell
        .run(&format!("undelete -n mended --overwrite --yes {files}"))
        .await;
    assert!(
        ambiguous.code == 1 && ambiguous.text().contains("mended/other"),
        "{ambiguous:?}"
    );
    assert_eq!(live_modes(&ns).await, ["other released", "route by-hand"]);
    ns.sh(&format!("{} --dry-run", suggestions(&ambiguous)[0]))
        .await;

    let incident = ns
        .shell
        .run_shell(&format!("{} --yes", ambiguous.next_command()))
        .await;
    assert_eq!(incident.code, 1, "{incident:?}");
    assert_eq!(
        live_modes(&ns).await,
        ["other released", "page good", "route by-hand"]
    );
    ns.sh(&format!("{} --yes", suggestions(&incident)[0])).await;
    assert_eq!(
        live_modes(&ns).await,
        ["other released", "page good", "route good"]
    );
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn range_with_gap_is_refused_with_narrower_suggestion() {
    let ns = create_namespace("gapped").await;
    let before = object_revision(&ns.create(config_map_with_mode("page", "good")).await);
    let long_ago = clock::mark_time(ns.cluster).await;
    wait_for_compaction(ns.cluster).await;
    clock::mark_time(ns.cluster).await;
    let later = ns.cluster.copy_data_directory().await;

    for since in [
        format!("--since {long_ago}"),
        format!("--since-revision {before}"),
    ] {
        let undelete = format!("undelete -n gapped {since} --db {} --yes", later.display());
        let refused = ns.shell.run(&undelete).await;
        assert!(
            refused.code == 1 && refused.text().contains("--earlier-db"),
            "{refused:?}"
        );
        ns.sh(&format!("{} --dry-run", refused.next_command()))
            .await;
    }
}

/// Reproduces velero#6033.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn original_is_restored_after_deleting_immutable_replacement() {
    let ns = create_namespace("sealed").await;
    let immutable = |mode| {
        merge_patch(
            config_map_with_mode("page", mode),
            json!({"immutable": true}),
        )
    };
    ns.create(immutable("right")).await;
    let earlier = ns.cluster.copy_data_directory().await;
    ns.delete("configmaps/page").await;
    ns.create(immutable("wrong")).await;
    let files = history_flags(&ns, &earlier).await;

    let undelete = format!("undelete -n sealed --kind cm --name page --overwrite {files}");
    let refused = ns.shell.run(&format!("{undelete} --yes")).await;
    assert!(refused.text().contains("Delete it with"), "{refused:?}");
    ns.delete("configmaps/page").await;
    let repeated = ns.shell.run(&format!("{undelete} --yes")).await;
    assert_eq!(live_modes(&ns).await, [""; 0], "{repeated:?}");
    ns.sh(&format!("{} --yes", suggestions(&repeated)[0])).await;
    assert_eq!(live_modes(&ns).await, ["page right"]);

    ns.delete("configmaps/page").await;
    ns.sh(&format!("{} --yes", suggestions(&refused)[0])).await;
    assert_eq!(live_modes(&ns).await, ["page right"]);
}

/// Reproduces kubernetes#69980.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn terminating_pvc_advice_retains_volume_first() {
    let ns = create_namespace("stuck").await;
    ns.create(volume("stuck", "Delete")).await;
    let held = json!({"metadata": {"finalizers": ["example.com/slow"]}});
    ns.create(merge_patch(claim("data", "stuck"), held)).await;
    ns.wait_for("persistentvolumeclaims/data", is_bound).await;
    let earlier = ns.cluster.copy_data_directory().await;
    ns.sh("kubectl delete pvc data --wait=false").await;
    let files = history_flags(&ns, &earlier).await;

    let screen = ns
        .shell
        .run(&format!("undelete -n stuck --yes {files}"))
        .await
        .stdout;
    let (before_finalizer, _) = screen.split_once("example.com/slow").unwrap();
    let patch = before_finalizer
        .lines()
        .find(|line| line.starts_with("kubectl "));
    ns.sh(patch.unwrap()).await;
    let volume = ns.get("/api/v1/persistentvolumes/stuck").await;
    assert_eq!(volume["spec"]["persistentVolumeReclaimPolicy"], "Retain");
}

/// The 1.20 API server renews no Lease, so the test controls the timestamps by renewing one itself.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn long_log_is_paginated_through_suggestions() {
    const BURSTS: i64 = 15;
    let setup = KubernetesOptions {
        old_version: true,
        no_controllers: true,
        ..KubernetesOptions::default()
    };
    let cluster = LocalKubernetes::start(setup).await;
    let ns = TestNamespace::connect(&cluster, "default");
    let leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
    let lease = json!({"metadata": {"name": "kube-scheduler"}});
    cluster.call(Method::POST, leases, &lease).await;
    let morning = Timestamp::now() - SignedDuration::from_hours(10);
    let renew_before = async |burst: i64| {
        let time = morning + SignedDuration::from_mins(10 * burst);
        let renewal = json!({"spec": {"renewTime": format!("{time:.6}")}});
        ns.patch(&format!("{leases}/kube-scheduler"), renewal).await;
    };
    for burst in 0..=BURSTS {
        renew_before(burst).await;
        match burst {
            0 => {
                ns.create(config_map_with_mode("page", "first")).await;
                ns.create(config_map_with_mode("lost", "first")).await;
            }
            1 => ns.delete("configmaps/lost").await,
            _ => set_mode(&ns, "page", &burst.to_string()).await,
        }
    }
    // Renew the Lease once more. Otherwise the last write's timestamp would be hours after the last
    // renewal, and the CLI would detect a gap in the renewals.
    renew_before(BURSTS + 1).await;
    let files = cluster.copy_data_directory().await;

    let mut command = format!(
        "etcd-backup objects log -n default --kind cm --db {}",
        files.display()
    );
    let mut commands = BTreeSet::new();
    let mut followed = BTreeSet::new();
    while !command.ends_with("--verbose") {
        assert!(
            followed.insert(command.clone()),
            "the suggested commands should not form a loop: {followed:?}"
        );
        let screen = ns.shell.run_shell(&command).await;
        let rows = screen
            .stdout
            .lines()
            .map(|line| line.len().div_ceil(80).max(1));
        assert!(rows.sum::<usize>() <= 40, "{screen:?}");
        assert!(
            screen.text().contains("deleted ConfigMap default/lost"),
            "{screen:?}"
        );
        commands.extend(suggestions(&screen).into_iter().map(str::to_owned));
        command = screen.next_command().to_owned();
    }
    commands.retain(|command| command.starts_with("etcd-backup undelete"));
    assert_eq!(i64::try_from(commands.len()), Ok(BURSTS), "{commands:#?}");
}
