//! Interference during a recovery from a second operator, kops, Terraform, an attacker and AWS
//! itself.

use scenarios::fault_injection::FaultProfile;
use scenarios::{FaultInjection, RawVolume};

use super::*;

/// Runs a recovery and kills it as soon as its record has the given milestone.
pub(crate) async fn kill_at_milestone(
    account: &LocalAccount,
    shell: &TestShell,
    flags: &str,
    milestone: &str,
) {
    let rule = account
        .on_next("CreateTags")
        .body_contains(&format!("/{milestone}"));
    rule.delay_response(std::time::Duration::from_mins(1)).await;
    shell
        .run_and_kill(
            &format!("recover {flags} --yes"),
            wait_for_milestone(account, milestone),
        )
        .await;
}

async fn new_volumes(account: &LocalAccount) -> Vec<scenarios::resources::SimulatedVolume> {
    let mut volumes = account.volumes().await;
    volumes.retain(|volume| {
        volume.tags.contains_key("etcd-backup/lineage")
            && !volume.tags.contains_key("etcd-backup/retired-at")
    });
    volumes.sort_by_key(|volume| volume.zone.clone());
    volumes
}

#[tokio::test]
async fn slow_concurrent_operators_recover_once() {
    for is_lost in [true, false] {
        let account = LocalAws::account();
        let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
        // Make shutdown take time, as on AWS. Otherwise one operator could finish before the
        // other's call arrives.
        plane
            .change_groups("master-", json!({"shutdown_seconds": 3}))
            .await;
        plane
            .destroy_volumes("main", if is_lost { &ALL_MEMBERS } else { &[] })
            .await;
        // Both operators write their record before seeing the other's.
        account
            .on_next("CreateTags")
            .body_contains("/intent/")
            .times(2)
            .delay_request(std::time::Duration::from_secs(4))
            .await;
        let flags = if is_lost { "" } else { "--replace" };
        let (first, second) = tokio::join!(
            assert_recover_succeeds(&shell, flags, "recovered"),
            assert_recover_succeeds(&shell, flags, "recovered")
        );
        assert_eq!(first["id"], second["id"]);
        assert_eq!(check_final_state(&account, &plane).await, 1);
    }
}

#[tokio::test]
async fn slow_yielding_run_discards_its_own_volumes() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    let seconds = std::time::Duration::from_secs;
    // Delay the first run's record, so that it appears only after the second run has created its
    // volumes.
    let intent = account.on_next("CreateTags").body_contains("/intent/");
    intent.delay_request(seconds(6)).await;
    let volumes = account.on_next("CreateTags").body_contains("/volumes");
    volumes.delay_response(seconds(7)).await;
    // Delay the first run's volumes, so that the second run adopts the first run's record before
    // they exist.
    let first_run_creates = account.on_next("CreateVolume").after(3).times(3);
    first_run_creates.delay_request(seconds(10)).await;

    let second = async {
        account.wait_for_calls("CreateTags", 1).await;
        assert_recover_succeeds(&shell, "", "recovered").await
    };
    let (first, second) = tokio::join!(assert_recover_succeeds(&shell, "", "recovered"), second);
    assert_eq!(first["id"], second["id"]);
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

#[tokio::test]
async fn slow_recovery_stops_when_undo_starts() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let before = live_volumes(&plane).await;
    plane.set_stalled_members(&["main/c"]).await;
    let (first, ()) = tokio::join!(run_recover(&shell, "--replace", "stopped"), async {
        account.wait_for_calls("ListSnapshotBlocks", 5).await;
        kill_at_milestone(&account, &shell, "--undo", "undo/").await;
    });
    assert_eq!(
        first["stopped"]["message"],
        "someone has started to undo this recovery"
    );
    assert_eq!(
        run_recover(&shell, "", "refused").await["refusals"][0]["type"],
        "RestoreInProgress"
    );
    plane.set_stalled_members(&[]).await;
    assert_recover_succeeds(&shell, "--undo", "undone").await;
    assert_eq!(
        (
            live_volumes(&plane).await,
            check_final_state(&account, &plane).await
        ),
        (before, 2)
    );
}

/// kops would create a blank volume for a lost member, and reset the minimum size of a stopped
/// group.
#[tokio::test]
async fn slow_kops_update_is_harmless_after_crash_at_any_change() {
    let run_case = async |crash_point: usize| {
        let account = LocalAws::account();
        let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
        plane.destroy_volumes("main", &["b", "c"]).await;
        advance_clock(&account, 5).await;
        let has_crashed = account
            .run_until_crash(&shell, "recover --yes", crash_point)
            .await;
        advance_clock(&account, 6).await;
        plane.kops_update().await;
        assert_recover_succeeds(&shell, "", "recovered").await;
        assert!(
            check_final_state_per_group(&account, &plane)
                .await
                .iter()
                .all(|times| *times <= 2),
            "{crash_point}"
        );
        for member in ["b", "c"] {
            assert!(
                account
                    .volume(&plane.live_volume("main", member).await.unwrap())
                    .await
                    .unwrap()
                    .snapshot
                    .is_some(),
                "{crash_point}"
            );
        }
        account.close().await;
        has_crashed
    };
    assert!(super::crashes::for_each_crash_point(run_case).await > 25);
}

#[tokio::test]
async fn slow_volume_retagged_by_terraform_is_retired_again() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    kill_at_milestone(&account, &shell, "--replace", "recover-started").await;
    let old = plane.kops.get("main", "a");
    account.tag(&old.id, &old.tags).await;
    assert_recover_succeeds(&shell, "", "recovered").await;
    assert!(is_restored(&account, &plane, "main").await);
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

/// The node that is waiting for the second stage attaches the retagged volume.
#[tokio::test]
async fn slow_reattached_old_volume_is_retired_before_node_replacement() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    kill_at_milestone(&account, &shell, "--replace", "recover-quorum").await;
    advance_clock(&account, 2).await;
    let old = plane.kops.get("main", "a");
    account.tag(&old.id, &old.tags).await;
    let output = shell.run("recover --yes").await;
    let terminate = output
        .stdout
        .lines()
        .find(|line| line.starts_with("aws ec2 terminate-instances"));
    let aws = scenarios::stack::python().with_file_name("aws");
    let terminate =
        terminate
            .unwrap_or_else(|| panic!("{output:?}"))
            .replacen("aws", aws.to_str().unwrap(), 1);
    assert_eq!(
        shell
            .run_shell(&format!("{terminate} --region {}", scenarios::REGION))
            .await
            .code,
        0
    );
    assert_recover_succeeds(&shell, "", "recovered").await;
    assert!(is_restored(&account, &plane, "main").await);
}

#[tokio::test]
async fn slow_externally_attached_or_tagged_volume_is_never_used() {
    for attaches in [true, false] {
        let account = LocalAws::account();
        let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
        let before = live_volumes(&plane).await;
        kill_at_milestone(&account, &shell, "--replace", "volumes/").await;
        let new = new_volumes(&account).await.remove(1);
        if attaches {
            account
                .attach(&new.id, &account.run_instance(&new.zone).await, "/dev/xvdu")
                .await;
        } else {
            account
                .tag(&new.id, &plane.kops.get("main", "b").tags)
                .await;
        }
        account.clear_calls().await;
        let output = shell.run("recover --yes").await;
        assert!(
            output.code == 1 && output.text().starts_with("Refused: someone else has"),
            "{output:?}"
        );
        assert!(account.writes().await.is_empty());
        assert_eq!(
            shell
                .run_shell(&format!("{} --yes", output.next_command()))
                .await
                .code,
            0,
            "{output:?}"
        );
        assert_eq!(live_volumes(&plane).await, before);
    }
}

/// A control-plane node can create volumes with arbitrary tags, as long as they include its
/// cluster's tag.
#[tokio::test]
async fn slow_volume_with_forged_tags_is_not_adopted() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    assert!(
        account
            .run_until_crash(&shell, "recover --replace --yes", 2)
            .await
    );
    let genuine = new_volumes(&account).await.remove(0);
    let forged = RawVolume::in_zone(&genuine.zone)
        .tags(&genuine.tags)
        .create(&account)
        .await;
    assert_recover_succeeds(&shell, "", "recovered").await;
    assert!(!live_volumes(&plane).await.contains(&Some(forged)));
    check_final_state(&account, &plane).await;
}

#[tokio::test]
async fn slow_new_store_command_keeps_nodes_stopped() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["events", "main"]).await;
    plane
        .change_groups("master-", json!({"shutdown_seconds": 3}))
        .await;
    let command = plane.control_key("events", "2026-11-23T03:00:00Z-000000/_command.json");
    let (stopped, ()) = tokio::join!(run_recover(&shell, "--replace", "stopped"), async {
        account.wait_for_calls("TerminateInstances", 1).await;
        plane.state.put(&command, "{}").await;
    });
    assert!(
        stopped["stopped"]["message"]
            .as_str()
            .unwrap()
            .contains("an etcd-manager command is pending"),
        "{stopped}"
    );
    assert!(
        plane
            .groups()
            .await
            .groups
            .values()
            .all(|group| group.desired == 0)
    );
    plane.state.delete(&command).await;
    assert_recover_succeeds(&shell, "", "recovered").await;
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

#[tokio::test]
async fn slow_lost_new_volume_voids_record_but_keeps_group_sizes() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane
        .add_group(
            "api.apiservers",
            &["k8s.io/role/apiserver"],
            json!({"zones": ["eu-central-1a"], "desired": 2, "max": 2}),
        )
        .await;
    kill_at_milestone(&account, &shell, "--replace", "recover-cut").await;
    account
        .delete_volume(&new_volumes(&account).await[1].id)
        .await;
    advance_clock(&account, 2).await;
    assert_eq!(
        run_recover(&shell, "", "refused").await["refusals"][0]["type"],
        "RestoreInProgress"
    );
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    assert_eq!(check_final_state(&account, &plane).await, 1);
    assert_eq!(
        plane.groups().await.groups[&format!("api.apiservers.{CLUSTER}")].desired,
        2
    );
}

/// A run that fails before its first change is retried, as its output advises.
#[tokio::test]
async fn slow_rollback_happens_once_under_faults() {
    let run_case = async |profile: FaultProfile| {
        let account = LocalAws::account();
        let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
        account
            .inject_faults(FaultInjection { seed: 1, profile })
            .await;
        let shell = shell.env("AWS_SESSION_TOKEN", "with injected faults");
        let recover = format!("recover --cluster {CLUSTER} --replace --yes");
        let mut tries = Vec::new();
        while tries
            .last()
            .is_none_or(|output: &CommandOutput| output.code != 0)
        {
            assert!(tries.len() < 20, "{profile:?}: {tries:#?}");
            tries.push(shell.run(&recover).await);
        }
        account.stop_injecting_faults().await;
        assert!(is_restored(&account, &plane, "main").await, "{profile:?}");
        assert_eq!(check_final_state(&account, &plane).await, 1, "{profile:?}");
        assert!(
            !tries
                .iter()
                .any(|output| output.stdout.contains("Terminate that")),
            "{profile:?}: {tries:#?}"
        );
    };
    futures::future::join_all(
        [
            FaultProfile::Throttling,
            FaultProfile::ServerErrors,
            FaultProfile::DroppedConnections,
            FaultProfile::StaleListings,
            FaultProfile::IrregularPages,
        ]
        .map(run_case),
    )
    .await;
}
