//! Tests of an execution's steps, including failures during and between them.

use super::*;
use crate::readme::normalize_output;

fn render_email(response: &Value) -> String {
    let text = |field: &str| response["mail"][field].as_str().unwrap();
    let message = text("message").replace(response["execution"]["link"].as_str().unwrap(), "link");
    // The recovery takes about two minutes, which is where an age stops being "just now".
    let message = message.replace("(just now)", "(2m ago)");
    let paragraphs: Vec<String> = message.lines().map(normalize_output).collect();
    format!("{}\n\n{}", text("subject"), paragraphs.join("\n"))
}

#[tokio::test]
async fn suggested_event_recovers_total_loss() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    let lister = scenarios::TestFunction::plan()
        .account(&account)
        .start()
        .await;
    let suggested = lister.invoke(json!({})).await.unwrap()["recover"].take();
    let function = plane.recover_function().start().await;

    let mut execution = start_execution(&account, &function, suggested).await;
    let follow = json!({"follow": execution.arn});
    invoke_expecting(&function, &follow, "running").await;
    let end = execution.finish(&function, SHORT_STEP_TIMEOUT).await;

    assert_finished(&end, "recovered", false);
    assert!(is_restored(&account, &plane, "main").await);
    assert_eq!(check_final_state(&account, &plane).await, 1);
    assert_eq!(
        invoke_expecting(&function, &follow, "recovered").await["next_steps"],
        end["next_steps"]
    );
    insta::assert_snapshot!("mail_of_a_recovery", render_email(&end));
}

/// Runs a recovery in which every process crashes after its first change, and the same event is
/// then sent again.
async fn run_with_crashes(account: &LocalAccount, plane: &ControlPlane<'_>, event: Value) -> Value {
    let new_process = || plane.recover_function().start();
    let invoke_until_response = async |event: &Value| {
        for crashes in 0..100 {
            if let Some(response) = new_process()
                .await
                .invoke_until_crash(account, event.clone())
                .await
            {
                return (response, crashes);
            }
        }
        panic!("the function should make progress between crashes");
    };
    let (plan, _) = invoke_until_response(&event).await;
    invoke_until_response(&plan["apply"]).await;
    let mut execution = account.wait_for_execution().await;
    let mut total_crashes = 0;
    for _ in 0..100 {
        let (response, crashes) = invoke_until_response(&execution.event).await;
        total_crashes += crashes;
        if let Some(end) = execution.handle_response(response).await {
            assert!(total_crashes > 25, "{total_crashes}: {end:#}");
            return end;
        }
    }
    panic!("the execution should end");
}

#[tokio::test]
async fn slow_rollback_and_undo_survive_crash_at_each_change() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    let before = live_volumes(&plane).await;
    let end = run_with_crashes(&account, &plane, json!({"replace": true, "again": true})).await;
    assert_finished(&end, "recovered", false);
    assert!(is_restored(&account, &plane, "main").await);
    assert_eq!(check_final_state(&account, &plane).await, 1);

    let end = run_with_crashes(&account, &plane, json!({"cluster": CLUSTER, "undo": true})).await;
    assert_finished(&end, "undone", false);
    assert_eq!(
        (
            live_volumes(&plane).await,
            check_final_state(&account, &plane).await
        ),
        (before, 2)
    );
}

#[tokio::test]
async fn slow_loss_recovery_survives_crash_at_each_change() {
    let losses = [
        (&ALL_MEMBERS[..], json!([])),
        (&ALL_MEMBERS[..2], json!(["c"])),
    ];
    futures::future::join_all(losses.map(async |(lost, survivors)| {
        let account = LocalAws::account();
        let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
        plane.destroy_volumes("main", lost).await;
        let end = run_with_crashes(&account, &plane, json!({})).await;
        assert_finished(&end, "recovered", false);
        assert_eq!(end["etcd_clusters"][0]["continued_from"], survivors);
        assert_eq!(check_final_state(&account, &plane).await, 1);
        assert_eq!(account.executions().await.len(), 1);
    }))
    .await;
}

#[tokio::test]
async fn termination_timeout_applies_across_steps() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    let before = live_volumes(&plane).await;
    plane
        .change_groups("master-c", json!({"shutdown_seconds": 36_000}))
        .await;
    let function = plane.recover_function().start().await;
    let mut execution = start_execution(&account, &function, json!({"replace": true})).await;
    step_until_terminated(&account, &mut execution, &function).await;
    advance_clock(&account, 14).await;
    assert_eq!(execution.step(&function, SHORT_STEP_TIMEOUT).await, None);
    assert!(!has_milestone(&account, "undo").await);

    // Aborting must not need a launch template, and must also survive being split across two steps.
    account
        .fail_next("DescribeLaunchTemplateVersions")
        .always()
        .await;
    advance_clock(&account, 21).await;
    account
        .on_next("CreateTags")
        .body_contains("/undo/")
        .delay_response(SHORT_STEP_TIMEOUT * 3)
        .await;
    assert_eq!(
        execution.step(&function, SHORT_STEP_TIMEOUT * 2).await,
        None
    );
    assert!(has_milestone(&account, "undo").await);
    let end = execution.finish(&function, STEP_TIMEOUT).await;

    assert_finished(&end, "stopped", true);
    assert_eq!(live_volumes(&plane).await, before);
    let groups = plane.groups().await.groups;
    let serving = groups
        .values()
        .flat_map(|group| &group.nodes)
        .filter(|node| node.state == "running" && !node.volumes.is_empty());
    assert_eq!(serving.count(), 2, "{groups:?}");
    let followed = invoke_expecting(&function, &json!({"follow": execution.arn}), "stopped").await;
    assert_eq!(followed["stopped"], end["stopped"]);
    insta::assert_snapshot!("mail_of_a_giving_up", render_email(&end));
}

#[tokio::test]
async fn persistent_call_failure_times_out_across_steps() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    let function = plane.recover_function().start().await;
    let mut execution = start_execution(&account, &function, json!({"replace": true})).await;
    account
        .fail_next("CreateVolume")
        .with_error("InsufficientVolumeCapacity", 400)
        .always()
        .await;
    account.clear_calls().await;
    wait::with_timeout("CreateVolume is repeated", async {
        while account.calls("CreateVolume").await.len() <= ALL_MEMBERS.len() {
            assert_eq!(execution.step(&function, SHORT_STEP_TIMEOUT).await, None);
        }
    })
    .await;
    advance_clock(&account, 16).await;
    let end = execution
        .step(&function, SHORT_STEP_TIMEOUT * 5)
        .await
        .unwrap();
    assert_finished(&end, "stopped", true);
    assert_eq!(
        end["nodes"],
        json!({"running": 3, "desired": 3, "shutting_down": 0, "stopped_groups": []})
    );

    account.clear_faults().await;
    assert_eq!(
        invoke_expecting(&function, &last_suggested_event(&end), "planned").await["id"],
        end["id"]
    );
}

#[tokio::test]
async fn cli_undo_stops_execution_permanently() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let before = live_volumes(&plane).await;
    plane
        .change_groups("master-c", json!({"shutdown_seconds": 36_000}))
        .await;
    let function = plane.recover_function().start().await;
    let mut execution =
        start_execution(&account, &function, json!({"replace": true, "again": true})).await;
    let input = execution.event.clone();
    step_until_terminated(&account, &mut execution, &function).await;

    let (end, _) = tokio::join!(
        execution.finish(&function, STEP_TIMEOUT),
        assert_recover_succeeds(&shell, "--undo", "withdrawn")
    );
    assert_finished(&end, "stopped", true);
    assert_eq!(end["nodes"]["desired"], 3);
    account.clear_calls().await;
    for minutes in [0, 10] {
        advance_clock(&account, minutes).await;
        invoke_expecting(&function, &input, "stopped").await;
        invoke_expecting(&function, &execution.event, "stopped").await;
    }
    assert!(write_actions(&account).await.is_empty());
    assert_eq!(live_volumes(&plane).await, before);
}

#[tokio::test]
async fn cli_finishes_aborted_execution() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let function = plane.recover_function().start().await;
    let mut execution = start_execution(&account, &function, json!({"replace": true})).await;
    account
        .fail_next("TerminateInstances")
        .with_error("IncorrectState", 400)
        .always()
        .await;
    step_until_terminated(&account, &mut execution, &function).await;

    account.clear_calls().await;
    let abort = async {
        account.wait_for_calls("DescribeExecution", 1).await;
        execution.abort().await;
    };
    let (end, ()) = tokio::join!(function.invoke(execution.event.clone()), abort);
    assert_finished(&end.unwrap(), "stopped", true);
    let follow = json!({"follow": execution.arn});
    let stopped = invoke_expecting(&function, &follow, "stopped").await;
    assert_eq!(
        stopped["nodes"]["stopped_groups"].as_array().unwrap().len(),
        3
    );

    account.clear_faults().await;
    assert_eq!(
        assert_recover_succeeds(&shell, "", "recovered").await["id"],
        stopped["id"]
    );
    assert_eq!(check_final_state(&account, &plane).await, 1);
    invoke_expecting(&function, &follow, "recovered").await;
}
