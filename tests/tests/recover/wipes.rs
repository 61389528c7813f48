//! The question that `recover` asks after etcd was wiped.

use std::time::Duration;

use scenarios::{DiskFixture, TestFunction};

use super::*;
use crate::backup::{hours_ago, scheduled_event};
use crate::lambda_console::single_node::events_with;

const BOTH: [&str; 2] = ["main", "events"];

fn old_etcd(member: &str) -> DiskFixture {
    DiskFixture::from_set("3.5-close-0", member)
}

async fn overwrite(plane: &ControlPlane<'_>, etcds: &[&str], disk: fn(&str) -> DiskFixture) {
    for etcd in etcds {
        for member in ALL_MEMBERS {
            let volume = plane.kops.volume(etcd, member);
            plane.overwrite(volume, &disk(member).blocks).await;
        }
    }
}

async fn wipe(plane: &ControlPlane<'_>, etcds: &[&str]) {
    overwrite(plane, etcds, |member| DiskFixture::for_member(member)).await;
}

/// Takes a backup, and another after each wipe of the listed etcd clusters. Returns the points.
async fn wipe_in_turn(plane: &ControlPlane<'_>, wipes: &[&[&str]]) -> Vec<Value> {
    let shell = plane.cli();
    let mut points = Vec::new();
    for wiped in [&[][..]].iter().chain(wipes) {
        wipe(plane, wiped).await;
        points.push(shell.run_json("backup").await["slot"].take());
        shell.run_json("verify --etcd-cluster main").await;
        shell.run_json("verify --etcd-cluster events").await;
        clock::skip(Duration::from_mins(10));
    }
    points
}

#[tokio::test]
async fn answer_covers_each_etcd_cluster_that_was_wiped_in_the_same_interval() {
    let (main, events) = (&BOTH[..1], &BOTH[1..]);
    for (wipes, expected) in [
        (&[&BOTH[..]][..], &[("main", 0), ("events", 0)]),
        (&[events, main], &[("main", 1), ("events", 0)]),
    ] {
        let account = LocalAws::account();
        let plane = cluster_with_old_etcds(&account).await;
        let points = wipe_in_turn(&plane, wipes).await;
        let recover = plane.recover_function().start().await;

        let asked = recover.invoke(json!({})).await.unwrap();

        let questions = asked["refusals"].as_array().unwrap();
        assert_eq!(questions.len(), wipes.len(), "{asked:#}");
        let mut planned = Vec::new();
        for question in questions {
            let mut pieces = question["advice"].as_array().unwrap().iter();
            let oldest = pieces.rfind(|it| it["do"]["recover"].is_object()).unwrap();
            let plan = recover
                .invoke(oldest["do"]["recover"].clone())
                .await
                .unwrap();
            assert_eq!(plan["outcome"], "planned", "{plan:#}");
            planned.extend(plan["etcd_clusters"].as_array().unwrap().clone());
        }
        planned.retain(|it| it["recovery_point"].is_string());
        for (etcd, index) in expected {
            let plan = planned.iter().find(|it| it["etcd_cluster"] == *etcd);
            assert_eq!(plan.unwrap()["recovery_point"], points[*index], "{etcd}");
        }
    }
}

/// Returns the points that an answer plans for `main` and `events`.
async fn planned_points(
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
    answer: Value,
) -> [Value; 2] {
    let is_manual = answer["mode"] == "plan";
    let function = if is_manual {
        TestFunction::plan().account(account)
    } else {
        plane.recover_function()
    };
    let plan = function.start().await.invoke(answer).await.unwrap();
    let parts = if is_manual {
        vec![plan.clone(), plan["also"][0].clone()]
    } else {
        assert_eq!(plan["outcome"], "planned", "{plan:#}");
        plan["etcd_clusters"].as_array().unwrap().clone()
    };
    BOTH.map(|etcd| {
        let part = parts.iter().find(|it| it["etcd_cluster"] == etcd);
        part.unwrap_or_else(|| panic!("{plan:#}"))["recovery_point"].clone()
    })
}

async fn cluster_with_old_etcds(account: &LocalAccount) -> ControlPlane<'_> {
    let cluster = KopsCluster::builder(CLUSTER).create(account).await;
    cluster.start_with_disks(old_etcd).await
}

#[tokio::test]
async fn time_within_a_new_etcd_asks_and_each_answer_plans_its_points() {
    for (wiped, earlier) in [
        (&BOTH[..], [0, 0]),
        (&BOTH[..1], [0, 1]),
        (&BOTH[1..], [1, 0]),
    ] {
        let account = LocalAws::account();
        let plane = cluster_with_old_etcds(&account).await;
        let points = wipe_in_turn(&plane, &[wiped, &[]]).await;
        let recover = plane.recover_function().start().await;
        let between = clock::now() - Duration::from_mins(15);
        let at = between.strftime("%F %R").to_string();

        let event = json!({"etcd_cluster": "main,events", "at": at, "replace": true});
        let asked = recover.invoke(event).await.unwrap();

        assert!(asked["apply"].is_null(), "{asked:#}");
        assert!(asked["recover"].is_null(), "{asked:#}");
        let answers = events_with(&asked["refusals"][0]["message"], "at");
        assert_eq!(answers.len(), 2, "{asked:#}");
        for (answer, expected) in answers.into_iter().zip([[1, 1], earlier]) {
            let expected = expected.map(|index| points[index].clone());
            assert_eq!(planned_points(&account, &plane, answer).await, expected);
        }
    }
}

#[tokio::test]
async fn full_hour_is_no_answer_after_waiting_for_its_unverified_point() {
    let account = LocalAws::account();
    let plane = cluster_with_old_etcds(&account).await;
    let before_wipe = wipe_in_turn(&plane, &[]).await.remove(0);
    wipe(&plane, &BOTH).await;
    clock::skip(Duration::from_hours(1));
    let hour = hours_ago(-1);
    account.keep_snapshots_pending().await;
    let backup = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;
    backup.invoke(scheduled_event(-1)).await.unwrap();
    let recover = plane.recover_function().start().await;
    let at = hour.trim_end_matches(":00Z");

    let event = json!({"etcd_cluster": "main,events", "at": at, "replace": true});
    let waiting = recover.invoke(event).await.unwrap();
    account.settle_snapshots().await;
    let again = events_with(&waiting["refusals"][0]["message"], "at").remove(0);
    let asked = recover.invoke(again).await.unwrap();

    assert!(asked["apply"].is_null(), "{asked:#}");
    let earlier = events_with(&asked["refusals"][0]["message"], "at").remove(1);
    let planned = planned_points(&account, &plane, earlier).await;
    assert_eq!(planned, [before_wipe.clone(), before_wipe]);
}

#[tokio::test]
async fn full_hour_after_two_wipes_has_an_answer_for_each_etcd() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let first_etcd = |member: &str| DiskFixture::from_set("3.5-skewed-1", member);
    let plane = cluster.start_with_disks(first_etcd).await;
    let mut points = wipe_in_turn(&plane, &[&BOTH]).await;
    // This etcd has the ID of the first, and a lower revision.
    overwrite(&plane, &BOTH, old_etcd).await;
    points.extend(wipe_in_turn(&plane, &[]).await);
    clock::skip(Duration::from_hours(1));
    let recover = plane.recover_function().start().await;
    let at = clock::now().strftime("%F %H:00").to_string();

    let event = json!({"etcd_cluster": "main,events", "at": at, "replace": true});
    let asked = recover.invoke(event).await.unwrap();

    assert!(asked["apply"].is_null(), "{asked:#}");
    let answers = events_with(&asked["refusals"][0]["message"], "at");
    assert_eq!(answers.len(), points.len(), "{asked:#}");
    for (answer, point) in answers.into_iter().zip(points.iter().rev()) {
        let planned = planned_points(&account, &plane, answer).await;
        assert_eq!(planned, [point.clone(), point.clone()]);
    }
}
