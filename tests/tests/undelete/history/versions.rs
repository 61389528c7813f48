//! `undelete` does not choose between versions that the operator could mean.

use jiff::{SignedDuration, Timestamp};
use scenarios::KopsCluster;

use super::cli::suggestions;
use super::config_maps::{config_map_with_mode, live_modes};
use super::end_to_end::{CREATE_WAL_GAP, back_up, run_with_disks, three_member_cluster};
use super::time_ranges::history_flags;
use super::*;

/// The passwords `first` and `second` in base64.
const FIRST: &str = "Zmlyc3Q=";
const SECOND: &str = "c2Vjb25k";

async fn password(ns: &TestNamespace<'_>) -> Value {
    ns.get("secrets/login").await["data"]["password"].clone()
}

fn undelete_line(ns: &TestNamespace<'_>, flags: &str) -> String {
    format!(
        "undelete -n {} --encryption-config keys --yes {flags}",
        ns.name
    )
}

async fn undelete(ns: &TestNamespace<'_>, flags: &str) -> CommandOutput {
    ns.with_current_disks(ns.shell.run(&undelete_line(ns, flags)))
        .await
}

/// Asserts that the command has asked without restoring anything, and returns its two answers.
async fn answers<'o>(ns: &TestNamespace<'_>, asked: &'o CommandOutput) -> [&'o str; 2] {
    assert_eq!(password(ns).await, Value::Null, "{asked:?}");
    assert_eq!(live_modes(ns).await, [""; 0], "{asked:?}");
    assert_eq!(asked.code, 1, "{asked:?}");
    let answers = suggestions(asked).try_into();
    answers.unwrap_or_else(|_| panic!("two answers should be offered: {asked:?}"))
}

async fn follow(ns: &TestNamespace<'_>, answer: &str) {
    ns.with_current_disks(ns.sh(&format!("{answer} --yes")))
        .await;
}

/// Deletes a Secret, and after it was regenerated, deletes it again to make room. This waits a
/// minute, so it runs within another test that does.
pub(super) async fn assert_regenerated_secret_is_asked_about() {
    let ns = create_namespace("regenerated").await;
    let kops = three_member_cluster(&ns.account).await;
    ns.create(secret("login", "first")).await;
    ns.create(config_map_with_mode("page", "last")).await;
    back_up(&ns, &kops).await;
    ns.delete("configmaps/page").await;
    ns.delete("secrets/login").await;
    let deleted = Timestamp::now();
    ns.create(secret("login", "second")).await;
    clock::wait_for_incident_gap(ns.cluster, deleted).await;
    ns.delete("secrets/login").await;

    let asked = undelete(&ns, "").await;
    let [original, _] = answers(&ns, &asked).await;

    follow(&ns, original).await;
    assert_eq!(password(&ns).await, FIRST);
    assert_eq!(live_modes(&ns).await, ["page last"]);
}

/// Like the above, but other objects change in between and in the latest incident. This waits twice.
pub(super) async fn assert_older_answer_restores_nothing_in_between(name: &str, flags: &str) {
    let ns = create_namespace(name).await;
    let kops = three_member_cluster(&ns.account).await;
    ns.create(secret("login", "first")).await;
    for name in ["obsolete", "updated", "page"] {
        ns.create(config_map_with_mode(name, "old")).await;
    }
    back_up(&ns, &kops).await;
    ns.delete("secrets/login").await;
    ns.create(secret("login", "second")).await;
    clock::wait_for_incident_gap(ns.cluster, Timestamp::now()).await;
    ns.delete("configmaps/obsolete").await;
    ns.patch("configmaps/updated", json!({"data": {"mode": "new"}}))
        .await;
    clock::wait_for_incident_gap(ns.cluster, Timestamp::now()).await;
    ns.delete("configmaps/page").await;
    ns.delete("secrets/login").await;

    let asked = undelete(&ns, flags).await;

    let [original, rest, ..] = suggestions(&asked)[..] else {
        panic!("the first answer should have two commands: {asked:?}");
    };
    for command in [original, rest] {
        follow(&ns, command).await;
        assert_eq!(password(&ns).await, FIRST, "{asked:?}");
    }
    assert_eq!(live_modes(&ns).await, ["page old", "updated new"]);
}

/// Two Secrets are regenerated in separate incidents, and one has a namesake. This waits twice.
pub(super) async fn assert_oldest_answer_restores_every_original() {
    let (ns, other) = tokio::join!(create_namespace("originals"), create_namespace("namesake"));
    let kops = three_member_cluster(&ns.account).await;
    let secrets = [(&ns, "login"), (&ns, "token"), (&other, "login")];
    for (ns, name) in secrets {
        ns.create(secret(name, "first")).await;
    }
    back_up(&ns, &kops).await;
    for name in ["login", "token"] {
        ns.delete(&format!("secrets/{name}")).await;
        ns.create(secret(name, "second")).await;
        clock::wait_for_incident_gap(ns.cluster, Timestamp::now()).await;
    }
    for (ns, name) in secrets {
        ns.delete(&format!("secrets/{name}")).await;
    }

    let asked = undelete(&ns, "-n namesake --overwrite").await;

    // The first incident, the other original, the latest incident, and the namesake in it.
    for command in &suggestions(&asked)[..4] {
        follow(&ns, command).await;
    }
    for (ns, name) in secrets {
        let restored = ns.get(&format!("secrets/{name}")).await;
        assert_eq!(restored["data"]["password"], FIRST, "{name}: {asked:?}");
    }
}

fn hours_ago(hours: i64) -> String {
    format!(
        "{:.0}",
        Timestamp::now() - SignedDuration::from_hours(hours)
    )
}

/// Writes the claim `data` straight to etcd, because the API server dates whatever it creates.
fn put_old_claim(ns: &TestNamespace<'_>, age: i64, size: &str) {
    let spec =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}});
    let mut claim = object("PersistentVolumeClaim", "data", json!({"spec": spec}));
    claim["metadata"] = json!({
        "name": "data", "namespace": ns.name, "uid": format!("uid-{age}"), "creationTimestamp": hours_ago(age),
    });
    let key = format!("/registry/persistentvolumeclaims/{}/data", ns.name);
    ns.cluster.run(&format!("etcdctl put {key} '{claim}'"));
}

/// Restores a claim from yesterday while a point of the hours since cannot be read. This waits a minute.
pub(super) async fn assert_hours_since_a_creation_are_not_needed() {
    let ns = create_namespace("yesterday").await;
    let kops = KopsCluster::builder("k8s.example.com").etcd(["main"]);
    let kops = kops.single_node().create(&ns.account).await;
    put_old_claim(&ns, 23, "1Gi");
    let disk = ns.cluster.volume().await;
    let mut snapshots = Vec::new();
    for age in [1, 5, 10, 15, 22, 25] {
        let point = hours_ago(age);
        let snapshot = kops.past_point("main", &point).await.remove("a").unwrap();
        ns.account.put_disk(&snapshot, &disk).await;
        ns.sh(&format!("etcd-backup verify --recovery-point {point}"))
            .await;
        snapshots.push(snapshot);
    }
    clock::wait_for_incident_gap(ns.cluster, Timestamp::now()).await;
    ns.delete("persistentvolumeclaims/data").await;
    let unreadable = ns.account.fail_next("ListSnapshotBlocks");
    let unreadable = unreadable.on_snapshot(&snapshots[1]).always();
    unreadable.with_error("AccessDeniedException", 403).await;
    ns.account.clear_calls().await;

    let output = undelete(&ns, "").await;

    assert_eq!(output.code, 0, "{output:?}");
    assert!(ns.get("persistentvolumeclaims/data").await["spec"].is_object());
    let calls = format!("{:?}", ns.account.calls("ListSnapshotBlocks").await);
    let is_read: Vec<bool> = snapshots[2..].iter().map(|it| calls.contains(it)).collect();
    assert_eq!(is_read, [false, false, true, true]);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn version_whose_deletion_the_history_has_lost_is_offered() {
    let ns = create_namespace("purged").await;
    let old = create_namespace("purged-old").await;
    let recent = create_namespace("purged-recent").await;
    put_old_claim(&old, 50, "1Gi");
    let kops = three_member_cluster(&ns.account).await;
    ns.create(secret("login", "first")).await;
    ns.create(config_map_with_mode("obsolete", "old")).await;
    wait_for_compaction(ns.cluster).await;
    back_up(&ns, &kops).await;
    let before_gap = ns.account.snapshots().await;
    ns.delete("secrets/login").await;
    ns.create(secret("login", "second")).await;
    ns.delete("configmaps/obsolete").await;
    recent.create(secret("login", "second")).await;
    old.delete("persistentvolumeclaims/data").await;
    put_old_claim(&old, 30, "2Gi");
    wait_for_compaction(ns.cluster).await;
    wait_for_compaction(ns.cluster).await;
    let purged = ns.cluster.modified_volume(CREATE_WAL_GAP).await;
    run_with_disks(
        &ns.account,
        &kops,
        [&purged; 3],
        ns.sh("etcd-backup backup"),
    )
    .await;
    ns.delete("secrets/login").await;

    let asked = undelete(&ns, "").await;
    let [original, regenerated] = answers(&ns, &asked).await;

    follow(&ns, original).await;
    assert_eq!(password(&ns).await, FIRST, "{asked:?}");
    assert_eq!(live_modes(&ns).await, [""; 0], "{asked:?}");
    ns.delete("secrets/login").await;
    follow(&ns, regenerated).await;
    assert_eq!(password(&ns).await, SECOND, "{asked:?}");

    for snapshot in &before_gap {
        let unreadable = ns.account.fail_next("ListSnapshotBlocks");
        let unreadable = unreadable.on_snapshot(&snapshot.id).always();
        unreadable.with_error("AccessDeniedException", 403).await;
    }
    recent.delete("secrets/login").await;
    let line = "undelete -n purged-recent --encryption-config keys --yes";
    let asked = ns.with_current_disks(ns.shell.run(line)).await;
    assert_eq!(password(&recent).await, Value::Null, "{asked:?}");
    follow(&ns, suggestions(&asked)[0]).await;
    assert_eq!(password(&recent).await, SECOND);

    // The gap does not matter to an object that is older than a day.
    ns.account.clear_faults().await;
    old.delete("persistentvolumeclaims/data").await;
    follow(&ns, "etcd-backup undelete -n purged-old").await;
    let claim = old.get("persistentvolumeclaims/data").await;
    assert_eq!(claim["spec"]["resources"]["requests"]["storage"], "2Gi");
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn secret_recreated_in_time_range_is_asked_about() {
    let ns = create_namespace("rekeyed").await;
    ns.create(secret("login", "first")).await;
    ns.create(config_map_with_mode("page", "last")).await;
    let earlier = ns.cluster.copy_data_directory().await;
    let since = clock::mark_time(ns.cluster).await;
    ns.delete("secrets/login").await;
    ns.create(secret("login", "second")).await;
    ns.delete("configmaps/page").await;
    ns.delete("secrets/login").await;
    let files = history_flags(&ns, &earlier).await;
    let undelete = format!("undelete -n rekeyed --since {since} {files} --yes");

    let asked = ns.shell.run(&undelete).await;
    let [old, rotated] = answers(&ns, &asked).await;

    ns.sh(&format!("{rotated} --yes")).await;
    assert_eq!(live_modes(&ns).await, ["page last"]);
    // The Secret exists now, so the same command has nothing to ask.
    assert_eq!(ns.shell.run(&undelete).await.code, 0);
    assert_eq!(password(&ns).await, SECOND);

    ns.delete("secrets/login").await;
    ns.sh(&format!("{old} --yes")).await;
    assert_eq!(password(&ns).await, FIRST);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn time_between_points_is_asked_about_unless_nothing_changed() {
    let ns = create_namespace("between").await;
    let kops = three_member_cluster(&ns.account).await;
    ns.create(secret("login", "first")).await;
    back_up(&ns, &kops).await;
    let unchanged = clock::mark_time(ns.cluster).await;
    ns.patch("secrets/login", secret("login", "second")).await;
    let rotated = clock::mark_time(ns.cluster).await;
    ns.delete("secrets/login").await;
    let at_rotated = undelete_line(&ns, &format!("--at {rotated}"));

    // The history ends before that time.
    let asked = ns.shell.run(&at_rotated).await;
    let [point, moment] = answers(&ns, &asked).await;
    follow(&ns, moment).await;
    assert_eq!(password(&ns).await, SECOND);
    ns.delete("secrets/login").await;

    // That answer has created a point, so the history now shows the change.
    answers(&ns, &ns.shell.run(&at_rotated).await).await;
    ns.sh(&format!("{point} --yes")).await;
    assert_eq!(password(&ns).await, FIRST);
    ns.delete("secrets/login").await;

    let at_unchanged = undelete_line(&ns, &format!("--at {unchanged}"));
    ns.sh(&format!("etcd-backup {at_unchanged}")).await;
    assert_eq!(password(&ns).await, FIRST);

    let get = format!("objects get -n between --kind cm --at {rotated} -o yaml");
    let got = ns.shell.run(&get).await;
    let as_of = format!("--as-of {rotated}");
    assert!(got.code == 0 && got.stderr.contains(&as_of), "{got:?}");
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn deletion_while_snapshot_is_pending_does_not_hide_the_incident() {
    let ns = create_namespace("meanwhile").await;
    let kops = three_member_cluster(&ns.account).await;
    ns.create(secret("login", "first")).await;
    ns.create(config_map_with_mode("page", "last")).await;
    back_up(&ns, &kops).await;
    ns.delete("secrets/login").await;

    // The new snapshots get the disk from before this deletion.
    let run = async {
        ns.delete("configmaps/page").await;
        ns.shell.run(&undelete_line(&ns, "")).await
    };
    let asked = ns.with_current_disks(Box::pin(run)).await;
    let [_, both] = answers(&ns, &asked).await;

    follow(&ns, both).await;
    assert_eq!(password(&ns).await, FIRST);
    assert_eq!(live_modes(&ns).await, ["page last"]);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn reinstalled_release_gets_its_password_from_the_printed_command() {
    let ns = create_namespace("gitops").await;
    let chart = "apiVersion: v2\nname: chart\nversion: 1.0.0\n";
    ns.write("chart/Chart.yaml", chart);
    config_maps::add_file(&ns, &secret("login", "{{ .Values.password }}"));
    let earlier = ns.cluster.copy_data_directory().await;
    ns.sh("helm install shop chart --set password=first").await;
    // Helm's records carry their time in seconds.
    clock::mark_time(ns.cluster).await;
    ns.sh("helm uninstall shop && helm install shop chart --set password=second")
        .await;
    let files = history_flags(&ns, &earlier).await;

    let undelete = format!("undelete -n gitops {files} --yes");
    let kept = ns.shell.run(&undelete).await;
    assert_eq!(password(&ns).await, SECOND);

    ns.sh(&format!("{} --yes", kept.next_command())).await;
    assert_eq!(password(&ns).await, FIRST, "{kept:?}");
    let first_line = kept.stdout.lines().next().unwrap();
    assert!(first_line.contains("gitops/login"), "{kept:?}");
    assert!(!kept.text().contains("helm rollback"), "{kept:?}");
}
