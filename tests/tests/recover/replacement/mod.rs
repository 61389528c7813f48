//! End-to-end tests of `replace_member`. Member `b` is always the lost one.

mod crashes;
mod flows;
pub(crate) mod second_failure;

use std::time::Duration;

use scenarios::RunningFunction;
use scenarios::control_plane::{Joining, SimulatedNode};
use scenarios::executions::{STEP_TIMEOUT, SimulatedExecution};

use super::function::{assert_finished, invoke_expecting, plan_recovery};
use super::*;

pub(super) const REPLACE_FLAG: &str = "--replace-member b";

fn replace_event() -> Value {
    json!({"cluster": CLUSTER, "replace_member": "b"})
}

/// Starts and backs up three simulated members of `main`, which accept a blank member.
pub(crate) async fn start_replaceable_cluster(
    account: &LocalAccount,
    joining: Joining,
) -> (ControlPlane<'_>, TestShell) {
    let kops = KopsCluster::builder(CLUSTER).etcd(["main"]);
    let plane = kops.create(account).await.start().await;
    plane.enable_member_replacement(joining).await;
    let shell = plane.cli();
    shell.run_json("backup").await;
    (plane, shell)
}

/// Starts a cluster in which the member's volume has been deleted.
pub(crate) async fn setup_lost_member(
    account: &LocalAccount,
    joining: Joining,
) -> (ControlPlane<'_>, TestShell) {
    let (plane, shell) = start_replaceable_cluster(account, joining).await;
    plane.destroy_volumes("main", &["b"]).await;
    (plane, shell)
}

/// Puts the member's volume into the `error` state, so that a replacement has to retire it.
pub(crate) async fn fail_volume(account: &LocalAccount, plane: &ControlPlane<'_>) {
    let volume = plane.kops.volume("main", "b");
    account.change_volumes(volume).state("error").await;
}

/// Plans the replacement, and returns its `apply` event.
pub(crate) async fn plan_replacement(function: &RunningFunction) -> Value {
    plan_recovery(function, replace_event()).await
}

/// Plans and applies the replacement, and returns the execution that this starts.
pub(crate) async fn start_replacement<'a>(
    account: &'a LocalAccount,
    function: &RunningFunction,
) -> SimulatedExecution<'a> {
    invoke_expecting(function, &plan_replacement(function).await, "started").await;
    account.wait_for_execution().await
}

/// Asserts that the member has got exactly one blank volume in each of these etcd clusters and one
/// new node, that the others have kept theirs, and that no temporary snapshot is left.
pub(crate) async fn assert_replaced(
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
    etcd: &[&str],
) {
    let new_nodes = check_final_state_per_group(account, plane).await;
    assert_eq!(
        (new_nodes[1], new_nodes.iter().sum::<usize>()),
        (1, 1),
        "{new_nodes:?}"
    );

    let mut created = account.volumes().await;
    created.retain(|volume| {
        plane
            .kops
            .volumes()
            .all(|original| original.id != volume.id)
    });
    assert_eq!(created.len(), etcd.len(), "{created:?}");
    assert!(created.iter().all(|volume| volume.snapshot.is_none()));
    for original in plane.kops.volumes() {
        let live = plane.live_volume(&original.etcd, &original.member).await;
        let was_lost = original.member == "b" && etcd.contains(&original.etcd.as_str());
        assert_eq!(live.unwrap() != original.id, was_lost, "{original:?}");
    }
}

/// Runs a replacement in which member `a` is lost just as the node is terminated, and then a
/// recovery, which must rebuild from member `c`. The blank member must not join by itself.
pub(super) async fn recover_from_late_second_loss(
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
    after_loss: impl Future,
) {
    let shell = plane.cli();
    let second_loss = async {
        let is_terminating = |node: &SimulatedNode| node.state != "running";
        loop {
            let groups = plane.groups().await.groups;
            if groups
                .values()
                .flat_map(|group| &group.nodes)
                .any(is_terminating)
            {
                break;
            }
            clock::sleep(Duration::from_secs(1)).await;
        }
        plane.destroy_volumes("main", &["a"]).await;
        after_loss.await;
    };
    tokio::join!(
        run_recover(&shell, REPLACE_FLAG, "stopped"),
        wait::with_timeout("the node terminates", second_loss)
    );

    let response = assert_recover_succeeds(&shell, "", "recovered").await;
    assert_eq!(response["etcd_clusters"][0]["continued_from"], json!(["c"]));
    assert_eq!(check_final_state_per_group(account, plane).await, [1, 2, 1]);
}
