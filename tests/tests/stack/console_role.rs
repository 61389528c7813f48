//! The role of `console`, which can only read. The buttons of the dashboard use the viewer's
//! rights.

use scenarios::tags::Tags;
use scenarios::{Function, Kops, LocalAws, Stack};
use serde_json::json;

use super::{CLUSTER, asked_to_look, is_exactly};

#[tokio::test]
async fn every_call_of_a_view_is_allowed_and_no_other_action_is() {
    let account = LocalAws::account();
    let mut cluster = Kops::cluster(CLUSTER).create(&account).await;
    cluster.verified_point("main", "2026-11-23T02:00:00Z").await;
    cluster.lose("main", "b").await;
    let console = Function::named("console").account(&account).start().await;
    account.forget_calls().await;
    for event in [
        json!({}),
        json!({"cluster": CLUSTER, "etcd_cluster": "main"}),
    ] {
        console.invoke(event).await.unwrap();
    }

    let questions = asked_to_look(&account, &Tags::new()).await;
    is_exactly(
        &Stack::with(&json!({"Clusters": CLUSTER})).role("ConsoleRole"),
        &questions,
        &[],
    );
}
