//! `replace` for one member's snapshot does not roll back a working quorum without a question.

use scenarios::LocalAws;
use serde_json::json;

use super::single_node::{SingleNode, events_with};
use super::*;

#[tokio::test]
async fn quorum_is_rolled_back_only_by_the_answer_that_says_so() {
    for is_lost in [true, false] {
        let account = LocalAws::account();
        account.freeze_clock(&hours_ago(2)).await;
        let builder = KopsCluster::builder(CLUSTER).etcd(["main"]);
        let mut cluster = builder.create(&account).await;
        account.reset_clock().await;
        let point = cluster.verified_point("main", &hours_ago(1)).await;
        if is_lost {
            cluster.destroy_volume("main", "a").await;
        }
        start_nodes(&account).await;
        let site = SingleNode {
            account: &account,
            cluster,
            console: LambdaConsole::start(&account).await,
        };
        let before = account.volumes().await;

        let request = json!({"snapshot_id": point["a"], "replace": true});
        let responses = site.follow(request).await;

        assert_eq!(account.volumes().await, before, "{responses:#?}");
        let asked = responses.last().unwrap();
        let mut answers = events_with(&asked["suggestion"]["message"], "cluster");
        site.follow(answers.pop().unwrap()).await;
        assert_eq!(site.restored_point("main").await, Some(hours_ago(1)));
    }
}
