//! Tests the read-only IAM role of the `plan` function.

use scenarios::tags::TagMap;
use scenarios::{LocalAws, TemplateStack, TestFunction};
use serde_json::json;

use super::{
    CLUSTER, KMS_KEY, STORE_KMS_KEY, assert_least_privilege, read_only_requests, stack_with_store,
    standby_plan_requests, unencrypted_cluster,
};

#[tokio::test]
async fn plan_role_has_least_privilege() {
    let account = LocalAws::account();
    let mut cluster = unencrypted_cluster(&account, &["main", "events"]).await;
    let point = cluster.verified_point("main", "2026-11-23T02:00:00Z").await;
    cluster
        .verified_point("events", "2026-11-23T02:00:00Z")
        .await;
    cluster.destroy_volume("events", "b").await;
    // A plan reads the status of this node.
    cluster.launch_node("eu-central-1a").await;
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

    let mut requests = read_only_requests(&account, &TagMap::new()).await;
    requests.extend(standby_plan_requests(TestFunction::plan()).await);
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
