//! Whole replacements, through the function and the CLI.

use scenarios::DiskFixture;

use super::*;
use crate::recover::function::{step_until_terminated, write_actions};

#[tokio::test]
async fn function_replaces_member_across_steps() {
    let account = LocalAws::account();
    let (plane, shell) = setup_lost_member(&account, Joining::Automatic).await;
    plane
        .change_groups("master-b", json!({"boot_seconds": 10, "join_seconds": 10}))
        .await;
    let function = plane.recover_function().start().await;
    // Every wait between two rounds of snapshots outlasts such an invocation.
    let timeout = Duration::from_secs(12);

    let early = function.invoke_with_timeout(timeout, replace_event()).await;
    assert_eq!(early.unwrap()["outcome"], "waiting");
    let mut execution = start_replacement(&account, &function).await;
    assert_eq!(plane.live_volume("main", "b").await, None);
    let follow = json!({"follow": execution.arn});
    invoke_expecting(&function, &follow, "running").await;
    let end = execution.finish(&function, timeout).await;

    assert_finished(&end, "recovered", false);
    assert_replaced(&account, &plane, &["main"]).await;
    let volume = plane.live_volume("main", "b").await.unwrap();
    assert_eq!(end["replacement"]["volumes"][0]["new_volume"], volume);
    assert!(end["mail"]["message"].as_str().unwrap().contains(&volume));
    let followed = invoke_expecting(&function, &follow, "recovered").await;
    assert_eq!(followed["replacement"], end["replacement"]);
    for command in ["backup", "verify", "status"] {
        shell.run_json(command).await;
    }
}

#[tokio::test]
async fn concurrent_cli_and_function_share_one_volume_and_node() {
    let account = LocalAws::account();
    let (plane, shell) = setup_lost_member(&account, Joining::Automatic).await;
    let function = plane.recover_function().start().await;
    let mut execution = start_replacement(&account, &function).await;
    account.clear_calls().await;
    // Hold up both changes, so that each run decides to make them.
    let changes = ["CreateVolume", "TerminateInstances"];
    for action in changes {
        account
            .on_next(action)
            .delay_request(Duration::from_secs(8))
            .await;
    }

    let steps = async {
        // The CLI has to plan first.
        clock::sleep(Duration::from_secs(18)).await;
        execution.finish(&function, STEP_TIMEOUT).await
    };
    let (end, _) = tokio::join!(
        steps,
        assert_recover_succeeds(&shell, REPLACE_FLAG, "recovered")
    );

    assert_finished(&end, "recovered", false);
    assert_eq!(account.calls("CreateVolume").await.len(), 2);
    assert_replaced(&account, &plane, &["main"]).await;
}

#[tokio::test]
async fn join_timeout_names_old_id_to_remove() {
    let account = LocalAws::account();
    let (plane, _) = setup_lost_member(&account, Joining::AfterRemoval).await;
    let function = plane.recover_function().start().await;
    let mut execution = start_replacement(&account, &function).await;
    step_until_terminated(&account, &mut execution, &function).await;
    assert_eq!(
        execution.step(&function, Duration::from_secs(10)).await,
        None
    );
    clock::sleep(Duration::from_mins(10)).await;

    let end = execution.finish(&function, STEP_TIMEOUT).await;

    assert_finished(&end, "stopped", true);
    let old_id = DiskFixture::for_member("b").ground_truth["member_id"].take();
    let command = format!("etcdctl member remove {}", old_id.as_str().unwrap());
    let email = |field: &str| end["mail"][field].as_str().unwrap();
    assert!(email("subject").contains("replacement STOPPED"), "{end:#}");
    // The command has its own line, so that it can be copied.
    let mut lines = email("message").lines();
    assert!(lines.any(|line| line.trim() == command), "{end:#}");
    assert!(email("message").ends_with(end["execution"]["link"].as_str().unwrap()));

    plane.remove_member("main", "b").await;
    let again = invoke_expecting(&function, &replace_event(), "recovered").await;
    for result in [&end, &again] {
        assert!(
            result["next_steps"]
                .to_string()
                .contains("terraform import"),
            "{result:#}"
        );
    }
    assert_replaced(&account, &plane, &["main"]).await;
}

#[tokio::test]
async fn impaired_peer_prevents_termination_after_status_read_fails() {
    const STATUS_READ: &str = "DescribeVolumeStatus";
    let account = LocalAws::account();
    let (plane, shell) = setup_lost_member(&account, Joining::Automatic).await;
    let peer = plane.live_volume("main", "a").await.unwrap();
    account.clear_calls().await;
    // The run sees the impairment while it takes the snapshots for its second quorum check, but
    // can no longer read the status by the time it decides.
    let impair_then_deny = async {
        account.wait_for_calls("CreateVolume", 1).await;
        plane.fail_status_check(&peer, "io-enabled").await;
        let reads = account.calls(STATUS_READ).await.len();
        account.wait_for_calls(STATUS_READ, reads + 2).await;
        account
            .fail_next(STATUS_READ)
            .with_error("UnauthorizedOperation", 403)
            .always()
            .await;
        account.calls(STATUS_READ).await.len()
    };

    let (_, allowed_reads) = tokio::join!(
        run_recover(&shell, REPLACE_FLAG, "stopped"),
        impair_then_deny
    );

    assert!(account.calls(STATUS_READ).await.len() > allowed_reads);
    let writes = write_actions(&account).await;
    assert!(writes.iter().all(|action| action != "TerminateInstances"));
}

#[tokio::test]
async fn late_second_loss_is_rebuilt_from_survivor() {
    let account = LocalAws::account();
    let (plane, _) = setup_lost_member(&account, Joining::AfterRemoval).await;
    recover_from_late_second_loss(&account, &plane, async {}).await;
}

#[tokio::test]
async fn interrupted_run_cleans_up_and_next_plan_cannot_be_edited() {
    let account = LocalAws::account();
    let (plane, shell) = setup_lost_member(&account, Joining::Automatic).await;
    let function = plane.recover_function().start().await;
    let mut first_plan = plan_replacement(&function).await;
    let command = format!("recover {REPLACE_FLAG} --yes --json");
    let has_volume = async {
        clock::sleep(Duration::from_secs(45)).await;
        assert!(plane.live_volume("main", "b").await.is_some());
    };

    expect_outcome(
        &shell.run_and_interrupt(&command, has_volume).await,
        "stopped",
    );
    assert_eq!(account.snapshots().await.len(), ALL_MEMBERS.len());

    let mut edited = plan_replacement(&function).await;
    edited["known"] = first_plan["known"].take();
    let error = function.invoke(edited).await.unwrap_err();
    assert_eq!(error.error_type, "InvalidRequest");
}
