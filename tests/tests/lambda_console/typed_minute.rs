//! A time without seconds does not skip a point that was taken later in that minute.

use jiff::{SignedDuration, Timestamp};
use scenarios::cli::{LambdaApiStub, TestShell};
use scenarios::dashboard::Dashboard;
use scenarios::{DiskFixture, LocalAws, clock};
use serde_json::json;

use super::operator::summary;
use super::single_node::{OLD, SingleNode, events_with};
use super::*;
use crate::recover::function::invoke_expecting;
use crate::recover::{is_restored, start_backed_up_cluster};

pub(super) const ETCDS: [&str; 2] = ["main", "events"];

/// Adds a point on the hour and a pinned one at 49:21 past. Returns the pinned point, and its time
/// as an operator types it.
async fn add_pinned_point(site: &SingleNode<'_>) -> (String, String) {
    let hour: Timestamp = hours_ago(2).parse().unwrap();
    let pinned = hour + SignedDuration::from_secs(49 * 60 + 21);
    for etcd in ETCDS {
        site.add_verified_points(etcd, OLD, &[2]).await;
        let point = site.cluster.past_point(etcd, &pinned.to_string());
        let point = point.pinned().await;
        let blocks = DiskFixture::load(OLD).blocks;
        site.account.put_disk(&point["a"], &blocks).await;
    }
    (pinned.to_string(), pinned.strftime("%F %R").to_string())
}

pub(super) fn rollback(at: &str) -> Value {
    json!({"cluster": CLUSTER, "etcd_cluster": ETCDS.join(","), "at": at, "replace": true})
}

#[tokio::test]
async fn each_answer_restores_its_point_for_all_etcd_clusters() {
    for wants_pinned in [true, false] {
        let account = LocalAws::account();
        let site = SingleNode::create(&account, &ETCDS).await;
        let (pinned, minute) = add_pinned_point(&site).await;

        let responses = site.follow(rollback(&minute)).await;

        assert_eq!(site.restored_point("main").await, None, "{responses:#?}");
        let asked = responses.last().unwrap();
        assert!(asked["apply"].is_null());
        let answers = events_with(&asked["suggestion"]["message"], "cluster");
        let [later, earlier] = answers.try_into().unwrap();
        let (answer, expected) = if wants_pinned {
            (later, pinned)
        } else {
            (earlier, hours_ago(2))
        };
        site.follow(answer).await;
        for etcd in ETCDS {
            assert_eq!(site.restored_point(etcd).await.as_ref(), Some(&expected));
        }
    }
}

#[tokio::test]
async fn time_without_a_colon_is_asked_about_too() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &ETCDS).await;
    let (pinned, minute) = add_pinned_point(&site).await;

    let responses = site.follow(rollback(&minute.replace(':', ""))).await;

    assert_eq!(site.restored_point("main").await, None);
    let answers = events_with(&responses[0]["suggestion"]["message"], "cluster");
    site.follow(answers[0].clone()).await;
    assert_eq!(site.restored_point("main").await, Some(pinned));
}

#[tokio::test]
async fn verify_names_the_later_point_and_its_plan_asks() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &ETCDS).await;
    let (pinned, minute) = add_pinned_point(&site).await;
    let event = json!({"cluster": CLUSTER, "at": minute, "plan": {"replace": true}});

    let verified = site.console.verify.invoke(event).await.unwrap();
    let responses = site.follow(verified["plan"].clone()).await;

    assert_eq!(site.restored_point("main").await, None);
    assert_eq!(verified["recovery_point"], hours_ago(2));
    assert!(summary(&verified).contains(&format!("{minute}:21")));
    let other = events_with(&verified["warnings"][0]["message"], "cluster").remove(0);
    let other = site.console.verify.invoke(other).await.unwrap();
    assert_eq!(other["recovery_point"], pinned);

    let answers = events_with(&responses[0]["suggestion"]["message"], "cluster");
    site.follow(answers[0].clone()).await;
    assert_eq!(site.restored_point("main").await, Some(pinned));
}

#[tokio::test]
async fn dashboard_and_cli_ask_too_but_an_inspection_does_not() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &ETCDS).await;
    let (pinned, minute) = add_pinned_point(&site).await;

    let dashboard = Dashboard::start(&account).await;
    let view = dashboard.invoke("plan", &rollback(&minute)).await;
    let buttons = view.buttons();
    assert!(buttons.iter().any(|it| it.event["at"] == pinned));
    assert!(buttons.iter().all(|it| it.event["mode"] != "apply"));

    let shell = TestShell::new(&account).env("TZ", "UTC");
    let plan = format!("plan --replace --at {}", minute.replace(' ', "T"));
    let asked = shell.run(&plan).await;
    assert!(
        asked.text().contains(&format!("--at {pinned}")),
        "{asked:?}"
    );

    let inspection = json!({"cluster": CLUSTER, "at": minute, "cut_over": false});
    let planned = site.console.plan.invoke(inspection).await.unwrap();
    assert_eq!(planned["apply"]["recovery_point"], hours_ago(2));
}

#[tokio::test]
async fn recover_asks_in_the_function_and_the_cli() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let next_minute = 60 - clock::now().as_second().unsigned_abs() % 60;
    clock::skip(std::time::Duration::from_secs(600 + next_minute + 21));
    let minute = clock::now().strftime("%FT%RZ").to_string();
    let earlier = account.snapshots().await;
    shell.run_json("backup").await;
    plane.destroy_volumes("main", &["a", "b", "c"]).await;

    let function = plane.recover_function().start().await;
    let asked = invoke_expecting(&function, &json!({"at": minute}), "refused").await;
    let answers = events_with(&asked["refusals"][0]["message"], "at");
    let [later, before] = answers.try_into().unwrap();
    invoke_expecting(&function, &before, "planned").await;

    let stub = LambdaApiStub::serve([("etcd-volume-backup-recover", function)], json!({})).await;
    let remote = plane.cli().env("AWS_ENDPOINT_URL", &stub.url);
    let answer = format!("--at {}", later["at"].as_str().unwrap());
    for (shell, flags) in [(&remote, "--invoke --dry-run"), (&shell, "--yes")] {
        let asked = shell.run(&format!("recover --at {minute} {flags}")).await;
        assert!(asked.text().contains(&answer), "{asked:?}");
        assert!(!is_restored(&account, &plane, "main").await);
    }

    shell.run(&format!("recover {answer} --yes")).await;
    let volume = plane.live_volume("main", "a").await.unwrap();
    let source = account.volume(&volume).await.unwrap().snapshot.unwrap();
    assert!(earlier.iter().all(|snapshot| snapshot.id != source));
}
