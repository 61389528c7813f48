//! An operator follows the summaries of `plan`, up to the first step that changes anything.

use serde_json::Value;

use super::situations::{Site, Situation};
use super::*;
use crate::lambda_console::operator::{Invocation, MAX_INVOCATIONS, summary};

async fn follow_summaries(site: &Site, first: Value) -> Offer {
    let mut event = first;
    for _ in 0..MAX_INVOCATIONS {
        let Ok(response) = site.plan.invoke_with_timeout(FUNCTION_TIMEOUT, event).await else {
            return Offer::default();
        };
        let Some(next) = Invocation::named_in(&response) else {
            return Offer::default();
        };
        let summary = summary(&response);
        if next.function == "restore" || summary.contains("to stop the control-plane nodes") {
            return site.restore(restored_members(site, &response), summary);
        }
        assert_eq!(next.function, "plan", "all points should be verified");
        event = next.event;
    }
    panic!("the summaries should end");
}

fn restored_members(site: &Site, plan: &Value) -> BTreeMap<String, String> {
    let point = site.name_point(&plan["recovery_point"]);
    let members = plan["members"].as_array().unwrap().iter();
    let restored = members.filter(|it| it["snapshot"].is_string());
    restored
        .map(|it| (it["member"].as_str().unwrap().to_owned(), point.clone()))
        .collect()
}

/// Returns the data that is offered without a fault, for each member.
async fn plan_with_each_fault(situation: Situation) -> Vec<String> {
    let mut site = Site::create(situation).await;
    let offer = fail_each_action(async |fault| {
        site.reset().await;
        let operator = follow_summaries(&site, situation.first_event());
        attempt(&site.account, fault, operator).await
    });
    offer.await.data.into_values().collect()
}

#[tokio::test]
async fn slow_no_fault_gives_up_a_survivor() {
    assert!(plan_with_each_fault(Situation::Survivor).await.is_empty());
}

#[tokio::test]
async fn slow_no_fault_gives_up_a_duplicate_volume() {
    let offered = plan_with_each_fault(Situation::DuplicateVolume).await;
    assert!(offered.is_empty());
}

#[tokio::test]
async fn slow_no_fault_skips_a_pending_point() {
    let offered = plan_with_each_fault(Situation::PendingPoint).await;
    assert!(offered.is_empty());
}

#[tokio::test]
async fn slow_no_fault_restores_the_etcd_after_a_wipe() {
    let offered = plan_with_each_fault(Situation::Wipe).await;
    assert_eq!(offered, ["point 1"; 3]);
}

#[tokio::test]
async fn slow_no_fault_hides_a_zone_outage() {
    let offered = plan_with_each_fault(Situation::ZoneOutage(&["a"])).await;
    assert_eq!(offered, ["point 1"; 2]);
}

#[tokio::test]
async fn slow_no_fault_stops_the_last_node_outside_an_outage() {
    let offered = plan_with_each_fault(Situation::ZoneOutage(&["a", "b"])).await;
    assert!(offered.is_empty());
}
