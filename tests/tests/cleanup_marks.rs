//! Tests that no new snapshot or volume inherits a Cloud Custodian mark.

use std::time::Duration;

use scenarios::cli::TestShell;
use scenarios::control_plane::Joining;
use scenarios::resources::RecordedCall;
use scenarios::tags::TagMap;
use scenarios::{KopsCluster, LocalAccount, LocalAws};

use crate::copy::{FIRST_RUN, run_at, standby_snapshots, start_copy};
use crate::etcds::{CLUSTER, POINT};
use crate::recover::{ALL_MEMBERS, assert_recover_succeeds, is_restored};

/// The default key and message of the `mark-for-op` action (`c7n/tags.py`).
const MARK: (&str, &str) = (
    "maid_status",
    "Resource does not meet policy: delete@2020/01/01",
);
const LABEL: (&str, &str) = ("owner", "ops@example.com");

async fn marked_cluster(account: &LocalAccount) -> KopsCluster<'_> {
    let builder = KopsCluster::builder(CLUSTER).etcd(["main"]);
    builder.cloud_labels([MARK, LABEL]).create(account).await
}

#[track_caller]
fn assert_only_label_inherited(all: &[TagMap]) {
    assert!(!all.is_empty());
    for tags in all {
        assert_eq!(tags.get(MARK.0), None, "{tags:?}");
        assert_eq!(tags.get(LABEL.0).map(String::as_str), Some(LABEL.1));
    }
}

/// Returns the tags that these calls set at creation, also on resources that are gone again.
async fn creation_tags(account: &LocalAccount, action: &str) -> Vec<TagMap> {
    let calls = account.calls(action).await;
    calls.iter().map(RecordedCall::tags).collect()
}

#[tokio::test]
async fn backups_temporary_snapshots_and_blank_volumes_get_no_mark() {
    let account = LocalAws::account();
    let plane = marked_cluster(&account).await.start().await;
    plane.enable_member_replacement(Joining::Automatic).await;
    account.clear_calls().await;
    let shell = plane.cli();
    shell.run_json("backup").await;
    let broken = plane.kops.volume("main", "b");
    account.change_volumes(broken).state("error").await;

    let replaced = shell.run("recover --replace-member b --yes").await;
    assert_eq!(replaced.code, 0, "{replaced:?}");

    let snapshots = creation_tags(&account, "CreateSnapshot").await;
    assert!(
        snapshots
            .iter()
            .any(|it| it.contains_key("etcd-backup/probe"))
    );
    assert_only_label_inherited(&snapshots);
    assert_only_label_inherited(&creation_tags(&account, "CreateVolume").await);
}

/// Version 0.14 put the mark on each snapshot, and among its saved volume tags.
#[tokio::test]
async fn marked_snapshots_pass_no_mark_to_copies_or_restored_volumes() {
    let account = LocalAws::account();
    let cluster = marked_cluster(&account).await;
    let point = cluster.verified_point("main", POINT);
    point.tagged(MARK.0, MARK.1).tagged(LABEL.0, LABEL.1).await;
    let shell = TestShell::new(&account);

    shell
        .run_json("plan --etcd-cluster main --replace --save plan.json")
        .await;
    shell.run_json("apply plan.json").await;
    let copy = start_copy(&account).await;
    // The second run would copy again if the first run's copies were not trusted.
    for _ in 0..2 {
        run_at(&account, &copy, FIRST_RUN).await.unwrap();
    }

    let volumes = account.volumes().await.into_iter();
    let restored = volumes.filter(|volume| volume.snapshot.is_some());
    let copies = standby_snapshots(&account).await.into_iter();
    let mut created: Vec<TagMap> = restored.map(|volume| volume.tags).collect();
    created.extend(copies.map(|copy| copy.tags));
    assert_eq!(created.len(), 6);
    assert_only_label_inherited(&created);
}

#[tokio::test]
async fn recovery_finishes_with_marked_volumes_that_0_14_has_created() {
    let account = LocalAws::account();
    let plane = marked_cluster(&account).await.start().await;
    let point = plane.kops.verified_point("main", POINT).await;
    for (member, snapshot) in &point {
        plane
            .capture(plane.kops.volume("main", member), snapshot)
            .await;
    }
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    account.clear_calls().await;
    let creation = account.on_next("CreateVolume").body_lacks("DryRun");
    creation.delay_response(Duration::from_mins(1)).await;
    // With this setting, `CreateVolume` gets the parameters that 0.14 sent without it.
    let earlier = plane
        .cli()
        .env("VOLUME_TAGS", &format!("{}={},", MARK.0, MARK.1));
    earlier
        .run_and_kill("recover --yes", account.wait_for_new_volumes(3))
        .await;

    assert_recover_succeeds(&plane.cli(), "", "recovered").await;

    assert!(is_restored(&account, &plane, "main").await);
    assert_eq!(account.volumes().await.len(), 3);
}
