//! Journeys on the dashboard. `[[Label]]` is a prominent button, `[Label]` an ordinary one, and
//! `<Label>` a link.

use insta::assert_snapshot;
use scenarios::dashboard::Dashboard;
use scenarios::{DiskFixture, LocalAws};
use serde_json::json;

use super::second_looks::{backed_up_node, rollback};
use super::test_tab::{BOTH, three_nodes, total_loss, wipe};
use crate::etcds::CLUSTER;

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
        .click(&dashboard, &point, "Plan a manual restore of main")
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
        .click(
            &dashboard,
            &main,
            "Plan a manual restore of main and events",
        )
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

#[tokio::test]
async fn reloads_around_a_rollback_of_main_and_its_undo() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    let dashboard = Dashboard::start(&account).await;
    journey.note("The operator has planned a rollback of main.");
    journey.stop_nodes().await;
    let overview = dashboard.invoke("console", &json!({})).await;
    journey.show("reload the overview", overview).await;

    let plan = dashboard.invoke("plan", &rollback("main")).await;
    dashboard.click(&plan, "Apply this plan").await;
    let overview = dashboard.invoke("console", &json!({})).await;
    journey.show("apply, and reload", overview).await;

    journey.start_nodes().await;
    let page = dashboard.open(CLUSTER, "main").await;
    let refusal = journey.click(&dashboard, &page, "Undo").await.text();

    let stop = "master-a.masters.k8s.example.com --min-size 0 --desired-capacity 0";
    assert!(refusal.contains(stop), "{refusal}");
    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn only_the_point_before_two_wipes_is_shown_as_good() {
    let account = LocalAws::account();
    let mut journey = wipe(&account).await;
    for disk in ["segments-3.5", "clean-3.5"] {
        let blocks = DiskFixture::load(disk).blocks;
        for volume in journey.plane.kops.volumes() {
            journey.plane.overwrite(&volume.id, &blocks).await;
        }
        journey.scheduled_backup().await;
    }
    let dashboard = Dashboard::start(&account).await;

    let page = dashboard.open(CLUSTER, "main").await.text();

    let rows: Vec<&str> = page.lines().filter(|it| it.contains(" UTC> | ")).collect();
    let states = rows.iter().filter_map(|row| row.split(" | ").nth(1));
    let states: Vec<&str> = states.collect();
    let replaced = "replaced data";
    assert_eq!(states, [replaced, replaced, replaced, "verified"]);
    for row in &rows {
        assert_eq!(
            row.contains("last point before"),
            !row.contains(replaced),
            "{row}"
        );
    }
}

#[tokio::test]
async fn point_is_planned_while_members_are_lost() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.scheduled_backup().await;
    let dashboard = Dashboard::start(&account).await;
    let main = dashboard.open(CLUSTER, "main").await;
    let mut buttons = main.buttons().into_iter();
    let point = buttons.find(|it| it.label.ends_with(" UTC")).unwrap();
    let point = dashboard.click(&main, &point.label).await;

    for lost in ["a", "b"] {
        for etcd in BOTH {
            journey.plane.destroy_volumes(etcd, &[lost]).await;
        }
        let plan = dashboard
            .click(&point, "Plan a manual restore of main")
            .await;

        let mut replacing = plan.buttons();
        replacing.retain(|it| it.event.to_string().contains(r#""replace":true"#));
        assert_ne!(replacing, [], "{}", plan.text());
        for button in replacing {
            assert!(button.label.contains("discards"), "{}", plan.text());
        }
    }
}
