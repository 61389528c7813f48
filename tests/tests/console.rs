//! Tests the functions' responses to a CloudWatch dashboard. `make test-console` tests them in a
//! browser.

use scenarios::dashboard::View;
use scenarios::executions::STEP_TIMEOUT;
use scenarios::{KopsCluster, LocalAws, RunningFunction, TestFunction, events};
use serde_json::{Value, json};

use crate::recover::function::{invoke_expecting, plan_recovery, step_until_terminated};
use crate::recover::{assert_recover_succeeds, live_volumes, start_backed_up_cluster};

const CLUSTER: &str = "k8s.example.com";
const POINT: &str = "2026-11-23T02:00:00Z";

/// Invokes a function as a dashboard widget and returns the HTML.
async fn render(function: &RunningFunction, event: &Value) -> String {
    render_with_form(function, event, json!({})).await
}

/// Invokes a function as a dashboard widget with the given form fields, and returns the HTML.
async fn render_with_form(function: &RunningFunction, event: &Value, form: Value) -> String {
    let mut event = event.clone();
    event["widgetContext"] = json!({"theme": "dark", "forms": {"all": form}, "params": {}});
    let view = function.invoke(event).await.unwrap();
    view.as_str()
        .unwrap_or_else(|| panic!("the view should be a string: {view}"))
        .to_owned()
}

/// Returns the event sent by the button labeled `label`.
fn button_event(view: &str, label: &str) -> Value {
    let button = View(view.to_owned()).button(label);
    let button =
        button.unwrap_or_else(|| panic!("the view should have a `{label}` button: {view}"));
    button.event
}

#[tokio::test]
async fn dashboard_gets_html_and_other_callers_get_json() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    cluster.verified_point("main", POINT).await;
    let point = json!({"cluster": CLUSTER, "etcd_cluster": "main", "recovery_point": POINT});
    let plan = TestFunction::plan()
        .with_deployed_name("plan")
        .account(&account)
        .start()
        .await;
    let verify = TestFunction::named("verify")
        .with_deployed_name("verify")
        .account(&account)
        .start()
        .await;

    assert!(render(&plan, &point).await.contains("Not ready yet"));
    assert_eq!(
        plan.invoke(point.clone()).await.unwrap()["outcome"],
        "planned"
    );
    let apply = json!({"mode": "apply", "cluster": CLUSTER});
    assert!(
        render(&plan, &apply)
            .await
            .contains("function is read-only")
    );
    assert_eq!(
        plan.invoke(apply).await.unwrap_err().error_type,
        "InvalidRequest"
    );
    assert!(render(&verify, &point).await.contains("Back to the point"));
    assert_eq!(verify.invoke(point).await.unwrap()["outcome"], "verified");
    assert!(
        render(&verify, &json!({"snapshot": "snap-0123456789abcdef0"}))
            .await
            .contains("The request was not completed")
    );
}

#[tokio::test]
async fn partly_verified_point_shows_available_results() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    let snapshots = cluster.past_point("main", POINT).await;
    let verify = TestFunction::named("verify")
        .with_deployed_name("verify")
        .account(&account)
        .start()
        .await;
    let denied = account
        .fail_next("ListSnapshotBlocks")
        .on_snapshot(&snapshots["b"])
        .always();
    denied.with_error("AccessDeniedException", 403).await;

    let view = render(
        &verify,
        &json!({"cluster": CLUSTER, "etcd_cluster": "main", "recovery_point": POINT}),
    )
    .await;

    assert!(
        view.contains("1 of 3 snapshots were not verified"),
        "{view}"
    );
    for member in ["a", "c"] {
        assert!(
            view.contains(&format!("<td class=\"id\">{}</td>", snapshots[member])),
            "{member}: {view}"
        );
    }
    assert!(
        button_event(&view, "Try again")["recovery_point"] == POINT,
        "{view}"
    );
}

#[tokio::test]
async fn point_view_shows_snapshot_tags() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.verified_point("main", POINT).await;
    cluster.verified_point("main", "2026-11-23T01:00:00Z").await;
    let console = TestFunction::named("console")
        .with_deployed_name("console")
        .account(&account)
        .start()
        .await;

    let view = render(
        &console,
        &json!({"cluster": CLUSTER, "etcd_cluster": "main", "recovery_point": POINT}),
    )
    .await;

    assert_eq!(view.matches("'s snapshot</summary>").count(), 3, "{view}");
    assert!(view.contains("k8s.io/etcd/main=a/a,b,c"), "{view}");
}

#[tokio::test]
async fn restore_can_be_undone_without_its_response() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.verified_point("main", POINT).await;
    let before = account.volumes().await;
    let restore = TestFunction::named("restore")
        .with_deployed_name("restore")
        .account(&account)
        .start()
        .await;
    let event = json!({"cluster": CLUSTER, "etcd_cluster": "main", "recovery_point": POINT, "replace": true});
    let plan = restore.invoke(event).await.unwrap();
    let applied = restore.invoke(plan["apply"].clone()).await.unwrap();
    let console = TestFunction::named("console")
        .with_deployed_name("console")
        .account(&account)
        .start()
        .await;

    let view = render(
        &console,
        &json!({"cluster": CLUSTER, "etcd_cluster": "main"}),
    )
    .await;

    assert!(view.contains("Restored just now"), "{view}");
    let undo = button_event(&view, "Undo");
    assert_eq!(undo, applied["undo"]);
    assert!(
        render(&restore, &undo)
            .await
            .contains("has its old volumes again")
    );
    let after = account.volumes().await;
    assert!(
        before.iter().all(|old| after.contains(old)),
        "the original volumes should have their original tags"
    );
}

#[tokio::test]
async fn second_of_two_rollbacks_without_a_backup_can_be_undone() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).etcd(["main"]).single_node();
    let mut cluster = cluster.create(&account).await;
    let points = [POINT, "2026-11-23T01:00:00Z"];
    for point in points {
        cluster.verified_point("main", point).await;
    }
    cluster.destroy_volume("main", "a").await;
    let start = |name| {
        TestFunction::named(name)
            .with_deployed_name(name)
            .account(&account)
            .start()
    };
    let (restore, console) = (start("restore").await, start("console").await);
    let mut undo_events = Vec::new();
    for point in points {
        let event = json!({"cluster": CLUSTER, "recovery_point": point, "replace": true});
        let plan = restore.invoke(event).await.unwrap();
        let applied = restore.invoke(plan["apply"].clone()).await.unwrap();
        undo_events.push(applied["undo"].clone());
    }
    let [first, second] = undo_events.try_into().unwrap();

    let view = render(
        &console,
        &json!({"cluster": CLUSTER, "etcd_cluster": "main"}),
    )
    .await;
    assert_eq!(button_event(&view, "Undo"), second);
    let refusal = restore.invoke(first).await.unwrap_err();
    assert!(
        refusal
            .summary()
            .contains(second["volumes"]["a"].as_str().unwrap()),
        "the refusal should name the later restore's volume: {refusal}"
    );
    assert_eq!(restore.invoke(second).await.unwrap()["outcome"], "undone");
}

#[tokio::test]
async fn interrupted_restore_resumes_from_dashboard() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.verified_point("main", POINT).await;
    for member in ["a", "b", "c"] {
        cluster.destroy_volume("main", member).await;
    }
    let restore = TestFunction::named("restore")
        .with_deployed_name("restore")
        .account(&account)
        .start()
        .await;
    let plan = TestFunction::plan()
        .with_deployed_name("plan")
        .account(&account)
        .start()
        .await;
    let console = TestFunction::named("console")
        .with_deployed_name("console")
        .account(&account)
        .start()
        .await;
    let etcd_cluster = json!({"cluster": CLUSTER, "etcd_cluster": "main"});
    let first = button_event(&render(&plan, &etcd_cluster).await, "Apply this plan");
    account
        .fail_next("CreateVolume")
        .with_error("UnauthorizedOperation", 403)
        .await;
    let stopped = render(&restore, &first).await;
    assert!(
        stopped.contains("Stopped before completion")
            && button_event(&stopped, "Continue") == first,
        "{stopped}"
    );

    // The operator closed the dashboard, so start again from a fresh view.
    let resume = button_event(&render(&console, &etcd_cluster).await, "Continue");
    let apply = button_event(&render(&plan, &resume).await, "Apply this plan");
    assert_eq!(apply["id"], first["id"]);
    let done = render(&restore, &apply).await;

    assert!(done.contains("Restored: the volumes of main"), "{done}");
    let volumes = account.volumes().await;
    assert_eq!(
        volumes.len(),
        3,
        "each member should have one volume: {volumes:#?}"
    );
}

#[tokio::test]
async fn dashboard_shows_zone_outage() {
    let account = LocalAws::account();
    let plane = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await
        .start()
        .await;
    plane.set_zone_down("b", true).await;
    let console = TestFunction::named("console")
        .with_deployed_name("console")
        .account(&account)
        .start()
        .await;
    let view = render(&console, &json!({})).await;
    assert!(
        view.contains("Member impaired") && view.contains("eu-central-1b may be down"),
        "{view}"
    );
}

#[tokio::test]
async fn undoing_recovery_requires_typed_cluster_name() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let old_volumes = live_volumes(&plane).await;
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    let console = TestFunction::console_with_recover()
        .with_deployed_name("console")
        .account(&account)
        .start()
        .await;
    let recover = plane
        .recover_function()
        .with_deployed_name("recover")
        .start()
        .await;

    let view = render(
        &console,
        &json!({"cluster": CLUSTER, "etcd_cluster": "main"}),
    )
    .await;
    assert!(
        !view.contains(":function:etcd-volume-backup-restore"),
        "the view should not offer a manual undo: {view}"
    );
    let plan = render(&recover, &button_event(&view, "Undo the recovery")).await;
    let apply = button_event(&plan, "Start");
    render(&recover, &apply).await;
    assert!(account.executions().await.is_empty());

    // Send the call twice, because CloudWatch's user guide does not rule out that a widget repeats
    // a call.
    for _ in 0..2 {
        let view = render_with_form(&recover, &apply, json!({"typed_name": CLUSTER})).await;
        let [execution] = account.executions().await.try_into().unwrap();
        assert_eq!(
            button_event(&view, "Refresh")["follow"],
            execution["executionArn"]
        );
    }
    account
        .wait_for_execution()
        .await
        .finish(&recover, STEP_TIMEOUT)
        .await;
    assert_eq!(live_volumes(&plane).await, old_volumes);

    let invalid = json!({"follow": "no ARN"});
    assert_eq!(
        button_event(&render(&recover, &invalid).await, "Try again"),
        invalid
    );
}

#[tokio::test]
async fn dashboard_tracks_running_and_aborted_executions() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    let console = TestFunction::console_with_recover()
        .with_deployed_name("console")
        .account(&account)
        .start()
        .await;
    plane
        .change_groups("master-c", json!({"shutdown_seconds": 36_000}))
        .await;
    let recover = plane.recover_function().start().await;
    invoke_expecting(
        &recover,
        &plan_recovery(&recover, json!({"replace": true})).await,
        "started",
    )
    .await;
    let mut execution = account.wait_for_execution().await;
    step_until_terminated(&account, &mut execution, &recover).await;

    let view = render(&console, &json!({})).await;
    assert_eq!(
        button_event(&view, "Show progress")["follow"],
        execution.arn
    );
    assert!(!view.contains(">Recover</button>"), "{view}");

    account
        .fail_next("ListExecutions")
        .with_error("AccessDeniedException", 400)
        .await;
    let unknown = render(&console, &json!({})).await;
    assert!(!unknown.contains("No execution is running"), "{unknown}");

    execution.abort().await;
    let view = render(&console, &json!({})).await;
    assert!(view.contains("No execution is running"), "{view}");
    plan_recovery(&recover, button_event(&view, "Recover")).await;
}

#[tokio::test]
async fn lost_quorum_metric_is_emitted_only_on_success() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main", "events"]).await;
    let console = TestFunction::named("console")
        .account(&account)
        .start()
        .await;
    console.invoke(events::scheduled(POINT)).await.unwrap();
    account
        .fail_next("DescribeVolumeStatus")
        .with_error("UnauthorizedOperation", 403)
        .await;
    console.invoke(events::scheduled(POINT)).await.unwrap();
    plane.destroy_volumes("main", &["a", "b"]).await;
    plane.destroy_volumes("events", &["a"]).await;
    console.invoke(events::scheduled(POINT)).await.unwrap();
    account
        .fail_next("DescribeVolumes")
        .always()
        .with_error("UnauthorizedOperation", 403)
        .await;
    console.invoke(events::scheduled(POINT)).await.unwrap();
    assert_eq!(console.metric("QuorumsLost", &[]), [0.0, 1.0]);
    assert!(console.logs().iter().any(|line| line.contains("ERROR")));
}

#[tokio::test]
async fn buttons_keep_the_point_and_options() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.verified_point("main", POINT).await;
    let plan = TestFunction::plan()
        .with_deployed_name("plan")
        .account(&account)
        .start()
        .await;
    let verify = TestFunction::named("verify")
        .with_deployed_name("verify")
        .account(&account)
        .start()
        .await;

    let view = render(&plan, &json!({"cluster": CLUSTER, "size": 40})).await;
    let again = button_event(&view, "Plan again");
    assert_eq!(again["recovery_point"], POINT);
    assert_eq!(again["size"], 40);

    let event =
        json!({"cluster": CLUSTER, "etcd_cluster": "main", "recovery_point": POINT, "plan": again});
    let view = render(&verify, &event).await;
    assert_eq!(button_event(&view, "Continue the restore"), again);
}
