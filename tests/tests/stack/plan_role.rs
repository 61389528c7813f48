//! Tests the read-only IAM role of the `plan` function.

use scenarios::tags::TagMap;
use scenarios::{KopsCluster, LocalAws, TemplateStack, TestFunction};
use serde_json::json;

use super::{
    CLUSTER, KMS_KEY, STORE_KMS_KEY, assert_least_privilege, read_only_requests, stack_with_store,
};

#[tokio::test]
async fn plan_role_has_least_privilege() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let point = cluster.verified_point("main", "2026-11-23T02:00:00Z").await;
    cluster
        .verified_point("events", "2026-11-23T02:00:00Z")
        .await;
    cluster.destroy_volume("events", "b").await;
    super::enable_encryption_after_backups(&account).await;
    let plan = TestFunction::plan().account(&account).start().await;
    account.clear_calls().await;
    for event in [
        json!({}),
        json!({"cluster": CLUSTER, "etcd_cluster": "main", "replace": true}),
        json!({"cluster": CLUSTER, "etcd_cluster": "main", "cut_over": false}),
        json!({"cluster": CLUSTER, "etcd_cluster": "events"}),
        json!({"snapshot": point["a"]}),
    ] {
        plan.invoke(event.clone())
            .await
            .unwrap_or_else(|error| panic!("{event}: {error}"));
    }

    let requests = read_only_requests(&account, &TagMap::new()).await;
    let full_stack = stack_with_store(
        json!({"KmsKeyArns": KMS_KEY, "StoreKmsKeyArn": STORE_KMS_KEY, "ForeignSnapshots": "any"}),
    );
    for stack in [
        full_stack,
        TemplateStack::with_parameters(&json!({"Clusters": CLUSTER})),
    ] {
        assert_least_privilege(&stack.role("PlanRole"), &requests, &[]);
    }
}
