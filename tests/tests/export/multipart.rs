//! Multipart uploads of a large database. Up to four parts are uploaded concurrently.

use std::convert::Infallible;
use std::time::Duration;

use etcd_backup_etcd::etcd_manager;
use scenarios::{DiskFixture, LocalAws};

use super::*;

/// Returns a volume with a nearly incompressible 18 MB database.
fn large_disk() -> DiskFixture {
    DiskFixture::load("segments-3.5").with_random_values()
}

#[tokio::test]
async fn slow_out_of_order_parts_are_assembled_correctly() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &large_disk().blocks).await;
    let bucket = create_store(&account).await;
    account
        .on_next("UploadPart")
        .delay_request(Duration::from_secs(3))
        .await;

    let response = start_export(&account)
        .await
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap();

    assert!(account.calls("UploadPart").await.len() > 1);
    let name = response["backup"].as_str().unwrap();
    let compressed = bucket
        .get(&format!("{MAIN_PREFIX}/{name}/etcd.backup.gz"))
        .await
        .unwrap();
    let read = etcd_manager::read(&compressed[..], u64::MAX, |_| Ok::<_, Infallible>(())).unwrap();
    assert_eq!(
        (&response["bytes"], &response["db_bytes"]),
        (&json!(compressed.len()), &json!(read.db_bytes))
    );
    assert_eq!(bucket.open_uploads().await, 0);
}

#[tokio::test]
async fn slow_late_corruption_aborts_multipart_upload() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &large_disk().with_corrupt_leaf().blocks).await;
    let bucket = create_store(&account).await;
    account
        .on_next("UploadPart")
        .delay_request(Duration::from_secs(3))
        .await;

    let error = start_export(&account)
        .await
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap_err();

    assert_eq!(error.error_type, "CorruptSnapshot", "{error}");
    assert!(
        error
            .summary()
            .contains(&format!("{snapshot} is corrupt: its db: ")),
        "{error}"
    );
    let parts = account.calls("UploadPart").await;
    let aborted = account.calls("AbortMultipartUpload").await[0].started;
    assert!(!parts.is_empty());
    for part in parts {
        assert!(part.ended.is_some_and(|ended| ended <= aborted), "{part:?}");
    }
    assert_eq!(
        (
            backup_keys(&bucket).await.len(),
            bucket.open_uploads().await
        ),
        (0, 0)
    );
}

/// A slow connection needs a longer timeout, because uploading four concurrent parts within 20 s
/// requires 13 Mbit/s.
#[tokio::test]
async fn slow_delayed_parts_are_retried_with_longer_timeout() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &DiskFixture::load("clean-3.5").blocks).await;
    create_store(&account).await;
    account
        .on_next("UploadPart")
        .always()
        .delay_response(Duration::from_secs(25))
        .await;

    let export = export_function(&account).start().await;
    let response = export
        .invoke_with_timeout(Duration::from_mins(15), json!({"snapshot": snapshot}))
        .await
        .unwrap();

    assert!(
        response["backup"].is_string() && account.calls("UploadPart").await.len() > 1,
        "{response:#}"
    );
}
