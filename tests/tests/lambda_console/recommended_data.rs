//! An event that names no data gets an `apply` only for the recommended data.

use scenarios::LocalAws;
use serde_json::json;

use super::operator::Invocation;
use super::operator::summary;
use super::single_node::{DAY, NEW, OLD, SingleNode};
use super::*;

#[tokio::test]
async fn plan_after_a_wipe_and_a_loss_restores_the_good_point() {
    let account = LocalAws::account();
    let mut site = SingleNode::create(&account, &["main"]).await;
    site.add_verified_points("main", OLD, &[3]).await;
    site.add_verified_points("main", NEW, &[2, 1]).await;
    site.cluster.destroy_volume("main", "a").await;

    let planned = site
        .console
        .plan
        .invoke(json!({"cluster": CLUSTER}))
        .await
        .unwrap();
    site.console
        .restore
        .invoke(planned["apply"].clone())
        .await
        .unwrap();

    assert_eq!(site.restored_point("main").await, Some(hours_ago(3)));
}

#[tokio::test]
async fn open_question_has_no_apply_but_a_named_point_has() {
    let account = LocalAws::account();
    let mut site = SingleNode::create(&account, &["main"]).await;
    site.add_verified_points("main", OLD, &[2 * DAY + 1]).await;
    site.add_verified_points("main", NEW, &[2 * DAY, 1]).await;
    site.cluster.destroy_volume("main", "a").await;
    let plan = &site.console.plan;

    let asked = plan.invoke(json!({"cluster": CLUSTER})).await.unwrap();
    assert!(asked["apply"].is_null(), "{asked:#}");

    let named = json!({"cluster": CLUSTER, "recovery_point": hours_ago(1)});
    assert!(plan.invoke(named).await.unwrap()["apply"].is_object());
}

#[tokio::test]
async fn volume_without_its_tags_is_replaced_only_with_replace() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    site.add_verified_points("main", OLD, &[1]).await;
    let volume = site.cluster.get("main", "a");
    let keys: Vec<&str> = volume.tags.keys().map(String::as_str).collect();
    account.untag(&volume.id, &keys).await;

    let refused = site
        .console
        .plan
        .invoke(json!({"cluster": CLUSTER}))
        .await
        .unwrap();
    assert!(refused["apply"].is_null(), "{refused:#}");

    site.follow(json!({"cluster": CLUSTER, "replace": true}))
        .await;
    assert_eq!(site.restored_point("main").await, Some(hours_ago(1)));
}

#[tokio::test]
async fn time_that_was_probably_local_restores_nothing() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    site.add_verified_points("main", OLD, &[DAY + 1, 4, 1])
        .await;
    let ahead = scenarios::clock::now() + jiff::SignedDuration::from_mins(70);
    let rollback = |at: String| json!({"cluster": CLUSTER, "replace": true, "at": at});

    for at in [ahead.to_string(), ahead.strftime("%H:%M").to_string()] {
        let error = site
            .console
            .plan
            .invoke(rollback(at.clone()))
            .await
            .unwrap_err();
        assert!(error.error_message.contains("`2h ago`"), "{error:?}");
        let inspection = json!({"cluster": CLUSTER, "cut_over": false, "at": at});
        assert!(site.console.plan.invoke(inspection).await.unwrap()["apply"].is_object());
    }

    site.follow(rollback("2h ago".to_owned())).await;
    assert_eq!(site.restored_point("main").await, Some(hours_ago(4)));
}

#[tokio::test]
async fn denied_dry_run_stops_no_node_and_can_be_checked_again() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    site.add_verified_points("main", OLD, &[1]).await;
    let restore = &site.console.restore;
    let denial = account.fail_next("CreateVolume").always();
    denial.with_error("UnauthorizedOperation", 403).await;

    let event = json!({"mode": "plan", "cluster": CLUSTER, "replace": true});
    let denied = restore.invoke(event).await.unwrap();
    assert!(summary(&denied).starts_with("Not ready"), "{denied:#}");
    assert!(denied["apply"].is_object());
    assert_eq!(denied["next_steps"].as_array().unwrap().len(), 1);

    account.clear_faults().await;
    let again = Invocation::named_in(&denied).unwrap();
    assert_eq!(
        (again.function.as_str(), &again.event["mode"]),
        ("restore", &json!("plan"))
    );
    let ready = restore.invoke(again.event).await.unwrap();
    restore
        .invoke(Invocation::named_in(&ready).unwrap().event)
        .await
        .unwrap();
    assert_eq!(site.restored_point("main").await, Some(hours_ago(1)));
}
