//! Tests a cluster that loses its volumes after its backups have failed for over a week.

use std::time::Duration;

use scenarios::control_plane::ControlPlane;
use scenarios::dashboard::Dashboard;
use scenarios::executions::STEP_TIMEOUT;
use scenarios::{LocalAccount, LocalAws, TestFunction, clock, events};
use serde_json::json;

use crate::etcds::{CLUSTER, POINT};
use crate::recover::{ALL_MEMBERS, assert_recover_succeeds, is_restored, start_backed_up_cluster};

async fn lose_volumes_after_nine_days(account: &LocalAccount) -> ControlPlane<'_> {
    let (plane, _) = start_backed_up_cluster(account, &["main", "events"]).await;
    clock::skip(Duration::from_hours(9 * 24));
    for etcd in ["main", "events"] {
        plane.destroy_volumes(etcd, &ALL_MEMBERS).await;
    }
    plane
}

async fn lost_quorums(account: &LocalAccount) -> Vec<f64> {
    let console = TestFunction::named("console").account(account);
    let console = console.start().await;
    console.invoke(events::scheduled(POINT)).await.unwrap();
    console.metric("QuorumsLost", &[])
}

#[tokio::test]
async fn cluster_with_groups_has_lost_quorum_and_is_recovered() {
    let account = LocalAws::account();
    let plane = lose_volumes_after_nine_days(&account).await;

    assert_eq!(lost_quorums(&account).await, [2.0]);
    let dashboard = Dashboard::start(&account).await;
    let overview = dashboard.invoke("console", &json!({})).await.text();
    assert!(overview.contains("Quorum lost"), "{overview}");
    let shell = plane.cli();
    assert_eq!(shell.run("status").await.code, 1);

    assert_recover_succeeds(&shell, "", "recovered").await;
    for etcd in ["main", "events"] {
        assert!(is_restored(&account, &plane, etcd).await);
    }
}

#[tokio::test]
async fn empty_event_and_readiness_checks_find_cluster_with_groups() {
    let account = LocalAws::account();
    let plane = lose_volumes_after_nine_days(&account).await;

    let plan = TestFunction::plan().account(&account).start().await;
    let listed = plan.invoke(json!({})).await.unwrap();
    let statuses = listed["etcd_clusters"].as_array().unwrap().iter();
    let needs: Vec<_> = statuses.map(|status| &status["need"]).collect();
    assert_eq!(needs, ["restore"; 2], "{listed:#}");

    let restore = TestFunction::named("restore").account(&account);
    for function in [restore, plane.recover_function()] {
        let function = function.start().await;
        let check = function.invoke_with_timeout(STEP_TIMEOUT, json!({"check": true}));
        let report = check.await.unwrap();
        assert_eq!(report["checked"].as_array().unwrap().len(), 2, "{report:#}");
    }
}

#[tokio::test]
async fn cluster_counts_as_deleted_if_the_groups_are_unknown_or_the_operator_says_so() {
    let account = LocalAws::account();
    let plane = lose_volumes_after_nine_days(&account).await;

    let lookup = account.fail_next("DescribeAutoScalingGroups").always();
    lookup.with_error("AccessDenied", 403).await;
    assert_eq!(lost_quorums(&account).await, [0.0]);
    account.clear_faults().await;

    let accept = format!("backup --cluster {CLUSTER} --accept-deletion");
    plane.cli().run_json(&accept).await;
    assert_eq!(lost_quorums(&account).await, [0.0]);
}
