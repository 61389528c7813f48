//! Responses, errors and logs must not leak cluster data.

use scenarios::{DiskFixture, LocalAws};

use super::*;

/// Strings that identify the fixture's data: the prefix of every key, and part of the values.
const SECRETS: [&str; 2] = ["/registry", "Running Running"];

/// Asserts that the text contains no cluster data.
fn assert_no_secret(text: &str) {
    // A step deletes the keys under this prefix.
    let text = text.replace("/registry/masterleases/", "");
    for secret in SECRETS {
        assert!(
            !text.contains(secret),
            "{secret} should not appear in {text}"
        );
    }
}

#[tokio::test]
async fn cluster_data_is_absent_from_responses_and_logs() {
    let account = LocalAws::account();
    let disk = DiskFixture::load("clean-3.5");
    let is_on_disk = |secret: &str| {
        let mut blocks = disk.blocks.values();
        blocks.any(|block| {
            block
                .windows(secret.len())
                .any(|bytes| bytes == secret.as_bytes())
        })
    };
    assert!(
        SECRETS.into_iter().all(is_on_disk),
        "the fixture should contain every secret"
    );
    let snapshot = seed_single_member(&account, &disk.blocks).await;
    create_store(&account).await;
    let function = export_function(&account)
        .env("RUST_LOG", "debug")
        .start()
        .await;
    let exported = function
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap();
    let list = function
        .invoke(main_event(json!({"mode": "list"})))
        .await
        .unwrap();
    let restore = json!({"mode": "restore", "backup": exported["backup"], "allow_unknown_etcd_manager": true});
    let plan = function.invoke(main_event(restore)).await.unwrap();
    let applied = function.invoke(plan["apply"].clone()).await.unwrap();
    assert_eq!(applied["outcome"], "commanded", "{applied:#}");
    assert_no_secret(&json!([exported, list, plan, applied]).to_string());
    assert_no_secret(&function.logs().join("\n"));
}
