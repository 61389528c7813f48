//! Tests failures of the function's calls to EBS.

use scenarios::{DiskFixture, LocalAws};

use super::*;

#[tokio::test]
async fn follows_pagination_and_retries_throttled_calls() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    account.set_page_size(5).await;
    account
        .fail_next("ListSnapshotBlocks")
        .with_error("RequestThrottledException", 400)
        .times(2)
        .await;
    account
        .fail_next("GetSnapshotBlock")
        .after(2)
        .with_error("RequestThrottledException", 400)
        .times(4)
        .await;
    account
        .fail_next("GetSnapshotBlock")
        .after(9)
        .with_error("InternalServerException", 500)
        .times(2)
        .await;

    let result = start_verify(&account)
        .await
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap();

    assert_eq!(result["members"][0]["verdict"], "ok", "{result}");
    assert!(account.calls("ListSnapshotBlocks").await.len() > 4);
}

/// This AWS response is documented in streamsec-terraform/terraform-streamsec-aws-account,
/// `modules/volume-scanner`. EBS returns the same error code for a snapshot that is not visible
/// yet.
#[tokio::test]
async fn kms_key_not_found_fails_fast_with_required_permissions() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    account
        .fail_next("ListSnapshotBlocks")
        .with_error_message("ResourceNotFoundException", "KMS key not found", 404)
        .always()
        .await;
    let shell = scenarios::cli::TestShell::new(&account);

    for command in [
        format!("verify --snapshot {snapshot}"),
        format!("objects list --snapshot {snapshot}"),
        "objects log --fresh".to_owned(),
    ] {
        account.clear_calls().await;
        let output = shell.run(&command).await;
        assert!(
            output.code == 1
                && output
                    .text()
                    .contains("`kms:DescribeKey` and `kms:Decrypt`"),
            "{output:?}"
        );
        assert_eq!(
            account.calls("ListSnapshotBlocks").await.len(),
            1,
            "{command}"
        );
    }
}

#[tokio::test]
async fn denied_kms_key_suggests_stack_parameter() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    let denied = account
        .fail_next("GetSnapshotBlock")
        .with_error("AccessDeniedException", 400)
        .always();
    denied.with_reason("DEPENDENCY_ACCESS_DENIED").await;

    let error = start_verify(&account)
        .await
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap_err();

    assert_eq!(error.error_type, "VerifyIncomplete");
    assert!(
        error.summary().contains("AccessDeniedException") && error.summary().contains("KmsKeyArns"),
        "{error}"
    );
    assert!(
        error
            .summary()
            .contains("neither the hourly sweep nor a retry can verify them"),
        "{error}"
    );
}

#[tokio::test]
async fn unwritten_verdict_is_published_again() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(
        &account,
        &DiskFixture::load("clean-3.5").without_meta_pages().blocks,
    )
    .await;
    account
        .fail_next("CreateTags")
        .after(1)
        .with_error("UnauthorizedOperation", 403)
        .await;
    let verify = start_verify(&account).await;

    let result = verify.invoke(json!({"snapshot": snapshot})).await.unwrap();
    assert!(
        has_warning(&result, "VerdictNotWritten", &["UnauthorizedOperation"]),
        "{result}"
    );
    assert_eq!(
        (
            published_event_types(&account).await.len(),
            verdict(&account, &snapshot).await
        ),
        (1, None)
    );
    verify.invoke(events::scheduled(POINT)).await.unwrap();

    assert_eq!(
        published_event_types(&account).await,
        ["Etcd Snapshot Corrupt"; 2]
    );
    assert_eq!(verify.metric("SnapshotsCorrupt", &[]), [1.0; 2]);
    let (reason, tag) = (
        &result["members"][0]["reason"],
        verdict(&account, &snapshot).await.unwrap(),
    );
    assert!(
        tag.starts_with("corrupt at=")
            && tag.ends_with(&format!("reason={}", reason.as_str().unwrap())),
        "{tag}"
    );
}

#[tokio::test]
async fn only_lasting_read_errors_offer_a_restore_without_verification() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    let verify = start_verify(&account).await;
    for (code, status, is_offered) in [
        ("AccessDeniedException", 403, true),
        ("InternalServerException", 500, true),
        ("RequestThrottledException", 400, false),
        ("RequestLimitExceeded", 503, false),
        ("RequestTimeout", 400, false),
        ("GatewayTimeout", 504, false),
    ] {
        account.clear_faults().await;
        account
            .fail_next("GetSnapshotBlock")
            .with_error(code, status)
            .always()
            .await;

        let error = verify
            .invoke(json!({"snapshot": snapshot}))
            .await
            .unwrap_err();

        assert_eq!(
            error.suggested_event("plan").is_some(),
            is_offered,
            "{error}"
        );
    }
}
