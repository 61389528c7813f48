//! Tests AWS failures during a restore. `restore` either recovers from them, or reports them with
//! the next step.

use scenarios::resources::RecordedCall;

use super::*;

const WRITE_ACTIONS: [&str; 3] = ["CreateVolume", "CreateTags", "DeleteTags"];

/// Creates three live members with one recovery point. Returns the account, the function and the
/// event that rolls them back.
async fn setup_planned_rollback() -> (LocalAccount, RunningFunction, Value) {
    let account = LocalAws::account();
    three_member_cluster(&account).await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(&restore, main_event(json!({"replace": true}))).await;
    account.clear_calls().await;
    (account, restore, apply)
}

#[tokio::test]
async fn throttling_and_lost_responses_are_retried() {
    let (account, restore, apply) = setup_planned_rollback().await;
    for action in WRITE_ACTIONS {
        account
            .fail_next(action)
            .with_error("RequestLimitExceeded", 503)
            .await;
        account.fail_next(action).after(1).drop_response().await;
        account.fail_next(action).after(2).execute_then_fail().await;
        account.fail_next(action).after(2).drop_request().await;
    }
    account
        .fail_next("DescribeVolumes")
        .after(3)
        .with_error("RequestLimitExceeded", 503)
        .await;
    account
        .fail_next("DescribeVolumes")
        .after(4)
        .drop_response()
        .await;

    finish_restore(&restore, &apply).await;

    assert_eq!(account.volumes().await.len(), 6);
}

#[tokio::test]
async fn apply_follows_pagination() {
    let (account, restore, apply) = setup_planned_rollback().await;
    account.set_page_size(1).await;
    finish_restore(&restore, &apply).await;
}

#[tokio::test]
async fn denied_write_is_reported_and_resumable() {
    for action in WRITE_ACTIONS {
        let (account, restore, apply) = setup_planned_rollback().await;
        account
            .fail_next(action)
            .after(1)
            .with_error("UnauthorizedOperation", 403)
            .await;

        let error = restore.invoke(apply.clone()).await.unwrap_err();

        assert_eq!(error.error_type, "RestoreInterrupted");
        assert!(
            error
                .summary()
                .contains(&format!("{action}: UnauthorizedOperation")),
            "{error}"
        );
        assert!(
            error.summary().ends_with("it continues where it stopped"),
            "{error}"
        );
        let result = error.result();
        assert_eq!(result["outcome"], "interrupted");
        assert!(result["undo"]["volumes"].is_object(), "{result:#}");
        finish_restore(&restore, &apply).await;
        assert_eq!(account.volumes().await.len(), 6, "{action}");
    }
}

#[tokio::test]
async fn failed_volume_aborts_cleanly_and_reports_kms_key() {
    for (fields, touches_tags) in [
        (json!({"replace": true}), true),
        (json!({"cut_over": false}), false),
    ] {
        let account = LocalAws::account();
        three_member_cluster(&account).await;
        let before = account.volumes().await;
        let restore = start_restore(&account).await;
        let apply = plan_restore(&restore, main_event(fields)).await;
        account.keep_volumes_creating().await;
        account.clear_calls().await;

        let (response, failed) = tokio::join!(restore.invoke(apply), async {
            let failed = account.wait_for_new_volumes(3).await.remove(0);
            account.change_volumes(&failed).state("error").await;
            account.settle_volumes().await;
            failed
        });

        let error = response.unwrap_err();
        for expected in [
            format!("{failed} is `error`").as_str(),
            "the KMS key arn:aws:kms:",
            "plan again",
        ] {
            assert!(error.summary().contains(expected), "{expected}: {error}");
        }
        assert_volumes_unchanged(&account, &before).await;
        let tagged = account
            .writes()
            .await
            .iter()
            .any(|call| call.action != "CreateVolume");
        assert_eq!(
            tagged, touches_tags,
            "tags should change except on inspection volumes, which the role cannot modify"
        );
        plan_restore(&restore, main_event(json!({"replace": true}))).await;
    }
}

#[tokio::test]
async fn deleted_new_volume_aborts_restore() {
    let (account, restore, apply) = setup_planned_rollback().await;
    account.keep_volumes_creating().await;

    // Delete the last member's volume while EC2 is still creating the others.
    let (response, gone) = tokio::join!(
        restore.invoke_with_timeout(Duration::from_mins(2), apply),
        async {
            account.wait_for_new_volumes(3).await;
            let is_member_c = |call: &RecordedCall| call.tags()["etcd-backup/lineage"] == "main/c";
            let gone = account
                .calls("CreateVolume")
                .await
                .into_iter()
                .find(is_member_c)
                .unwrap()
                .created_volume
                .unwrap();
            account.change_volumes(&gone).state("available").await;
            account.delete_volume(&gone).await;
            gone
        }
    );

    let error = response.unwrap_err();
    assert!(
        error
            .summary()
            .contains(&format!("its volume {gone} has disappeared")),
        "{error}"
    );
}

#[tokio::test]
async fn spent_client_token_leads_to_a_new_plan() {
    for rejects in [false, true] {
        let (account, restore, apply) = setup_planned_rollback().await;
        let before = account.volumes().await;
        account.reject_spent_tokens(rejects).await;
        for is_usable in [false, true] {
            account.set_key_usable(is_usable).await;
            let error = restore
                .invoke_with_timeout(Duration::from_mins(2), apply.clone())
                .await
                .unwrap_err();
            let message = error.to_string().to_lowercase();
            assert!(
                message.contains("plan again") && message.contains("kms"),
                "{error}"
            );
            assert_volumes_unchanged(&account, &before).await;
        }
        let apply = plan_restore(&restore, main_event(json!({"replace": true}))).await;
        restore.invoke(apply).await.unwrap();
    }
}

#[tokio::test]
async fn apply_waits_for_eventually_consistent_volume() {
    let (account, restore, apply) = setup_planned_rollback().await;
    account
        .fail_next("CreateVolume")
        .delay_visibility(Duration::from_secs(3))
        .await;
    finish_restore(&restore, &apply).await;
    assert_eq!(account.volumes().await.len(), 6);
}

#[tokio::test]
async fn apply_stops_before_deadline_and_can_resume() {
    let (account, restore, apply) = setup_planned_rollback().await;
    account.keep_volumes_creating().await;
    // The run reserves a fifth of its time limit for its last call and its report.
    let time_limit = Duration::from_secs(20);

    let error = restore
        .invoke_with_timeout(time_limit, apply.clone())
        .await
        .unwrap_err();

    assert!(
        error
            .summary()
            .contains("the time limit is almost reached; send the same event again"),
        "{error}"
    );
    assert!(restore.run_time() < time_limit);
    assert_eq!(
        steps(&error.result())[..4],
        [
            "create a done",
            "create b done",
            "create c done",
            "wait a planned"
        ]
    );
    account.settle_volumes().await;
    finish_restore(&restore, &apply).await;
}

#[tokio::test]
async fn denied_describe_call_changes_nothing() {
    let (account, restore, apply) = setup_planned_rollback().await;
    for action in ["DescribeVolumes", "DescribeSnapshots"] {
        account
            .fail_next(action)
            .with_error("UnauthorizedOperation", 403)
            .always()
            .await;
        let error = assert_refused(&account, &restore, &apply, "RestoreInterrupted").await;
        assert!(
            error.starts_with(&format!("nothing was changed: {action}: Unauth")),
            "{error}"
        );
        account.clear_faults().await;
    }
}

#[tokio::test]
async fn reused_id_with_different_settings_is_refused() {
    let (account, restore, apply) = setup_planned_rollback().await;
    account
        .fail_next("CreateTags")
        .with_error("UnauthorizedOperation", 403)
        .times(3)
        .await;
    restore.invoke(apply.clone()).await.unwrap_err();
    let error = assert_refused(
        &account,
        &restore,
        &with_fields(&apply, json!({"iops": 6000})),
        "InvalidRequest",
    )
    .await;
    assert!(
        error.contains("was created with different settings; plan again"),
        "{error}"
    );
}
