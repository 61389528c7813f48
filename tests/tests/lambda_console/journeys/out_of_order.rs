//! Journeys in which the operator comes late, or takes the steps in another order.

use std::time::Duration;

use insta::assert_snapshot;
use scenarios::contract::has_warning;
use scenarios::dashboard::Dashboard;
use scenarios::{LocalAws, clock};
use serde_json::json;

use super::second_looks::{backed_up_node, rollback};
use super::test_tab::{BOTH, three_nodes, total_loss};
use crate::etcds::CLUSTER;
use crate::lambda_console::operator::summary;

#[tokio::test]
async fn question_about_survivors_follows_the_headline() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.scheduled_backup().await;
    for etcd in BOTH {
        journey.plane.destroy_volumes(etcd, &["a", "b"]).await;
    }
    journey.note("Only member c still has its volumes.");

    journey.send("plan", &json!({})).await;
    let dashboard = Dashboard::start(&account).await;
    let event = json!({"cluster": CLUSTER, "etcd_cluster": "main,events"});
    let question = dashboard.invoke("plan", &event).await;
    journey.show("plan on the dashboard", question).await;

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn plan_of_an_old_point_names_the_store_unless_a_time_was_asked_for() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    let at = clock::now().to_string();
    for etcd in BOTH {
        journey.plane.destroy_volumes(etcd, &["a"]).await;
    }
    let names_store = |plan: &_| summary(plan).contains("#if-etcd-manager-has-a-newer-backup");
    let newest = journey.send("plan", &json!({})).await["plan"].take();
    assert!(!names_store(&journey.send("plan", &newest).await));

    clock::skip(Duration::from_hours(72));

    let timed = json!({"cluster": CLUSTER, "etcd_cluster": "main,events", "at": at});
    let (late, timed) = (
        journey.send("plan", &newest).await,
        journey.send("plan", &timed).await,
    );
    assert!(
        names_store(&late) && !names_store(&timed),
        "{}",
        journey.transcript()
    );
}

#[tokio::test]
async fn status_after_an_apply_with_running_nodes() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    for etcd in BOTH {
        journey.plane.destroy_volumes(etcd, &["a"]).await;
    }
    let dashboard = Dashboard::start(&account).await;
    let event = json!({"cluster": CLUSTER, "etcd_cluster": "main,events"});
    let plan = dashboard.invoke("plan", &event).await;
    dashboard.click(&plan, "Apply this plan").await;
    journey.note("The operator has applied a restore without stopping the node, and reloads.");

    let page = dashboard.open(CLUSTER, "main").await;
    journey.show("open main", page).await;

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn point_is_planned_again_after_the_nodes_were_stopped() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    let dashboard = Dashboard::start(&account).await;
    let main = dashboard.open(CLUSTER, "main").await;
    let point = main
        .buttons()
        .into_iter()
        .find(|it| it.label.ends_with(" UTC"));
    let point = dashboard.click(&main, &point.unwrap().label).await;
    let plan = dashboard
        .click(&point, "Plan a manual restore of main")
        .await;
    journey.note("The operator has planned a restore from a point's page.");
    journey.stop_nodes().await;

    let question = journey.click(&dashboard, &plan, "Plan again").await;

    let rollback = question.button_starting_with("Plan a rollback").unwrap();
    let plan = dashboard.click(&question, &rollback.label).await;
    dashboard.click(&plan, "Apply this plan").await;
    let mut volumes = account.volumes().await.into_iter();
    assert!(volumes.any(|volume| volume.snapshot.is_some()));
    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn plan_between_the_stages_names_the_unfinished_restore() {
    let account = LocalAws::account();
    let (mut journey, _) = total_loss(&account).await;
    journey.stop_nodes().await;
    let event = json!({"cluster": CLUSTER, "etcd_cluster": "main,events"});
    let planned = journey.send("plan", &event).await;
    journey.send("restore", &planned["apply"]).await;
    journey.start_nodes().await;

    for event in [event, rollback("main,events"), rollback("main")] {
        let refused = journey.send("plan", &event).await;

        let id = planned["apply"]["id"].as_str().unwrap();
        assert!(summary(&refused).contains(id), "{}", summary(&refused));
        assert!(!has_warning(&refused, "VolumesNotAccepted", &[]));
    }
}

#[tokio::test]
async fn status_while_only_the_first_stage_runs() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.scheduled_backup().await;
    journey.stop_nodes().await;
    // Only `main` takes two stages, so the stopped node leaves a volume of `events` detached.
    let event = json!({"cluster": CLUSTER, "etcd_cluster": "main,events", "replace": true});
    let planned = journey.send("plan", &event).await;
    journey.send("restore", &planned["apply"]).await;
    journey.start_nodes().await;
    let waiting = planned["apply"]["stages"][1][0].as_str().unwrap();
    let stopped = json!({"min": 0, "desired": 0, "hook_seconds": 0, "shutdown_seconds": 0});
    journey
        .plane
        .change_groups(&format!("master-{waiting}"), stopped)
        .await;

    let status = journey.send("plan", &json!({})).await;

    assert!(
        status["etcd_clusters"]
            .to_string()
            .contains("aws autoscaling"),
        "{status:#}"
    );
    assert_snapshot!(summary(&status));
}

#[tokio::test]
async fn overview_with_one_survivor() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.scheduled_backup().await;
    for etcd in BOTH {
        journey.plane.destroy_volumes(etcd, &["b", "c"]).await;
    }

    let dashboard = Dashboard::start(&account).await;
    let overview = dashboard.invoke("console", &json!({})).await;
    journey.show("open the dashboard", overview).await;

    assert_snapshot!(journey.transcript());
}
