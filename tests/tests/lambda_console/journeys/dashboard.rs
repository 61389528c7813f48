//! Journeys on the dashboard. `[[Label]]` is a prominent button, `[Label]` an ordinary one, and
//! `<Label>` a link.

use insta::assert_snapshot;
use scenarios::LocalAws;
use scenarios::dashboard::Dashboard;
use serde_json::json;

use super::test_tab::{three_nodes, total_loss};

#[tokio::test]
async fn rehearsal() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.scheduled_backup().await;
    let dashboard = Dashboard::start(&account).await;
    journey.note("The cluster is healthy.");

    let overview = dashboard.invoke("console", &json!({})).await;
    let overview = journey.show("open the dashboard", overview).await;
    let main = journey.click(&dashboard, &overview, "main").await;
    let mut buttons = main.buttons().into_iter();
    let point = buttons.find(|it| it.label.ends_with(" UTC"));
    let point = journey
        .click(&dashboard, &main, &point.unwrap().label)
        .await;
    let plan = journey
        .click(&dashboard, &point, "Plan a manual restore")
        .await;
    let mut buttons = plan.buttons().into_iter();
    let rollback = buttons.find(|it| it.event["replace"] == true).unwrap();
    journey.click(&dashboard, &plan, &rollback.label).await;

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn total_loss_with_two_stages() {
    let account = LocalAws::account();
    let (mut journey, _) = total_loss(&account).await;
    let dashboard = Dashboard::start(&account).await;

    let overview = dashboard.invoke("console", &json!({})).await;
    let overview = journey.show("open the dashboard", overview).await;
    let main = journey.click(&dashboard, &overview, "main").await;
    let plan = journey
        .click(&dashboard, &main, "Plan a manual restore")
        .await;
    let plan = journey
        .click(&dashboard, &plan, "Check policies with a dry run")
        .await;
    journey.stop_nodes().await;
    let first_stage = journey.click(&dashboard, &plan, "Apply this plan").await;
    journey.start_nodes().await;
    let restored = journey.click(&dashboard, &first_stage, "Next stage").await;
    journey.wait_for_attachments().await;
    journey
        .click(&dashboard, &restored, "All etcd clusters")
        .await;

    assert_snapshot!(journey.transcript());
}
