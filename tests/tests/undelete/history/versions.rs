//! `undelete` does not choose between versions that the operator could mean.

use jiff::Timestamp;

use super::cli::suggestions;
use super::config_maps::{config_map_with_mode, live_modes};
use super::end_to_end::{back_up, three_member_cluster};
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
