//! Incidents in which the hourly backup sees a state that does not last.

use std::time::Duration;

use scenarios::dashboard::Dashboard;
use scenarios::{LocalAws, clock, events};
use serde_json::{Value, json};

use super::ledger::Writes;
use super::procedure::follow_plans;
use super::site::Site;
use crate::etcds::CLUSTER;
use crate::lambda_console::operator::summary;
use crate::lambda_console::single_node::events_with;
use crate::recover::ALL_MEMBERS;

fn rollback(at: &str) -> Value {
    json!({"cluster": CLUSTER, "etcd_cluster": "main", "at": at, "replace": true})
}

impl Site<'_> {
    /// Stops the nodes, and restores what the summaries lead to. Returns the first stage's response.
    async fn restore_from(&self, event: Value) -> Value {
        self.stop_nodes().await;
        let planned = follow_plans(self, event).await.unwrap();
        self.finish(&planned["apply"]).await
    }

    async fn finish(&self, apply: &Value) -> Value {
        let applied = self.restore.invoke(apply.clone()).await.unwrap();
        self.start_nodes().await;
        if applied["then"].is_object() {
            self.restore.invoke(applied["then"].clone()).await.unwrap();
        }
        applied
    }

    async fn has_point(&self, time: &str) -> bool {
        let snapshots = self.account.snapshots().await;
        let mut slots = snapshots
            .iter()
            .map(|it| &it.tags["etcd-backup/recovery-point"]);
        slots.any(|slot| slot == time)
    }
}

#[tokio::test]
async fn resumed_rollback_stays_in_force_once_the_old_volumes_are_deleted() {
    for action in ["CreateTags", "DeleteTags"] {
        let account = LocalAws::account();
        let site = Site::start(&account).await;
        let good = site.write_and_back_up("good").await;
        site.write("bad").await;
        let old_volumes = site.live_volumes().await;
        site.stop_nodes().await;
        let planned = follow_plans(&site, rollback(&good)).await.unwrap();
        let denial = account.fail_next(action).times(u32::MAX);
        denial.with_error("UnauthorizedOperation", 403).await;
        let apply = &planned["apply"];
        site.restore.invoke(apply.clone()).await.unwrap_err();
        account.clear_faults().await;

        clock::skip(Duration::from_hours(1));
        site.back_up().await;
        site.finish(apply).await;
        for volume in &old_volumes {
            account.delete_volume(volume).await;
        }
        site.write_and_back_up("new").await;

        let status = site.plan.invoke(json!({})).await.unwrap();
        assert_eq!(status["etcd_clusters"][0]["need"], "nothing", "{status:#}");
        site.plane.destroy_volumes("main", &ALL_MEMBERS).await;
        let planned = follow_plans(&site, json!({})).await.unwrap();
        assert_eq!(site.planned_writes(&planned), Writes::from(["good", "new"]));
    }
}

#[tokio::test]
async fn retried_backup_does_not_turn_a_resumed_rollback_into_a_wipe() {
    let account = LocalAws::account();
    let site = Site::start(&account).await;
    let good = site.write_and_back_up("good").await;
    site.write("bad").await;
    site.stop_nodes().await;
    let planned = follow_plans(&site, rollback(&good)).await.unwrap();
    let denial = account.fail_next("CreateTags").always();
    denial.with_error("UnauthorizedOperation", 403).await;
    let apply = &planned["apply"];
    site.restore.invoke(apply.clone()).await.unwrap_err();
    account.clear_faults().await;
    clock::skip(Duration::from_hours(1));

    let scheduled = site.back_up().await;
    clock::skip(Duration::from_mins(1));
    site.back_up_manually().await;
    site.finish(apply).await;
    site.retry(&scheduled).await;
    site.write_and_back_up("new").await;

    let status = site.plan.invoke(json!({})).await.unwrap();
    assert_eq!(status["etcd_clusters"][0]["need"], "nothing", "{status:#}");
    site.plane.destroy_volumes("main", &ALL_MEMBERS).await;
    let planned = follow_plans(&site, json!({})).await.unwrap();
    assert_eq!(site.planned_writes(&planned), Writes::from(["good", "new"]));
}

#[tokio::test]
async fn retried_backup_does_not_shorten_the_lag_of_a_stopped_cluster() {
    let account = LocalAws::account();
    let site = Site::start(&account).await;
    let expires_next = site.write_and_back_up("first").await;
    site.write_and_back_up("second").await;
    site.write_and_back_up("third").await;
    site.stop_nodes().await;

    for _ in 0..2 {
        clock::skip(Duration::from_hours(1));
        let point = site.back_up().await;
        site.retry(&point).await;
    }

    assert!(site.has_point(&expires_next).await);
}

#[tokio::test]
async fn restored_point_is_held_if_no_snapshot_shows_the_blank_volumes() {
    let account = LocalAws::account();
    let site = Site::start(&account).await;
    let expired = site.write_and_back_up("good").await;
    site.write_and_back_up("bad").await;
    site.write_and_back_up("worse").await;
    site.restore_from(rollback(&expired)).await;
    site.plane.destroy_volumes("main", &ALL_MEMBERS).await;
    site.plane.kops_update().await;
    let denial = account.fail_next("CreateSnapshot").always();
    denial.with_error("UnauthorizedOperation", 403).await;
    clock::skip(Duration::from_hours(1));
    let tick = events::scheduled(&clock::now().to_string());
    site.backup.invoke(tick).await.unwrap_err();
    account.clear_faults().await;

    site.restore_from(json!({})).await;
    site.write_and_back_up("new").await;

    assert!(site.has_point(&expired).await);
}

#[tokio::test]
async fn last_snapshot_of_a_lost_survivor_is_named_and_stays_for_thirty_days() {
    let account = LocalAws::account();
    let site = Site::start(&account).await;
    site.write_and_back_up("first").await;
    site.plane.destroy_volumes("main", &["b", "c"]).await;
    let partial = site.write_and_back_up("last").await;
    let point = json!({"cluster": CLUSTER, "recovery_point": partial});
    let verified = site.verify.invoke(point).await.unwrap();
    site.plane.destroy_volumes("main", &["a"]).await;

    for event in [json!({}), verified["plan"].clone()] {
        let response = site.plan.invoke(event).await.unwrap();
        assert!(summary(&response).contains("`export`"), "{response:#}");
    }

    site.restore_from(json!({})).await;
    for (days, is_kept) in [(29, true), (1, false)] {
        clock::skip(Duration::from_hours(days * 24));
        site.write_and_back_up("new").await;
        site.write_and_back_up("newer").await;
        assert_eq!(site.has_point(&partial).await, is_kept);
    }
}

#[tokio::test]
async fn survivor_with_an_etcd_of_its_own_hides_no_point_of_its_lost_peers() {
    let account = LocalAws::account();
    let site = Site::start(&account).await;
    site.write_and_back_up("first").await;
    site.plane.set_stalled_members(&["main/a"]).await;
    site.wipe(&["a"]).await;
    site.write_and_back_up("second").await;
    site.write_and_back_up("third").await;
    site.plane.destroy_volumes("main", &["b", "c"]).await;
    let all = Writes::from(["first", "second", "third"]);

    let planned = follow_plans(&site, json!({})).await.unwrap();
    assert_eq!(site.planned_writes(&planned), all);

    let recover = site.plane.recover_function().start().await;
    let recovery = recover.invoke(json!({})).await.unwrap();
    assert!(recovery["apply"].is_null(), "{recovery:#}");
    let manual = events_with(&recovery["refusals"][0]["message"], "members").remove(0);
    let planned = follow_plans(&site, manual).await.unwrap();
    assert_eq!(site.planned_writes(&planned), all);
}

#[tokio::test]
async fn undone_volume_that_is_tagged_again_is_not_preferred() {
    for keeps_other_tags in [true, false] {
        let account = LocalAws::account();
        let site = Site::start(&account).await;
        let point = site.write_and_back_up("first").await;
        let applied = site.restore_from(rollback(&point)).await;
        site.write_and_back_up("undone").await;
        let undone = site.live_volumes().await.remove(0);
        site.stop_nodes().await;
        site.restore.invoke(applied["undo"].clone()).await.unwrap();
        site.start_nodes().await;
        let live = site.live_volumes().await.remove(0);

        // Terraform removes the tags that it does not know, unless `ignore_tags` covers them.
        if !keeps_other_tags {
            let tags = account.volume(&undone).await.unwrap().tags;
            let keys: Vec<&str> = tags.keys().map(String::as_str).collect();
            account.untag(&undone, &keys).await;
        }
        let kops_tags = &site.plane.kops.get("main", "a").tags;
        account.tag(&undone, kops_tags).await;

        let status = site.plan.invoke(json!({})).await.unwrap().to_string();
        let is_preferred = |volume| status.contains(&format!("{volume} has the newer data"));
        assert!(!is_preferred(&undone), "{status}");
        assert_eq!(is_preferred(&live), keeps_other_tags, "{status}");
        let plan = site.plan.invoke(json!({"cluster": CLUSTER})).await.unwrap();
        let advice = plan["suggestion"]["message"].to_string();
        let untags = |volume| advice.contains(&format!("delete-tags --resources {volume}"));
        assert!(untags(&undone), "{plan:#}");
        assert_eq!(untags(&live), !keeps_other_tags, "{plan:#}");
    }
}

#[tokio::test]
async fn recover_leads_to_the_data_before_a_recent_wipe() {
    let account = LocalAws::account();
    let site = Site::start(&account).await;
    let good = site.write_and_back_up("first").await;
    site.wipe(&ALL_MEMBERS).await;
    site.write_and_back_up("unwanted").await;
    let recover = site.plane.recover_function().start().await;

    let asked = recover.invoke(json!({})).await.unwrap();

    let planned = recover.invoke(asked["recover"].clone()).await.unwrap();
    assert_eq!(planned["etcd_clusters"][0]["recovery_point"], good);
    let question = &asked["refusals"][0]["message"];
    let accept = events_with(question, "accept_data").remove(0);
    site.backup.invoke(accept).await.unwrap();
    let status = site.plan.invoke(json!({})).await.unwrap();
    assert_eq!(status["etcd_clusters"][0]["need"], "nothing", "{status:#}");
    assert_eq!(site.live_writes().await, Writes::from(["unwanted"]));
}

#[tokio::test]
async fn writes_of_a_member_that_joined_since_the_last_backup_take_a_question() {
    let account = LocalAws::account();
    let site = Site::start(&account).await;
    site.write_and_back_up("first").await;
    site.plane.destroy_volumes("main", &["a"]).await;
    site.plane.kops_update().await;
    clock::skip(Duration::from_mins(10));
    site.plane.destroy_volumes("main", &["b", "c"]).await;
    let joined = site.live_volumes().await;
    let dashboard = Dashboard::start(&account).await;
    let page = dashboard.open(CLUSTER, "main").await;
    let mut buttons = page.buttons().into_iter();
    let manual = buttons.find(|it| it.function == "plan").unwrap().event;

    for event in [manual.clone(), json!({})] {
        assert!(follow_plans(&site, event).await.is_err());
    }

    assert_eq!(site.live_volumes().await, joined);
    let asked = site.plan.invoke(manual).await.unwrap();
    let answer = events_with(&asked["suggestion"]["message"], "replace").remove(0);
    site.restore_from(answer).await;
    assert_eq!(site.live_writes().await, Writes::from(["first"]));
}
