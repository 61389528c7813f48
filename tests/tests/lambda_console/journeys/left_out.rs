//! When the status offers to roll back an etcd cluster that a restore has left out.

use scenarios::LocalAws;
use serde_json::{Value, json};

use super::journey::Journey;
use super::second_looks::{backed_up_node, rollback};
use super::test_tab::three_nodes;
use crate::lambda_console::single_node::events_with;

/// Returns the etcd clusters whose rollback any step of the status offers.
async fn offered_rollbacks(journey: &mut Journey<'_>) -> Vec<Value> {
    let status = journey.send("plan", &json!({})).await;
    let statuses = status["etcd_clusters"].as_array().unwrap().iter();
    let steps = statuses.flat_map(|it| it["next_steps"].as_array().unwrap());
    let events = steps.flat_map(|step| events_with(step, "replace"));
    let mut names: Vec<Value> = events.map(|it| it["etcd_cluster"].clone()).collect();
    names.dedup();
    names
}

#[tokio::test]
async fn no_rollback_is_offered_once_the_restored_etcd_has_run() {
    for restored in [&["main", "events"][..], &["events"]] {
        let account = LocalAws::account();
        let mut journey = three_nodes(&account).await;
        journey.scheduled_backup().await;
        for name in restored {
            let planned = journey.send("plan", &rollback(name)).await;
            let applied = journey.follow_to_end(planned).await;
            assert_eq!(applied["outcome"], "applied", "{}", journey.transcript());
            journey.start_nodes().await;
        }
        journey.scheduled_backup().await;
        journey.stop_nodes().await;

        let offered = offered_rollbacks(&mut journey).await;
        assert!(offered.is_empty(), "{}", journey.transcript());
    }
}

#[tokio::test]
async fn backup_before_any_node_starts_does_not_change_what_is_left_out() {
    for (restored, left_out) in [(&["main", "events"][..], &[][..]), (&["events"], &["main"])] {
        let account = LocalAws::account();
        let mut journey = backed_up_node(&account).await;
        journey.stop_nodes().await;
        for name in restored {
            let planned = journey.send("plan", &rollback(name)).await;
            journey.follow(&planned).await;
        }
        journey.scheduled_backup().await;

        let offered = offered_rollbacks(&mut journey).await;
        assert_eq!(offered, left_out, "{}", journey.transcript());
    }
}
