//! `at` on the hour selects that hour's point, whose snapshots started later. Each response says
//! when, and names the point before.

use std::time::Duration;

use etcd_backup_contract::humanize::format_utc;
use jiff::{SignedDuration, Timestamp};
use scenarios::cli::TestShell;
use scenarios::dashboard::Dashboard;
use scenarios::{DiskFixture, LocalAws, clock, events};
use serde_json::json;

use super::operator::summary;
use super::single_node::{OLD, SingleNode};
use super::typed_minute::{ETCDS, rollback};
use super::*;
use crate::recover::function::invoke_expecting;
use crate::recover::start_backed_up_cluster;

#[tokio::test]
async fn plan_and_verify_name_the_start_and_the_point_before() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &ETCDS).await;
    let [before, hour] = [3, 2].map(|age| hours_ago(age).parse::<Timestamp>().unwrap());
    let mut starts = Vec::new();
    for (etcd, delay) in ETCDS.into_iter().zip([23, 24]) {
        site.add_verified_points(etcd, OLD, &[3]).await;
        let point = site.cluster.past_point(etcd, &hour.to_string());
        let point = point
            .with_delay("a", SignedDuration::from_secs(delay))
            .await;
        let blocks = DiskFixture::load(OLD).blocks;
        account.put_disk(&point["a"], &blocks).await;
        let snapshot = account.snapshot(&point["a"]).await.unwrap();
        starts.push(format_utc(snapshot.start_time));
    }
    let assert_names = |text: &str, start: &str| {
        assert_eq!(text.matches(start).count(), 1, "{text}");
        assert!(text.contains(&format_utc(before)), "{text}");
    };

    let event = json!({"cluster": CLUSTER, "at": format_utc(hour)});
    let verified = site.console.verify.invoke(event).await.unwrap();
    assert_names(summary(&verified), &starts[0]);

    let dashboard = Dashboard::start(&account).await;
    let view = dashboard.invoke("plan", &rollback(&format_utc(hour))).await;
    assert_names(&view.text(), &starts[1]);

    let shell = TestShell::new(&account).env("TZ", "UTC");
    let output = shell.run(&format!("plan --replace --at {hour}")).await;
    assert_names(&output.text(), &starts[0]);

    // The plan after the nodes have stopped names the point, and must still say it.
    let responses = site.follow(rollback(&format_utc(hour))).await;
    let ready = responses.iter().find(|it| it["apply"].is_object()).unwrap();
    assert_names(summary(&responses[0]), &starts[1]);
    assert_names(summary(ready), &starts[1]);
    assert_eq!(site.restored_point("main").await, Some(hour.to_string()));

    site.follow(rollback(&format_utc(before))).await;
    for etcd in ETCDS {
        assert_eq!(site.restored_point(etcd).await, Some(before.to_string()));
    }
}

#[tokio::test]
async fn recover_names_the_start_and_the_point_before() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let earlier = account.snapshots().await;
    let before = earlier[0].tags["etcd-backup/recovery-point"]
        .parse()
        .unwrap();
    let hour: Timestamp = hours_ago(-2).parse().unwrap();
    clock::skip(hour.duration_since(clock::now()).unsigned_abs() + Duration::from_secs(25));
    let backup = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;
    backup
        .invoke(events::scheduled(&hour.to_string()))
        .await
        .unwrap();
    let mut scheduled = account.snapshots().await;
    scheduled.retain(|it| it.tags["etcd-backup/recovery-point"] == hour.to_string());
    let started = scheduled.iter().map(|it| it.start_time).max().unwrap();
    plane.destroy_volumes("main", &["a", "b", "c"]).await;

    let function = plane.recover_function().start().await;
    let planned = invoke_expecting(&function, &json!({"at": format_utc(hour)}), "planned").await;
    let output = shell.run(&format!("recover --at {hour} --dry-run")).await;

    assert_eq!(
        planned["etcd_clusters"][0]["recovery_point"],
        hour.to_string()
    );
    for text in [summary(&planned), &output.text()] {
        assert!(text.contains(&format_utc(started)), "{text}");
        assert!(text.contains(&format_utc(before)), "{text}");
    }
    let planned = invoke_expecting(&function, &json!({"at": format_utc(before)}), "planned").await;
    assert_eq!(
        planned["etcd_clusters"][0]["recovery_point"],
        before.to_string()
    );
}
