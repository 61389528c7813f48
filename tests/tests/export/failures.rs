//! Export failures. A failed export must leave nothing that etcd-manager would treat as a backup,
//! and resending the event must succeed.

use std::time::Duration;

use scenarios::{DiskFixture, LocalAws};

use super::*;

/// Creates a small etcd snapshot and a backup store, and returns the snapshot ID and bucket.
async fn set_up(account: &LocalAccount) -> (String, TestBucket) {
    let snapshot = seed_single_member(account, &DiskFixture::load("clean-3.5").blocks).await;
    let bucket = create_store(account).await;
    account.clear_calls().await;
    (snapshot, bucket)
}

/// Whether the store contains a complete backup.
async fn has_backup(bucket: &TestBucket) -> bool {
    let keys = backup_keys(bucket).await;
    keys.iter().any(|key| key.ends_with("_etcd_backup.meta"))
        && keys.iter().any(|key| key.ends_with("etcd.backup.gz"))
}

#[tokio::test]
async fn missing_uploaded_object_is_reported() {
    let account = LocalAws::account();
    let (snapshot, _bucket) = set_up(&account).await;
    account
        .fail_next("HeadObject")
        .with_error("NotFound", 404)
        .always()
        .await;

    let export = start_export(&account).await;
    let error = export
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap_err();

    assert!(
        error
            .summary()
            .contains("/etcd.backup.gz does not exist; no backup"),
        "{error}"
    );
}

const READ_ACTIONS: [&str; 5] = [
    "DescribeSnapshots",
    "ListSnapshotBlocks",
    "GetSnapshotBlock",
    "HeadObject",
    "GetObject",
];
const WRITE_ACTIONS: [&str; 4] = [
    "CreateMultipartUpload",
    "UploadPart",
    "CompleteMultipartUpload",
    "PutObject",
];

#[tokio::test]
async fn slow_crash_at_any_call_is_safe_to_retry() {
    // The last write before a crash may or may not have taken effect, so test both cases.
    let writes = WRITE_ACTIONS
        .into_iter()
        .flat_map(|action| [(action, false), (action, true)]);
    for (action, took_effect) in READ_ACTIONS
        .map(|action| (action, false))
        .into_iter()
        .chain(writes)
    {
        let account = LocalAws::account();
        let (snapshot, bucket) = set_up(&account).await;
        if took_effect {
            account.fail_next(action).drop_response().await;
        }
        account.fail_next(action).drop_request().always().await;
        let crashing = start_export(&account).await;
        tokio::select! {
            response = crashing.invoke(json!({"snapshot": snapshot})) => panic!("{action}: {response:?}"),
            _ = account.wait_for_calls(action, 1) => crashing.kill(&account).await,
        }
        account.clear_faults().await;
        let remaining = backup_keys(&bucket).await;
        if READ_ACTIONS.contains(&action) {
            assert_eq!(
                (account.writes().await.len(), remaining.len()),
                (0, 0),
                "{action}"
            );
        }
        let is_complete = action == "PutObject" && took_effect;
        assert!(
            is_complete
                || !remaining
                    .iter()
                    .any(|key| key.ends_with("_etcd_backup.meta")),
            "{action}: the meta file should be written last"
        );

        match start_export(&account)
            .await
            .invoke(json!({"snapshot": snapshot}))
            .await
        {
            Ok(response) => assert_eq!(response["outcome"], "exported", "{action}"),
            Err(error) => assert!(
                is_complete && error.error_type == "AlreadyExported",
                "{action}: {error}"
            ),
        }
        assert!(has_backup(&bucket).await, "{action}");
    }
}

#[tokio::test]
async fn lost_responses_and_throttling_are_retried() {
    for action in [
        "HeadObject",
        "CreateMultipartUpload",
        "UploadPart",
        "CompleteMultipartUpload",
        "PutObject",
    ] {
        let account = LocalAws::account();
        let (snapshot, bucket) = set_up(&account).await;
        account.fail_next(action).drop_response().await;
        account
            .fail_next(action)
            .after(1)
            .with_error("SlowDown", 503)
            .await;
        let response = start_export(&account)
            .await
            .invoke(json!({"snapshot": snapshot}))
            .await;
        let response = response.unwrap_or_else(|error| panic!("{action}: {error}"));
        assert_eq!(response["outcome"], "exported", "{action}");
        assert!(has_backup(&bucket).await, "{action}");
    }
}

/// Covers two special cases: `HeadObject` responses have no body and therefore no error code, and
/// EBS errors pass through the disk parsing code before they are reported.
#[tokio::test]
async fn failed_call_cleans_up_and_reports_retryability() {
    let fix_first = "Fix that first, then send the same event again";
    for (action, code, status, after, advice) in [
        ("UploadPart", "AccessDenied", 403, 0, fix_first),
        ("CompleteMultipartUpload", "AccessDenied", 403, 0, fix_first),
        ("HeadObject", "AccessDenied", 403, 0, fix_first),
        (
            "ListSnapshotBlocks",
            "AccessDeniedException",
            403,
            0,
            fix_first,
        ),
        ("GetSnapshotBlock", "ValidationException", 400, 3, fix_first),
        (
            "GetSnapshotBlock",
            "InternalServerException",
            500,
            3,
            ". Send the same event again",
        ),
    ] {
        let account = LocalAws::account();
        let (snapshot, bucket) = set_up(&account).await;
        account
            .fail_next(action)
            .after(after)
            .with_error(code, status)
            .always()
            .await;
        let error = start_export(&account)
            .await
            .invoke(json!({"snapshot": snapshot}))
            .await
            .unwrap_err();
        assert_eq!(error.error_type, "ExportIncomplete", "{error}");
        assert!(
            error.summary().contains(action) && error.summary().contains(advice),
            "{action} {code}: {error}"
        );
        assert_eq!(
            (
                backup_keys(&bucket).await.len(),
                bucket.open_uploads().await
            ),
            (0, 0),
            "{action}"
        );
    }
}

#[tokio::test]
async fn corruption_during_copy_falls_back_to_next_member() {
    let account = LocalAws::account();
    let (_cluster, snapshots) = seed_three_members(&account).await;
    let bucket = create_store(&account).await;
    // Member c is the most advanced, followed by b.
    account
        .put_disk(
            &snapshots["c"],
            &DiskFixture::for_member("c").with_corrupt_leaf().blocks,
        )
        .await;
    // A database too large for a local copy must still be checked and exported.
    let without_tmp = export_function(&account)
        .env("TMPDIR", "/nowhere")
        .start()
        .await;
    let response = without_tmp.invoke(main_event(json!({}))).await.unwrap();
    assert_eq!(response["member"], "b", "{response:#}");
    assert!(
        has_warning(
            &response,
            "SnapshotNotOk",
            &["skipped: ", &snapshots["c"], "is corrupt: its db: "]
        ),
        "{response:#}"
    );
    assert_eq!(
        (
            backup_keys(&bucket).await.len(),
            bucket.open_uploads().await
        ),
        (2, 0)
    );
}

#[tokio::test]
async fn concurrent_exports_create_one_backup() {
    let account = LocalAws::account();
    let (snapshot, bucket) = set_up(&account).await;
    let (first, second) = (start_export(&account).await, start_export(&account).await);
    let event = json!({"snapshot": snapshot});
    let (first, second) = tokio::join!(first.invoke(event.clone()), second.invoke(event));
    for response in [first, second] {
        match response {
            Ok(response) => assert_eq!(response["outcome"], "exported"),
            Err(error) => assert_eq!(error.error_type, "AlreadyExported", "{error}"),
        }
    }
    assert_eq!(backup_keys(&bucket).await.len(), 2);
    let plan = start_export(&account).await;
    let list = plan
        .invoke(main_event(json!({"mode": "list"})))
        .await
        .unwrap();
    let name = &list["backups"]
        .as_array()
        .unwrap()
        .iter()
        .find(|entry| entry["kind"] == "backup")
        .unwrap()["backup"];
    let plan = plan
        .invoke(main_event(
            json!({"mode": "restore", "backup": name, "allow_unknown_etcd_manager": true}),
        ))
        .await
        .unwrap();
    assert_eq!(plan["refusals"], json!([]), "{plan:#}");
}

#[tokio::test]
async fn incomplete_backup_is_exported_again() {
    let account = LocalAws::account();
    let (snapshot, bucket) = set_up(&account).await;
    let first = start_export(&account)
        .await
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap();
    let prefix = format!("{MAIN_PREFIX}/{}", first["backup"].as_str().unwrap());
    let (data, meta) = (
        format!("{prefix}/etcd.backup.gz"),
        format!("{prefix}/_etcd_backup.meta"),
    );
    let original = bucket.get(&data).await;
    bucket.put(&data, "half").await;
    for key in [&meta, &data] {
        bucket.delete(key).await;
        start_export(&account)
            .await
            .invoke(json!({"snapshot": snapshot}))
            .await
            .unwrap();
        assert_eq!(
            bucket.get(&data).await,
            original,
            "exporting the same database should produce the same bytes"
        );
        assert!(has_backup(&bucket).await);
    }
}

#[tokio::test]
async fn short_deadline_refuses_or_cleans_up_export() {
    let account = LocalAws::account();
    let (snapshot, bucket) = set_up(&account).await;
    let event = json!({"snapshot": snapshot});
    let refused = start_export(&account)
        .await
        .invoke_with_timeout(Duration::from_secs(5), event.clone())
        .await
        .unwrap_err();
    assert_eq!(refused.error_type, "TooLittleTime", "{refused}");
    assert_eq!(account.writes().await.len(), 0);

    account
        .on_next("UploadPart")
        .always()
        .delay_request(Duration::from_secs(30))
        .await;
    let late = start_export(&account)
        .await
        .invoke_with_timeout(Duration::from_secs(9), event)
        .await
        .unwrap_err();
    assert_eq!(late.error_type, "ExportIncomplete", "{late}");
    assert!(late.summary().contains("before the deadline"), "{late}");
    assert_eq!(
        (
            backup_keys(&bucket).await.len(),
            bucket.open_uploads().await
        ),
        (0, 0)
    );
}

#[tokio::test]
async fn uncertain_final_write_is_reported_and_retryable() {
    let account = LocalAws::account();
    let (snapshot, _) = set_up(&account).await;
    account.fail_next("PutObject").drop_request().always().await;
    let error = start_export(&account)
        .await
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap_err();
    assert!(
        error
            .summary()
            .contains("it is not known whether anything was written"),
        "{error}"
    );
    account.clear_faults().await;
    let response = start_export(&account)
        .await
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap();
    assert_eq!(response["outcome"], "exported", "{response:#}");
}
