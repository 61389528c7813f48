//! A new etcd that has run for days is not rolled back without a question.

use etcd_backup_contract::humanize::format_utc;
use scenarios::LocalAws;
use serde_json::json;

use super::operator::summary;
use super::single_node::{DAY, NEW, OLD, SingleNode, events_with};
use super::*;

const BOTH: [&str; 2] = ["main", "events"];

/// Returns the first event for the new etcd's data, and the one for the earlier data.
#[track_caller]
fn answers(responses: &[Value]) -> [Value; 2] {
    let question = responses.last().unwrap();
    assert!(
        question["suggestion"]["message"].is_string(),
        "{responses:#?}"
    );
    let answers = events_with(&question["suggestion"]["message"], "cluster");
    let [first, .., last] = &answers[..] else {
        panic!("there should be two answers");
    };
    [first.clone(), last.clone()]
}

async fn replace_days_ago(site: &SingleNode<'_>, etcd: &str, days: i64) {
    site.add_verified_points(etcd, OLD, &[days * DAY + 1]).await;
    site.add_verified_points(etcd, NEW, &[days * DAY, 1]).await;
}

#[tokio::test]
async fn loss_of_events_leaves_a_running_new_main_alone() {
    for first in [json!({}), json!({"cluster": CLUSTER})] {
        let account = LocalAws::account();
        let mut site = SingleNode::create(&account, &BOTH).await;
        replace_days_ago(&site, "main", 3).await;
        site.add_verified_points("events", OLD, &[1]).await;
        site.cluster.attach("main", "a").await;
        site.cluster.destroy_volume("events", "a").await;

        let responses = site.follow(first).await;

        assert_eq!(site.restored_point("main").await, None);
        assert_eq!(site.restored_point("events").await, Some(hours_ago(1)));
        let plan = &responses[responses.len() - 2];
        assert!(summary(plan).contains("etcd main"), "{plan:#}");
    }
}

#[tokio::test]
async fn rollback_of_a_running_new_etcd_takes_a_question() {
    // Whoever names a time before the last point wants a rollback in either case.
    for (at, answer, age) in [(None, 1, 10 * DAY + 1), (Some(hours_ago(2)), 0, DAY)] {
        let account = LocalAws::account();
        let site = SingleNode::create(&account, &["main"]).await;
        replace_days_ago(&site, "main", 10).await;
        site.add_verified_points("main", NEW, &[DAY]).await;
        site.cluster.attach("main", "a").await;

        let rollback =
            json!({"cluster": CLUSTER, "etcd_cluster": "main", "at": at, "replace": true});
        let asked = site.follow(rollback).await;

        assert_eq!(site.restored_point("main").await, None);
        for warning in site.status().await["warnings"].as_array().unwrap() {
            assert_eq!(events_with(&warning["message"], "recovery_point"), [""; 0]);
        }
        let responses = site.follow(answers(&asked)[answer].clone()).await;
        assert_eq!(site.restored_point("main").await, Some(hours_ago(age)));
        // The point before the chosen one is of the same etcd.
        let before = format_utc(hours_ago(10 * DAY).parse().unwrap());
        assert!(age != DAY || summary(&responses[0]).contains(&before));
    }
}

#[tokio::test]
async fn first_answer_keeps_an_intact_new_etcd_without_a_rollback() {
    for is_running in [true, false] {
        let account = LocalAws::account();
        let site = SingleNode::create(&account, &["main"]).await;
        site.add_verified_points("main", OLD, &[31]).await;
        site.add_verified_points("main", NEW, &[30, 1]).await;
        if is_running {
            site.cluster.attach("main", "a").await;
        }
        let volumes = account.volumes().await;
        let rollback = json!({"cluster": CLUSTER, "etcd_cluster": "main", "replace": true});

        let asked = site.follow(rollback.clone()).await;
        let said = summary(asked.last().unwrap());
        assert!(said.contains("`accept_data`"), "{said}");
        let [keep, _] = answers(&asked);
        site.console.backup.invoke(keep).await.unwrap();

        assert_eq!(account.volumes().await, volumes);
        site.follow(rollback).await;
        assert_eq!(site.restored_point("main").await, Some(hours_ago(1)));
    }
}

#[tokio::test]
async fn wipe_of_both_etcd_clusters_takes_one_question_and_one_restore() {
    for (is_verified, is_events_lost) in [(true, false), (false, false), (true, true)] {
        let account = LocalAws::account();
        let mut site = SingleNode::create(&account, &BOTH).await;
        for etcd in BOTH {
            site.cluster.attach(etcd, "a").await;
            if is_verified {
                replace_days_ago(&site, etcd, 3).await;
            } else {
                site.add_points(etcd, OLD, &[3 * DAY + 1]).await;
                site.add_points(etcd, NEW, &[3 * DAY, 1]).await;
            }
        }
        if is_events_lost {
            account.detach(site.cluster.volume("events", "a")).await;
            site.cluster.destroy_volume("events", "a").await;
        }

        let [_, earlier] = answers(&site.follow(json!({})).await);
        let responses = site.follow(earlier).await;

        for etcd in BOTH {
            assert_eq!(
                site.restored_point(etcd).await,
                Some(hours_ago(3 * DAY + 1))
            );
        }
        let applies = responses.iter().filter(|it| it["undo"].is_object());
        assert_eq!(applies.count(), 1);
    }
}

#[tokio::test]
async fn etcd_clusters_that_were_wiped_on_different_days_get_a_question_each() {
    let account = LocalAws::account();
    let mut site = SingleNode::create(&account, &BOTH).await;
    for (etcd, days) in [("main", 3), ("events", 5)] {
        site.add_verified_points(etcd, OLD, &[6 * DAY]).await;
        replace_days_ago(&site, etcd, days).await;
        site.cluster.destroy_volume(etcd, "a").await;
    }

    let asked = site
        .follow(json!({"cluster": CLUSTER, "etcd_cluster": "events"}))
        .await;
    let [_, earlier] = answers(&asked);
    let [new, _] = answers(&site.follow(earlier).await);
    site.follow(new).await;

    assert_eq!(
        site.restored_point("events").await,
        Some(hours_ago(5 * DAY + 1))
    );
    assert_eq!(site.restored_point("main").await, Some(hours_ago(1)));
}

#[tokio::test]
async fn wipe_in_its_first_day_takes_no_question() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    site.add_verified_points("main", OLD, &[24]).await;
    site.add_verified_points("main", NEW, &[23, 1]).await;
    site.cluster.attach("main", "a").await;

    let responses = site.follow(json!({})).await;

    assert_eq!(site.alarms().await.len(), 1);
    assert_eq!(site.restored_point("main").await, Some(hours_ago(24)));
    let plan = &responses[responses.len() - 2];
    assert!(summary(plan).contains("accept_data"), "{plan:#}");
}

#[tokio::test]
async fn replacement_from_months_ago_changes_nothing() {
    let account = LocalAws::account();
    let mut site = SingleNode::create(&account, &["main"]).await;
    site.add_points("main", OLD, &[180 * DAY, 150 * DAY]).await;
    site.add_points("main", NEW, &[120 * DAY, 90 * DAY, 35 * DAY, 7 * DAY, 1])
        .await;
    site.cluster.destroy_volume("main", "a").await;

    site.follow(json!({})).await;

    assert_eq!(site.restored_point("main").await, Some(hours_ago(1)));
    assert_eq!(site.alarms().await, [""; 0]);
}

#[tokio::test]
async fn search_among_unverified_points_ends_before_the_question() {
    let account = LocalAws::account();
    let mut site = SingleNode::create(&account, &["main"]).await;
    site.add_points("main", OLD, &[4 * DAY, 3 * DAY + 2]).await;
    account.freeze_clock(&hours_ago(3 * DAY + 1)).await;
    site.cluster.replace("main", "a").await;
    account.reset_clock().await;
    site.add_points("main", NEW, &[72, 60, 48, 36, 24, 12, 1])
        .await;
    site.cluster.attach("main", "a").await;

    let responses = site.follow(json!({})).await;

    let [keep, earlier] = answers(&responses);
    assert_eq!(keep["accept_data"], true);
    assert_eq!(earlier["at"], hours_ago(3 * DAY + 2));
}

#[tokio::test]
async fn acceptance_without_verdicts_says_what_to_verify() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    site.add_points("main", OLD, &[9, 8]).await;
    site.add_points("main", NEW, &[7, 1]).await;
    let accept = json!({"cluster": CLUSTER, "etcd_cluster": "main", "accept_data": true});

    for _ in 0..2 {
        let error = site
            .console
            .backup
            .invoke(accept.clone())
            .await
            .unwrap_err();
        let advised = events_with(&json!(error.summary()), "recovery_point").pop();
        let verify = advised.unwrap_or_else(|| panic!("{error}"));
        site.console.verify.invoke(verify).await.unwrap();
    }

    site.console.backup.invoke(accept).await.unwrap();
}

#[tokio::test]
async fn wiped_main_and_lost_events_are_restored_together_to_their_own_points() {
    let account = LocalAws::account();
    let mut site = SingleNode::create(&account, &BOTH).await;
    site.add_verified_points("main", OLD, &[3]).await;
    site.add_verified_points("main", NEW, &[1]).await;
    site.add_verified_points("events", OLD, &[1]).await;
    site.cluster.destroy_volume("events", "a").await;

    let status = site.status().await;

    for hours in [3, 1] {
        let time = format_utc(hours_ago(hours).parse().unwrap());
        assert!(summary(&status).contains(&time), "{status:#}");
    }
    let step = &status["etcd_clusters"][0]["next_steps"][0];
    site.follow(events_with(step, "mode").remove(0)).await;
    assert_eq!(site.restored_point("main").await, Some(hours_ago(3)));
    assert_eq!(site.restored_point("events").await, Some(hours_ago(1)));
}

#[tokio::test]
async fn empty_point_is_not_called_the_last_before_a_second_wipe() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    let good = site.back_up_after(1, OLD).await;
    site.back_up_after(1, NEW).await;
    site.follow(json!({})).await;
    assert_eq!(site.restored_point("main").await.as_deref(), good.as_str());
    site.back_up_after(1, NEW).await;

    let dashboard = scenarios::dashboard::Dashboard::start(&account).await;
    let page = dashboard.open(CLUSTER, "main").await.text();

    let mut rows = page
        .lines()
        .filter(|row| row.contains("last point before etcd's data"));
    let time = &good.as_str().unwrap()[11..16];
    assert!(rows.next().unwrap().contains(time), "{page}");
    assert_eq!(rows.next(), None, "{page}");
}

#[tokio::test]
async fn joint_plan_beside_a_running_new_main_leads_to_the_plan_for_lost_events() {
    let account = LocalAws::account();
    let mut site = SingleNode::create(&account, &BOTH).await;
    for etcd in BOTH {
        site.add_verified_points(etcd, OLD, &[32]).await;
        site.add_verified_points(etcd, NEW, &[31, 1]).await;
    }
    site.cluster.destroy_volume("events", "a").await;

    let joint = json!({"cluster": CLUSTER, "etcd_cluster": "main,events"});
    let [new, _] = answers(&site.follow(joint).await);
    site.follow(new).await;

    assert_eq!(site.restored_point("events").await, Some(hours_ago(1)));
    assert_eq!(site.restored_point("main").await, None);
}
