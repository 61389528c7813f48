//! Runs the commands in `docs/security.md` that lock and copy a recovery point, with the AWS CLI.

use scenarios::cli::{CommandOutput, TestShell};

use super::*;
use crate::backup::{hours_ago, scheduled_event};

const LOCK: &str = "aws ec2 lock-snapshot";
const COPY: &str = "aws ec2 copy-snapshot";
/// The region that the documented command copies to.
const DESTINATION: &str = "eu-west-1";

/// Returns the page's shell block that contains `needle`.
fn shell_block(needle: &str) -> &'static str {
    include_str!("../../../docs/security.md")
        .split("```")
        .filter_map(|block| block.strip_prefix("sh\n"))
        .find(|block| block.contains(needle))
        .expect(needle)
}

/// Selects the recovery point `slot`, and runs the block that contains `command`.
async fn run_documented(account: &LocalAccount, command: &str, slot: &str) -> CommandOutput {
    let python = scenarios::stack::python();
    let script = format!(
        "PATH='{}':$PATH\n{}POINT='{slot}'\n{}",
        python.parent().unwrap().display(),
        shell_block("snapshot_ids()"),
        shell_block(command)
    );
    TestShell::new(account).run_shell(&script).await
}

/// Takes a scheduled backup, and prunes every earlier recovery point that is not protected.
async fn back_up_and_prune(account: &LocalAccount) {
    let function = TestFunction::named("backup").account(account);
    let backup = function.env("RETENTION", "keep-last=1").start().await;
    // A run does not count its own point, whose snapshots are still pending.
    for hours in [1, 0] {
        backup.invoke(scheduled_event(hours)).await.unwrap();
    }
}

#[tokio::test]
async fn locked_point_survives_pruning() {
    let account = LocalAws::account();
    let [cluster, neighbor] =
        [CLUSTER, "other.example.com"].map(|name| KopsCluster::builder(name).single_node());
    let cluster = cluster.create(&account).await;
    let neighbor = neighbor.create(&account).await;
    cluster.attach_all().await;
    neighbor.attach_all().await;
    let slot = hours_ago(4);
    let selected = [
        cluster.past_point("main", &slot).await,
        cluster.past_point("events", &slot).await,
    ];
    let others = [
        cluster.past_point("main", &hours_ago(3)).await,
        neighbor.past_point("main", &slot).await,
    ];

    let output = run_documented(&account, LOCK, &slot).await;
    assert_eq!(output.code, 0, "{output:?}");
    back_up_and_prune(&account).await;

    // Administrators can remove a governance lock (`LockSnapshot` in the EC2 API reference).
    let locks = account.calls("LockSnapshot").await;
    let modes: Vec<_> = locks.iter().map(|call| call.param("LockMode")).collect();
    assert_eq!(modes, [Some("compliance"); 2]);
    for point in &selected {
        assert!(account.snapshot(&point["a"]).await.is_some());
    }
    for point in &others {
        assert!(account.snapshot(&point["a"]).await.is_none());
    }
    assert_eq!(account.calls("DeleteSnapshot").await.len(), others.len());
}

/// Callers cannot write `aws:` tags ("Tag restrictions" in the EC2 user guide).
#[tokio::test]
async fn copied_point_restores_with_original_tags() {
    const RESERVED_TAG: &str = "aws:example";
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .cloud_labels([("cost center", "a=b, c")])
        .create(&account)
        .await;
    let originals = cluster
        .verified_point("main", POINT)
        .tagged(RESERVED_TAG, "set by AWS")
        .tagged("note", "it's \"quoted\", $HOME [*]")
        .await;

    let output = run_documented(&account, COPY, POINT).await;
    assert_eq!(output.code, 0, "{output:?}");

    let snapshots = account.snapshots().await;
    assert_eq!(snapshots.len(), 2 * MEMBERS.len());
    let mut event = main_event(json!({"allow_foreign": true}));
    for (member, id) in &originals {
        let mut expected = account.snapshot(id).await.unwrap().tags;
        expected.remove(RESERVED_TAG).unwrap();
        let copy = snapshots.iter().find(|copy| copy.tags == expected);
        event["snapshots"][member] = json!(copy.expect("a copy should have the same tags").id);
        event["zones"][member] = json!(format!("{DESTINATION}{member}"));
    }
    let function = TestFunction::named("restore").account(&account);
    let restore = function.env("AWS_REGION", DESTINATION).start().await;
    let result = plan_and_apply(&restore, event).await;

    assert!(is_accepted(&result), "{result:#}");
    let restored = member_values(&result, "new_volume");
    assert_eq!(restored.len(), MEMBERS.len());
    for (member, id) in MEMBERS.into_iter().zip(restored) {
        let mut volume = account.volume(id).await.unwrap();
        volume
            .tags
            .retain(|key, _| !key.starts_with("etcd-backup/"));
        assert_eq!(volume.tags, cluster.get("main", member).tags);
        assert_eq!(volume.zone, format!("{DESTINATION}{member}"));
    }
}

#[tokio::test]
async fn empty_or_unknown_point_changes_nothing() {
    let account = LocalAws::account();
    single_member_cluster(&account).await;
    account.clear_calls().await;

    for command in [LOCK, COPY] {
        for slot in ["", "2026-11-23"] {
            let output = run_documented(&account, command, slot).await;
            assert!(!output.stderr.is_empty(), "{output:?}");
        }
    }

    // An empty value must not reach EC2 as a filter without values.
    assert_eq!(account.calls("DescribeSnapshots").await.len(), 2);
    assert!(account.writes().await.is_empty());
}
