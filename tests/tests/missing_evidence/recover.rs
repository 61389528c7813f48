//! An operator asks `recover` for a plan.

use serde_json::Value;

use super::situations::{Site, Situation};
use super::*;

/// How often the operator repeats an event whose plan waits for a snapshot.
const MAX_INVOCATIONS: usize = 2;
/// Long enough for the optional lookups to give up. Other calls are retried for minutes, which are
/// slow to simulate, and then end the plan as this timeout does.
const PLAN_TIMEOUT: Duration = Duration::from_secs(45);

async fn request_plan(site: &Site, event: Value) -> Offer {
    for _ in 0..MAX_INVOCATIONS {
        let invocation = site
            .recover
            .invoke_with_timeout(PLAN_TIMEOUT, event.clone());
        match invocation.await {
            Ok(response) if response["outcome"] == "waiting" => {}
            Ok(response) if response["apply"].is_object() => {
                let summary = response["summary"].as_str().unwrap();
                return site.restore(planned_data(site, &response), summary);
            }
            _ => break,
        }
    }
    Offer::default()
}

fn planned_data(site: &Site, plan: &Value) -> BTreeMap<String, String> {
    let mut data = BTreeMap::new();
    for etcd in plan["etcd_clusters"].as_array().unwrap() {
        let source = match &etcd["continued_from"][0] {
            Value::String(survivor) => format!("member {survivor}"),
            _ => site.name_point(&etcd["recovery_point"]),
        };
        data.insert(etcd["etcd_cluster"].as_str().unwrap().to_owned(), source);
    }
    data
}

/// Returns the data that is offered without a fault, for each etcd cluster.
async fn recover_with_each_fault(situation: Situation) -> Vec<String> {
    let mut site = Site::create(situation).await;
    let offer = fail_each_action(async |fault| {
        site.reset().await;
        let operator = request_plan(&site, situation.first_event());
        attempt(&site.account, fault, operator).await
    });
    offer.await.data.into_values().collect()
}

#[tokio::test]
async fn slow_no_fault_gives_up_a_survivor() {
    let offered = recover_with_each_fault(Situation::Survivor).await;
    assert_eq!(offered, ["member c"]);
}

#[tokio::test]
async fn slow_no_fault_gives_up_a_duplicate_volume() {
    let offered = recover_with_each_fault(Situation::DuplicateVolume).await;
    assert!(offered.is_empty());
}

#[tokio::test]
async fn slow_no_fault_skips_a_pending_point() {
    let offered = recover_with_each_fault(Situation::PendingPoint).await;
    assert!(offered.is_empty());
}

#[tokio::test]
async fn slow_no_fault_keeps_the_etcd_after_a_wipe() {
    assert!(recover_with_each_fault(Situation::Wipe).await.is_empty());
}

#[tokio::test]
async fn slow_no_fault_hides_a_zone_outage() {
    let offered = recover_with_each_fault(Situation::ZoneOutage(&["a"])).await;
    assert!(offered.is_empty());
}
