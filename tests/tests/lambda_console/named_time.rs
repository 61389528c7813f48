//! A time within a new etcd that nobody has accepted is a question, however briefly that etcd ran.

use etcd_backup_contract::humanize::format_utc;
use jiff::{SignedDuration, Timestamp};
use scenarios::{DiskFixture, LocalAws};
use serde_json::json;

use super::operator::summary;
use super::single_node::{NEW, OLD, SingleNode, events_with};
use super::typed_minute::{ETCDS, rollback};
use super::*;

/// An etcd whose revision is below that of `OLD`, and above that of `NEW`.
const BETWEEN: &str = "aged-3.5";

/// Returns a time as an operator types it, this many minutes before the current hour.
fn typed(minutes_ago: i64) -> String {
    let hour: Timestamp = hours_ago(0).parse().unwrap();
    let time = hour - SignedDuration::from_mins(minutes_ago);
    time.strftime("%F %R").to_string()
}

impl SingleNode<'_> {
    /// Follows the summaries, which must end in a question. Returns its plan events, newest first.
    async fn expect_question(&self, event: Value) -> Vec<Value> {
        let volumes = self.account.volumes().await;
        let responses = self.follow(event).await;
        assert_eq!(self.account.volumes().await, volumes, "{responses:#?}");
        let asked = responses.last().unwrap();
        assert!(asked["apply"].is_null(), "{asked:#}");
        events_with(&asked["suggestion"]["message"], "at")
    }

    async fn restored_points(&self) -> [Option<String>; 2] {
        let main = self.restored_point("main").await;
        [main, self.restored_point("events").await]
    }
}

#[tokio::test]
async fn rollback_within_a_recreated_cluster_asks_and_each_answer_restores_its_data() {
    for (answer, age) in [(0, 2), (1, 8)] {
        let account = LocalAws::account();
        let mut site = SingleNode::create(&account, &ETCDS).await;
        for etcd in ETCDS {
            site.add_verified_points(etcd, OLD, &[9, 8]).await;
            account.freeze_clock(&hours_ago(7)).await;
            site.cluster.replace(etcd, "a").await;
            account.reset_clock().await;
            site.add_verified_points(etcd, NEW, &[6, 2, 1]).await;
        }
        site.cluster.attach_all().await;

        let answers = site.expect_question(rollback(&typed(90))).await;

        assert_eq!(answers.len(), 2);
        site.follow(answers[answer].clone()).await;
        let expected = Some(hours_ago(age));
        assert_eq!(site.restored_points().await, [expected.clone(), expected]);
    }
}

/// Types the last full hour after these wipes, and follows one answer for each age of its point.
async fn check_typed_hour(wipes: &[(&str, i64)], is_verified: bool, ages: &[i64]) {
    for (index, age) in ages.iter().enumerate() {
        let account = LocalAws::account();
        let site = SingleNode::create(&account, &ETCDS).await;
        for etcd in ETCDS {
            site.add_verified_points(etcd, OLD, &[4]).await;
            for (disk, age) in wipes {
                if is_verified {
                    site.add_verified_points(etcd, disk, &[*age]).await;
                } else {
                    site.add_points(etcd, disk, &[*age]).await;
                }
            }
        }
        site.cluster.attach_all().await;

        let answers = site.expect_question(rollback(&typed(60))).await;

        assert_eq!(answers.len(), ages.len());
        site.follow(answers[index].clone()).await;
        let expected = Some(hours_ago(*age));
        assert_eq!(site.restored_points().await, [expected.clone(), expected]);
    }
}

#[tokio::test]
async fn full_hour_after_a_wipe_is_no_answer() {
    check_typed_hour(&[(NEW, 1)], true, &[1, 4]).await;
}

#[tokio::test]
async fn full_hour_after_two_wipes_offers_each_etcd() {
    check_typed_hour(&[(BETWEEN, 2), (NEW, 1)], true, &[1, 2, 4]).await;
}

#[tokio::test]
async fn full_hour_is_no_answer_after_a_verification_has_revealed_the_wipe() {
    check_typed_hour(&[(OLD, 3), (NEW, 2), (NEW, 1)], false, &[1, 3]).await;
}

#[tokio::test]
async fn exact_time_of_a_new_etcd_is_planned_with_a_warning_in_the_summary() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    site.add_verified_points("main", OLD, &[2]).await;
    site.add_verified_points("main", NEW, &[1]).await;

    let event = json!({"cluster": CLUSTER, "at": hours_ago(1), "replace": true});
    let responses = site.follow(event).await;

    assert_eq!(site.restored_point("main").await, Some(hours_ago(1)));
    assert!(
        summary(&responses[0]).contains("may be empty"),
        "{responses:#?}"
    );
}

#[tokio::test]
async fn answer_keeps_the_time_of_a_part_that_was_not_wiped() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &ETCDS).await;
    site.add_verified_points("main", OLD, &[3]).await;
    site.add_verified_points("main", NEW, &[2, 1]).await;
    site.add_verified_points("events", OLD, &[3, 2, 1]).await;

    let earlier = site.expect_question(rollback(&typed(90))).await.remove(1);
    site.follow(earlier).await;

    let expected = [3, 2].map(|age| Some(hours_ago(age)));
    assert_eq!(site.restored_points().await, expected);
}

#[tokio::test]
async fn answer_keeps_the_time_of_a_lost_etcd_cluster_that_was_not_named() {
    let account = LocalAws::account();
    let mut site = SingleNode::create(&account, &ETCDS).await;
    site.add_verified_points("main", OLD, &[3]).await;
    site.add_verified_points("main", NEW, &[2, 1]).await;
    site.add_verified_points("events", OLD, &[3, 2, 1]).await;
    for etcd in ETCDS {
        site.cluster.destroy_volume(etcd, "a").await;
    }

    let event = json!({"cluster": CLUSTER, "at": typed(90)});
    let earlier = site.expect_question(event).await.remove(1);
    site.follow(earlier).await;

    let expected = [3, 2].map(|age| Some(hours_ago(age)));
    assert_eq!(site.restored_points().await, expected);
}

#[tokio::test]
async fn inherited_time_neither_asks_nor_chooses_a_new_etcd() {
    for (at, is_verified) in [
        (typed(60), true),
        (hours_ago(1), true),
        (hours_ago(1), false),
    ] {
        let account = LocalAws::account();
        let mut site = SingleNode::create(&account, &ETCDS).await;
        site.add_verified_points("main", OLD, &[3, 1]).await;
        site.add_verified_points("events", OLD, &[3]).await;
        if is_verified {
            site.add_verified_points("events", NEW, &[1]).await;
        } else {
            site.add_points("events", NEW, &[1]).await;
        }
        for etcd in ETCDS {
            site.cluster.destroy_volume(etcd, "a").await;
        }

        site.follow(json!({"cluster": CLUSTER, "at": at})).await;

        let expected = [1, 3].map(|age| Some(hours_ago(age)));
        assert_eq!(site.restored_points().await, expected, "{at}");
    }
}

#[tokio::test]
async fn answer_for_the_earlier_data_hints_at_no_point_before_it() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    site.add_verified_points("main", OLD, &[3]).await;
    let last_good = site.cluster.past_point("main", &hours_ago(2));
    let last_good = last_good.with_delay("a", SignedDuration::from_secs(23));
    let blocks = DiskFixture::load(OLD).blocks;
    account.put_disk(&last_good.await["a"], &blocks).await;
    site.add_verified_points("main", NEW, &[1]).await;
    let event = json!({"cluster": CLUSTER, "at": typed(30), "replace": true});

    let earlier = site.expect_question(event).await.remove(1);
    let responses = site.follow(earlier).await;

    assert_eq!(site.restored_point("main").await, Some(hours_ago(2)));
    let before = format_utc(hours_ago(3).parse().unwrap());
    for response in &responses {
        assert!(!summary(response).contains(&before), "{response:#}");
    }
}

#[tokio::test]
async fn minute_with_two_points_of_a_new_etcd_asks_about_that_etcd() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    site.add_verified_points("main", OLD, &[2]).await;
    site.add_verified_points("main", NEW, &[1]).await;
    let hour: Timestamp = hours_ago(1).parse().unwrap();
    let manual = (hour + SignedDuration::from_secs(30)).to_string();
    site.cluster.past_point("main", &manual).pinned().await;
    let event = json!({"cluster": CLUSTER, "at": typed(60), "replace": true});

    let answers = site.expect_question(event).await;

    let times: Vec<&str> = answers.iter().filter_map(|it| it["at"].as_str()).collect();
    assert_eq!(times, [1, 2].map(hours_ago));
}
