//! End-to-end tests of `recover`, on clusters whose Auto Scaling groups, nodes and members run in
//! simulated AWS.

mod aws_failures;
mod block_reads;
mod crashes;
mod damage;
pub(crate) mod etcds;
mod flows;
pub(crate) mod function;
pub(crate) mod interference;
mod interruptions;
mod members;
mod old_etcds;
mod other_commands;
mod outages;
mod readiness;
mod real_damage;
mod real_health;
mod real_replacement;
mod real_shrinking;
mod real_sizes;
mod real_survivors;
mod refusals;
pub(crate) mod replacement;
mod risks;
mod survivors;
mod unassessed_survivors;
mod undo;
mod wipes;

use jiff::{SignedDuration, Timestamp};
use scenarios::cli::{CommandOutput, TestShell};
use scenarios::control_plane::ControlPlane;
use scenarios::resources::SimulatedSnapshot;
use scenarios::{KopsCluster, LocalAccount, LocalAws, clock, tags, wait};
use serde_json::{Value, json};

use crate::etcds::CLUSTER;

pub(crate) const ALL_MEMBERS: [&str; 3] = ["a", "b", "c"];

/// Starts a cluster with three simulated members for each etcd cluster in `etcd`, and backs it up.
pub(crate) async fn start_backed_up_cluster<'a>(
    account: &'a LocalAccount,
    etcd: &[&str],
) -> (ControlPlane<'a>, TestShell) {
    let plane = KopsCluster::builder(CLUSTER)
        .etcd(etcd.iter().copied())
        .create(account)
        .await
        .start()
        .await;
    let shell = plane.cli();
    shell.run_json("backup").await;
    (plane, shell)
}

/// Freezes the account's clock `minutes` ahead of the scenario's clock.
async fn advance_clock(account: &LocalAccount, minutes: i64) {
    account
        .freeze_clock(&(clock::now() + SignedDuration::from_mins(minutes)).to_string())
        .await;
}

/// Returns whether a recovery record has the given milestone tag.
async fn has_milestone(account: &LocalAccount, milestone: &str) -> bool {
    let has_tag = |snapshot: &SimulatedSnapshot| {
        snapshot
            .tags
            .keys()
            .any(|key| key.contains(&format!("/{milestone}")))
    };
    account.snapshots().await.iter().any(has_tag)
}

async fn wait_for_milestone(account: &LocalAccount, milestone: &str) {
    let description = format!("the recovery record has the milestone {milestone}");
    wait::until(&description, || has_milestone(account, milestone)).await;
}

/// Waits until every member's current volume is attached to a node.
pub(crate) async fn wait_for_attachments(account: &LocalAccount, plane: &ControlPlane<'_>) {
    for volume in live_volumes(plane).await.into_iter().flatten() {
        wait::until(&format!("{volume} is attached"), async || {
            account.volume(&volume).await.unwrap().instance.is_some()
        })
        .await;
    }
}

/// Runs `recover` until it is waiting after the given milestone, then advances the clock by the
/// given minutes. Waits for the volumes to be attached first, because a member whose volume is
/// attached after the clock jumps would have no time to elect a leader.
async fn run_past_timeout(
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
    shell: &TestShell,
    flags: &str,
    (milestone, minute): (&str, i64),
) -> CommandOutput {
    let arguments = format!("recover {flags} --yes");
    let pass = async {
        wait_for_milestone(account, milestone).await;
        wait_for_attachments(account, plane).await;
        // Let the run record its remaining milestones, from which it measures timeouts.
        clock::sleep(std::time::Duration::from_secs(5)).await;
        advance_clock(account, minute).await;
    };
    tokio::join!(shell.run(&arguments), pass).0
}

/// Runs `recover` with `flags`, asserts that it reports `outcome`, and returns its result.
async fn run_recover(shell: &TestShell, flags: &str, outcome: &str) -> Value {
    expect_outcome(
        &shell.run(&format!("recover {flags} --yes --json")).await,
        outcome,
    )
}

fn expect_outcome(output: &CommandOutput, outcome: &str) -> Value {
    let response: Value =
        serde_json::from_str(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(response["outcome"], outcome, "{response}");
    response
}

/// Runs `recover` with `flags` and returns its result. Asserts that it reports `outcome` and exits
/// with 0, which means that every member is running.
pub(crate) async fn assert_recover_succeeds(
    shell: &TestShell,
    flags: &str,
    outcome: &str,
) -> Value {
    let output = shell.run(&format!("recover {flags} --yes --json")).await;
    let response = expect_outcome(&output, outcome);
    assert_eq!(output.code, 0, "{response}");
    response
}

/// Returns each member's current volume, ordered by etcd cluster and member.
pub(crate) async fn live_volumes(plane: &ControlPlane<'_>) -> Vec<Option<String>> {
    let mut live = Vec::new();
    for volume in plane.kops.volumes() {
        live.push(plane.live_volume(&volume.etcd, &volume.member).await);
    }
    live
}

/// Completes pending lifecycle hooks. An undo before the cutover terminates no nodes, so a node
/// whose group was briefly scaled to 0 keeps running until its hook completes.
pub(crate) async fn complete_lifecycle_hooks(plane: &ControlPlane<'_>) {
    plane
        .change_groups("master-", json!({"hooks_end": true}))
        .await;
}

/// Checks the final state, and returns how often the control-plane nodes were replaced, which must
/// be the same for all groups.
async fn check_final_state(account: &LocalAccount, plane: &ControlPlane<'_>) -> usize {
    let replacements = check_final_state_per_group(account, plane).await;
    assert!(
        replacements.iter().all(|times| *times == replacements[0]),
        "{replacements:?}"
    );
    replacements[0]
}

/// Asserts the invariants that hold after every recovery and undo. Returns how often each group's
/// node was replaced.
pub(crate) async fn check_final_state_per_group(
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
) -> Vec<usize> {
    let mut groups = plane.groups().await;
    let snapshots = account.snapshots().await;
    let records: String = snapshots
        .iter()
        .flat_map(|snapshot| snapshot.tags.values().cloned())
        .collect();
    let is_kept_survivor = |volume: &str| records.contains(&format!(r#""volume":"{volume}""#));
    groups
        .mixed_volumes
        .retain(|[_, old]| !is_kept_survivor(old));
    assert_eq!(
        groups.mixed_volumes,
        Vec::<[String; 2]>::new(),
        "a restored member should never run alongside an old one"
    );
    let control_plane_groups: Vec<_> = groups
        .groups
        .iter()
        .filter(|(name, _)| name.starts_with("master-") && name.ends_with(CLUSTER))
        .collect();
    let mut mounted = Vec::new();
    for (name, group) in &control_plane_groups {
        assert_eq!((group.min, group.desired, group.max), (1, 1, 1), "{name}");
        let (last, before) = group.nodes.split_last().unwrap();
        assert!(
            last.state == "running" && before.iter().all(|node| node.state == "terminated"),
            "{name}: {group:?}"
        );
        mounted.extend(last.volumes.clone());
    }
    for volume in live_volumes(plane).await.into_iter().flatten() {
        assert!(mounted.contains(&volume), "{volume}: {groups:?}");
        let tags = account.volume(&volume).await.unwrap().tags;
        assert!(
            plane.kops.volumes().any(|original| original.tags == tags),
            "the volume should have exactly the tags that kops wrote: {tags:?}"
        );
    }
    for volume in account
        .volumes()
        .await
        .iter()
        .filter(|volume| !mounted.contains(&volume.id))
    {
        assert_ne!(
            volume.tags.get("KubernetesCluster").map(String::as_str),
            Some(CLUSTER),
            "an unused volume should not have the cluster tag: {volume:?}"
        );
    }
    let temp_snapshots: Vec<_> = account
        .snapshots()
        .await
        .into_iter()
        .filter(|snapshot| snapshot.tags.contains_key("etcd-backup/probe"))
        .collect();
    assert!(temp_snapshots.is_empty(), "{temp_snapshots:?}");
    control_plane_groups
        .iter()
        .map(|(_, group)| group.nodes.len() - 1)
        .collect()
}

/// Whether the volume still exists, and is retired.
async fn is_retired(account: &LocalAccount, volume: &str) -> bool {
    let volume = account.volume(volume).await;
    volume.is_some_and(|volume| volume.tags.contains_key("etcd-backup/retired-at"))
}

/// Whether each member of the etcd cluster has a volume from a snapshot.
pub(crate) async fn is_restored(
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
    etcd: &str,
) -> bool {
    let mut all = true;
    for volume in plane.kops.volumes().filter(|volume| volume.etcd == etcd) {
        let Some(live) = plane.live_volume(etcd, &volume.member).await else {
            return false;
        };
        all &= account.volume(&live).await.unwrap().snapshot.is_some();
    }
    all
}
